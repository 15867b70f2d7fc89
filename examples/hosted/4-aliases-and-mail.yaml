# A CNAME target is fully qualified and has no trailing dot.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: www-cname.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: CNAME
  name: www
  ttl: 300
  cname:
    target: example.com
---
# CNAME and TXT names, and CNAME targets, can have labels that start with an underscore.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: acme-challenge-legacy-cname.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: CNAME
  name: _acme-challenge.legacy
  ttl: 60
  cname:
    target: example-com.acme.example.net
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: apex-mx.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: MX
  name: "@"
  ttl: 3600
  mx:
    records:
    - preference: 10
      exchange: mx1.example.net
    - preference: 20
      exchange: mx2.example.net
---
# A null MX record declares that this name accepts no mail (RFC 7505).
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: api-mx.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: MX
  name: api
  ttl: 3600
  mx:
    records:
    - preference: 0
      exchange: "."
---
# Do not add zone-file quotes to TXT values. dns-api splits long values into 255-octet strings.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: apex-txt.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: TXT
  name: "@"
  ttl: 3600
  txt:
    values:
    - v=spf1 include:_spf.example.net -all
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: dmarc-txt.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: TXT
  name: _dmarc
  ttl: 3600
  txt:
    values:
    - v=DMARC1; p=reject; rua=mailto:dmarc@example.com
