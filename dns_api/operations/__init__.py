"""What users do with dns-api, independent of a front end. The CLI and the console are thin layers over this package.

Read `change/review.py` first: a change is proposed, reviewed and applied there. `records/editor.py` is an example of an
operation that proposes one.

Nothing here prints, prompts or exits. Operations return values, raise `CommandError`, and report through notices and
progress callbacks. A package imports only the packages in the rows below it:

    imports, backup, move, plan, renumber    Tasks that span zones or installations.
    zones, access                            The life of one zone, and credentials.
    history                                  A zone's past actions, and taking them back.
    records                                  Adding, changing and deleting records.
    change                                   Proposals, their review, and applying them.
    diagnose                                 Observations, and the rules that explain them.
    read                                     Typed reads from the API server.
    input                                    Parsing of what people type.
    output                                   Errors, notices, progress and text.
"""
