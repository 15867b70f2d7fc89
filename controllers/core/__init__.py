"""The provider-independent controllers and the admission webhook.

Zones and RecordSets ("claims") are composed into ZoneUnits, and provider results are copied back to their status.
This package never calls or imports a DNS provider.

Read `zoneunit/compose.py` first, for the steps from a zone's RecordSets to its ZoneUnits.

A package imports only packages in the rows below it. `make lint` enforces this.

    preview                                     what a change would do
    move                                        move a zone to another ZoneClass
    zoneunit, delegation, waiver                compose ZoneUnits and project their status; parent records; waivers
    validation                                  the rules of admission where no webhook runs
    history, withdrawal, webhook                change history, withdrawals and admission
    declaration                                 rules that accept or reject a claim
    state                                       informers and the inputs read from them
    providercontract                            a Provider's schemas and conversions
    celruntime                                  CEL expressions
"""
