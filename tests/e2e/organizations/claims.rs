//! Organization claims, including groups within organizations.

use anyhow::Result;
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Shop, claims},
};

/// A mapper that applies to every token.
fn mapper(name: &str, config: Value) -> Value {
    let mut everywhere = json!({ "id.token.claim": "true", "access.token.claim": "true" });
    if let (Value::Object(everywhere), Value::Object(more)) = (&mut everywhere, config) {
        everywhere.extend(more);
    }
    let kind = format!("oidc-organization-{name}-mapper");
    json!({ "name": name, "protocol": "openid-connect", "protocolMapper": kind, "config": everywhere })
}

#[tokio::test]
async fn tokens_contain_organizations_with_their_groups_and_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("organizations", json!({ "organizationsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let scope = json!({
        "name": "team", "protocol": "openid-connect", "attributes": { "include.in.token.scope": "true" },
        "protocolMappers": [
            mapper("group-membership", json!({ "addGroupRoleMappings": "true" })),
            mapper("membership", json!({ "claim.name": "teams", "multivalued": "true" })),
        ],
    });
    let scope = realm.create("/client-scopes", scope).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let put = async |path: String| keyraft.admin(Method::PUT, &realm.path(&path), None).await;
    put(format!("/clients/{}/optional-client-scopes/{scope}", shop.uuid)).await?;
    realm.create("/roles", json!({ "name": "buyer" })).await?;
    let buyer = keyraft.read(&realm.path("/roles/buyer")).await?;
    for name in ["acme", "beta"] {
        let domains = json!([{ "name": format!("{name}.example") }]);
        let at = realm.create("/organizations", json!({ "name": name, "domains": domains })).await?;
        let at = format!("/organizations/{at}");
        keyraft.admin(Method::POST, &realm.path(&format!("{at}/members")), Some(json!(alice.id))).await?;
        let staff = realm.create(&format!("{at}/groups"), json!({ "name": "staff" })).await?;
        let roles = realm.path(&format!("{at}/groups/{staff}/role-mappings/realm"));
        keyraft.admin(Method::POST, &roles, Some(json!([buyer]))).await?;
        let night =
            realm.create(&format!("{at}/groups/{staff}/children"), json!({ "name": "night" })).await?;
        // In one organization the user is in the group with the role, in the other only in its subgroup.
        let group = if name == "acme" { staff } else { night };
        put(format!("{at}/groups/{group}/members/{}", alice.id)).await?;
    }

    let ask = async |scope: &str| {
        let form = [
            ("grant_type", "password"),
            ("username", "alice"),
            ("password", &alice.password),
            ("scope", scope),
        ];
        shop.token(&form).await
    };
    let all = ask("team:*").await?;
    let one = ask("openid team:beta").await?;
    let which = ask("team").await?;
    let stranger = ask("team:nobody").await?;
    let other = ask("organization:* team").await?;

    let acme = json!({ "groups": ["/staff"], "realm_access": { "roles": ["buyer"] } });
    let beta = json!({ "groups": ["/staff/night"] });
    let told = claims(all.text("access_token")?)?;
    assert_eq!(told["teams"], json!({ "acme": acme, "beta": beta }), "{told}");
    assert!(told["scope"].as_str().is_some_and(|scope| scope.contains("team:*")), "{told}");
    assert!(told["realm_access"]["roles"].as_array().is_none_or(|roles| !roles.contains(&json!("buyer"))));
    assert_eq!(claims(one.text("id_token")?)?["teams"], json!({ "beta": beta }));
    assert_eq!(claims(which.text("access_token")?)?["teams"], json!({}), "he is in two");
    assert_eq!((stranger.refusal(), other.refusal()), ((400, "invalid_scope"), (400, "invalid_scope")));
    Ok(())
}
