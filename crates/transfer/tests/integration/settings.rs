//! No setting that Keycloak defines is accepted and then ignored, and the import report says what happens to each.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use keyraft_model::{ProviderDescriptor, Setting, Support};
use keyraft_realm::{
    required_actions::BuiltInAction,
    settings::{
        UnsupportedSettings, client,
        mappers::{MAPPERS, MapperProtocol},
        realm,
        registration_policies::POLICIES,
        required_actions::ACTIONS,
        saml_client,
        validators::VALIDATORS,
    },
};
use serde_json::{Value, json};

use crate::exports::Fixture;

const KEYCLOAK_PROVIDERS: &str = include_str!("../../../../tests/fixtures/keycloak-providers.json");
const KEYCLOAK_SETTINGS: &str = include_str!("../../../../tests/fixtures/keycloak-settings.json");

/// Each registry with its name in the fixture and the source that runs it, below `crates/`.
fn providers() -> [(&'static str, Running, &'static [&'static str]); 4] {
    fn keys<T: Copy>(registry: &[ProviderDescriptor<T>], more: fn(T) -> &'static [Setting]) -> Running {
        let of = |provider: &ProviderDescriptor<T>| {
            provider.settings.iter().chain(more(provider.detail)).map(|setting| setting.key).collect()
        };
        registry.iter().map(|provider| (provider.id, provider.runs().then(|| of(provider)))).collect()
    }
    [
        ("validators", keys(VALIDATORS, |()| &[]), &["realm/src/user_profile"]),
        (
            "mappers",
            keys(MAPPERS, MapperProtocol::targets),
            &[
                "oidc/src/mappers",
                "realm/src/mappers/pairwise.rs",
                "realm/src/mappers/saml.rs",
                "realm/src/user_values.rs",
                "core/src/services/external_mappers.rs",
                "saml/src/assertions",
            ],
        ),
        (
            "requiredActions",
            keys(ACTIONS, |()| &[]),
            &[
                "realm/src/required_actions.rs",
                "realm/src/sms.rs",
                "core/src/auth/recovery_codes.rs",
                "login/src",
            ],
        ),
        ("clientRegistrationPolicies", keys(POLICIES, |()| &[]), &["management/src/client_registration"]),
    ]
}

/// Provider ids, with the keys of those that run.
type Running = BTreeMap<&'static str, Option<Vec<&'static str>>>;
const SETTINGS: [(&str, &[UnsupportedSettings]); 4] = [
    ("realmFields", realm::FIELDS),
    ("realmAttributes", realm::ATTRIBUTES),
    ("clientAttributes", client::ATTRIBUTES),
    ("samlClientAttributes", saml_client::ATTRIBUTES),
];

/// Prefixes of names that the code assembles, and the text that does it.
const ASSEMBLED: [(&str, &str); 2] =
    [("exclude.", ".from.auth.response"), ("webAuthnPolicy", ".webauthn_policy(")];

fn names(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().expect("a list").iter().map(|name| name.as_str().expect("a string"))
}

#[test]
fn settings_of_every_keycloak_provider_are_declared() {
    let keycloak: Value = serde_json::from_str(KEYCLOAK_PROVIDERS).expect("JSON");
    for (kind, registry, _) in providers() {
        for (id, keys) in keycloak[kind].as_object().expect("providers by id") {
            let running = registry.get(id.as_str()).unwrap_or_else(|| panic!("{kind}: {id} is undeclared"));
            for key in names(keys) {
                assert!(
                    running.iter().all(|keys| keys.contains(&key)),
                    "{kind}: {key} of {id} is undeclared"
                );
            }
        }
    }
}

#[test]
fn settings_that_do_not_run_are_keycloaks_and_listed_once() {
    let keycloak: BTreeMap<String, Value> = serde_json::from_str(KEYCLOAK_SETTINGS).expect("JSON");
    for (kind, registry) in SETTINGS {
        let mut declared: Vec<_> = registry.iter().flat_map(|group| group.names).copied().collect();
        declared.sort_unstable();
        let listed =
            names(&keycloak[kind]).filter(|name| UnsupportedSettings::find(registry, name).is_some());
        assert_eq!(declared, listed.collect::<Vec<_>>(), "{kind}");
    }
}

#[test]
fn settings_registries_agree_with_the_code_that_refuses() {
    for provider in ACTIONS {
        assert_eq!(
            provider.support == Support::Run,
            BuiltInAction::parse(provider.id).is_some(),
            "{}",
            provider.id
        );
    }
}

/// The code at or below a path, without tests, comments, the registries and the import report.
#[expect(clippy::disallowed_methods, reason = "a synchronous test has no runtime to block")]
fn source(path: &Path) -> String {
    let name = path.to_string_lossy().into_owned();
    let name = name.rsplit("/../").next().unwrap_or_default();
    let is_registry = name.starts_with("realm/src/settings/") && !name.ends_with("aliases.rs");
    let is_name_list = NAME_LISTS.iter().any(|module| name == format!("model/src/{module}.rs"));
    if is_registry
        || name.starts_with("model/src/setting")
        || is_name_list
        || ["tests", "fixture", "import/report"].iter().any(|part| name.contains(part))
    {
        return String::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("readable");
        return entries.map(|entry| source(&entry.expect("readable").path())).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return String::new();
    }
    let text = fs::read_to_string(path).expect("readable");
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//")).collect()
}

/// The modules of `model` that only define constants for names.
const NAME_LISTS: [&str; 10] = [
    "setting/action_config",
    "setting/mapper_config",
    "setting/registration_config",
    "setting/validator_config",
    "action_id",
    "client_attribute",
    "realm_attribute",
    "saml_attribute",
    "scope_attribute",
    "user_attribute",
];

/// The code at these paths, followed by the value of each constant of [`NAME_LISTS`] that it uses.
#[expect(clippy::disallowed_methods, reason = "a synchronous test has no runtime to block")]
fn sources(paths: &[&str]) -> String {
    let crates = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..");
    let code: String = paths.iter().map(|path| source(&crates.join(path))).collect();
    let words: std::collections::HashSet<_> =
        code.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    let mut values = String::new();
    for module in NAME_LISTS {
        let list = fs::read_to_string(crates.join(format!("model/src/{module}.rs"))).expect("readable");
        for (at, _) in list.match_indices(" =") {
            let line = list[..at].rsplit('\n').next().unwrap_or_default();
            let constant = line.trim().trim_start_matches("pub const ").split(':').next().unwrap_or_default();
            let key = list[at..].split('"').nth(1).filter(|_| words.contains(constant));
            values.extend(key.map(|key| format!("{key:?}")));
        }
    }
    code + &values
}

/// Whether the code has the name as a string, or reads a field of that name.
fn is_read(code: &str, name: &str) -> bool {
    let mut field = String::from(".");
    for letter in name.chars() {
        field.extend(letter.is_ascii_uppercase().then_some('_'));
        field.push(letter.to_ascii_lowercase());
    }
    code.contains(&format!("\"{name}\""))
        || (field.contains('_') && code.contains(&field))
        || ASSEMBLED.iter().any(|(prefix, text)| name.starts_with(prefix) && code.contains(text))
}

#[test]
fn settings_that_are_declared_to_run_occur_in_the_source() {
    let mut missing = Vec::new();
    for (list, registry, paths) in providers() {
        let code = sources(paths);
        for (id, keys) in registry {
            let Some(keys) = keys else { continue };
            // An exhaustive match joins a mapper to its implementation.
            let id = (list != "mappers").then_some(id);
            missing.extend(keys.into_iter().chain(id).filter(|name| !is_read(&code, name)));
        }
    }
    let code = sources(&[
        "realm/src",
        "core/src",
        "management/src",
        "transfer/src",
        "oidc/src",
        "saml/src",
        "login/src",
        "web/src",
        "model/src",
    ]);
    let keycloak: Value = serde_json::from_str(KEYCLOAK_SETTINGS).expect("JSON");
    for (kind, not_running) in SETTINGS {
        let running =
            names(&keycloak[kind]).filter(|name| UnsupportedSettings::find(not_running, name).is_none());
        missing.extend(running.filter(|name| !is_read(&code, name)));
    }

    assert!(missing.is_empty(), "{missing:?}");
}

/// Removes the ids of a recorded export, which are all the same placeholder.
fn remove_ids(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| name != "id" && name != "containerId");
            fields.values_mut().for_each(remove_ids);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_ids),
        _ => {}
    }
}

