//! Encrypted tokens, responses and request objects, with jwcrypto and `openid-client`.

use std::process::Command;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Keyraft, find_program, folder, python_with, skip};
use serde_json::{Value, json};

use crate::openid_client::program;
use crate::script::Script;
use crate::{CALLBACK, KEYRAFT, SECRET};

#[tokio::test]
async fn jwcrypto_encrypts_and_decrypts_with_every_algorithm() -> Result<()> {
    if find_program("python3").is_none() {
        skip("python3 is not installed");
        return Ok(());
    }
    let source = folder().join("clients/python");
    let python = python_with("clients", &source.join("requirements.txt"))?;
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("jwcrypto", json!({})).await?;
    let alice = realm.person("alice").await?;
    let key = json!({
        "name": "ecdh", "providerId": "ecdh-generated", "providerType": "org.keycloak.keys.KeyProvider", "config": {},
    });
    keyraft.admin(Method::POST, &realm.path("/components"), Some(key)).await?;
    let path = realm.path("/clients-initial-access");
    let initial =
        keyraft.admin(Method::POST, &path, Some(json!({ "count": 6 }))).await?.json::<Value>().await?;

    let mut application = Script::start(Command::new(python).arg(source.join("jwcrypto_client.py")))?;
    application.say(&json!({
        "issuer": realm.issuer(), "redirect": CALLBACK, "initial": initial["token"], "password": alice.password,
    }))?;

    assert_eq!(application.hear()?, Value::Array(vec![json!(["JWT", null, true, 201]); 6]));
    Ok(())
}

#[tokio::test]
async fn openid_client_decrypts_every_response() -> Result<()> {
    let Some(mut application) = program("openid_client_encrypted.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("encrypted", json!({})).await?;
    let alice = realm.person("alice").await?;
    application
        .say(&json!({ "issuer": realm.issuer(), "id": "shop", "secret": SECRET, "redirect": CALLBACK }))?;
    let keys = application.hear()?.to_string();
    let mut attributes = json!({
        "use.jwks.string": "true", "jwks.string": keys, "request.object.signature.alg": "ES256",
        "user.info.response.signature.alg": "RS256",
    });
    for output in ["id.token", "user.info", "authorization"] {
        attributes[format!("{output}.encrypted.response.alg")] = json!("ECDH-ES");
        attributes[format!("{output}.encrypted.response.enc")] = json!("A256GCM");
    }
    let client = json!({
        "secret": SECRET, "redirectUris": [CALLBACK], "implicitFlowEnabled": true, "attributes": attributes,
    });
    realm.client("shop", client).await?;
    application.say(&json!({}))?;

    let mut browser = Agent::new(&keyraft);
    for _ in ["jarm", "hybrid"] {
        let callback = browser.sign_in(&application.hear_url()?, &alice).await?;
        application.say(&json!({ "callback": callback }))?;
    }

    assert_eq!(application.hear()?, json!({ "jarm": ["alice", 5, 5, 5], "hybrid": ["alice", 5, 5, 5] }));
    Ok(())
}
