# The meaning and recommended action for each condition reason. `make manifests` generates docs/runbooks.md from this file.
Accepted:
  meaning: The object is valid and its controller has accepted it.
  action: None.
AccessTokenInactive:
  meaning: The Cloudflare API token is disabled or expired.
  action: Create a token with the same permissions and store it in the Secret. The identity is rechecked immediately.
AccessTokenInvalid:
  meaning: Cloudflare does not recognize the API token.
  action: Check that the Secret contains the correct token, without quotes.
AccessTokenUnavailable:
  meaning: The manager lacks permission to read the Secret, or the referenced key has no usable value.
  action: Compare `spec.accessToken.secretRef.key` with the keys in `dns-api describe secret NAME`. Check that the manager
    can read Secrets, which the chart allows when `providers.cloudflare.enabled` is true.
AccountMismatch:
  meaning: The AWS credentials belong to a different account than `spec.accountID`.
  action: Correct `spec.accountID` or the assumed role. No changes were made in the other account.
AdoptionIgnored:
  meaning: The RecordSet asks to adopt records, but its grant covers only names that are unused at the provider.
  action: Remove `spec.adoption`, or ask the Zone's owner for a grant that lists the name and type in `records`.
AllUnhealthy:
  meaning: Every value of the RecordSet fails its health check, so the answer stays as it was before they all failed.
  action: Check the servers. If they are up, check the port, path, host and expected statuses of the check, and that the manager can reach them.
AssumeRoleFailed:
  meaning: AWS STS denied the AssumeRole request.
  action: Check the external ID and the trust policy of the role named in the message.
CloudflareAccountAmbiguous:
  meaning: The API token has access to more than one Cloudflare account, and the identity is not already using one of them.
  action: Create a token that is scoped to one account.
CloudflareAccountNotFound:
  meaning: The API token can read no Cloudflare zone and no account.
  action: Grant the token Zone Read. If the account has no zone yet, grant it Account Settings Read.
CompetingHistories:
  meaning: The zone's ownership records have revisions that do not follow from each other, so no record is changed.
  action: Stop any other writer that has this owner ID, and inspect the revisions with `dns-api ownership verify`.
CredentialUnavailable:
  meaning: The manager has no usable AWS credentials. The message says what failed, and the manager's log has AWS's reason.
  action: Attach an IAM role to the `dns-api-manager` ServiceAccount with `manager.serviceAccount.annotations`, or supply
    credentials with `manager.extraEnv`.
DNSProbeFailed:
  meaning: The zone's name servers were not found, one of them did not answer, or this RecordWithdrawal has not been probed yet.
  action: Query the server named in the message with `dig @SERVER NAME`. Do not release the address yet. Create a RecordWithdrawalWaiver
    only after verifying the withdrawal manually.
Degraded:
  meaning: Some values of the RecordSet fail their health check. The healthy primaries are served.
  action: Repair the servers named in the message. They return to the answers without an edit.
Delegated:
  meaning: The parent Zone publishes the NS and glue records that dns-api maintains for the zone.
  action: None.
DelegationFailed:
  meaning: The Zone asks for a delegation, but its parent Zone cannot publish one.
  action: Follow the message. A parent in another namespace must grant type NS for the zone's name.
DelegationPending:
  meaning: The delegation waits for the zone to answer or for its parent, or it has been removed and is still cached.
  action: Wait. If it lasts longer than the delegation's TTL, check the conditions of both Zones.
DeniedByPolicy:
  meaning: A ZoneClass or platform policy denies the object, or the Zone overlaps another namespace's Zone or records,
    or the zone is full.
  action: Contact the owner of the policy named in the message. In a full zone, delete other RecordSets. Retrying does not help.
  guide: '[Domain authority](concepts/multi-tenancy.md#domain-authority) and [Size of a zone](reference/provider-contract.md#size-of-a-zone)'
DuplicateOwner:
  meaning: Another cluster writes ownership records with this owner ID. Deletions leave their records in place, as orphans.
  action: Stop one cluster's managers, or give it another owner ID. Until then, do not remove orphans, which may be the other's records.
EndpointProviderCapabilityConflict:
  meaning: More than one EndpointProviderCapability refers to the same Provider version.
  action: Run `dns-api get endpointprovidercapabilities` and delete the one that is not part of the installation.
EndpointRecordSetConversionDenied:
  meaning: The manager lacks RBAC permission to call the conversion API.
  action: Run `helm upgrade` with the provider enabled to restore the permission.
