# What a condition reason means to whoever is called, and what to do. `python -m tools.generate` makes docs/runbooks.md of it.
Accepted:
  do: Nothing.
  meaning: All is well.
AccessTokenInactive:
  do: Make a new token with the same permissions and put it into the Secret; the identity is checked again at once.
  meaning: Cloudflare says that the token is disabled or expired.
AccessTokenInvalid:
  do: 'Compare the Secret''s entry with the token: no quotes, no line break. Put a right one in.'
  meaning: Cloudflare does not know the token.
AccessTokenUnavailable:
  do: Check `spec.accessToken.secretRef.key` against `kubectl get secret NAME -o jsonpath={.data}`, and that the managers may read Secrets
    (`providers.cloudflare.enabled` in the chart).
  meaning: The Secret is there but has no usable entry of the name that the identity gives.
AccountMismatch:
  do: Correct `spec.accountID`, or the role that is assumed; nothing has been done in the other account.
  meaning: The credentials belong to another AWS account than the identity names.
AssumeRoleFailed:
  do: Look at the trust policy of the role that the message names, and at the external ID.
  meaning: AWS refuses to let the credentials take the role.
CloudflareAccountAmbiguous:
  do: Make a token for exactly one account.
  meaning: The token reaches several accounts.
CloudflareAccountNotFound:
  do: Give the token a permission on the account.
  meaning: The token reaches no account.
CredentialUnavailable:
  do: Give the ServiceAccount `dns-api-manager` a role (`manager.serviceAccount.annotations`) or the pod credentials (`manager.extraEnv`).
  meaning: The manager finds no AWS credentials to begin with.
DNSProbeFailed:
  do: Ask the server that the message names with `dig @SERVER NAME`. Do not release the address before; a waiver is for what an operator has
    proven otherwise.
  meaning: A server of the zone did not answer, or there is no observation of exactly this claim yet.
DeniedByPolicy:
  do: The message names the policy. Ask its owner; no retry helps.
  meaning: A class or platform policy denies the object, or the Zone overlaps another namespace's Zone or records.
EndpointProviderCapabilityConflict:
  do: '`kubectl get endpointprovidercapabilities` and delete the one that is not the installation''s.'
  meaning: Two EndpointProviderCapabilities stand for one Provider version.
EndpointRecordSetConversionDenied:
  do: 'Run `helm upgrade`: the right to create conversions comes with the provider''s switch.'
  meaning: The API server does not let the manager ask the conversion API.
EndpointRecordSetConversionFailed:
  do: Follow the message; it is usually a load balancer of a kind that the provider does not know.
  meaning: The provider says that the target cannot be published.
EndpointRecordSetConversionInvalid:
  do: 'Managers and capability are probably of different versions: finish the rollout. With a provider of your own, fix its API.'
  meaning: The conversion API answered what cannot be used.
EndpointRecordSetConversionUnavailable:
  do: '`kubectl get apiservices | grep endpoint` says why; look at the managers and at the certificate of the webhook. RecordSets stay as
    they are.'
  meaning: The conversion API does not answer.
EndpointRecordSetConversionUnsupported:
  do: Switch the conversion API of the provider on (`endpoint.conversionAPI.enabled`).
  meaning: Nobody converts endpoints for the Zone's Provider version.
ExternalResourceMismatch:
  do: Compare the fields that the message names and correct the claim, or the resource at the provider. Nothing has been overwritten.
  meaning: What is to be adopted is there but is something else than the claim says.
ExternalResourceNotFound:
  do: Check the identifier in `spec.adoption` and the account of the identity.
  meaning: What is to be adopted is not there.
HostnamesNotResolved:
  do: '`kubectl get endpointrecordset NAME -o yaml` and read `status.hostnames[].conditions`.'
  meaning: Several hostnames of the endpoint have different troubles.
IdentityNotResolved:
  do: Apply it, or look at its own conditions.
  meaning: The class's identity is not there or not judged yet.
InvalidAdoption:
  do: Correct `spec.adoption` as the message says.
  meaning: The adoption cannot be carried out whatever its schema says.
InvalidAssumeRoleChain:
  do: Correct `spec` as the message says.
  meaning: The chain of roles of the identity cannot be followed.
InvalidCredentialSource:
  do: Correct `spec` as the message says.
  meaning: The identity names a source of credentials that there is not.
