"""Resolution of aliases in hosted zones.

Read `controller.py` first. It resolves a target in a hosted zone with `hosted_zones.py`, and leaves other targets to
`refresher.py`, which looks them up in the background.
"""
