hosted: []
route53:
- 443
cloudflare:
- 443
external: []
