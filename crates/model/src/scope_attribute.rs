//! The client scope attributes that Keyraft reads.

use crate::setting::{Setting, declare};

declare!(
    pub const ALLOW_USER_DATA: Setting<bool> =
        Setting::flag("parameterized.scope.allow.user.data", "Allow user data access").help(
            "Mappers may read the user whom a value names, even if the signed-in user may not view \
             users.",
        );
    pub const ALWAYS_CONSENT: Setting<bool> =
        Setting::flag("always.display.consent", "Ask for consent on every request");
    pub const CONSENT_SCREEN_TEXT: Setting = Setting::text("consent.screen.text", "Consent screen text")
        .help("Users see the name if this is empty. ${key} stands for a translated message.");
    pub const DISPLAY_ON_CONSENT_SCREEN: Setting<bool> =
        Setting::flag("display.on.consent.screen", "Display on consent screen")
            .on_by_default()
            .help("It applies to clients that require consent.");
    pub const INCLUDE_IN_OPENID_PROVIDER_METADATA: Setting<bool> =
        Setting::flag("include.in.openid.provider.metadata", "Include in discovery")
            .on_by_default()
            .help("Lists the name in scopes_supported.");
    pub const INCLUDE_IN_TOKEN_SCOPE: Setting<bool> =
        Setting::flag("include.in.token.scope", "Include in token scope")
            .on_by_default()
            .help("Lists the name in the scope claim of access tokens.");
    pub const IS_PARAMETERIZED: Setting<bool> =
        Setting::flag("is.parameterized.scope", "Parameterized scope")
            .help("Clients ask for it as name:value. It must be one of their optional scopes.");
    pub const PARAMETER_PATTERN: Setting = Setting::text("parameterized.scope.regexp", "Pattern")
        .help("A regular expression.")
        .only_if(PARAMETER_TYPE, "custom");
    pub const PARAMETER_TYPE: Setting = Setting::choice("parameterized.scope.type", "Type of the value")
        .initial("string")
        .depends_on(IS_PARAMETERIZED);
    pub const REPEATABLE: Setting<bool> =
        Setting::flag("parameterized.scope.repeatable", "Several values in one request")
            .depends_on(IS_PARAMETERIZED);
);
