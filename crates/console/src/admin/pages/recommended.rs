//! The recommended settings of a realm. "Create realm" offers them, and the home page reports those that are missing.

use keyraft_core::{
    RealmView,
    auth::second_factor::{SecondFactorRequirement, has_step_for},
};
use keyraft_model::{
    HasSettings as _, Realm, WebAuthnPolicyKind,
    credential_type::{RECOVERY_CODES, WEBAUTHN},
    realm_attribute::{
        ACCOUNT_CHANGES_EMAIL, ADMIN_EVENTS_EXPIRATION, ADMIN_PROTECTIONS, OFFER_RECOVERY_CODES,
        REFUSE_COMMON_PASSWORDS, SECOND_FACTOR_KEY_IN_PASSWORD_GRANT, SECOND_FACTOR_ON_RESET,
        VERIFICATION_LINK_LIFESPAN,
    },
};
use keyraft_realm::policies::password;

use super::{authentication::webauthn_policy, home::Finding};
use crate::admin::prelude::*;

const THIRTY_DAYS: i64 = 30 * 86_400;

/// The lowest minimum length of passwords that is not reported. `length` without an argument has this value too.
const SHORTEST_PASSWORD: i64 = 8;

/// One recommendation.
struct Recommendation {
    /// The key, label and hint of its checkbox.
    key: &'static str,
    label: &'static str,
    hint: &'static str,
    /// Sets it in the representation of a new realm.
    apply: fn(&mut Value),
    /// The permission to view what `check` reveals.
    view: Permission,
    check: fn(&RealmView) -> Option<Finding>,
}

const ALL: [Recommendation; 11] = [
    Recommendation {
        key: "passwordPolicy",
        label: "Refuse weak passwords",
        hint: "A password has at least 12 characters, and is not easy to guess, the username or the email address.",
        apply: |realm| {
            realm["passwordPolicy"] = "length(12) and notUsername and notEmail".into();
            realm["attributes"][REFUSE_COMMON_PASSWORDS.key] = "true".into();
        },
        view: Permission::ViewRealm,
        check: |realm| short_passwords(&realm.settings),
    },
    Recommendation {
        key: "bruteForceProtected",
        label: "Detect brute force",
        hint: "Repeated wrong passwords lock an account for a while.",
        apply: |realm| realm["bruteForceProtected"] = true.into(),
        view: Permission::ViewRealm,
        check: no_brute_force_detection,
    },
    Recommendation {
        key: "adminProtections",
        label: ADMIN_PROTECTIONS.label,
        hint: "Only clients with the client scope kc-admin-api can call the admin API.",
        apply: |realm| realm["attributes"][ADMIN_PROTECTIONS.key] = "true".into(),
        view: Permission::ViewRealm,
        check: super::settings::admin_protections::finding,
    },
    Recommendation {
        key: "secondFactorOnReset",
        label: SECOND_FACTOR_ON_RESET.label,
        hint: "Applies once you turn on \"Forgot password\" in the login settings.",
        apply: |realm| realm["attributes"][SECOND_FACTOR_ON_RESET.key] = "true".into(),
        view: Permission::ViewRealm,
        check: reset_skips_second_factor,
    },
    Recommendation {
        key: "securityKeyInPasswordGrant",
        label: SECOND_FACTOR_KEY_IN_PASSWORD_GRANT.label,
        hint: "Once a flow asks a user for a security key, their password alone gets no token.",
        apply: |realm| realm["attributes"][SECOND_FACTOR_KEY_IN_PASSWORD_GRANT.key] = "true".into(),
        view: Permission::ViewRealm,
        check: password_grant_skips_security_key,
    },
    Recommendation {
        key: "offerRecoveryCodes",
        label: OFFER_RECOVERY_CODES.label,
        hint: "Users who set up a second factor can save codes for the day they lose it.",
        apply: |realm| realm["attributes"][OFFER_RECOVERY_CODES.key] = "true".into(),
        view: Permission::ViewRealm,
        check: recovery_codes_not_accepted,
    },
    Recommendation {
        key: "accountChangesEmail",
        label: ACCOUNT_CHANGES_EMAIL.label,
        hint: "Users hear of a new password, factor or address, once you set up a mail server.",
        apply: |realm| realm["attributes"][ACCOUNT_CHANGES_EMAIL.key] = "true".into(),
        view: Permission::ViewRealm,
        check: account_changes_not_mailed,
    },
    Recommendation {
        key: "verificationLinkLifespan",
        label: "Let verification links last 12 hours",
        hint: "Users may open the email later, once you turn on \"Verify email address\".",
        apply: |realm| realm["attributes"][VERIFICATION_LINK_LIFESPAN.key] = "43200".into(),
        view: Permission::ViewRealm,
        check: short_verification_links,
    },
    Recommendation {
        key: "eventsEnabled",
        label: "Keep events for 30 days",
        hint: "Stores sign-ins and administrators' changes, for the home page and the lists of events.",
        apply: keep_events,
        view: Permission::ViewEvents,
        check: events_not_stored,
    },
    Recommendation {
        key: "webAuthnPolicyRpEntityName",
        label: "Name passkeys after the realm",
        hint: "Password managers otherwise get the name keycloak.",
        apply: name_passkeys,
        view: Permission::ViewRealm,
        check: default_passkey_name,
    },
    Recommendation {
        key: "ssoSessionIdleTimeoutRememberMe",
        label: "Remember users for 30 days",
        hint: "Applies once you turn on \"Remember me\" in the login settings.",
        apply: |realm| {
            realm["ssoSessionIdleTimeoutRememberMe"] = THIRTY_DAYS.into();
            realm["ssoSessionMaxLifespanRememberMe"] = THIRTY_DAYS.into();
        },
        view: Permission::ViewRealm,
        check: short_remember_me,
    },
];

