hostname: {url: https://id.example.com}
database: {kind: postgres, host: db}
realmImport: [{volume: {persistentVolumeClaim: {claimName: realms}}}]
keycloakMigration:
  revision: 1
  final: true
  events: true
  realms: [master, "shop: #1"]
  export: {persistentVolumeClaim: {claimName: keycloak-export}}
  database:
    url: jdbc:postgresql://keycloak-db/keycloak?sslrootcert=/run/secrets/keycloak/ca.crt
    password: {existingSecret: keycloak-db}
    tlsSecret: keycloak-db-ca
  adminApi: {url: "https://keycloak:8443", clientId: mover, password: {existingSecret: mover, key: secret}}
