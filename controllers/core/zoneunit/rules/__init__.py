"""What each optional feature adds to a composition. `compose.RULES` lists the rules in their order.

Most rules return a `Hold`, which delays a change and gives the reason. Read `dynamic_update.py` first, as an example.
"""
