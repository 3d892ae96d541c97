//! SCIM 2.0 (RFC 7643, RFC 7644): the server through which a realm is provisioned, and the client that provisions
//! applications. Both use one [`mapping`] of attributes.

pub mod client;
mod error;
mod filter;
mod json;
pub mod mapping;
mod server;
pub mod urn;

pub use server::router;

/// The media type of SCIM messages.
pub const MEDIA_TYPE: &str = "application/scim+json";

/// Returns the URL of the SCIM server of the realm with that issuer. Access tokens need it as their audience.
pub fn base_url(issuer: &str) -> String {
    format!("{issuer}/scim/v2")
}
