//! Keycloak's representations of resource servers and their entities.
