hostname: {url: https://id.example.com}
database: {kind: postgres, host: db}
keycloakMigration:
  revision: 1
  keycloak:
    image: quay.io/keycloak/keycloak:26.7.3
    env: [{name: KC_FEATURES, value: scripts}]
    volumes: [{name: scripts, configMap: {name: keycloak-scripts}}]
    volumeMounts: [{name: scripts, mountPath: /opt/keycloak/providers/scripts.jar, subPath: scripts.jar}]
  database:
    url: postgres://keycloak-db/keycloak?sslrootcert=/run/secrets/keycloak/ca.crt
    password: {existingSecret: keycloak-db}
    tlsSecret: keycloak-db-ca
