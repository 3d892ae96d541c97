//! Import of files that older Keycloak versions wrote.
