//! Operations on realms, their settings, keys, events and sessions, and the server itself.

use super::{Route, routes};
use crate::{
    cluster, components, console, emails, events, keys, localization, partial, realms, server_info, sessions,
    user_storage,
};

routes! {
    GET "/admin/realms" Anyone => realms::list;
    POST "/admin/realms" Anyone => realms::create;
    GET "/admin/serverinfo" Anyone => server_info::read;
    GET "/admin/cluster" Anyone => cluster::read;
    GET "/admin/{realm}/console/whoami" Anyone => console::whoami;
    GET "~" AnyAdmin => realms::read;
    PUT "~" ManageRealm => realms::update;
    PATCH "~" ManageRealm => realms::patch;
    DELETE "~" ManageRealm => realms::delete;
    GET "~/admin-events" ViewEvents => events::list_admin;
    DELETE "~/admin-events" ManageEvents => events::clear_admin;
    POST "~/clear-crl-cache" ManageRealm => realms::clear_crl_cache;
    POST "~/clear-keys-cache" ManageRealm => realms::clear_keys_cache;
    POST "~/clear-realm-cache" ManageRealm => realms::clear_realm_cache;
    POST "~/clear-user-cache" ManageRealm => realms::clear_user_cache;
    GET "~/components" ViewRealm => components::list;
    POST "~/components" ManageRealm => components::create;
    GET "~/components/{id}" ViewRealm => components::read;
    PUT "~/components/{id}" ManageRealm => components::update;
    DELETE "~/components/{id}" ManageRealm => components::delete;
    GET "~/components/{id}/sub-component-types" ViewRealm => components::sub_types;
    GET "~/credential-registrators" ViewRealm => realms::credential_registrators;
    GET "~/events" ViewEvents => events::list;
    DELETE "~/events" ManageEvents => events::clear;
    GET "~/events/config" ViewEvents => events::config;
    PUT "~/events/config" ManageEvents => events::set_config;
    GET "~/keys" ViewRealm => keys::list;
    POST "~/ldap-server-capabilities" ManageRealm => user_storage::capabilities;
    GET "~/localization" AnyAdmin => localization::locales;
    GET "~/localization/{locale}" AnyAdmin => localization::texts;
    POST "~/localization/{locale}" ManageRealm => localization::put_all;
    DELETE "~/localization/{locale}" ManageRealm => localization::remove_all;
    GET "~/localization/{locale}/{key}" AnyAdmin => localization::read;
    PUT "~/localization/{locale}/{key}" ManageRealm => localization::put;
    DELETE "~/localization/{locale}/{key}" ManageRealm => localization::remove;
    POST "~/logout-all" ManageUsers => sessions::logout_all;
    POST "~/partial-export" ManageRealm => partial::export;
    POST "~/partialImport" ManageRealm => partial::import;
    POST "~/push-revocation" ManageRealm => sessions::push_revocation;
    DELETE "~/sessions/{session}" ManageUsers => sessions::end;
    POST "~/testLDAPConnection" ManageRealm => user_storage::test;
    POST "~/testSMTPConnection" ManageRealm => emails::test_connection;
}
