//! Runs Keycloak's script providers with QuickJS, in child processes.
