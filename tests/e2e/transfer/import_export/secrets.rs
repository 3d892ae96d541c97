//! Imported secrets are revealed only by the operator's export.

use anyhow::Result;
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::site::Site;
use crate::operations::start_and_stop::{RESCUE, Server};

/// The prefix of each secret.
const MARK: &str = "hush hush";

fn realm() -> Value {
    json!({
        "realm": "shop", "enabled": true, "adminEventsEnabled": true, "adminEventsDetailsEnabled": true,
        "identityProviders": [{ "alias": "g", "providerId": "google", "config": { "clientSecret": MARK } }],
        "authenticatorConfig": [{ "alias": "captcha", "config": { "secret.key": MARK, "api.key": MARK } }],
        "authenticationFlows": [{ "alias": "f", "providerId": "basic-flow", "authenticationExecutions": [
            { "authenticator": "registration-recaptcha-action", "authenticatorConfig": "captcha" },
        ] }],
        "userFederationProviders": [{ "displayName": "old", "config": { "bindCredential": MARK } }],
        "federatedUsers": [{ "id": "f:ldap:x", "credentials": [
            { "type": "otp", "secretData": MARK },
            { "type": "otp", "secretData": { "value": MARK } },
            { "type": "password", "value": MARK },
        ] }],
    })
}

async fn serve(site: &Site) -> Result<(Server, Keyraft)> {
    site.write("data/import/shop.json", &realm())?;
    let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;
    let keyraft = Keyraft::at(&server.base, "admin", RESCUE)?;
    Ok((server, keyraft))
}

#[tokio::test]
async fn a_realm_is_shown_without_its_secrets_and_keeps_them_when_it_is_put_back() -> Result<()> {
    let site = Site::new()?;
    let (server, keyraft) = serve(&site).await?;

    let one = keyraft.read("/admin/realms/shop").await?;
    let all = keyraft.read("/admin/realms").await?;
    let part = keyraft.admin(Method::POST, "/admin/realms/shop/partial-export", None).await?.text().await?;
    keyraft.admin(Method::PUT, "/admin/realms/shop", Some(one.clone())).await?;
    drop(server);

    assert!(one.get("identityProviders").is_none());
    for shown in [one.to_string(), all.to_string(), part] {
        assert!(!shown.contains(MARK) && !shown.contains("federatedUsers"), "{shown}");
    }
    let secrets = |realm: Value| realm.to_string().matches(MARK).count();
    assert_eq!(secrets(site.export("shop")?), secrets(realm()));
    Ok(())
}

#[crate::ci_test]
async fn the_database_holds_no_secret_in_clear() -> Result<()> {
    let site = Site::new()?;
    let (server, keyraft) = serve(&site).await?;
    let attributes = json!({ "saml.signing.private.key": MARK, "client.secret.rotated": MARK });
    let client = |name: &str| json!({ "clientId": name, "secret": MARK, "attributes": attributes });

    keyraft.admin(Method::POST, "/admin/realms/shop/clients", Some(client("till"))).await?;
    let part = json!({ "clients": [client("scales")] });
    keyraft.admin(Method::POST, "/admin/realms/shop/partialImport", Some(part)).await?;
    let events = keyraft.read("/admin/realms/shop/admin-events").await?.to_string();
    drop(server);

    assert!(events.contains("client.secret.rotated") && !events.contains(MARK), "{events}");
    let stored = site.stored()?;
    assert!(stored.contains("f:ldap:x"), "this is not where the realm is");
    assert_eq!(stored.matches(MARK).count(), 0);
    Ok(())
}
