hosted: []
route53:
- 443
cloudflare:
- 443
external: []
rfc2136:
- 53
webhook:
- 443
