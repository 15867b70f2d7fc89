"""What users do with dns-api, independent of a front end. The CLI and the console are thin layers over this package.

Nothing here prints, prompts or exits. Operations return values, raise `CommandError`, and report through notices and
progress callbacks. A package imports only the packages in the rows below it:

    imports, backup, move, plan, records    Tasks that span zones or installations.
    zones, access                           The life of one zone, and credentials.
    change                                  Proposals, their review, and applying them.
    diagnose                                Observations, and the rules that explain them.
    read                                    Typed reads from the API server.
    output                                  Errors, notices, progress and text.
"""
