"""Offline previews of a change, for commands such as `dns-api plan`. No controller imports this package."""