InvalidHostname:
  do: Correct the annotation or the route.
  meaning: The hostname is none that DNS can hold.
InvalidIdentityRef:
  do: Correct `spec.identityRef` of the ZoneClass, or look at the identity's Accepted.
  meaning: The class names an identity where none is needed, or none where one is; or the identity is refused.
InvalidParameters:
  do: The message names every field. Zones of the class stay as they were.
  meaning: The parameters of the class do not fit the provider.
InvalidProvider:
  do: '`kubectl get providers`; switch the provider on in the chart, or correct `spec.provider`.'
  meaning: The Provider or its version is missing, broken, no longer served, or not run by the controller.
InvalidProviderPayload:
  do: The message names every field. This is seen when the Provider has changed since admission.
  meaning: Options or adoption break the Provider's schema or one of its rules.
InvalidRegion:
  do: Correct `spec.region`.
  meaning: AWS has no such region.
InvalidSecretRef:
  do: Give `spec.accessToken.secretRef` a name and a key.
  meaning: The reference to the Secret is incomplete.
InvalidWaiver:
  do: Compare its claim's name and UID, digest and address with the withdrawal; make a new waiver, since its spec is immutable.
  meaning: The waiver fits no withdrawal.
InvalidWithdrawal:
  do: 'The message says what is missing: the Zone, its binding, a field; or the Zone has more than 256 of them: archive those that are proven.'
  meaning: The withdrawal means nothing that can be observed.
InvalidZoneClassRef:
  do: Correct `spec.zoneClassRef`.
  meaning: The reference to the class can never lead to one.
InvalidZoneRef:
  do: Correct `spec.zoneRef` or `spec.name`.
  meaning: The reference to the Zone can never lead to one, or the name does not fit into it.
ManagedResourceMismatch:
  do: 'Changing these is not a move: make a new Zone beside the old one, then delete the old one. A ledger that is left over does not go with
    this Zone: delete the Zone, and then the ZoneUnit, whose provider cleans up.'
  meaning: What is managed belongs to another domain, Provider or class.
NamespaceNotResolved:
  do: It passes within seconds; if not, look at the managers' log for `namespaces`.
  meaning: The labels of the namespace are not known yet.
NoMatchingListener:
  do: Give the Gateway a listener with the hostname, or correct the HTTPRoute.
  meaning: No listener of the Gateway that takes the HTTPRoute has the hostname.
NotAccepted:
  do: Look at its Accepted condition.
  meaning: The withdrawal itself is not accepted.
NotAllowed:
  do: Ask the owner of the Zone for a grant (`spec.allowedRecordSets`) of that name with type A or AAAA.
  meaning: The ZoneClass or the Zone does not allow the withdrawal.
NotAllowedByZone:
  do: Ask its owner for a grant in `spec.allowedRecordSets`. Records that were there before are frozen, not deleted.
  meaning: The Zone grants the namespace neither this name nor this type.
NotAllowedByZoneClass:
  do: Ask its owner for a grant in `spec.allowedZones`, or label the namespace.
  meaning: The ZoneClass does not allow the Zone's namespace, domain or adoption.
NotWithdrawn:
  do: Do not release it. Look at Withdrawn for the server.
  meaning: The address may still be answered.
OperatorAuthorizedRelease:
  do: Nothing.
  meaning: An operator has waived the proof.
OwnerStateNotResolved:
  do: 'After a restore from a backup: apply the missing claims and ZoneUnits. A part that is lost for good is taken out of `spec.parts` of
    part 0.'
  meaning: The ledger says that somebody owns the record whose claim has not come back, or a part of the ledger is missing.
Programmed:
  do: Nothing.
  meaning: All is well.
ProviderAccessDenied:
  do: Compare their permissions with those that the provider's page lists; for Route 53 docs/route53-policy.json.
  meaning: The provider's API refuses the credentials for this request.
ProviderChangeDeferred:
  do: 'Nothing, unless it lasts: then look at the Zone''s Programmed.'
  meaning: The change waits for others of its kind.
ProviderChangePending:
  do: 'On a Zone with a held step: read the step with `dns-api plan`, then confirm it with the annotation that the message gives. Hosted:
    look for a name server that is behind in `kubectl get hostedzone NAME -o yaml`.'
  meaning: A change is on its way, or something has to happen first; the message says which.