EndpointRecordSetConversionFailed:
  meaning: The provider cannot publish the endpoint's target.
  action: See the message. The usual cause is a load balancer type that the provider does not support.
EndpointRecordSetConversionInvalid:
  meaning: The conversion API returned an invalid response.
  action: Finish any rollout in progress, because the manager and EndpointProviderCapability versions may differ. For a custom
    provider, fix its conversion API.
EndpointRecordSetConversionUnavailable:
  meaning: The conversion API is not responding.
  action: Check `dns-api get apiservices`, the manager pods and the webhook certificate. Existing RecordSets are unaffected.
EndpointRecordSetConversionUnsupported:
  meaning: The Zone's Provider version has no endpoint conversion API.
  action: For a built-in provider, check that it is enabled, and finish any rollout in progress. For another provider, install its
    EndpointProviderCapability.
ExternalResourceMismatch:
  meaning: The zone, or the records to adopt or check, exist at the provider but do not match the spec, or a signed zone's DS records match none of its keys.
    For a hosted zone, it can also mean that the name server in the message answers incorrectly.
  action: Correct the fields named in the message, either in the spec or at the provider. Nothing was overwritten.
    For a signed zone, restore the keys that match its DS records.
  guide: '[Restore an older backup](guides/dnssec.md#restore-an-older-backup)'
ExternalResourceNotFound:
  meaning: The zone, or the records to adopt or check, do not exist at the provider, or a hosted zone's DNSSEC keys are unavailable.
  action: On your own DNS server, create the zone first, and check the server's address. Otherwise, check the ID in `spec.adoption` and the identity's account. For a signed zone, restore its keys from a backup, or follow `dns-api dnssec status`.
  guide: '[Recover from a lost key](guides/dnssec.md#recover-from-a-lost-key)'
FailedOver:
  meaning: All primaries of the RecordSet fail their health check, and its backup or only the other address family is served.
  action: Repair the servers named in the message. The answers switch back without an edit.
Fallback:
  meaning: A source, such as an Ingress, publishes this name. The RecordSet takes over when the source gives the name up.
  action: None. To publish the RecordSet now, remove the hostname from the source.
  guide: '[If the file and an Ingress have the same name](guides/git.md#if-the-file-and-an-ingress-have-the-same-name)'
HealthCheckDenied:
  meaning: Some values of the RecordSet are outside the networks that the manager may check, or the namespace has too many checks.
    The manager serves those values as if they were healthy.
  action: Ask the operator to add their network or raise the limit. The message names the setting.
HealthCheckPending:
  meaning: A value of the RecordSet has no health check result yet. It is served meanwhile.
  action: Wait for one interval, or for three if the check fails. If the reason stays, check that the manager is running.
HealthUnknown:
  meaning: The manager cannot tell whether some values of the RecordSet are healthy, so they neither enter nor leave the answer.
    It has no route or resolver, no value responds at all, or `dns-api up` cannot store the results.
  action: Check the servers from another machine. If they are up, check the manager's routes, resolver and NetworkPolicy, and run
    `dns-api doctor`. To choose the answer meanwhile, set the RecordSet's values and remove its health check.
Healthy:
  meaning: Every value of the RecordSet passes its health check.
  action: None.
TunnelNotProxied:
  meaning: A CNAME leads to a Cloudflare Tunnel but is not proxied, so clients cannot reach it.
  action: Set options.proxied in the RecordSet, the cloudflare-proxied annotation on its source, or spec.sources.defaults.proxied in the Zone. In a Zone that is not at Cloudflare, use the application's address instead.
HiddenByDelegation:
  meaning: The records are published, but they are below a delegation, so queries get a referral.
  action: Create the records in the child zone, or delete the delegation named in the message.
HostnamesNotResolved:
  meaning: Several of the endpoint's hostnames failed for different reasons.
  action: Read `status.hostnames[].conditions` in `dns-api get endpointrecordset NAME -o yaml`.
HostnameTooLarge:
  meaning: One namespace requests the hostname with so many sources, Gateways and targets that comparing them with its Zones would stall the manager. Its RecordSets stay as they are.
  action: Request the hostname from fewer objects or Gateways, or with fewer targets. One source is enough to publish it. Fewer views, selectors and patterns in the Zones also make room.
