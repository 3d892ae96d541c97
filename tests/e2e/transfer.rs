//! Moving data in and out: realm files, lists of users, and the migration from Keycloak and back.

pub(crate) mod closed_realms;
pub(crate) mod export_to_keycloak;
pub(crate) mod import_export;
pub(crate) mod import_migrations;
pub(crate) mod import_users;
pub(crate) mod migrate_cli;
pub(crate) mod migrate_run;
pub(crate) mod migrated_sessions;
pub(crate) mod realm_files;
pub(crate) mod third_party_exports;
