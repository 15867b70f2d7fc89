"""Pure rules for Zones and RecordSets: acceptance, conflicts, and when a delegation may start or end.

Read `record_rule.py` first, which judges one RecordSet alone, and then `owner.py`, which decides between RecordSets
that conflict. `zone_rule.py` judges the Zone.
"""
