"""Checks of what the name servers really answer for each hosted zone.

Read `monitor.py` first: it sends the queries in the background. `validate.py` checks the signatures in the answers.
"""

import controllers.providers.hosted.dnssec  # noqa: F401 - loads dns.dnssec without a deprecation warning
