//! The endpoints of OAuth and OpenID Connect: grants, client authentication, registration and logout.

pub(crate) mod agents;
pub(crate) mod back_channel_logout;
pub(crate) mod browserless_grants;
pub(crate) mod ciba;
pub(crate) mod client_jwts;
pub(crate) mod client_key_urls;
pub(crate) mod client_policies;
pub(crate) mod client_registration;
pub(crate) mod code_flow;
pub(crate) mod device_grant;
pub(crate) mod discovery;
pub(crate) mod forward_auth;
pub(crate) mod front_channel;
pub(crate) mod identity_assertions;
pub(crate) mod legacy_exchange;
pub(crate) mod metadata_documents;
pub(crate) mod mtls;
pub(crate) mod offline_access;
pub(crate) mod real_applications;
pub(crate) mod redirect_uris;
pub(crate) mod refresh;
pub(crate) mod self_registered_clients;
pub(crate) mod service_accounts;
pub(crate) mod sign_out;
pub(crate) mod token_exchange;
