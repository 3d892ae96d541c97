//! Every rule for a client's URLs reads the same list, and that list is complete.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use keyraft_model::{
    client_attribute,
    client_url::{self, UrlSetting},
    saml_attribute,
    setting::SettingKind,
};
use serde_json::{Value, json};

use super::{SECURE, admin, create, enforce, initial_token, outcome, register};
use crate::keyraft;

const PLAIN: &str = "http://other.example/x";

/// The fields of Keycloak's representations.
const SHAPES: &str = include_str!("../../../../crates/realm/src/representation/json/shapes.txt");

/// The names that speak of a URL, and are none to which the server or a browser goes.
const NO_DESTINATIONS: [&str; 7] = [
    client_attribute::RESOURCE_URL.key,
    client_attribute::TOKEN_ENDPOINT_AUTH_SIGNING_ALG.key,
    client_attribute::TOKEN_ENDPOINT_AUTH_SIGNING_MAX_EXP.key,
    saml_attribute::IDP_INITIATED_URL_NAME.key,
    "registration_client_uri",
    "token_endpoint_auth_method",
    "token_endpoint_auth_signing_alg",
];

fn speaks_of_url(text: &str) -> bool {
    let text = text.to_lowercase();
    let mut words = text.split(|letter: char| !letter.is_ascii_alphabetic());
    words.any(|word| {
        let singular = word.trim_end_matches('s');
        ["url", "uri", "endpoint", "origin"].iter().any(|ending| singular.ends_with(ending))
    })
}

/// Returns the names of a representation's fields.
fn fields_of(class: &str) -> Vec<&'static str> {
    let words = SHAPES.split_whitespace().skip_while(|word| *word != class).skip(1);
    words.map_while(|word| Some(word.split_once(':')?.0)).collect()
}

#[crate::ci_test]
fn client_url_list_has_every_setting_that_speaks_of_a_url() {
    let mut suspects = BTreeSet::new();
    for setting in client_attribute::ALL.iter().chain(saml_attribute::ALL) {
        let texts = [setting.key, setting.label, setting.help];
        if setting.kind != SettingKind::Boolean && texts.into_iter().any(speaks_of_url) {
            suspects.insert(setting.key);
        }
    }
    let names = [
        client_attribute::KEYS.to_vec(),
        saml_attribute::KEYS.to_vec(),
        fields_of("ClientRepresentation"),
        fields_of("OIDCClientRepresentation"),
    ];
    suspects.extend(names.concat().into_iter().filter(|name| speaks_of_url(name)));
    // Keycloak's field for the storage that a client comes from.
    suspects.remove("origin");

    let mut known = BTreeSet::from(NO_DESTINATIONS);
    known.extend(client_url::ALL.map(|setting| setting.key));
    known.extend(client_url::ALL.iter().filter_map(|setting| setting.metadata_field));
    // The one URL in the configuration of a mapper.
    known.remove("sectorIdentifierUri");

    assert_eq!(suspects.symmetric_difference(&known).collect::<Vec<_>>(), Vec::<&&str>::new());
}

/// Returns a client without browser flows that has `url` in one setting, as the last of several if it takes several.
fn client_with(setting: &UrlSetting, protocol: &str, url: &str) -> Value {
    let mut client = json!({
        "protocol": protocol, "standardFlowEnabled": false, "attributes": { "saml.client.signature": "false" },
    });
    let is_field = fields_of("ClientRepresentation").contains(&setting.key);
    match setting.name {
        "sectorIdentifierUri" => {
            let config = json!({ setting.key: url });
            client["protocolMappers"] = json!([{
                "name": "sub", "protocol": protocol, "protocolMapper": "oidc-sha256-pairwise-sub-mapper",
                "config": config,
            }]);
        }
        "samlConsumerServices" => {
            client["attributes"][setting.key] = json!(format!("0 post {SECURE}##1 post {url}"));
        }
        _ if is_field && setting.is_list() => client[setting.key] = json!([SECURE, url]),
        _ if is_field => client[setting.key] = json!(url),
        _ if setting.is_list() => client["attributes"][setting.key] = json!(format!("{SECURE}##{url}")),
        _ => client["attributes"][setting.key] = json!(url),
    }
    client
}

