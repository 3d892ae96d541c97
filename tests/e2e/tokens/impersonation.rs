//! The tokens of an impersonated session.

use anyhow::Result;
use http::{Method, header};
use keyraft_harness::Agent;
use serde_json::{Value, json};
use url::Url;

use crate::{
    keyraft,
    support::shop::{Shop, claims, parameter},
};

#[tokio::test]
async fn tokens_of_an_impersonated_session_name_the_administrator() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("acting", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let admin = keyraft.read("/admin/realms/master/users?username=admin&exact=true").await?[0]["id"].take();
    let path = realm.path(&format!("/users/{}/impersonation", alice.id));
    let mut agent = Agent::new(&keyraft);
    let host = Url::parse(keyraft.url())?.host_str().unwrap_or_default().to_owned();
    for cookie in keyraft.admin(Method::POST, &path, None).await?.headers().get_all(header::SET_COOKIE) {
        let pair = cookie.to_str()?.split(';').next().and_then(|pair| pair.split_once('='));
        let (name, value) = pair.unwrap_or_default();
        agent.plant(&host, name, value);
    }

    let back = agent.open(&shop.authorize(&[])?).await?;
    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;

    for kind in ["access_token", "id_token"] {
        assert_eq!(claims(tokens.text(kind)?)?["act"], json!({"sub": admin, "preferred_username": "admin"}));
    }
    assert_eq!(claims(shop.sign_in(&alice).await?.text("access_token")?)?["act"], Value::Null);
    Ok(())
}
