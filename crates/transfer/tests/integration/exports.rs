//! Imports round-trip through exports, and a new realm's export matches Keycloak's.

use std::path::PathBuf;

use keyraft_core::storage::seal;
use keyraft_crypto::{Secret, password::Hasher, seal::MasterKeys};
use keyraft_model::{JsonObject, UnixMs};
use keyraft_store::{Db, DbSettings};
use keyraft_transfer::{
    bootstrap::{self, BootstrapAdmin},
    export::{self, ExportOptions, Secrets},
    import::{self, IfRealmExists, TransferProgress},
};
use serde_json::{Value, json};

use crate::leaves::differences;

const NOW: UnixMs = UnixMs(1_800_000_000_000);

pub(crate) struct Fixture {
    store: Db,
    hasher: Hasher,
    folder: PathBuf,
}

impl Fixture {
    pub(crate) async fn open() -> Self {
        let folder = std::env::temp_dir().join(format!("keyraft-exports-{}", keyraft_crypto::random::uuid()));
        let masters = MasterKeys::parse(["a passphrase of more than 32 characters"]).expect("is long enough");
        let settings = DbSettings::new(format!("sqlite:{}", folder.join("k.db").display()));
        let (store, _) = seal::open_store(&settings, &masters, "test").await.expect("opens");
        let server = Self { store, hasher: Hasher::with_threads(1).expect("starts"), folder };
        let password = Some(Secret::new("admin"));
        let first = BootstrapAdmin { username: "admin".into(), password, ..BootstrapAdmin::default() };
        bootstrap::run(&server.store, &server.hasher, &first, NOW).await.expect("makes master");
        server
    }

    pub(crate) async fn import(&self, representation: Value) -> import::ImportReport {
        let representation = vec![representation.as_object().expect("an object").clone()];
        let reports = import::import(
            &self.store,
            &self.hasher,
            representation,
            IfRealmExists::Refuse,
            NOW,
            &TransferProgress::default(),
        )
        .await;
        reports.expect("imports").pop().expect("one realm")
    }

