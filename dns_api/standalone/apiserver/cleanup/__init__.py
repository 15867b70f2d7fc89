"""Background controllers that delete dependents, namespace contents, custom resources and expired Events.

They are level-triggered, so they resume from the stored state after a restart.

Read `workers.py` first, for the queue that they share.
"""
