//! Keycloak's start-up options.
