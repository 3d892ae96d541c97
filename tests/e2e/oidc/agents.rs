//! Scripts and agents that act for a user.

mod api_keys;
mod assertions;
mod delegation;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Keyraft, Person, Realm, agent_access::consent};
use serde_json::{Value, json};

use crate::{
    oidc::token_exchange::{ACCESS_TOKEN, GRANT, exchange},
    support::shop::{Reply, Shop, claims, parameter},
    tokens::eligibility::{CHEAP_HASH, put},
};

/// A client's rule for identity assertion grants.
pub(crate) const RULE: &str = r#"[{"resource": "https://mcp.test/", "audience": "https://as.test", "clientId": "there", "scope": "read write"}]"#;

async fn realm(keyraft: &Keyraft) -> Result<Realm<'_>> {
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "adminPermissionsEnabled": true, "eventsEnabled": true, "adminEventsEnabled": true,
        "roles": {"realm": [{"name": "reader"}, {"name": "writer"}]},
    });
    keyraft.realm("agents", settings).await
}

/// Signs a user in with a scope, to which they consent.
pub(crate) async fn offer(shop: &Shop<'_>, person: &Person, scope: &str) -> Result<Reply> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let back = consent(&mut agent, &shop.authorize(&[("scope", scope)])?, person).await?;
    shop.redeem(&parameter(&back, "code")?).await
}

/// Returns a token of the client's service account.
pub(crate) async fn own_token(shop: &Shop<'_>) -> Result<String> {
    Ok(shop.token(&[("grant_type", "client_credentials")]).await?.text("access_token")?.to_owned())
}

/// Asks for a delegated token.
pub(crate) async fn act(shop: &Shop<'_>, subject: &str, actor: &str, more: &[(&str, &str)]) -> Result<Reply> {
    exchange(shop, subject, &[&[("actor_token", actor), ("actor_token_type", ACCESS_TOKEN)], more].concat())
        .await
}

/// Asks for an identity assertion grant under [`RULE`]. `more` replaces parameters.
pub(crate) async fn assertion(shop: &Shop<'_>, id_token: &str, more: &[(&str, &str)]) -> Result<Reply> {
    let mut form = vec![
        ("grant_type", GRANT),
        ("requested_token_type", "urn:ietf:params:oauth:token-type:id-jag"),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:id_token"),
        ("subject_token", id_token),
        ("audience", "https://as.test"),
    ];
    form.retain(|(name, _)| more.iter().all(|(other, _)| other != name));
    shop.token(&[&form, more].concat()).await
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

async fn send(realm: &Realm<'_>, method: Method, path: &str) -> Result<()> {
    realm.keyraft().admin(method, &realm.path(path), None).await.map(drop)
}

async fn grant_role(realm: &Realm<'_>, holder: &str, role: &str) -> Result<()> {
    let roles = json!([read(realm, &format!("/roles/{role}")).await?]);
    realm.keyraft().admin(Method::POST, &realm.path(&format!("{holder}/realm")), Some(roles)).await.map(drop)
}

/// Disables a user and enables them again, which must revive nothing.
async fn disable_for_a_moment(realm: &Realm<'_>, user: &str) -> Result<()> {
    for enabled in [false, true] {
        put(realm, &format!("/users/{user}"), json!({"enabled": enabled})).await?;
    }
    Ok(())
}

async fn revoke_first(realm: &Realm<'_>, user: &str) -> Result<()> {
    let path = format!("/users/{user}/agent-access");
    let id = read(realm, &path).await?[0]["id"].take();
    send(realm, Method::DELETE, &format!("{path}/{}", id.as_str().unwrap_or_default())).await
}

/// Returns the sorted words of a token's scope.
fn scope_of(token: &str) -> Result<String> {
    let claims = claims(token)?;
    let mut words: Vec<_> = claims["scope"].as_str().unwrap_or_default().split(' ').collect();
    words.sort_unstable();
    Ok(words.join(" "))
}

/// Checks that a token only reads the account, and does nothing with its user's admin roles.
async fn assert_read_only(realm: &Realm<'_>, token: &str) -> Result<()> {
    let http = realm.keyraft().http();
    let account = format!("{}/account/", realm.issuer());
    let groups = format!("{}{}", realm.keyraft().url(), realm.path("/groups"));
    let mut statuses = Vec::new();
    for (request, body) in [
        (http.get(&account), json!({})),
        (http.post(&account), json!({"email": "thief@example.com", "firstName": "A", "lastName": "B"})),
        (http.get(&groups), json!({})),
        (http.post(&groups), json!({"name": "mine"})),
    ] {
        let request = request.bearer_auth(token).header("accept", "application/json").json(&body);
        statuses.push(request.send().await?.status().as_u16());
    }
    assert_eq!(statuses, [200, 403, 403, 403]);
    Ok(())
}
