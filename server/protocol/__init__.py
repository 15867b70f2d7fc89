"""DNS wire format: queries, EDNS, cookies, TSIG and addresses."""
