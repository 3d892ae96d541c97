//! A near miss of a `keyraft.*` name is refused when it is saved. Stored ones and other unknown names are reported.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use crate::{
    apply::apply,
    console::Console,
    in_process,
    support::shop::reply,
    tokens::eligibility::{admin, put, with},
};

const WRONG: &str = "keyraft.access.group";
const HINT: &str = "Did you mean keyraft.access.groups?";
const PROVIDERS: &str = "/identity-provider/instances";
const POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// One entity of each kind, with an id and these settings.
struct Entities {
    mapper: Value,
    client: Value,
    scope: Value,
    provider: Value,
    provider_mapper: Value,
    step: Value,
    component: Value,
}

impl Entities {
    fn new(id: &str, value: &str) -> Self {
        let config = json!({ WRONG: value });
        Self {
            mapper: json!({ "id": id, "name": id, "protocol": "openid-connect", "protocolMapper": "oidc-full-name-mapper", "config": config }),
            client: json!({ "id": id, "clientId": id, "attributes": config }),
            scope: json!({ "id": id, "name": id, "protocol": "openid-connect", "attributes": config }),
            provider: json!({ "alias": id, "providerId": "github", "enabled": false, "config": config }),
            provider_mapper: json!({
                "id": id, "name": id, "identityProviderAlias": "old",
                "identityProviderMapper": "hardcoded-attribute-idp-mapper", "config": config,
            }),
            step: json!({ "id": id, "alias": id, "config": config }),
            component: json!({ "id": id, "name": id, "providerId": "consent-required", "config": { WRONG: [value] } }),
        }
    }

    /// The sections of a realm file. A partial import takes the first three.
    fn sections(&self) -> [Value; 7] {
        [
            json!({ "clients": [with(self.client.clone(), json!({ "protocolMappers": [self.mapper] }))] }),
            json!({ "identityProviders": [self.provider] }),
            json!({ "identityProviderMappers": [self.provider_mapper] }),
            json!({ "clientScopes": [self.scope] }),
            json!({ "authenticatorConfig": [self.step] }),
            json!({ "components": { POLICY: [self.component] } }),
            json!({ "attributes": self.client["attributes"] }),
        ]
    }

    /// The path of each entity's list, and the entity.
    fn requests(self) -> [(String, Value); 7] {
        [
            ("/clients".to_owned(), self.client),
            ("/clients/old/protocol-mappers/models".to_owned(), self.mapper),
            ("/client-scopes".to_owned(), self.scope),
            (PROVIDERS.to_owned(), self.provider),
            (format!("{PROVIDERS}/old/mappers"), self.provider_mapper),
            ("/authentication/config".to_owned(), self.step),
            ("/components".to_owned(), with(self.component, json!({ "providerType": POLICY }))),
        ]
    }
}

