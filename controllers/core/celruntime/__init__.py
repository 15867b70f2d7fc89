"""Type checking, cost estimation and evaluation of CEL expressions.

A Provider's expressions are checked against its schemas when it is applied. Expressions that could run too long
are rejected then, so their evaluation needs no timeout.
"""