/// A ticked checkbox for each recommendation.
pub(super) fn fields() -> [Field; ALL.len()] {
    ALL.map(|one| Field::toggle(one.key, one.label).hint(one.hint).default("true"))
}

/// Replaces the [`fields`] in a form's body by the settings of those that are ticked.
pub(super) fn apply(mut body: Value) -> Value {
    for one in &ALL {
        if take(&mut body, one.key) == Some(json!(true)) {
            (one.apply)(&mut body);
        }
    }
    body
}

/// The recommendations that the realm does not follow, as far as the caller may view them.
pub(super) fn findings(cx: &Context) -> impl Iterator<Item = Finding> {
    ALL.iter().filter(|one| cx.has(one.view)).filter_map(|one| (one.check)(&cx.realm))
}

fn keep_events(realm: &mut Value) {
    realm["eventsEnabled"] = true.into();
    realm["eventsExpiration"] = THIRTY_DAYS.into();
    realm["adminEventsEnabled"] = true.into();
    realm["attributes"][ADMIN_EVENTS_EXPIRATION.key] = THIRTY_DAYS.to_string().into();
}

fn name_passkeys(realm: &mut Value) {
    let name = realm.get("displayName").unwrap_or(&realm["realm"]).clone();
    for kind in WebAuthnPolicyKind::ALL {
        realm[name_key(kind)] = name.clone();
    }
}

fn name_key(kind: WebAuthnPolicyKind) -> String {
    format!("{}RpEntityName", kind.prefix())
}

/// The path of a field on a page.
fn at(page: &str, key: &str) -> String {
    format!("{page}#{}", Field::anchor(key))
}

fn short_passwords(realm: &Realm) -> Option<Finding> {
    let sets_length = |(name, argument): (&str, Option<&str>)| {
        let length = argument.and_then(|text| text.parse().ok()).unwrap_or(SHORTEST_PASSWORD);
        name == "length" && length >= SHORTEST_PASSWORD
    };
    (!password::entries(realm.password_policy.as_deref().unwrap_or_default()).any(sets_length)).then(|| {
        Finding::new(
            format!("Passwords have no minimum length of {SHORTEST_PASSWORD} or more."),
            "Short passwords are easy to guess.",
            "Set password rules",
            &at("authentication/password-policy", "length"),
        )
    })
}

fn no_brute_force_detection(realm: &RealmView) -> Option<Finding> {
    (!realm.brute_force_protected).then(|| {
        Finding::new(
            "Brute-force detection is off.",
            "Wrong passwords never lock an account.",
            "Open security defenses",
            &at("settings/security", "bruteForceProtected"),
        )
    })
}

fn reset_skips_second_factor(realm: &RealmView) -> Option<Finding> {
    let is_asked = realm.setting(SECOND_FACTOR_ON_RESET)
        || SecondFactorRequirement::of(&realm.attributes) == SecondFactorRequirement::Everybody;
    (realm.reset_password_allowed && !is_asked).then(|| {
        Finding::with_remedy(
            "\"Forgot password\" can skip a user's second factor.",
            "Anyone who can read a user's email can take over their account.",
            "Ask for the second factor",
            "settings/login/guard-reset",
        )
    })
}

