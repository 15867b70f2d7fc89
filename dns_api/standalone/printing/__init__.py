"""Server-side table output for `kubectl get`.

Read `table.py` first. A custom resource gets its cells from the printer columns of its CRD, through `json_path.py`, and
a built-in kind gets them from `columns.py`.
"""
