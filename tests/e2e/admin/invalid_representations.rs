//! A refused representation names the field, what it had and what it takes, and repeats no secret.

use anyhow::Result;
use http::{Method, StatusCode};
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use crate::keyraft;

/// A realm with one entity of each kind, and the paths of the fields that each needs.
fn realm(name: &str) -> (Value, [&'static str; 9]) {
    let realm = json!({
        "realm": name,
        "roles": {"realm": [{"name": "reader"}]},
        "groups": [{"name": "staff"}],
        "users": [{"username": "ann", "credentials": [{"type": "password", "value": "Canary-secret-7"}]}],
        "clients": [{"clientId": "web", "secret": "Canary-secret-7"}],
        "clientScopes": [{"name": "shop", "protocol": "openid-connect"}],
        "authenticationFlows": [{"alias": "own", "providerId": "basic-flow", "topLevel": true}],
        "requiredActions": [{"alias": "VERIFY_EMAIL", "providerId": "VERIFY_EMAIL"}],
        "organizationsEnabled": true,
        "organizations": [{"name": "acme"}],
    });
    let required = [
        "/realm",
        "/roles/realm/0/name",
        "/groups/0/name",
        "/users/0/username",
        "/clients/0/clientId",
        "/clientScopes/0/name",
        "/authenticationFlows/0/alias",
        "/requiredActions/0/alias",
        "/organizations/0/name",
    ];
    (realm, required)
}

/// Returns the JSON pointers of all values in a document.
fn pointers(value: &Value, pointer: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => {
            fields.iter().map(|(name, child)| (format!("{pointer}/{name}"), child)).collect()
        }
        Value::Array(items) => {
            items.iter().enumerate().map(|(at, child)| (format!("{pointer}/{at}"), child)).collect()
        }
        _ => Vec::new(),
    };
    children
        .into_iter()
        .flat_map(|(pointer, child)| [pointers(child, &pointer), vec![pointer]].concat())
        .collect()
}

fn json_path(pointer: &str) -> String {
    let step =
        |name: &str| if name.parse::<usize>().is_ok() { format!("[{name}]") } else { format!(".{name}") };
    format!("${}", pointer.split('/').skip(1).map(step).collect::<String>())
}

async fn post(keyraft: &Keyraft, path: &str, body: &Value) -> Result<(StatusCode, String)> {
    let request = keyraft.http().post(format!("{}{path}", keyraft.url())).bearer_auth(keyraft.token().await?);
    let answer = request.json(body).send().await?;
    Ok((answer.status(), answer.text().await?))
}