#[crate::ci_test]
async fn near_miss_is_refused_on_every_entity_unless_it_is_stored() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let stored = Entities::new("old", "/staff");
    let export = stored.sections().into_iter().fold(json!({ "keycloakVersion": "26.7.3" }), with);
    let realm = keyraft.realm("spelling", export).await?;
    let overwrite = |section| with(section, json!({ "ifResourceExists": "OVERWRITE" }));

    let new = Entities::new("new", "/staff");
    let config = json!({ "config": { WRONG: "/all" } });
    let holding = |entity: Value| {
        with(entity, json!({ "protocol": "openid-connect", "protocolMappers": [new.mapper] }))
    };
    let mut refused = vec![
        (Method::PUT, String::new(), json!({ "attributes": { WRONG: "/all" } })),
        (Method::POST, "/clients".to_owned(), holding(json!({ "clientId": "new" }))),
        (Method::POST, "/client-scopes".to_owned(), holding(json!({ "name": "new" }))),
        (Method::PUT, "/authentication/required-actions/UPDATE_PASSWORD".to_owned(), config.clone()),
        (Method::PUT, "/authentication/required-actions/UPDATE_PASSWORD/config".to_owned(), config),
    ];
    refused.extend(
        new.sections()
            .into_iter()
            .take(3)
            .map(|one| (Method::POST, "/partialImport".to_owned(), overwrite(one))),
    );
    refused.extend(new.requests().map(|(list, body)| (Method::POST, list, body)));
    refused.extend(
        Entities::new("old", "/all").requests().map(|(list, body)| (Method::PUT, list + "/old", body)),
    );
    let mut missed = Vec::new();
    for (method, path, body) in refused {
        let answer = admin(&realm, method.clone(), &path, body).await?;
        if answer.status != 400 || !answer.body.to_string().contains(HINT) {
            missed.push(format!("{method} {path}: {} {}", answer.status, answer.body));
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");

    put(&realm, "", keyraft.read(&realm.path("")).await?).await?;
    for section in stored.sections().into_iter().take(3) {
        keyraft.admin(Method::POST, &realm.path("/partialImport"), Some(overwrite(section))).await?;
    }
    let mut console = Console::of(&realm).await?;
    for value in ["/staff", ""] {
        put(&realm, "", json!({ "attributes": { WRONG: value } })).await?;
        for (list, body) in Entities::new("old", value).requests() {
            put(&realm, &format!("{list}/old"), body).await?;
        }
        let home = console.open("home").await?.text();
        assert_eq!(home.contains(HINT), !value.is_empty(), "{home}");
    }
    Ok(())
}

#[crate::ci_test]
async fn near_miss_names_the_nearest_setting_and_other_names_pass() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("spelling", json!({})).await?;
    for (name, intended) in [
        ("keyraft.second-factor.require", Some("keyraft.second-factor.required")),
        ("keyraft.secondFactor.required", Some("keyraft.second-factor.required")),
        ("Keyraft.offerPasskey", Some("keyraft.offerPasskey")),
        ("keycraft.offerPasskey", Some("keyraft.offerPasskey")),
        ("keyraft.branding.acent", Some("keyraft.branding.accent")),
        ("keyraft.abuseLimit.mailsPerUser", Some("keyraft.abuseLimits.mailsPerUser")),
        ("keyraft.abuseLimits.mailPerUser", Some("keyraft.abuseLimits.mailsPerUser")),
        ("keyraft.hooks.risk.url", Some("keyraft.hook.risk.url")),
        ("keyraft.of-a-later-release", None),
        ("acme.access.group", None),
    ] {
        let answer = admin(&realm, Method::PUT, "", json!({ "attributes": { name: "x" } })).await?;
        assert_eq!(answer.status, if intended.is_some() { 400 } else { 204 }, "{name}");
        assert!(
            intended.is_none_or(|name| answer.body.to_string().contains(&format!("mean {name}?"))),
            "{answer:?}"
        );
    }
    let many: Value = (0..=100).map(|number| (format!("keyraft.unknown-{number}"), "x")).collect();
    assert_eq!(admin(&realm, Method::PUT, "", json!({ "attributes": many })).await?.status, 400);

    for section in Entities::new("old", "/staff").sections() {
        let request = keyraft
            .http()
            .post(format!("{}/admin/realms", keyraft.url()))
            .bearer_auth(keyraft.token().await?);
        let answer = reply(request.json(&with(section.clone(), json!({ "realm": "new" })))).await?;
        assert!(answer.status == 400 && answer.body.to_string().contains(HINT), "{section}: {answer:?}");
    }
    Ok(())
}

#[tokio::test]
async fn apply_refuses_a_near_miss_and_warns_like_the_import_doctor_and_the_home_page() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let export = json!({
        "keycloakVersion": "26.7.3", "attributes": { "keyraft.future": "1" },
        "clients": [{ "clientId": "web", "attributes": { WRONG: "/staff" } }],
        "groups": [{ "name": "staff", "attributes": { "keyraft.second-factor.required": ["everybody"] } }],
    });
    let realm = keyraft.realm("spelling", export.clone()).await?;

    let file = json!({ "realm": realm.name(), "clients": [{ "clientId": "new", "attributes": { WRONG: "/staff" } }] });
    let (output, succeeded) = apply(&keyraft, &file, &[]).await?;
    assert!(!succeeded && output.contains("nothing was changed") && output.contains(HINT), "{output}");

    let (applied, succeeded) = apply(&keyraft, &with(export, json!({ "realm": realm.name() })), &[]).await?;
    assert!(succeeded, "{applied}");
    let home = Console::of(&realm).await?.open("home").await?.text();
    let mut doctor = tokio::process::Command::from(keyraft.command().context("a server of the test's own")?);
    let report = String::from_utf8(doctor.args(["doctor", "--dev"]).output().await?.stdout)?;
    for text in [applied, home, report, keyraft.whole_log()] {
        for warning in [HINT, "keyraft.future, which is not a setting", "required, which has no effect there"]
        {
            assert!(text.contains(warning), "{warning}: {text}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn boolean_setting_takes_only_true_or_false() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("booleans", json!({})).await?;
    for (value, is_valid) in [("yes", false), ("1", false), ("True", true)] {
        let of_realm = json!({ "attributes": { "keyraft.second-factor.on-reset": value } });
        let of_client = json!({ "attributes": { "keyraft.second-factor.guard-tokens": value } });
        assert_eq!(realm.change(of_realm.clone()).await.is_ok(), is_valid, "{value}");
        assert_eq!(realm.client("api", of_client).await.is_ok(), is_valid, "{value}");
        assert_eq!(keyraft.realm("imported", of_realm).await.is_ok(), is_valid, "{value}");
    }
    Ok(())
}
