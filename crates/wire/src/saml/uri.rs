//! The URIs that SAML 2.0 defines.

macro_rules! uris {
    ($($name:ident = $uri:literal,)*) => {
        $(#[doc = concat!("`", $uri, "`.")] pub const $name: &str = $uri;)*
    };
}

uris! {
    BINDING_ARTIFACT = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact",
    BINDING_POST = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST",
    BINDING_REDIRECT = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect",
    BINDING_SOAP = "urn:oasis:names:tc:SAML:2.0:bindings:SOAP",
    NAME_ID_EMAIL = "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress",
    NAME_ID_ENTITY = "urn:oasis:names:tc:SAML:2.0:nameid-format:entity",
    NAME_ID_PERSISTENT = "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent",
    NAME_ID_TRANSIENT = "urn:oasis:names:tc:SAML:2.0:nameid-format:transient",
    NAME_ID_UNSPECIFIED = "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified",
    ATTRIBUTE_BASIC = "urn:oasis:names:tc:SAML:2.0:attrname-format:basic",
    ATTRIBUTE_UNSPECIFIED = "urn:oasis:names:tc:SAML:2.0:attrname-format:unspecified",
    ATTRIBUTE_URI = "urn:oasis:names:tc:SAML:2.0:attrname-format:uri",
    CONFIRMATION_BEARER = "urn:oasis:names:tc:SAML:2.0:cm:bearer",
    CONTEXT_UNSPECIFIED = "urn:oasis:names:tc:SAML:2.0:ac:classes:unspecified",
    STATUS_AUTHN_FAILED = "urn:oasis:names:tc:SAML:2.0:status:AuthnFailed",
    STATUS_INVALID_NAME_ID_POLICY = "urn:oasis:names:tc:SAML:2.0:status:InvalidNameIDPolicy",
    STATUS_NO_AUTHN_CONTEXT = "urn:oasis:names:tc:SAML:2.0:status:NoAuthnContext",
    STATUS_NO_PASSIVE = "urn:oasis:names:tc:SAML:2.0:status:NoPassive",
    STATUS_PARTIAL_LOGOUT = "urn:oasis:names:tc:SAML:2.0:status:PartialLogout",
    STATUS_REQUEST_DENIED = "urn:oasis:names:tc:SAML:2.0:status:RequestDenied",
    STATUS_REQUESTER = "urn:oasis:names:tc:SAML:2.0:status:Requester",
    STATUS_RESPONDER = "urn:oasis:names:tc:SAML:2.0:status:Responder",
    STATUS_SUCCESS = "urn:oasis:names:tc:SAML:2.0:status:Success",
    STATUS_UNKNOWN_PRINCIPAL = "urn:oasis:names:tc:SAML:2.0:status:UnknownPrincipal",
    STATUS_UNSUPPORTED_BINDING = "urn:oasis:names:tc:SAML:2.0:status:UnsupportedBinding",
}
