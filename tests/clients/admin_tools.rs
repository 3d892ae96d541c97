//! keycloak-config-cli, gocloak and `kcadm.sh`.
