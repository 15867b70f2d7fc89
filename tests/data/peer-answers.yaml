# Answers over UDP without EDNS on which BIND 9.18, NSD 4.6, Knot 3.2 and PowerDNS 4.7 agree. Only Knot differs, on the last one.
# SOA records have no RDATA here. The optional NS records in the authority section of a positive answer are omitted.
zones:
  wildcard-ent.test.: |
    $ORIGIN wildcard-ent.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    f.*.e 300 IN A 192.0.2.1
  wildcard.test.: |
    $ORIGIN wildcard.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    host 300 IN A 192.0.2.1
    * 300 IN TXT "w"
  ent.test.: |
    $ORIGIN ent.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    a.b.c 300 IN A 192.0.2.1
  cname.test.: |
    $ORIGIN cname.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    www 300 IN CNAME mid
    mid 300 IN CNAME gone
  dname.test.: |
    $ORIGIN dname.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    c 500 IN DNAME f
    lo.xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx.l 500 IN A 192.0.2.9
    l2 500 IN DNAME yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy
  delegation.test.: |
    $ORIGIN delegation.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    sub 300 IN NS ns.sub
    ns.sub 300 IN A 192.0.2.53
    ns.sub 300 IN AAAA 2001:db8::53
  parent.test.: |
    $ORIGIN parent.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    sub 300 IN NS ns.example.org.
    sub 300 IN DS 12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    sub2 300 IN NS ns.example.org.
  sub.parent.test.: |
    $ORIGIN sub.parent.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    w 300 IN A 192.0.2.1
  sub2.parent.test.: |
    $ORIGIN sub2.parent.test.
    $TTL 300
    @ 3600 IN SOA ns1.example.org. hostmaster.example.org. 7 7200 900 1209600 60
    @ 3600 IN NS ns1.example.org.
    w 300 IN A 192.0.2.1
