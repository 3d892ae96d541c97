# A service account applies realms from values, a ConfigMap and a secret. Only the ingress controller is a client.
hostname: {url: https://id.example.com}
database: {host: cockroachdb-public}
networkPolicy:
  clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress-nginx}}}]
realmApply:
  realms:
    shop:
      enabled: true
      offlineSessionIdleTimeout: 2592000
      clients: [{clientId: web, secret: "${WEB_SECRET}", redirectUris: ["https://shop.example.com/*"]}]
    staff: |
      // As `--set-file` gives it.
      {"realm": "staff", "accessTokenLifespan": ${LIFESPAN:300}}
    partners: |
      realm: partners
  from: [{configMap: more-realms}, {secret: secret-realms}]
  prune: true
  login:
    clientId: deployer
    password: {existingSecret: deployer, key: client-secret}
  env: [{name: LIFESPAN, value: "120"}]
  envFrom: [{secretRef: {name: realm-secrets}}]
