hosted:
  zoneIDField: ''
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: false
route53:
  zoneIDField: hostedZoneId
  hasConversion: true
  isCloud: true
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: true
cloudflare:
  zoneIDField: zoneID
  hasConversion: true
  isCloud: true
  isWritable: true
  readsSecrets: true
  secretRefPath:
  - accessToken
  - secretRef
  tracksOwnership: true
external:
  zoneIDField: ''
  hasConversion: true
  isCloud: false
  isWritable: false
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: false
rfc2136:
  zoneIDField: ''
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: true
  secretRefPath:
  - tsig
  - secretRef
  tracksOwnership: true
webhook:
  zoneIDField: ''
  hasConversion: true
  isCloud: false
  isWritable: true
  readsSecrets: false
  secretRefPath: []
  tracksOwnership: true
