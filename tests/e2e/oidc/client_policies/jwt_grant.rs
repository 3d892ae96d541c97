//! The conditions and executors of the JWT authorization grant.

use anyhow::Result;
use serde_json::json;

use super::{condition, enforce_if, outcome};
use crate::{
    keyraft,
    support::{
        jwt_grant_issuer::{GRANT, Partner},
        shop::Shop,
    },
};

#[tokio::test]
async fn jwt_grant_runs_policies_on_its_provider_claims_and_scope() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-jwt-grant", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let partner = Partner::trust(&shop, &alice.id).await?;

    for (alias, team, expected) in [
        ("partner", "red", "ok"),
        ("partner", "blue", "400 invalid_request: Value for claim 'team' not allowed"),
        ("other", "blue", "ok"),
    ] {
        let from = condition("identity-provider-alias", json!({ "identity_provider_aliases": [alias] }));
        enforce_if(
            &realm,
            &[from],
            "jwt-claim-enforcer",
            json!({ "claim-name": "team", "allowed-value": "red" }),
        )
        .await?;
        let reply = partner.redeem(&shop, json!({ "team": team }), "email").await?;
        assert_eq!(outcome(&reply), expected, "{alias} {team}");
    }
    let logout = partner.redeem(&shop, json!({ "events": {} }), "email").await?;
    assert_eq!(outcome(&logout), "400 invalid_grant: Token is a security event token");

    let grant = condition("grant-type", json!({ "grant_types": [GRANT] }));
    enforce_if(&realm, &[grant], "downscope-assertion-grant-enforcer", json!({})).await?;
    let narrowed = partner.redeem(&shop, json!({ "scope": "email" }), "email").await?;
    assert_eq!(narrowed.text("scope")?, "email");
    let widened = partner.redeem(&shop, json!({ "scope": "email" }), "phone").await?;
    assert_eq!(widened.refusal(), (400, "invalid_scope"));
    Ok(())
}