fn recovery_codes_not_accepted(realm: &RealmView) -> Option<Finding> {
    (realm.setting(OFFER_RECOVERY_CODES) && !has_step_for(realm, RECOVERY_CODES)).then(|| {
        Finding::new(
            "Recovery codes are not offered, because no flow accepts them.",
            "Add the step Recovery Authentication Code Form beside the second factor.",
            "Open the flows",
            "authentication",
        )
    })
}

fn password_grant_skips_security_key(realm: &RealmView) -> Option<Finding> {
    let is_refused = realm.setting(SECOND_FACTOR_KEY_IN_PASSWORD_GRANT)
        || SecondFactorRequirement::of(&realm.attributes) == SecondFactorRequirement::Everybody;
    (has_step_for(realm, WEBAUTHN) && !is_refused).then(|| {
        Finding::with_remedy(
            "The password grant can skip a user's security key.",
            "A stolen password gets a token. Move these users' scripts to service accounts first.",
            "Refuse the password alone",
            "settings/login/guard-password-grant",
        )
    })
}

fn account_changes_not_mailed(realm: &RealmView) -> Option<Finding> {
    let has_mail_server = !realm.smtp_server.is_empty();
    (has_mail_server && !realm.setting(ACCOUNT_CHANGES_EMAIL)).then(|| {
        Finding::new(
            "The email about account changes is off.",
            "Users may not notice that an intruder has changed their password, a factor or their address.",
            "Open login settings",
            &at("settings/login", &Field::key_in("attributes", ACCOUNT_CHANGES_EMAIL.key)),
        )
    })
}

fn short_verification_links(realm: &RealmView) -> Option<Finding> {
    const HOUR_IN_SECONDS: i64 = 3600;

    // A realm that has set this lifespan has chosen it.
    let has_default = realm.setting(VERIFICATION_LINK_LIFESPAN).is_none();
    let is_short = has_default && realm.action_token_generated_by_user_lifespan < HOUR_IN_SECONDS;
    (realm.verify_email && is_short).then(|| {
        Finding::new(
            "Verification links expire within an hour.",
            "Users who open the email later must ask for another link.",
            "Open token settings",
            &at("settings/tokens", &Field::key_in("attributes", VERIFICATION_LINK_LIFESPAN.key)),
        )
    })
}

fn events_not_stored(realm: &RealmView) -> Option<Finding> {
    let settings = realm.event_settings();
    let (problem, hint) = match (settings.events_enabled, settings.admin_events_enabled) {
        (true, true) => return None,
        (false, true) => ("User events are not stored.", "You cannot look up past sign-ins."),
        (true, false) => {
            ("Admin events are not stored.", "You cannot look up changes made through the admin API.")
        }
        (false, false) => ("Events are not stored.", "You cannot look up past sign-ins or changes."),
    };
    let key = if settings.events_enabled { "adminEventsEnabled" } else { "eventsEnabled" };
    Some(Finding::new(problem, hint, "Store events", &at("settings/events", key)))
}

fn default_passkey_name(realm: &RealmView) -> Option<Finding> {
    use webauthn_policy::{DEFAULT_NAME, PASSWORDLESS, TWO_FACTOR};
    let policies = [
        (WebAuthnPolicyKind::Passwordless, "Passkeys", PASSWORDLESS),
        (WebAuthnPolicyKind::TwoFactor, "Security keys", TWO_FACTOR),
    ];
    let (kind, keys, page) = policies.into_iter().find(|(kind, ..)| {
        let name = realm.webauthn_policy(*kind).rp_entity_name;
        name.is_empty() || name == DEFAULT_NAME && realm.title() != DEFAULT_NAME
    })?;
    Some(Finding::new(
        format!("{keys} are registered under the name {DEFAULT_NAME}."),
        "Users may not recognize it. Changing the name keeps existing keys working.",
        "Change the name",
        &at(page, &name_key(kind)),
    ))
}

fn short_remember_me(realm: &RealmView) -> Option<Finding> {
    let seconds = realm.session_idle(true).0.min(realm.session_max(true).0) / 1_000;
    (realm.remember_me && seconds < 86_400).then(|| {
        Finding::new(
            "\"Remember me\" lasts less than a day.",
            "Raise both the idle timeout and the maximum lifespan with remember me.",
            "Open session settings",
            &at("settings/sessions", "ssoSessionIdleTimeoutRememberMe"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_policy_is_reported_unless_it_sets_a_sufficient_length() {
        let policies =
            ["", "hashIterations(9)", "maxLength(64)", "length(7)", "length", "digits and length(8)"];
        let reported = policies.map(|line| {
            short_passwords(&Realm { password_policy: Some(line.to_owned()), ..Realm::default() }).is_some()
        });
        assert_eq!(reported, [true, true, true, true, false, false]);
    }
}
