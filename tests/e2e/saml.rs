//! SAML 2.0, as identity provider and as broker.
