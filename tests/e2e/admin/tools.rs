//! Admin API behaviour that administration tools depend on.

mod additions;
mod nulls;
mod patch;
mod read_back;
mod server_info;
mod terraform;
mod users;
mod values;
mod write_back;

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::Value;

use crate::support::shop::{Reply, reply};

/// Sends a request below the realm as the server's administrator, and returns any response.
async fn send(realm: &Realm<'_>, method: Method, path: &str, body: &Value) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let url = format!("{}{}", keyraft.url(), realm.path(path));
    reply(keyraft.http().request(method, url).bearer_auth(keyraft.token().await?).json(body)).await
}

/// Sends a request below the realm that must succeed.
async fn write(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<()> {
    realm.keyraft().admin(method, &realm.path(path), Some(body)).await.map(drop)
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

/// One field of each element of a list.
async fn column(realm: &Realm<'_>, path: &str, field: &str) -> Result<Value> {
    Ok(read(realm, path).await?.as_array().into_iter().flatten().map(|row| row[field].clone()).collect())
}