#[tokio::test]
async fn settings_of_stock_realms_are_not_reported() {
    let fixture = Fixture::open().await;
    for (name, export) in [
        ("former-master", include_str!("../../../../tests/fixtures/fresh-master-export.json")),
        ("demo", include_str!("../../../../tests/fixtures/fresh-demo-export.json")),
    ] {
        let mut realm: Value = serde_json::from_str(export).expect("JSON");
        remove_ids(&mut realm);
        // The recorded keys and credentials are placeholders too.
        (realm["realm"], realm["users"], realm["components"]) = (json!(name), json!([]), json!({}));

        let report = fixture.import(realm).await;

        assert!(report.unbuilt.is_empty() && report.ignored.is_empty() && report.kept.is_empty(), "{report}");
    }
}

#[tokio::test]
async fn extension_report_names_refused_options_differences_and_replacements() {
    let step = |id: &str, config: Option<&str>| json!({"authenticator": id, "requirement": "REQUIRED", "authenticatorConfig": config});
    let restrict = "restrict-client-auth-authenticator";
    let steps = [
        step("ext-magic-form", None),
        step(restrict, Some("policy")),
        step(restrict, None),
        step("acme-check", None),
        step("mobile-number-authenticator", None),
    ];
    let realm = json!({
        "realm": "r", "browserFlow": "own", "eventsListeners": ["ext-event-http", "ext-event-webhook"],
        "attributes": {"_providerConfig.ext-event-http.0": r#"{"sharedSecret": "hunter2"}"#},
        "authenticatorConfig": [{"alias": "policy", "config": {"accessProviderId": "policy"}}],
        "authenticationFlows": [{"alias": "own", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps}],
        "components": {"org.keycloak.storage.UserStorageProvider": [{"name": "old", "providerId": "acme-users"}]},
    });

    let report = Fixture::open().await.import(realm).await;

    let refused = ["accessProviderId", "keyraft.clientRoleName", "login hook", "SMS hook", "user store hook"];
    let ignored = ["add each as a webhook", "no valid targetUri", "it creates no users"];
    for (lines, parts) in [(&report.unbuilt, &refused[..]), (&report.ignored, &ignored[..])] {
        assert_eq!(lines.len(), parts.len(), "{report}");
        assert!(parts.iter().all(|part| lines.iter().any(|line| line.contains(part))), "{report}");
    }
    assert!(!report.to_string().contains("hunter2"), "{report}");
}

#[tokio::test]
async fn settings_that_do_not_run_are_reported_with_their_effect() {
    let profile =
        json!({"attributes": [{"name": "username"}, {"name": "iban", "validations": {"acme-iban": null}}]});
    let mapper = |kind: &str| json!({"name": kind, "protocol": "openid-connect", "protocolMapper": kind});
    let realm = json!({
        "realm": "r", "loginTheme": "acme", "accountTheme": "keycloak.v3", "failureFactor": 5,
        "attributes": {"darkMode": "false", "cibaInterval": "9", "failureFactor": "7"},
        "requiredActions": [
            {"alias": "CONFIGURE_TOTP", "enabled": true, "config": {"add-recovery-codes": "true"}},
            {"alias": "acme-on", "enabled": true}, {"alias": "acme-off", "enabled": false}],
        "components": {
            "org.keycloak.userprofile.UserProfileProvider": [
                {"providerId": "declarative-user-profile", "config": {"kc.user.profile.config": [profile.to_string()]}}],
            "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy": [
                {"name": "p", "providerId": "acme-policy", "subType": "anonymous"}]},
        "clients": [{"clientId": "c", "protocolMappers": [mapper("oidc-amr-mapper"), mapper("acme-mapper")],
            "attributes": {"client.secret.rotated": "hunter2", "logoUri": "https://c.example/logo",
                           "oid4vci.enabled": "false"}}]
    });

    let report = Fixture::open().await.import(realm).await;

    let refused = ["acme-policy", "acme-iban"];
    let ignored = [
        "\"acme-on\" is not supported; it is never triggered",
        "(acme-mapper) is not supported; tokens lack its claims",
        "setting loginTheme: the theme \"acme\" is not installed here",
        "failureFactor: it contradicts",
    ];
    for (lines, parts) in [(&report.unbuilt, &refused[..]), (&report.ignored, &ignored[..])] {
        assert_eq!(lines.len(), parts.len(), "{report}");
        assert!(lines.iter().zip(parts).all(|(line, part)| line.contains(part)), "{report}");
    }
    assert!(!report.to_string().contains("hunter2"), "{report}");
}

#[tokio::test]
async fn saml_clients_are_reported_only_for_what_is_not_built() {
    let client =
        |id: &str, attributes: Value| json!({"clientId": id, "protocol": "saml", "attributes": attributes});
    let signed =
        |id: &str| client(id, json!({"saml.server.signature": "true", "saml.signature.algorithm": id}));
    let encrypted = |id: &str, key: &str| {
        let algorithm = format!("http://www.w3.org/2001/04/xmlenc#{id}");
        client(id, json!({"saml.encrypt": "true", "saml.useMetadataDescriptorUrl": "true", key: algorithm}))
    };
    let mapper = |kind: &str| json!({"name": kind, "protocol": "saml", "protocolMapper": kind});
    let mappers =
        ["saml-javascript-mapper", "saml-audience-resolve-mapper", "saml-role-list-mapper"].map(mapper);
    let weak = include_str!("../../../wire/src/saml/tests/fixtures/rsa1024.crt");
    let clients = json!([
        signed("RSA_SHA512"), signed("RSA_SHA1"), signed("DSA_SHA1"),
        client("unsigned", json!({"saml.server.signature": "false", "saml.signature.algorithm": "RSA_SHA1"})),
        encrypted("aes256-cbc", "saml.encryption.algorithm"),
        encrypted("tripledes-cbc", "saml.encryption.algorithm"),
        encrypted("rsa-1_5", "saml.encryption.keyAlgorithm"),
        client("keyless", json!({"saml.encrypt": "true"})),
        client("weak", json!({"saml.encrypt": "true", "saml.encryption.certificate": weak})),
        client("ecp", json!({"saml.allow.ecp.flow": "true"})),
        {"clientId": "mapped", "protocol": "saml", "protocolMappers": mappers},
    ]);

    let report = Fixture::open().await.import(json!({"realm": "r", "clients": clients})).await;

    let mut refused: Vec<_> = report.unbuilt.iter().filter_map(|line| line.split('"').nth(1)).collect();
    refused.sort_unstable();
    assert_eq!(
        refused,
        ["DSA_SHA1", "RSA_SHA1", "ecp", "keyless", "rsa-1_5", "tripledes-cbc", "weak"],
        "{report}"
    );
    assert_eq!(report.ignored.len(), 2, "{report}");
    for part in ["(saml-javascript-mapper) is not supported", "does not run: attribute.name is empty"] {
        assert!(report.ignored.iter().any(|line| line.contains(part)), "{report}");
    }
}

#[tokio::test]
async fn import_reports_a_broken_mail_server_and_only_unknown_credentials() {
    let credentials = ["webauthn", "webauthn-passwordless", "recovery-authn-codes", "acme-sms"]
        .map(|kind| json!({"type": kind, "secretData": "{}", "credentialData": "{}"}));
    let realm = json!({
        "realm": "r", "smtpServer": {"from": "id@r.example", "port": "99999"},
        "users": [{"username": "ann", "credentials": credentials}]
    });

    let report = Fixture::open().await.import(realm).await;

    assert_eq!(report.unbuilt.len(), 2, "{report}");
    for part in ["no email is sent. The setting 'port'", "acme-sms"] {
        assert!(report.unbuilt.iter().any(|line| line.contains(part)), "{report}");
    }
}
