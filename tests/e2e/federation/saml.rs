//! SAML 2.0, as identity provider and as broker.

mod admin;
mod artifacts;
mod broker;
mod broker_logout;
mod broker_mappers;
mod broker_refusals;
mod broker_spellings;
mod flows;
mod logout;
mod mappers;
mod metadata;
mod name_ids;
mod policies;
mod refusals;
mod sso;