ProviderConflict:
  do: Adopt it, remove it at the provider, or delete the claim. With two Zones of one domain the older one is served.
  meaning: Something that is not ours is in the way.
ProviderConversionFailed:
  do: The message has the webhook's or the rule's words. Correct the payload, or write it in the storage version.
  meaning: The payload could not be brought to the Provider's storage version.
ProviderConversionUnavailable:
  do: Look at its Service, certificate and log. Nothing changes until it answers.
  meaning: The Provider's conversion webhook does not answer.
ProviderIdentityNotReady:
  do: Look at its Ready condition.
  meaning: The identity cannot be used at the moment.
ProviderInvalidRequest:
  do: The message has the provider's words. Correct the claim that it names.
  meaning: The provider's API refuses the content; for hosted, a name server rejects the snapshot.
ProviderMismatch:
  do: Make `spec.provider` the same in both.
  meaning: Claim and class, or claim and Zone, name different Providers.
ProviderStorageVersionNotResolved:
  do: '`kubectl get provider NAME -o yaml`; apply the Provider of the installation again.'
  meaning: The Provider has not exactly one storage version.
ProviderUnavailable:
  do: Look at the provider's status page and at the network policy; for hosted at `kubectl -n dns-api-system get pods,endpointslices`. What
    is published stays published.
  meaning: The provider's API does not answer; for hosted, no name server is live.
Ready:
  do: Nothing.
  meaning: All is well.
ReconcileError:
  do: The manager's log has the error under the object's key.
  meaning: The controller failed and tries again.
Reconciling:
  do: 'Nothing, unless it lasts for minutes: then look whether a manager leads (`kubectl -n dns-api-system get lease dns-api-manager`).'
  meaning: The answer is still to come, or the change guard holds the change.
RecordSetConflict:
  do: The message names the owner. Delete one of the two; the older one keeps the record.
  meaning: Another RecordSet owns the name and type, or the two cannot share a name.
RecordSetNotOwned:
  do: Delete it, or let it stand; it is not touched.
  meaning: A RecordSet of that name was made by somebody else.
RecordSetRejected:
  do: The message has the refusal's words.
  meaning: The API refused the RecordSet that was made of the endpoint.
Resolved:
  do: Nothing.
  meaning: All is well.
RouteNotAccepted:
  do: Look at the route's own status.
  meaning: A parent of the route has not accepted it.
SecretNotFound:
  do: Create it in the identity's namespace; it is looked at again at once.
  meaning: The Secret that the identity names is not there.
StillPublished:
  do: 'The message names it. Find the record: `dig @SERVER NAME`; secondaries follow after the zone''s refresh time.'
  meaning: A server still gives the address.
TooManyHostnames:
  do: Spread them over several Services or Gateways.
  meaning: The endpoint has more hostnames than one object may.
UnsupportedAnnotation:
  do: Take the annotation that the message names off the Service, or name its hostnames in `endpoint.dns.appthrust.io/hostnames`.
  meaning: The Service asks external-dns for something that dns-api does not do, so its hostnames are left out.
UnsupportedProvider:
  do: Prove it by hand, then make a waiver.
  meaning: The Provider cannot prove withdrawals.
Verified:
  do: Nothing.
  meaning: All is well.
WaiverMismatch:
  do: Make a new waiver for the claim as it is now.
  meaning: The waiver that stands in the ledger does not fit the claim any more.
Withdrawn:
  do: Nothing.
  meaning: All is well.
ZoneClassNotAccepted:
  do: Look at its Accepted condition.
  meaning: The class is refused.
ZoneClassNotResolved:
  do: 'Apply it. If it is there: is the provider switched on, and is `spec.controllerName` its controller''s?'
  meaning: The class is not there yet, or its controller has not judged it.
ZoneDeleting:
  do: Nothing, or apply the Zone again when it is gone.
  meaning: The Zone is being deleted.
ZoneNotAccepted:
  do: Look at its Accepted condition.
  meaning: The Zone is refused or being deleted.
ZoneNotFound:
  do: Make the Zone, or correct the hostname.
  meaning: No Zone has a domain that the hostname lies in.
ZoneNotResolved:
  do: Apply it.
  meaning: The Zone is not there yet.
