hosted:
  adoptsZonesByID: false
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: false
route53:
  adoptsZonesByID: true
  hasConversion: true
  isCloud: true
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: true
cloudflare:
  adoptsZonesByID: true
  hasConversion: true
  isCloud: true
  isWritable: true
  readsSecrets: true
  secretRefPath:
  - accessToken
  - secretRef
  tracksOwnership: true
external:
  adoptsZonesByID: false
  hasConversion: true
  isCloud: false
  isWritable: false
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: false
rfc2136:
  adoptsZonesByID: false
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: true
  secretRefPath:
  - tsig
  - secretRef
  tracksOwnership: true
webhook:
  adoptsZonesByID: false
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: true