IdentityNotResolved:
  meaning: The ZoneClass's identity does not exist or has not been reconciled yet.
  action: Create the identity, or check its conditions.
InvalidAdoption:
  meaning: The provider cannot use `spec.adoption`.
  action: Correct `spec.adoption` as described in the message.
InvalidAssumeRoleChain:
  meaning: The identity's chain of IAM roles is invalid.
  action: Correct the field named in the message.
InvalidCredentialSource:
  meaning: The identity has an unsupported credential source or a malformed `spec.accountID`.
  action: Correct the field named in the message.
InvalidHostname:
  meaning: The hostname is not a valid DNS name, is its own target, or is a name that a Node may not publish.
  action: Correct the hostname in the source's spec or annotation. For a Node, the message says which rule applies.
InvalidIdentity:
  meaning: The server address, TSIG key name, algorithm or Secret reference of the RFC2136Identity is not valid.
  action: Correct the field that the message names.
InvalidIdentityRef:
  meaning: The ZoneClass omits a required identity, references one that the provider does not use, or references a rejected
    identity.
  action: Correct the ZoneClass's `spec.identityRef`, or check the identity's Accepted condition.
InvalidParameters:
  meaning: The ZoneClass parameters are invalid for the provider.
  action: Correct the fields listed in the message. Existing zones are unchanged.
InvalidProvider:
  meaning: The Provider or its version is missing, invalid, no longer served, or not handled by the controller. Or it does not support
    the record type, `spec.options`, `spec.adoption` or the Zone's `spec.reachableFrom`.
  action: If the message names a type or field, correct it. Otherwise, check `dns-api get providers`, and enable the provider in the chart
    or correct `spec.provider`.
InvalidProviderPayload:
  meaning: 'The record data, `spec.options` or `spec.adoption` violates the Provider''s schema or validation rules.'
  action: Correct the fields listed in the message.
InvalidRegion:
  meaning: The region is malformed or unknown to the AWS SDK.
  action: Correct `spec.region`.
InvalidSecretRef:
  meaning: The Secret reference is incomplete.
  action: Set both `name` and `key` in `spec.accessToken.secretRef`.
InvalidSpec:
  meaning: The object is invalid, and no webhook was there to reject it. Its records stay.
  action: Correct the fields in the message. If they are immutable, create the object again.
InvalidTarget:
  meaning: None of the source's targets for the hostname is valid, so its records stay as they are.
  action: Correct the target that the message names.
InvalidWaiver:
  meaning: The waiver does not match any RecordWithdrawal.
  action: Compare the waiver's `claimRef`, `specDigest` and `address` with the RecordWithdrawal. The spec is immutable, so
    create a new waiver.
InvalidWithdrawal:
  meaning: The RecordWithdrawal cannot be verified as specified.
  action: Correct the Zone, binding or field named in the message. If the Zone has more than 256 withdrawals, archive the
    verified ones.
InvalidZoneClassRef:
  meaning: The ZoneClass reference is malformed.
  action: Correct `spec.zoneClassRef`.
InvalidZoneRef:
  meaning: The Zone reference is malformed, or the record name is invalid or too long for the Zone's domain.
  action: Correct `spec.zoneRef` or `spec.name`.
ManagedResourceMismatch:
  meaning: The existing ZoneUnit or provider resource belongs to a different domain, Provider, ZoneClass or server group.
    Or `spec.adoption` names another zone than the one that is already managed.
  action: To migrate, create a new Zone and then delete the old one. To remove a stale ZoneUnit, delete the Zone first and
    then the ZoneUnit. Its provider then cleans up.
ManuallyDelegated:
  meaning: A hand-written NS RecordSet in the parent Zone points to the zone's name servers.
  action: None.
NamespaceNotResolved:
  meaning: The manager has not read the namespace's labels yet.
  action: Wait a few seconds. If the condition persists, search the manager logs for `namespaces`.
NoMatchingListener:
  meaning: No Gateway listener that allows the route matches the hostname.
  action: Add a listener for the hostname, or correct the HTTPRoute.
NoTargets:
  meaning: The source of the hostname has no address.
  action: Check that its load balancer, Gateway or Pods have an address, or set a target annotation.
NotAccepted:
  meaning: The RecordWithdrawal has not been accepted.
  action: Check its Accepted condition.
NotAllowed:
  meaning: The ZoneClass or Zone does not allow the RecordWithdrawal.
  action: Ask the Zone's owner to grant the name, with `dns-api zone grant ZONE NAMESPACE NAME --type A,AAAA`.