#[crate::ci_test]
async fn value_of_the_wrong_kind_is_named_by_its_path() -> Result<()> {
    let keyraft = keyraft().await?;
    let target = keyraft.realm("refusals", json!({})).await?;
    let (whole, _) = realm("never-created");
    let requests = [
        ("/admin/realms".to_owned(), whole.clone()),
        (target.path("/partialImport"), json!({"users": whole["users"], "clients": whole["clients"]})),
        (target.path("/users"), whole["users"][0].clone()),
        (target.path("/clients"), whole["clients"][0].clone()),
        (target.path("/groups"), whole["groups"][0].clone()),
        (target.path("/roles"), whole["roles"]["realm"][0].clone()),
        (target.path("/client-scopes"), whole["clientScopes"][0].clone()),
    ];

    for (path, body) in requests {
        for pointer in pointers(&body, "") {
            let mut damaged = body.clone();
            let value = damaged.pointer_mut(&pointer).expect("the pointer is of this document");
            let (wrong, kind) =
                if value.is_array() { (json!("Canary"), "a string") } else { (json!(["Canary"]), "a list") };
            *value = wrong;

            let (status, text) = post(&keyraft, &path, &damaged).await?;

            assert_eq!(status, 400, "{path} {pointer}");
            assert!(text.contains(&format!("{}: expected ", json_path(&pointer))), "{pointer}: {text}");
            assert!(
                text.contains(&format!("but got {kind}")) && !text.contains("Canary"),
                "{pointer}: {text}"
            );
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn missing_field_of_a_realm_is_named_by_its_path() -> Result<()> {
    let keyraft = keyraft().await?;
    let (whole, required) = realm("refusals-missing");

    // Keycloak has a text of its own for a missing name of the realm.
    for pointer in &required[1..] {
        for (value, cause) in [(Value::Null, "it is missing"), (json!(""), "it is empty")] {
            let mut damaged = whole.clone();
            *damaged.pointer_mut(pointer).expect("the pointer is of this document") = value;

            let (status, text) = post(&keyraft, "/admin/realms", &damaged).await?;

            assert_eq!(status, 400, "{pointer}: {text}");
            assert!(text.contains(&json_path(pointer)) && text.contains(cause), "{pointer}: {text}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn empty_id_counts_as_none() -> Result<()> {
    let keyraft = keyraft().await?;

    let realm =
        keyraft.realm("empty-id", json!({"id": "", "users": [{"id": "", "username": "ann"}]})).await?;

    for (path, pointer) in [("", "/id"), ("/users", "/0/id")] {
        let stored = keyraft.read(&realm.path(path)).await?;
        assert_eq!(stored.pointer(pointer).and_then(Value::as_str).map(str::len), Some(36), "{stored}");
    }
    Ok(())
}

#[crate::ci_test]
async fn keycloaks_message_is_kept_and_explained() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak gives no explanation
    }
    let realm = keyraft.realm("explained", json!({})).await?;
    let ann = realm.person("ann").await?;
    let reset = format!("/users/{}/reset-password", ann.id);
    let uris = ["https://shop.example/a", "https://shop.example/a b"];

    for (method, path, body, message, explanation) in [
        (
            Method::POST,
            "/clients",
            json!({"clientId": "a", "rootUrl": "shop"}),
            "Root URL is not a valid URL",
            "$.rootUrl: expected an absolute URL",
        ),
        (
            Method::POST,
            "/clients",
            json!({"clientId": "a", "redirectUris": uris}),
            "A redirect URI is not a valid URI",
            "but got \"https://shop.example/a b\"",
        ),
        (
            Method::POST,
            "/clients",
            json!({"clientId": "a", "rootUrl": "https://a:Canary@b c"}),
            "Root URL is not a valid URL",
            "$.rootUrl: expected",
        ),
        (
            Method::POST,
            "/clients",
            json!({"clientId": "a", "protocol": "oidc"}),
            "Invalid protocol: oidc",
            "$.protocol: expected openid-connect or saml",
        ),
        (
            Method::PUT,
            "",
            json!({"sslRequired": "yes"}),
            "Invalid value for sslRequired",
            "$.sslRequired: expected one of all, external, none, but got \"yes\"",
        ),
        (
            Method::PUT,
            "",
            json!({"browserFlow": "browser", "directGrantFlow": "gone"}),
            "No flow gone in the realm",
            "$.directGrantFlow: expected",
        ),
        (
            Method::POST,
            "/identity-provider/instances",
            json!({"providerId": "oidc"}),
            "path is null",
            "$.alias: expected a name for the provider, but it is missing",
        ),
        (
            Method::POST,
            "/identity-provider/instances",
            json!({"alias": "a", "providerId": "okta"}),
            "Invalid identity provider id [okta]",
            "$.providerId: expected a kind",
        ),
        (
            Method::PUT,
            reset.as_str(),
            json!({"type": "password"}),
            "No password provided",
            "$.value: expected the password",
        ),
    ] {
        let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
        let answer = request.bearer_auth(keyraft.token().await?).json(&body).send().await?;
        assert_eq!(answer.status(), 400, "{body}");

        let answer: Value = answer.json().await?;
        let texts: Vec<_> =
            answer.as_object().into_iter().flatten().filter_map(|(_, text)| text.as_str()).collect();
        assert!(texts.contains(&message) && texts.iter().any(|text| text.contains(explanation)), "{answer}");
        assert!(
            !answer.to_string().contains("Canary") && !answer.to_string().contains("browserFlow"),
            "{answer}"
        );
    }
    Ok(())
}
