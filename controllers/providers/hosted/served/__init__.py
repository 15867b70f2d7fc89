"""Checks of what the name servers really answer for each hosted zone."""

import controllers.providers.hosted.dnssec  # noqa: F401 - loads dns.dnssec without a deprecation warning
