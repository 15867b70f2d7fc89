"""The order and wording of the advice that both the audit and a trace give."""


def advise_missing_target(correction: tuple[str, str] | None, creation: str, removal: str) -> str:
    """Return the two best ways to repair a record whose target is missing. Deleting it never comes first.

    Args:
        correction: An existing name that was probably meant, and how to point the record to it.
        creation: How to create the target. Empty if the user cannot.
        removal: How to remove the reference.
    """
    if correction is not None:
        similar, retargeting = correction
        return f"if you meant {similar}, {retargeting}; or {creation or removal}"
    return f"{creation or 'correct the target'}, or {removal}"


def advise_ending_chain(command: str) -> str:
    """Return the repair of a loop. `command` replaces one of its CNAME records with an address."""
    return f"end the chain with {command}"
