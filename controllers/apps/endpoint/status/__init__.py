"""The controller that reports the state of each hostname in the status of its EndpointRecordSets.

Read `state.py` first, for the states. `report.py` joins them into a status, which `controller.py` writes.
"""
