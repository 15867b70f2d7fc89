"""The endpoint controller, which turns EndpointRecordSets into RecordSets through a provider's conversion API.

Read `hostname_controller.py` first. For one hostname, it reads `inputs.py`, gets a decision from `decide.py` and
applies that with `writer.py`. Most other modules are rules of that decision.
"""
