# A ZoneClass selects and configures a provider. This one uses the built-in name server.
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata:
  name: example
  annotations:
    # Keeps `dns-api zone create` from choosing this class for other domains. Omit it in a shared class.
    dns.appthrust.io/created-for: example.com
spec:
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  controllerName: hosted.dns.appthrust.io/controller
  deletionProtection: true  # Deleting a namespace, a Zone or many RecordSets removes no records until you confirm.
  parameters:
    # The apex NS records of each zone. A server whose name is inside the zone needs addresses.
    nameServers:
    - name: ns1.example.com
      addresses:
      - 192.0.2.53
      - "2001:db8::53"
    - name: ns2.example.net
    # SOA fields. dns-api manages the serial.
    soa:
      mname: ns1.example.com
      rname: hostmaster.example.com # hostmaster@example.com
      refresh: 600
      retry: 120
      expire: 1209600
      ttl: 3600
    # How long resolvers cache negative answers, in seconds.
    negativeTTL: 60
