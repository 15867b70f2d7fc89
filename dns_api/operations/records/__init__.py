"""Work on records across zones: renumbering and withdrawals."""
