# Limits what one tenant can store. Apply it in every tenant's namespace: kubectl apply -n shop -f quota.yaml
apiVersion: v1
kind: ResourceQuota
metadata:
  name: dns-api
spec:
  hard:
    count/zones.dns.appthrust.io: "5"
    # Includes rejected RecordSets, and those that Services, Ingresses and dynamic updates generate.
    count/recordsets.dns.appthrust.io: "500"
    count/endpointrecordsets.endpoint.dns.appthrust.io: "200"
    # A Zone can have 256 from all namespaces together, including rejected ones.
    count/recordwithdrawals.dns.appthrust.io: "16"
    count/updatekeys.dns.appthrust.io: "10"