NotAllowedByZone:
  meaning: The Zone does not allow this namespace to use the record name or type, the namespace has reached the grant's `maxRecordSets`, or the Zone evicts the records.
  action: Ask the Zone's owner to grant the name with `dns-api zone grant ZONE NAMESPACE NAME`, or to lift the eviction. Unless they are evicted, published records are kept but no longer updated.
NotAllowedByZoneClass:
  meaning: The ZoneClass does not allow the Zone's namespace, domain or adoption.
  action: Ask the ZoneClass's owner for a grant in `spec.allowedZones`, or label the namespace to match an existing grant.
NotDelegated:
  meaning: The parent Zone has no NS records that point to the zone, so resolvers may not find it.
  action: Follow the message of the Zone's Delegated condition. For a public zone, run `dns-api zone set ZONE --delegate`, or correct the NS records that the message names. For a zone that only your network uses, run `dns-api zone set ZONE --reachable-from private-network`.
NotStored:
  meaning: The DNS service accepts the TXT records that track ownership, but does not store them.
  action: Enable TXT records at the service, or turn ownership tracking off.
NotWithdrawn:
  meaning: DNS may still return the address.
  action: Do not release the address. The Withdrawn condition identifies the name server.
OperatorAuthorizedRelease:
  meaning: An operator waived verification, so the address can be released.
  action: None.
OwnerStateNotResolved:
  meaning: The ZoneUnit assigns the record to a RecordSet that does not exist, a ZoneUnit part is missing, or the zone has
    parts that its Provider does not declare.
  action: If you are restoring a backup, apply the remaining RecordSets and ZoneUnits. If a part is permanently lost, remove
    it from `spec.parts` of part 0. For undeclared parts, follow the Zone's message.
  guide: '[Parts](reference/provider-contract.md#parts)'
Programmed:
  meaning: The provider has published the desired state.
  action: None.
ProviderAccessDenied:
  meaning: The provider's API denied the request.
  action: Compare the credentials' permissions with those in the provider's guide.
  guide: '[the policy for Route 53](route53-policy.json)'
ProviderChangeDeferred:
  meaning: The change is waiting for its zone, for other changes in the zone, or for the RecordSet that replaces it.
  action: If the condition persists, check the status of the Zone, or of the RecordSet named in the message.
ProviderChangePending:
  meaning: A change is in progress or is waiting for the prerequisite named in the message.
  action: If a safeguard blocked it, approve it with `dns-api zone confirm`, or take it back with `dns-api zone undo ZONE --blocked`.
    For a hosted zone, check for a lagging name server in `dns-api get hostedzone NAME -o yaml`.
ProviderConflict:
  meaning: The provider already has a zone or record with this name that the object does not own.
  action: Adopt it, remove it at the provider, or delete your Zone or RecordSet. If two Zones have the same domain, the older
    one is served.
ProviderConversionFailed:
  meaning: The provider-specific fields could not be converted to the Provider's storage version.
  action: Fix the conversion error in the message, or use the storage version.
ProviderConversionUnavailable:
  meaning: The Provider's conversion webhook is not responding.
  action: Check the webhook's Service, certificate and logs. Changes resume when it recovers.
ProviderIdentityNotReady:
  meaning: The ZoneClass's identity is not ready.
  action: Check the identity's Ready condition.
ProviderInvalidRequest:
  meaning: The provider's API rejected the data. For a hosted zone, a name server rejected the snapshot.
  action: Correct the Zone or RecordSet according to the provider's error in the message.
ProviderMismatch:
  meaning: A Zone and its ZoneClass, or a RecordSet and its Zone, specify different Providers.
  action: Use the same `spec.provider` in both objects.
ProviderStorageVersionNotResolved:
  meaning: The Provider does not have exactly one storage version.
  action: Check `dns-api get provider NAME -o yaml`, and reapply the Provider from the installation.
ProviderUnavailable:
  meaning: The provider's API is not responding. For a hosted zone, no name server is ready, or the target of an alias cannot be resolved.
  action: If no name server is live, start one, and check it with `dns-api name-server list`. Otherwise, check that the
    provider or server is up, and that your NetworkPolicies let the manager reach it. Published records are not deleted.
Ready:
  meaning: The identity's credentials are usable.
  action: None.