    async fn export(&self, realm: &str, options: ExportOptions) -> Value {
        let data = export::read(&self.store, realm).await.expect("reads").expect("is there");
        Value::Object(export::representation(&data, options).expect("exports"))
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

const RICH: &str = include_str!("../../../../tests/fixtures/rich-realm.json");
const ORGANIZATIONS: &str = include_str!("../../../../tests/fixtures/organizations-realm.json");
const FRESH_DEMO: &str = include_str!("../../../../tests/fixtures/fresh-demo-export.json");
const FRESH_MASTER: &str = include_str!("../../../../tests/fixtures/fresh-master-export.json");

fn fixture(text: &str) -> Value {
    serde_json::from_str(text).expect("is JSON")
}

#[tokio::test]
async fn organizations_round_trip_with_their_members_and_identity_providers() {
    let server = Fixture::open().await;
    let representation = fixture(ORGANIZATIONS);

    server.import(representation.clone()).await;

    let found =
        differences(&representation, &server.export("orgs", ExportOptions::BACKUP).await, &|_, _, _| false);
    assert!(found.is_empty(), "{}", found.join("\n"));
    let mut unknown = representation;
    unknown["realm"] = json!("others");
    unknown["id"] = json!("others");
    unknown["organizations"][0]["members"][0]["username"] = json!("nobody");
    let report = server.import(unknown).await;
    assert!(report.dropped.iter().any(|line| line.contains("nobody")), "{report}");
}

#[tokio::test]
async fn imported_realm_is_exported_unchanged() {
    let server = Fixture::open().await;
    let representation = fixture(RICH);

    let report = server.import(representation.clone()).await;

    let found =
        differences(&representation, &server.export("rich", ExportOptions::BACKUP).await, &|_, _, _| false);
    assert!(found.is_empty(), "{}", found.join("\n"));
    assert!(report.unbuilt.iter().all(|line| !line.contains("samlsp")), "{report}");
    assert!(report.unbuilt.iter().all(|line| !line.contains("identity provider \"corp\"")), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn import_reports_the_identity_providers_that_sign_nobody_in() {
    let providers = json!([
        {"alias": "a", "providerId": "github", "config": {"clientId": "c"}},
        {"alias": "b", "providerId": "twitter"},
        {"alias": "c", "providerId": "github", "config": {"clientId": "c", "clientAuthMethod": "other"}},
        {"alias": "d", "providerId": "google", "config": {"clientId": "c", "jwtAuthorizationGrantEnabled": "true"}},
        {"alias": "e", "providerId": "github", "config": {"clientId": "c", "doNotStoreUsers": "true", "storeTokenInSession": "true"}},
        {"alias": "f", "providerId": "saml"},
    ]);
    let mappers =
        json!([{"name": "m", "identityProviderAlias": "e", "identityProviderMapper": "acme", "config": {}}]);
    let realm = json!({"realm": "idps", "identityProviders": providers, "identityProviderMappers": mappers});

    let report = Fixture::open().await.import(realm).await;

    assert_eq!(
        report.unbuilt,
        [
            r#"identity provider "b" (twitter) is not supported; it signs nobody in"#,
            r#"identity provider "c" (github) signs nobody in: clientAuthMethod "other" is not supported"#,
            r#"identity provider "e" (github) signs nobody in: mapper "m" cannot run: the type "acme" is not available in this release"#,
            r#"identity provider "e" (github): doNotStoreUsers is not supported; its users are stored"#,
            r#"identity provider "f" (saml) signs nobody in: singleSignOnServiceUrl is not an HTTP URL"#,
        ]
    );
    assert!(
        report.ignored.iter().any(|line| line.contains(r#""f" (saml): validateSignature is off"#)),
        "{report}"
    );
}

#[tokio::test]
async fn new_realm_export_matches_keycloak() {
    let server = Fixture::open().await;
    server.import(json!({"realm": "demo", "enabled": true})).await;

    for (realm, file) in [("demo", FRESH_DEMO), ("master", FRESH_MASTER)] {
        // Placeholders stand for what differs from server to server: ids, times, keys, the password's hash.
        let random = |path: &str, left: &str, _: &str| {
            let is_key = path.contains("keys.KeyProvider")
                && ["kid", "secret", "privateKey", "certificate"]
                    .iter()
                    .any(|name| path.contains(&format!(".config.{name}[")));
            // The recorded Keycloak is older than this client scope.
            let is_admin_scope = path.contains(r#"["kc-admin-api"]"#);
            // A new `master` has the recommended settings for events and for the name of passkeys.
            let is_recommended = realm == "master"
                && ["ventsEnabled", "ventsExpiration", "RpEntityName"].iter().any(|end| path.ends_with(end));
            left.contains("{{") || is_key || is_admin_scope || is_recommended
        };
        let found = differences(&fixture(file), &server.export(realm, ExportOptions::BACKUP).await, &random);
        assert!(found.is_empty(), "{realm}:\n{}", found.join("\n"));
    }
}

#[tokio::test]
async fn admin_api_export_contains_no_secret() {
    let server = Fixture::open().await;
    server.import(fixture(RICH)).await;

    let masked = ExportOptions { users: false, secrets: Secrets::Masked, ..ExportOptions::BACKUP };
    let text = server.export("rich", masked).await.to_string();

    for secret in ["shop-secret", "mail-pass", "corp-secret", "privateKey", "secretData"] {
        assert!(!text.contains(secret), "{secret}");
    }
    assert!(text.contains("**********"));
}

#[tokio::test]
async fn export_can_be_imported_on_another_server() {
    let server = Fixture::open().await;
    let other = Fixture::open().await;
    server.import(fixture(RICH)).await;
    let moved = server.export("rich", ExportOptions::BACKUP).await;

    other.import(moved.clone()).await;

    let found = differences(&moved, &other.export("rich", ExportOptions::BACKUP).await, &|_, _, _| false);
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[tokio::test]
async fn old_hand_written_export_is_migrated_and_completed() {
    let server = Fixture::open().await;
    let representation: JsonObject = json!({
        "realm": "old", "enabled": true, "defaultRoles": ["user"],
        "roles": {"realm": [{"name": "user"}], "application": {}},
        "clientTemplates": [{"name": "foo scope", "protocol": "openid-connect"}],
        "applications": [{"name": "app", "clientTemplate": "foo scope", "serviceAccountsEnabled": true,
                     "redirectUris": ["https://app.example.com/cb/*", "/relative"]}],
        "users": [
            {"username": "Wburke", "enabled": true, "createdTimestamp": "123655", "attributes": {"old": "one"},
             "credentials": [{"type": "password", "value": "userpassword"}], "applicationRoles": {}},
            {"username": "old", "credentials": [{"type": "password", "hashedSaltedValue": "cGFzcw==",
             "salt": "c2FsdA==", "hashIterations": 20000, "algorithm": "pbkdf2-sha256"}]}
        ]
    })
    .as_object()
    .expect("an object")
    .clone();

    server.import(Value::Object(representation)).await;

    let out = server.export("old", ExportOptions::BACKUP).await;
    let client = out["clients"].as_array().expect("a list").iter().find(|client| client["clientId"] == "app");
    let client = client.expect("is there");
    assert_eq!(client["webOrigins"], json!(["https://app.example.com"]));
    assert!(client["defaultClientScopes"].as_array().expect("a list").contains(&json!("foo_scope")));
    assert!(client["defaultClientScopes"].as_array().expect("a list").contains(&json!("service_account")));
    assert_eq!(client["attributes"]["post.logout.redirect.uris"], "+");
    let users = out["users"].as_array().expect("a list");
    assert_eq!(
        users.iter().map(|user| user["username"].clone()).collect::<Vec<_>>(),
        [json!("old"), json!("service-account-app"), json!("wburke")]
    );
    assert_eq!(users[2]["createdTimestamp"], 123_655);
    assert!(users[2]["realmRoles"].is_null(), "default roles are for new users, not for imported ones");
    assert!(users[2]["credentials"][0]["credentialData"].as_str().expect("text").contains("argon2"));
    assert_eq!(users[0]["credentials"][0]["secretData"], r#"{"value":"cGFzcw==","salt":"c2FsdA=="}"#);
    let roles = out["roles"]["realm"].as_array().expect("a list");
    let default = roles.iter().find(|role| role["name"] == "default-roles-old").expect("is there");
    assert!(default["composites"]["realm"].as_array().expect("a list").contains(&json!("user")));
}

#[tokio::test]
async fn unknown_fields_round_trip_at_every_depth_and_are_reported() {
    let server = Fixture::open().await;
    let representation = json!({
        "realm": "r",
        "roles": {"realm": [{"name": "buyer", "new1": "a"}], "client": {"c": [{"name": "b", "new2": {"x": 1}}]}},
        "clients": [{"clientId": "c", "protocolMappers": [
            {"name": "m", "protocol": "openid-connect", "protocolMapper": "oidc-sub-mapper", "new3": [1]}]}],
        "authenticationFlows": [{"alias": "f", "providerId": "basic-flow", "topLevel": true, "new4": 4,
            "authenticationExecutions": [{"authenticator": "auth-cookie", "requirement": "REQUIRED", "new5": 5}]}],
        "authenticatorConfig": [{"alias": "g", "config": {}, "new6": 6}],
        "requiredActions": [{"alias": "UPDATE_PASSWORD", "name": "n", "enabled": true, "new7": 7}],
        "components": {"x.Y": [{"name": "k", "providerId": "p", "config": {}, "new8": 8}]},
        "users": [{"username": "u", "credentials": [
            {"type": "otp", "secretData": "{}", "credentialData": "{}", "new9": 9}]}]
    });

    let report = server.import(representation).await;
    let out = server.export("r", ExportOptions::BACKUP).await.to_string();

    for database in [
        "$.roles.realm[\"buyer\"].new1",
        "$.roles.client.c[\"b\"].new2",
        "$.clients[\"c\"].protocolMappers[\"m\"].new3",
        "$.authenticationFlows[\"f\"].new4",
        "$.authenticationFlows[\"f\"].authenticationExecutions[0].new5",
        "$.authenticatorConfig[\"g\"].new6",
        "$.requiredActions[\"UPDATE_PASSWORD\"].new7",
        "$.components[\"x.Y\"][\"k\"].new8",
        "$.users[*].credentials[*].new9 (\"u\")",
    ] {
        assert!(report.kept.iter().any(|kept| kept == database), "{database}: {:#?}", report.kept);
    }
    for member in
        [r#""new1":"a""#, r#""new2":{"x":1}"#, r#""new3":[1]"#, r#""new4":4"#, r#""new5":5"#, r#""new6":6"#]
    {
        assert!(out.contains(member), "{member}");
    }
    assert!([7, 8, 9].iter().all(|number| out.contains(&format!(r#""new{number}":{number}"#))), "{out}");
}

#[tokio::test]
async fn unsupported_protections_come_first_in_the_import_report() {
    let server = Fixture::open().await;
    let policies = json!([{"name": "strict", "enabled": true, "profiles": ["fapi-1-advanced"],
                           "conditions": [{"condition": "acme-condition"}]}]);
    let representation = json!({
        "realm": "r", "clientPolicies": {"policies": policies},
        "clients": [{"clientId": "bank", "clientAuthenticatorType": "client-x509", "rootUrl": "https://${APP_HOST}",
                     "attributes": {"tls.client.certificate.bound.access.tokens": "true", "oid4vci.enabled": "true"}}]
    });

    let report = server.import(representation).await;

    assert!(report.unbuilt[0].contains("\"bank\": oid4vci.enabled"), "{:#?}", report.unbuilt);
    assert!(report.unbuilt[1].contains("\"strict\"") && report.unbuilt[1].contains("acme-condition"));
    assert_eq!(report.literals, ["$.clients[0].rootUrl: ${APP_HOST}"]);
}

#[tokio::test]
async fn too_costly_password_hash_is_reported_with_its_user() {
    let server = Fixture::open().await;
    let data = json!({"hashIterations": 50_000_000, "algorithm": "pbkdf2-sha256"}).to_string();
    let secret = json!({"value": "cGFzcw==", "salt": "c2FsdA=="}).to_string();

    let report = server
        .import(json!({"realm": "r", "users": [
            {"username": "mallory", "credentials": [{"type": "password", "credentialData": data, "secretData": secret}]}
        ]}))
        .await;

    assert!(report.unbuilt[0].contains("mallory") && report.unbuilt[0].contains("$.users[0].credentials[0]"));
}

#[tokio::test]
async fn import_report_separates_refusing_from_ignored_settings() {
    let server = Fixture::open().await;
    let password = fixture(RICH)["users"][0]["credentials"].take();
    let representation = json!({
        "realm": "r", "passwordPolicy": "length(8) and passwordBlacklist(x.txt) and foo(3)",
        "eventsListeners": ["jboss-logging", "kafka"], "clientAuthenticationFlow": "strict",
        "authenticationFlows": [{"alias": "strict", "providerId": "client-flow", "topLevel": true,
            "authenticationExecutions": [{"authenticator": "acme-proof", "requirement": "REQUIRED"}]}],
        "components": {"org.keycloak.keys.KeyProvider": [{"name": "k", "providerId": "java-keystore"}]},
        "clients": [{"clientId": "c", "protocolMappers": [
            {"name": "m", "protocol": "openid-connect", "protocolMapper": "script-x.js"}]}],
        "users": [{"username": "linked", "federationLink": "ldap", "credentials": password}]
    });

    let report = server.import(representation).await;
    let plain = server.import(json!({"realm": "plain"})).await;

    let says = |lines: &[String], parts: &[&str]| {
        lines.len() == parts.len() && lines.iter().zip(parts).all(|(line, part)| line.contains(part))
    };
    assert!(
        says(
            &report.unbuilt,
            &["linked", "acme-proof", "foo(3)", "passwordBlacklist(x.txt)", "java-keystore"]
        ),
        "{report}"
    );
    assert!(says(&report.ignored, &["kafka", "script-x.js"]), "{report}");
    assert!(plain.unbuilt.is_empty() && plain.ignored.is_empty(), "{plain}");
}

#[tokio::test]
async fn import_report_names_event_mail_only_without_a_mail_server() {
    let server = Fixture::open().await;
    let smtp = json!({"host": "localhost", "from": "id@example.com"});

    let with = server.import(json!({"realm": "a", "eventsListeners": ["email"], "smtpServer": smtp})).await;
    let without = server.import(json!({"realm": "b", "eventsListeners": ["email"]})).await;

    assert!(with.unbuilt.is_empty() && with.ignored.is_empty(), "{with}");
    assert!(without.unbuilt[0].contains("smtpServer is not set"), "{without}");
}

#[tokio::test]
async fn import_report_says_what_happens_to_each_flow_step() {
    let server = Fixture::open().await;
    let step = |id: &str, config: Option<&str>| json!({"authenticator": id, "requirement": "ALTERNATIVE", "authenticatorConfig": config});
    let steps = [
        step("auth-spnego", None),
        step("auth-x509-client-username-form", None),
        step("identity-provider-redirector", Some("idp")),
        step("organization", Some("members")),
        step("passkeys-authenticator", None),
        step("user-session-limits", None),
    ];
    let representation = json!({
        "realm": "r", "browserFlow": "own",
        "authenticationFlows": [{"alias": "own", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps}],
        "authenticatorConfig": [
            {"alias": "idp", "config": {"defaultProvider": "corp"}},
            {"alias": "members", "config": {"requiresUserMembership": "true"}},
        ],
    });

    let report = server.import(representation).await;

    let ([webauthn], []) = (&report.unbuilt[..], &report.ignored[..]) else { panic!("{report}") };
    assert!(webauthn.contains("unless another alternative verifies a credential"), "{report}");
}

#[tokio::test]
async fn import_reports_policies_that_deny_and_keeps_settings_that_do_not_convert() {
    let server = Fixture::open().await;
    let policies = json!([
        {"name": "script", "type": "js", "config": {"code": "$evaluation.deny();"}},
        {"name": "not ada", "type": "user", "logic": "NEGATIVE", "config": {"users": r#"["ada"]"#}},
        {"name": "consoles", "type": "client", "config": {"clients": r#"["admin-cli"]"#}},
    ]);
    let broken = json!({"resources": [{"type": "nameless"}]});
    let clients = json!([
        {"clientId": "a", "authorizationSettings": {"policies": policies}},
        {"clientId": "b", "authorizationSettings": broken},
    ]);

    let report = server.import(json!({"realm": "authz", "clients": clients})).await;

    let expected = [
        r#"client "a": policy "script""#,
        r#"client "a": policy "not ada""#,
        r#"client "b": authorizationSettings"#,
    ];
    assert_eq!(report.unbuilt.len(), expected.len(), "{report}");
    assert!(report.unbuilt.iter().zip(expected).all(|(line, start)| line.starts_with(start)), "{report}");
    let export = server.export("authz", ExportOptions::BACKUP).await;
    let kept = export["clients"].as_array().expect("a list").iter().find(|client| client["clientId"] == "b");
    assert_eq!(kept.expect("is exported")["authorizationSettings"], broken);
}

#[tokio::test]
async fn file_cannot_set_the_stored_references_that_representations_lack() {
    let server = Fixture::open().await;
    let realm = json!({
        "realm": "r",
        "roles": {"realm": [{"id": "role", "name": "reader", "client": "app"}]},
        "clients": [{"id": "app", "clientId": "app"}],
        "groups": [{"id": "a", "name": "a"}, {"name": "b", "parent": "a", "roles": ["role"]}],
        "users": [{"username": "alice", "serviceAccountClient": "app"}],
    });

    server.import(realm).await;

    let data = export::read(&server.store, "r").await.expect("reads").expect("is there");
    let group = data.parts.groups.iter().find(|group| group.name == "b").expect("the group");
    assert!(group.parent.is_none() && group.roles.is_empty() && group.extra.is_empty(), "{group:?}");
    let role = data.parts.roles.iter().find(|role| role.name == "reader").expect("the role");
    assert!(role.client.is_none() && role.extra.is_empty(), "{role:?}");
    let alice = &data.users[0].user;
    assert!(alice.service_account_client.is_none() && alice.extra.is_empty(), "{alice:?}");
}
