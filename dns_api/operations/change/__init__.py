"""The steps that commands and the console take to change DNS: propose, review, apply, and wait for the effect.

Read `proposal.py` first, for what an operation asks for, and then `review.py`. A review runs `checks/` on the effects
that `predict/` has computed. `steps.py` does the writes, and `waiting.py` waits until they are served.
`outcome.py` carries out a plan, and returns the `Result` of `result.py`, from which every front end reports.
"""
