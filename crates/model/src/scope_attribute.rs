//! The keys of the client scope attributes that Keyraft reads.

crate::names::attribute_keys! {
    CONSENT_SCREEN_TEXT = "consent.screen.text",
    DISPLAY_ON_CONSENT_SCREEN = "display.on.consent.screen",
    INCLUDE_IN_OPENID_PROVIDER_METADATA = "include.in.openid.provider.metadata",
    INCLUDE_IN_TOKEN_SCOPE = "include.in.token.scope",
}
