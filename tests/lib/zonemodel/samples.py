"""Two records of every type outside the core seven, in zone file syntax."""

_SHA256 = "ab" * 31 + "0{n}"
_KEY = "257 3 13 " + "AQID" * 21 + "{n}A=="
_TEMPLATES = {
    "SRV": "{n} 5 5060 sip.example.net.",
    "HTTPS SVCB": '{n} . mandatory="port" alpn="h2,h3" port="8443" ipv4hint="192.0.2.1"',
    "PTR DNAME": "host{n}.example.net.",
    "DS CDS DLV": f"12345 13 2 {_SHA256}",
    "TLSA SMIMEA": "3 1 0 " + "cd" * 80 + "0{n}",
    "SSHFP": f"4 2 {_SHA256}",
    "NAPTR": r'{n} 10 "U" "" "!^(.*)$!sip:\\1@example.net; a!" .',
    "AFSDB KX LP RT": "{n} host.example.net.",
    "AMTRELAY": "{n} 0 1 192.0.2.1",
    "APL": "1:192.0.{n}.0/24",
    "AVC NINFO RESINFO WALLET HINFO ISDN": '"a b" "{n}"',
    "SPF": r'"v=spf1 \195\188" "{n}"',
    "BRID HHIT DHCID OPENPGPKEY": "AQID" * 20 + "AQI{n}",
    "CDNSKEY DNSKEY KEY": _KEY,
    "CERT": "PKIX {n} RSASHA256 AQID",
    "CSYNC": "{n} 0 A NS",
    "DSYNC": "CDS NOTIFY {n} host.example.net.",
    "EUI48": "00-00-5e-00-53-0{n}",
    "EUI64": "00-00-5e-ef-10-00-00-0{n}",
    "GPOS": "1.0 2.0 {n}.0",
    "HIP": "{n} abcd AQID host.example.net.",
    "IPSECKEY": "{n} 1 2 192.0.2.1 AQID",
    "L32": "{n} 192.0.2.1",
    "L64 NID": "{n} 2001:0db8:1140:1000",
    "LOC": "52 {n} 3.007 S 4 0 0.500 W -2.50m 20.00m 300.00m 10.00m",
    "MB MG MR": r"\# 3 016{n}00",
    "MINFO": r"\# 4 016{n}0000",
    "A6": r"\# 4 80016{n}00",
    "NSAP": "0x470{n}",
    "NULL TA TYPE65280": r"\# 5 cafe0d630{n}",
    "PX": "{n} a.example.net. b.example.net.",
    "RP": "admin{n}.example.net. .",
    "URI": '{n} 1 "https://example.net/"',
    "WKS": "192.0.2.{n} 6 25",
    "X25": '"31106170095{n}"',
}
EXTENDED_SAMPLES = {
    kind: (template.format(n=1), template.format(n=2))
    for kinds, template in _TEMPLATES.items()
    for kind in kinds.split()
}
