//! The pages of the console, one module for each area.

mod authentication;
mod authorization;
mod branding;
mod client_policies;
mod client_registration;
mod client_scopes;
mod clients;
mod cluster;
pub(super) mod confirmed;
mod delivery_log;
mod events;
mod find;
mod groups;
mod home;
mod hooks;
mod identity_providers;
mod inspector;
mod keys;
mod mappers;
mod organizations;
mod realms;
mod recommended;
mod refusals;
mod role_mappings;
pub(super) mod roles;
mod saml;
mod scim;
mod server;
mod sessions;
mod settings;
mod signing_secrets;
mod test_sign_in;
mod used_by;
mod user_federation;
mod user_profile;
mod users;
mod webhooks;
mod workflows;

pub use self::authentication::why_nobody_passes;
use super::route::Route;

/// The routes of every area.
pub(super) fn routes() -> Vec<Route> {
    let areas = [
        authentication::routes(),
        authorization::routes(),
        client_policies::routes(),
        client_registration::routes(),
        client_scopes::routes(),
        clients::routes(),
        cluster::routes(),
        confirmed::routes(),
        events::routes(),
        find::routes(),
        groups::routes(),
        home::routes(),
        identity_providers::routes(),
        inspector::routes(),
        keys::routes(),
        mappers::routes(),
        organizations::routes(),
        realms::routes(),
        recommended::routes(),
        refusals::routes(),
        roles::routes(),
        scim::routes(),
        server::routes(),
        sessions::routes(),
        settings::routes(),
        test_sign_in::routes(),
        user_federation::routes(),
        user_profile::routes(),
        users::routes(),
        webhooks::routes(),
        workflows::routes(),
        hooks::routes(),
        super::picker::routes(),
    ];
    areas.into_iter().flatten().collect()
}
