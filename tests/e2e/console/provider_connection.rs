//! The settings of identity providers, and the test of their connection.

use anyhow::Result;
use serde_json::json;

use super::Console;
use crate::keyraft;

#[tokio::test]
async fn identity_provider_test_names_the_step_that_fails() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-idp-test", json!({})).await?;
    realm.client("partner", json!({"secret": "right"})).await?;
    let config = json!({
        "issuer": realm.issuer(), "authorizationUrl": realm.endpoint("auth"), "tokenUrl": realm.endpoint("token"),
        "jwksUrl": realm.endpoint("certs"), "useJwksUrl": "true", "validateSignature": "true",
    });
    realm
        .create(
            "/identity-provider/instances",
            json!({"alias": "up", "providerId": "oidc", "config": config}),
        )
        .await?;
    let mut console = Console::of(&realm).await?;
    let page = "identity-providers/up";
    let no_keys = format!("{}/.well-known/openid-configuration", realm.issuer());
    assert!(console.open(page).await?.text().contains(&format!("{}/broker/up/endpoint", realm.issuer())));
    let reload = realm.path("/identity-provider/instances/up/reload-keys");
    assert_eq!(keyraft.read(&reload).await?, true);

    for (change, verdict, reason) in [
        (("config/clientSecret", "wrong"), "this step: Settings", "clientId is not set"),
        (("config/clientId", "partner"), "this step: Client authentication", "Check the client ID"),
        (("config/clientSecret", "right"), "No step failed", "invalid_grant"),
        (("config/jwksUrl", no_keys.as_str()), "this step: Keys", "did not send a JWK Set"),
    ] {
        console.submit(page, &[change]).await?;
        let result = console.submit(&format!("{page}/test"), &[]).await?.text();
        assert!(result.contains(verdict) && result.contains(reason), "{result}");
    }
    assert_eq!(keyraft.read(&reload).await?, false);

    for (path, change, field) in
        [(page, ("config/jwksUrl", ""), "jwksUrl"), (page, ("config/pkceEnabled", "true"), "pkceMethod")]
    {
        let refused = console.try_submit(path, &[change]).await?;
        assert!(refused.has(&format!("[name='config/{field}'][aria-invalid]")), "{}", refused.text());
    }
    let fields =
        ["config/clientId", "config/clientSecret", "config/teamId", "config/keyId"].map(|key| (key, "x"));
    let keyless = console.try_submit("identity-providers/new/apple", &fields).await?;
    assert!(keyless.has("[name='config/clientSecret'][aria-invalid]"), "{}", keyless.text());
    Ok(())
}
