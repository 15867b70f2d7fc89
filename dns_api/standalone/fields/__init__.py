"""Server-side apply and field ownership tracking (metadata.managedFields).

Read `apply.py` first, for the steps of one apply. `fieldset.py` has the sets of paths that each manager owns, and
`managed_fields.py` keeps them up to date after other writes.
"""