#[tokio::test]
async fn client_policy_executors_check_every_url_whatever_the_flows_and_protocol() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-urls", json!({})).await?;
    let both = ["openid-connect", "saml"];
    let patterns = json!({ "allowed-patterns": ["https://app\\.example/.*"] });

    for (executor, configuration, protocols, refusal) in [
        ("secure-client-uris", json!({}), &both[..], "400 invalid_client_metadata: Invalid "),
        ("secure-client-uris-pattern", patterns, &both[..], "400 invalid_client_metadata: Invalid "),
        ("saml-secure-client-uris", json!({}), &both[1..], "400 invalid_client_metadata: Non secure scheme"),
        ("secure-redirect-uris-enforcer", json!({}), &both[..], "400 invalid_request: Invalid Redirect Uri"),
    ] {
        enforce(&realm, executor, configuration).await?;
        for protocol in protocols {
            for setting in &client_url::ALL {
                if executor == "secure-redirect-uris-enforcer"
                    && !setting.receives_browser(*protocol == "saml")
                {
                    continue;
                }
                let got = create(&realm, client_with(setting, protocol, PLAIN)).await?;
                assert!(got.starts_with(refusal), "{executor}, {protocol}, {}: {got}", setting.name);
            }
            let secure = client_with(&client_url::POST_LOGOUT_REDIRECTS, protocol, SECURE);
            assert_eq!(create(&realm, secure).await?, "ok", "{executor}, {protocol}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn redirect_uris_enforcer_checks_what_a_service_client_gains() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-service", json!({})).await?;
    let service = json!({ "standardFlowEnabled": false, "rootUrl": SECURE, "redirectUris": ["/*"] });
    let path = format!("/clients/{}", realm.client("service", service.clone()).await?);
    enforce(&realm, "secure-redirect-uris-enforcer", json!({})).await?;
    let refused = "400 invalid_request: Invalid Redirect Uri: invalid uri";

    assert_eq!(admin(&realm, Method::PUT, &path, &service).await?, "ok");
    // The root URL moves the stored redirect URI, or becomes the base of a new client's.
    let moved = json!({ "protocol": "openid-connect", "standardFlowEnabled": false, "rootUrl": PLAIN });
    assert_eq!(admin(&realm, Method::PUT, &path, &moved).await?, refused);
    assert_eq!(create(&realm, moved).await?, refused);
    Ok(())
}

/// Opens anonymous registration for clients on `app.example`.
async fn trust_host(realm: &Realm<'_>) -> Result<()> {
    let components = realm.keyraft().read(&realm.path("/components")).await?;
    let mut all = components.as_array().into_iter().flatten();
    let mut policy = all.find(|policy| policy["providerId"] == "trusted-hosts").context("no policy")?.clone();
    policy["config"]["trusted-hosts"] = json!(["app.example"]);
    policy["config"]["host-sending-registration-request-must-match"] = json!(["false"]);

    let path = realm.path(&format!("/components/{}", policy["id"].as_str().context("no id")?));
    realm.keyraft().admin(Method::PUT, &path, Some(policy)).await.map(drop)
}

#[crate::ci_test]
async fn trusted_hosts_policy_checks_every_url() -> Result<()> {
    const OTHER: &str = "https://other.example/x";
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("trusted-urls", json!({})).await?;
    trust_host(&realm).await?;
    let post = async |provider: &str, client: &Value| -> Result<String> {
        Ok(outcome(&register(&realm, Method::POST, provider, "", client).await?))
    };

    let mut clients = vec![
        ("default", json!({ "attributes": { "logoUri": "//other.example/x" } })),
        ("default", json!({ "adminUrl": SECURE, "registeredNodes": { "other.example": 1 } })),
    ];
    for setting in &client_url::ALL {
        clients.push(("default", client_with(setting, "openid-connect", OTHER)));
        if let Some(field) = setting.metadata_field {
            let mut metadata = json!({ "redirect_uris": [SECURE] });
            metadata[field] = if setting.is_list() { json!([SECURE, OTHER]) } else { json!(OTHER) };
            clients.push(("openid-connect", metadata));
        }
    }
    for (provider, client) in clients {
        let got = post(provider, &client).await?;
        assert!(got.starts_with("403") && got.contains("match any trusted host"), "{client}: {got}");
    }

    let attributes = json!({
        "post.logout.redirect.uris": format!("+##-##/bye##{SECURE}"), "logoUri": "data:image/png;base64,AA==",
    });
    let trusted = json!({ "rootUrl": SECURE, "redirectUris": [SECURE], "attributes": attributes });
    assert_eq!(post("default", &trusted).await?, "ok");
    Ok(())
}

#[crate::ci_test]
async fn registrant_cannot_change_its_protocol() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registrant-protocol", json!({})).await?;
    let initial = initial_token(&realm).await?;
    let refused = "400 invalid_client_metadata: Client protocol cannot be changed";

    for (own, other) in [("openid-connect", "saml"), ("saml", "openid-connect")] {
        let client =
            json!({ "clientId": own, "protocol": own, "attributes": { "saml.client.signature": "false" } });
        let made = register(&realm, Method::POST, "default", &initial, &client).await?;
        let token = made.text("registrationAccessToken")?;
        let put = async |provider: &str, body: &Value| -> Result<String> {
            Ok(outcome(&register(&realm, Method::PUT, &format!("{provider}/{own}"), token, body).await?))
        };

        assert_eq!(put("default", &json!({ "clientId": own, "protocol": other })).await?, refused);
        if own == "saml" {
            // Client metadata always describes an OpenID Connect client.
            assert_eq!(put("openid-connect", &json!({ "client_id": own })).await?, refused);
        }
        assert_eq!(put("default", &client).await?, "ok");
    }
    Ok(())
}
