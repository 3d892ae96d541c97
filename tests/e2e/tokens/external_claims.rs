//! Script mappers and the claims hook.

mod hook;
mod scripts;

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use crate::{
    federation::brokering::event_where,
    support::shop::{Reply, Shop, claims},
    tokens::eligibility::admin,
};

const OIDC: &str = "openid-connect";
const FAILED: (u16, &str) = (503, "temporarily_unavailable");

/// A mapper that is named after its type, and writes to every kind of token unless `config` says otherwise.
fn mapper(protocol: &str, kind: &str, mut config: Value) -> Value {
    for target in ["access.token.claim", "id.token.claim"] {
        if config[target].is_null() {
            config[target] = json!("true");
        }
    }
    json!({ "name": kind, "protocol": protocol, "protocolMapper": kind, "config": config })
}

async fn add(shop: &Shop<'_>, mapper: Value) -> Result<u16> {
    let path = format!("/clients/{}/protocol-mappers/models", shop.uuid);
    Ok(admin(shop.realm, Method::POST, &path, mapper).await?.status)
}

async fn own_token(shop: &Shop<'_>) -> Result<Reply> {
    shop.token(&[("grant_type", "client_credentials")]).await
}

fn access(reply: &Reply) -> Result<Value> {
    claims(reply.text("access_token")?)
}

/// Waits for an event with this type and error, and returns its details.
async fn failure(realm: &Realm<'_>, kind: &str, error: &str) -> Result<Value> {
    Ok(event_where(realm, kind, |event| event["error"] == error).await?["details"].take())
}
