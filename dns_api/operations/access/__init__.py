"""Credentials for people, update clients and name servers.

The three kinds are independent: `tokens.py`, `update_keys.py` and `name_server.py`. Read `tokens.py` first.
`key_formats.py` prints an update key as the configuration of a client, such as certbot.
"""
