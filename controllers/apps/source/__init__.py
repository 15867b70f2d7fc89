"""Sources, which generate EndpointRecordSets from Services, Ingresses, Gateways, DNSEndpoints and Nodes.

Read `ingress.py` first, as an example of a source. Each source describes an object in the types of `plan.py`, and
`controller.py` runs the same reconcile for all sources.
"""