ReconcileError:
  meaning: A controller failed, or the API server rejected its write of a ZoneUnit or a finalizer. The controller retries.
  action: Search the manager logs for the object's namespace and name.
Reconciling:
  meaning: The controller has not reported a result yet, the Zone's previous ZoneUnit is still being deleted, or the change guard
    or deletion protection is blocking the change.
  action: If the message asks for a confirmation, see the Zone's status. Otherwise, if this lasts for minutes, run `dns-api doctor`.
RecordSetConflict:
  meaning: Another RecordSet owns this name and type, or has a type such as CNAME that cannot coexist with it. This reason also covers hostnames and name servers that belong to another namespace, and records that would hide, or be hidden by, other records or a child Zone.
  action: Delete one of the conflicting objects. Until then, the existing records are kept. With the status Unknown, a generated record is only changing its type, and you need not act.
  guide: '[Records that hide other records](concepts/multi-tenancy.md#records-that-hide-other-records)'
RecordSetNotOwned:
  meaning: A RecordSet with the generated name exists but does not belong to this endpoint.
  action: Delete that RecordSet if the endpoint should replace it. The controller does not modify it.
RecordSetRejected:
  meaning: The API server rejected a RecordSet generated from the endpoint.
  action: Fix the error quoted in the message.
Resolved:
  meaning: The endpoint's hostnames were converted to RecordSets.
  action: None.
RouteNotAccepted:
  meaning: A parent Gateway has not accepted the route.
  action: Check the route's status.
SecretNotFound:
  meaning: The Secret referenced by the identity does not exist.
  action: Create the Secret in the identity's namespace. The identity is rechecked immediately.
SharedHostname:
  meaning: Several namespaces have records for one hostname. They stay published, but only the hostname's owner can re-create them.
  action: Ask the other namespace to delete its records, or ask the Zone's owner to evict them.
SnapshotFull:
  meaning: The ownership snapshot has no room for more entries.
  action: Delete records that are no longer needed, or move some to a zone of their own.
StillPublished:
  meaning: A name server still returns the address.
  action: Query the server named in the message with `dig @SERVER NAME`. Secondaries can lag by the SOA refresh interval.
AmbiguousZone:
  meaning: Several Zones have the hostname's domain, none of them says which sources it publishes, and their records do not show that either.
  action: Set spec.sources.select in the Zones, for example with `dns-api zone sources`.
NotSelected:
  meaning: No Zone of the hostname's domain selects the source.
  action: Change the class, Gateway, labels or annotations of the source, or spec.sources in a Zone.
AwaitingHandover:
  meaning: A route and another kind of source in one namespace request the hostname with different targets. Other kinds come before routes, so the object that the message names gets all traffic.
  action: None while you test the route. When every hostname of the named object has a route, annotate the object with `external-dns.kubernetes.io/controller=none`, and remove its `endpoint.dns.appthrust.io/hostnames` annotation, if any. Keep the object until the TTL has passed. To split the traffic, give both a weight and different set identifiers.
HandoverUnsafe:
  meaning: A Zone publishes the hostname for another kind of source, and leaves out the route. If that source gave up the hostname, the Zone would delete the records.
  action: Do not move the hostname yet. `dns-api trace NAME` shows why each Zone leaves the route out. Attach the route to a Gateway that the Zone selects and whose address it allows, or change spec.sources in the Zone.
AddressesExcluded:
  meaning: Every address of the source is in a network that the Zone excludes.
  action: Give the source a public address or a target annotation, or publish it in an internal Zone.
PrivateAddress:
  meaning: The source has only private addresses or targets, and its Zone is public.
  action: "Give the source a public address or a target annotation, or publish it in a private Zone. If the Zone is public only by default and just your network can query it, set its spec.reachableFrom to PrivateNetwork. If a public Zone should have private addresses, set its spec.sources.excludeNetworks to [], for example with `dns-api zone sources ZONE --exclude-network none`."
  guide: '[Private data in public zones](reference/public-and-private.md#private-data-in-public-zones)'
ReachUnknown:
  meaning: The source has only private addresses, and its Zone has no name servers yet that would show whether it is public.
  action: Wait. If this lasts, see the Zone's conditions, or set its spec.reachableFrom.
ProxyRequired:
  meaning: The source's target, such as a Cloudflare Tunnel, works only behind Cloudflare's proxy, and no Zone at Cloudflare selects the source.
  action: Select the source in a Zone at Cloudflare, or set spec.sources.ignoreTargetAnnotations in the Zone to publish the source's own address.
