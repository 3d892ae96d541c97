//! OpenID Connect: claims and discovery documents.

pub mod claim_order;
pub mod claims;
pub mod claims_request;
pub mod discovery;
