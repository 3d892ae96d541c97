use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::*;

fn realm(settings: Value) -> Realm {
    serde_json::from_value(settings).unwrap()
}

fn locales(chosen: &str, client: &str, browser: &[&str]) -> Locales {
    let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    Locales {
        chosen: text(chosen),
        client: text(client),
        browser: browser.iter().map(|tag| (*tag).to_owned()).collect(),
        ..Locales::default()
    }
}

fn placeholders(text: &str) -> BTreeSet<String> {
    (0..10).filter(|at| text.contains(&format!("{{{at}"))).map(|at| at.to_string()).collect()
}

#[test]
fn every_language_has_every_key_with_the_same_placeholders() {
    let english = Bundle::of("en");
    for tag in LOCALES {
        let bundle = Bundle::of(tag);
        for key in english.keys() {
            let text = bundle.find(key).unwrap_or_else(|| panic!("{tag} lacks {key}"));
            assert_eq!(placeholders(text), placeholders(english.find(key).unwrap()), "{tag} {key}");
            assert!(!text.trim().is_empty(), "{tag} {key}");
            assert!(
                !text.replace("''", "").contains('\''),
                "{tag} {key}: a lone apostrophe starts a quotation"
            );
            for number in ["0", "1", "2", "5", "21"] {
                let filled = Messages::of_tag(tag).with(key, &[number; 10]).into_owned();
                assert!(!filled.contains(['{', '}', '|']), "{tag} {key}: {filled}");
            }
        }
        assert_eq!(bundle.keys().count(), english.keys().count(), "{tag} has keys of its own");
    }
}

#[test]
fn translations_are_translated() {
    let english = Bundle::of("en");
    for &tag in &LOCALES[1..] {
        let same = |key: &&str| Bundle::of(tag).find(key) == english.find(key);
        let same: Vec<_> = english.keys().filter(same).collect();
        assert!(same.len() <= 12, "{tag}: {same:?}");
    }
}

#[test]
fn messages_that_clients_look_for_match_keycloak() {
    let t = Messages::of_tag("en");
    for (key, sentence) in [
        ("usernameOrEmail", "Username or email"),
        ("password", "Password"),
        ("doLogIn", "Sign In"),
        ("invalidUserMessage", "Invalid username or password."),
        ("accountDisabledMessage", "Account is disabled, contact your administrator."),
        ("clientNotFoundMessage", "Client not found."),
        ("successLogout", "You are logged out"),
        ("alreadyLoggedIn", "You are already logged in."),
        ("deviceDoneTitle", "Device Login Successful"),
        ("deviceFailedTitle", "Device Login Failed"),
        ("notMatchPasswordMessage", "Passwords don't match."),
        ("expiredActionMessage", "Action expired. Please continue with login now."),
        ("reauthenticate", "Please re-authenticate to continue"),
        ("invalidTotpMessage", "Invalid authenticator code."),
    ] {
        assert_eq!(t.get(key), sentence);
    }
    assert_eq!(t.with("invalidParameterMessage", &["redirect_uri"]), "Invalid parameter: redirect_uri");
    assert_eq!(
        t.with("differentUserAuthenticated", &["alice"]),
        "You are already authenticated as different user 'alice' in this session. Please sign out first."
    );
}

#[test]
fn users_language_choice_overrides_ui_locales_and_accept_language() {
    let realm = realm(json!({
        "internationalizationEnabled": true, "supportedLocales": ["en", "de", "ar"], "defaultLocale": "en",
    }));
    let lang = |locales: &Locales| Messages::for_locale(&realm, locales).lang().to_owned();
    assert_eq!(lang(&locales("ar", "de", &["en"])), "ar");
    assert_eq!(lang(&locales("", "fr de-CH", &["en"])), "de");
    assert_eq!(lang(&locales("xx", "", &["de-at", "en"])), "de");
    assert_eq!(lang(&locales("", "", &["fr"])), "en");
}

#[test]
fn realm_without_internationalization_uses_english() {
    let realm = realm(
        json!({ "internationalizationEnabled": false, "supportedLocales": ["de"], "defaultLocale": "de" }),
    );
    assert_eq!(Messages::for_locale(&realm, &locales("de", "de", &["de"])).lang(), "en");
}

#[test]
fn realm_text_overrides_the_bundle_and_is_escaped() {
    let realm = realm(json!({ "localizationTexts": { "en": { "loginTitle": "<b>{0}</b> & co" } } }));
    let t = Messages::for_locale(&realm, &Locales::default());
    assert_eq!(t.html("loginTitle", &["<Shop>"]).to_string(), "&lt;b&gt;&lt;Shop&gt;&lt;/b&gt; &amp; co");
    assert_eq!(t.get("password"), "Password");
}

#[test]
fn argument_with_another_direction_is_isolated() {
    assert_eq!(Messages::of_tag("en").html("loginTitle", &["Shop"]).to_string(), "Sign in to Shop");
    assert!(Messages::of_tag("en").html("loginTitle", &["متجر"]).to_string().contains("<bdi>متجر</bdi>"));
    assert!(Messages::of_tag("ar").html("loginTitle", &["Shop"]).to_string().contains("<bdi>Shop</bdi>"));
}

#[test]
fn configured_text_can_refer_to_a_message_key() {
    let t = Messages::of_tag("en");
    assert_eq!(t.resolve("${client_account}"), "Account");
    assert_eq!(t.resolve("Shop ${client_account}"), "Shop ${client_account}");
    assert_eq!(t.resolve("${unknown}"), "unknown");
}

#[test]
fn pseudo_locale_changes_every_text_and_keeps_placeholders() {
    let t = Messages::pseudo();
    assert_eq!(t.with("loginTitle", &["Shop"]), "Šígñ íñ tö Shop····");
    for key in Bundle::of("en").keys() {
        assert_ne!(t.find(key), Messages::of_tag("en").find(key), "{key}");
    }
}

#[test]
fn language_matches_its_variant_but_not_a_sibling_variant() {
    let offered = RealmLocales { supported: vec!["en", "pt-BR"], default: "en" };

    assert_eq!(
        ["pt", "pt-PT"].map(|requested| offered.choose(&locales("", requested, &[]))),
        ["pt-BR", "en"]
    );
}

#[test]
fn browsers_tags_for_chinese_and_norwegian_find_keycloaks_locales() {
    let offered = RealmLocales { supported: LOCALES.to_vec(), default: "en" };

    assert_eq!(
        ["zh-HK", "zh-Hant-TW", "zh-SG", "zh", "nb-NO", "pt-PT", "pt-br"]
            .map(|tag| offered.choose(&locales("", "", &[tag]))),
        ["zh-TW", "zh-TW", "zh-CN", "zh-CN", "no", "pt", "pt-BR"]
    );
}

#[test]
fn every_language_has_a_name_and_its_own_bundle() {
    assert_eq!(languages::LANGUAGES.each_ref().map(|language| language.tag), LOCALES);
    let names: BTreeSet<_> = LOCALES.into_iter().map(autonym).collect();
    assert_eq!(names.len(), LOCALES.len());
    assert_eq!((direction("fa"), autonym("zh-Hant"), autonym("xx")), ("rtl", "中文（繁體）", "xx"));
}