RemovalNotConfirmed:
  meaning: An edit or another view leaves the hostname out. Its records are frozen.
  action: Undo the Zone's edit, or select its public classes or Gateways in spec.sources. For a child Zone in another view, follow the advice in the Zone's status. `dns-api zone confirm ZONE` deletes the records.
SourceDisabled:
  meaning: The source for this kind of object, or for this type of Service, is not enabled. Published records stay frozen.
  action: Enable the source that the message names. A Service can have a target annotation instead.
SourceUnknown:
  meaning: A Zone has selectors or ignores target annotations, but the source of an EndpointRecordSet has not reported what the Zone needs for that.
  action: Enable that source, update the CRDs, or reduce the object to 512 annotations.
SourceUnreadable:
  meaning: The manager cannot list the source's kind or one that it depends on, or the source was deleted together with its CRD.
  action: Restore the CRD, its objects or the manager's permission to list them. To delete the records instead, delete the EndpointRecordSet.
TTLAdjusted:
  meaning: The records are published with the TTL in `status.ttl`, because the ZoneClass or the provider does not allow `spec.ttl`. On Route 53, the weighted members of all writers share one TTL.
  action: None is needed. To remove the warning, set that TTL in the RecordSet or its source, or as `ttl.default` in the ZoneClass.
TargetConflict:
  meaning: Another source in the namespace publishes the hostname, and their targets cannot be merged.
  action: Give the sources the same target, use at most 100 IP addresses, or remove the hostname from one of them.
TooManyHostnames:
  meaning: The endpoint exceeds the limit of 500 hostnames for one object, or its namespace has reached its own limit. Published hostnames are not affected.
  action: For one object, split the hostnames across several. For a namespace, remove some, or raise the chart's `endpoint.maxHostnamesPerNamespace` or the flag `--endpoint-max-hostnames`. Refused hostnames appear as soon as there is room.
Tracked:
  meaning: Ownership tracking works in the zone.
  action: None.
TSIGKeyUnavailable:
  meaning: The manager lacks permission to read the Secret, or the referenced key is missing or is not a TSIG secret in base64.
  action: Compare `spec.tsig.secretRef.key` with the keys in `dns-api describe secret NAME`. Store only the value of `secret`
    from the key file, without quotes.
Unreadable:
  meaning: The zone's ownership records cannot be read.
  action: Check that the credentials may read TXT records, and inspect them with `dns-api ownership verify`.
UnsupportedAnnotation:
  meaning: The source has an external-dns annotation that dns-api cannot honor, so its records are frozen.
  action: Correct or remove the annotation that the message names.
UnsupportedProvider:
  meaning: The Provider cannot verify withdrawals.
  action: Verify the withdrawal manually before you release the address. A waiver has no effect on a RecordWithdrawal that is not accepted.
Verified:
  meaning: DNS probes confirmed that the zone's name servers no longer return the address.
  action: None.
WaiverMismatch:
  meaning: The waiver recorded in the ZoneUnit no longer matches the RecordWithdrawal.
  action: Create a new waiver for the current RecordWithdrawal.
Withdrawn:
  meaning: The zone's name servers no longer return the address.
  action: None.
WriteRefused:
  meaning: The provider refuses the TXT records that track ownership, so no new record is published.
  action: Let the credentials write the names in the message, make room if the zone is at its quota, or turn ownership
    tracking off.
ZoneClassNotAccepted:
  meaning: The ZoneClass was rejected.
  action: Check the ZoneClass's Accepted condition.
ZoneClassNotResolved:
  meaning: The ZoneClass does not exist or has not been reconciled yet.
  action: Create the ZoneClass. If it exists, check that its provider is enabled and that `spec.controllerName` is correct.
ZoneDeleting:
  meaning: The Zone is being deleted.
  action: If you still need the Zone, re-create it after the deletion completes.
ZoneNotAccepted:
  meaning: The Zone was rejected or is being deleted.
  action: Check the Zone's Accepted condition.
ZoneNotFound:
  meaning: No Zone contains the hostname.
  action: Create a Zone for the domain, or correct the hostname.
ZoneNotResolved:
  meaning: The referenced Zone does not exist or has not been accepted yet.
  action: If the Zone is in another namespace, recreate the RecordSet with `spec.zoneRef.namespace`. Otherwise create the Zone, or check its Accepted condition.