queries:
  - qname: x.e.wildcard-ent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard-ent.test. 60 SOA
    additional: []
  - qname: f.x.e.wildcard-ent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard-ent.test. 60 SOA
    additional: []
  - qname: x.y.e.wildcard-ent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard-ent.test. 60 SOA
    additional: []
  - qname: x.wildcard-ent.test.
    qtype: A
    rcode: NXDOMAIN
    aa: true
    answer: []
    authority:
      - wildcard-ent.test. 60 SOA
    additional: []
  - qname: '*.e.wildcard-ent.test.'
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard-ent.test. 60 SOA
    additional: []
  - qname: host.wildcard.test.
    qtype: TXT
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard.test. 60 SOA
    additional: []
  - qname: x.host.wildcard.test.
    qtype: TXT
    rcode: NXDOMAIN
    aa: true
    answer: []
    authority:
      - wildcard.test. 60 SOA
    additional: []
  - qname: other.wildcard.test.
    qtype: AAAA
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - wildcard.test. 60 SOA
    additional: []
  - qname: other.wildcard.test.
    qtype: TXT
    rcode: NOERROR
    aa: true
    answer:
      - other.wildcard.test. 300 TXT "w"
    authority: []
    additional: []
  - qname: b.c.ent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - ent.test. 60 SOA
    additional: []
  - qname: c.ent.test.
    qtype: AAAA
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - ent.test. 60 SOA
    additional: []
  - qname: ent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - ent.test. 60 SOA
    additional: []
  - qname: d.c.ent.test.
    qtype: A
    rcode: NXDOMAIN
    aa: true
    answer: []
    authority:
      - ent.test. 60 SOA
    additional: []
  - qname: www.cname.test.
    qtype: A
    rcode: NXDOMAIN
    aa: true
    answer:
      - mid.cname.test. 300 CNAME gone.cname.test.
      - www.cname.test. 300 CNAME mid.cname.test.
    authority:
      - cname.test. 60 SOA
    additional: []
  - qname: www.cname.test.
    qtype: CNAME
    rcode: NOERROR
    aa: true
    answer:
      - www.cname.test. 300 CNAME mid.cname.test.
    authority: []
    additional: []
  - qname: mid.cname.test.
    qtype: TXT
    rcode: NXDOMAIN
    aa: true
    answer:
      - mid.cname.test. 300 CNAME gone.cname.test.
    authority:
      - cname.test. 60 SOA
    additional: []
  - qname: h.c.dname.test.
    qtype: A
    rcode: NXDOMAIN
    aa: true
    answer:
      - c.dname.test. 500 DNAME f.dname.test.
      - h.c.dname.test. 500 CNAME h.f.dname.test.
    authority:
      - dname.test. 60 SOA
    additional: []
  - qname: h.c.dname.test.
    qtype: CNAME
    rcode: NOERROR
    aa: true
    answer:
      - c.dname.test. 500 DNAME f.dname.test.
      - h.c.dname.test. 500 CNAME h.f.dname.test.
    authority: []
    additional: []
  - qname: c.dname.test.
    qtype: DNAME
    rcode: NOERROR
    aa: true
    answer:
      - c.dname.test. 500 DNAME f.dname.test.
    authority: []
    additional: []
  - qname: c.dname.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - dname.test. 60 SOA
    additional: []
  - qname: ns.sub.delegation.test.
    qtype: A
    rcode: NOERROR
    aa: false
    answer: []
    authority:
      - sub.delegation.test. 300 NS ns.sub.delegation.test.
    additional:
      - ns.sub.delegation.test. 300 A 192.0.2.53
      - ns.sub.delegation.test. 300 AAAA 2001:db8::53
  - qname: sub.delegation.test.
    qtype: NS
    rcode: NOERROR
    aa: false
    answer: []
    authority:
      - sub.delegation.test. 300 NS ns.sub.delegation.test.
    additional:
      - ns.sub.delegation.test. 300 A 192.0.2.53
      - ns.sub.delegation.test. 300 AAAA 2001:db8::53
  - qname: x.sub.delegation.test.
    qtype: AAAA
    rcode: NOERROR
    aa: false
    answer: []
    authority:
      - sub.delegation.test. 300 NS ns.sub.delegation.test.
    additional:
      - ns.sub.delegation.test. 300 A 192.0.2.53
      - ns.sub.delegation.test. 300 AAAA 2001:db8::53
  - qname: sub.delegation.test.
    qtype: SOA
    rcode: NOERROR
    aa: false
    answer: []
    authority:
      - sub.delegation.test. 300 NS ns.sub.delegation.test.
    additional:
      - ns.sub.delegation.test. 300 A 192.0.2.53
      - ns.sub.delegation.test. 300 AAAA 2001:db8::53
  - qname: sub.delegation.test.
    qtype: DS
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - delegation.test. 60 SOA
    additional: []
  - qname: sub.parent.test.
    qtype: DS
    rcode: NOERROR
    aa: true
    answer:
      - sub.parent.test. 300 DS 12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    authority: []
    additional: []
  - qname: sub2.parent.test.
    qtype: DS
    rcode: NOERROR
    aa: true
    answer: []
    authority:
      - parent.test. 60 SOA
    additional: []
  - qname: sub.parent.test.
    qtype: NS
    rcode: NOERROR
    aa: true
    answer:
      - sub.parent.test. 3600 NS ns1.example.org.
    authority: []
    additional: []
  - qname: w.sub.parent.test.
    qtype: A
    rcode: NOERROR
    aa: true
    answer:
      - w.sub.parent.test. 300 A 192.0.2.1
    authority: []
    additional: []
  - qname: zz.sub.parent.test.
    qtype: A
    rcode: NXDOMAIN
    aa: true
    answer: []
    authority:
      - sub.parent.test. 60 SOA
    additional: []
  - qname: outside.invalid.
    qtype: A
    rcode: REFUSED
    aa: false
    answer: []
    authority: []
    additional: []
  - qname: yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.l2.dname.test.
    qtype: A
    rcode: YXDOMAIN
    aa: true
    answer:
      - l2.dname.test. 500 DNAME yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy.dname.test.
    authority: []
    additional: []
