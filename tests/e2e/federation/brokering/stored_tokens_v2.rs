//! Version 2 of the brokering API, `POST /broker/{alias}/token`.

use anyhow::Result;
use http::header;
use serde_json::json;

use super::{ALIAS, Broker, stored_tokens::stored};
use crate::{
    in_process,
    support::shop::{SECRET, Shop, reply},
};

#[tokio::test]
async fn listed_client_gets_only_the_access_token_of_its_own_users() -> Result<()> {
    let keyraft = in_process(&["--features=identity-brokering-api:v2"]).await?;
    let realm = keyraft.realm("v2", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let listing = |providers: &str| json!({"attributes": {"external.token.enabled": "true", "external.token.idp": providers}});
    let app = Shop::open_with(&realm, "app", listing("other##upstream")).await?;
    Shop::open_with(&realm, "stranger", listing("upstream")).await?;
    Shop::open_with(&realm, "unlisted", listing("other")).await?;
    broker.linked_person("alice").await?;
    let broker = Broker { shop: app, ..broker };
    let tokens = broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;
    let access = tokens.text("access_token")?;
    let ask = async |client: &str, token: &str| {
        let request = keyraft.http().post(format!("{}/broker/{ALIAS}/token", realm.issuer()));
        reply(request.basic_auth(client, Some(SECRET)).form(&[("token", token)])).await
    };

    let found = ask("app", access).await?;

    let upstream = broker.provider.last("/userinfo")?.headers[header::AUTHORIZATION].to_str()?.to_owned();
    assert_eq!(format!("Bearer {}", found.text("access_token")?), upstream);
    assert!(found.body.get("refresh_token").is_none() && found.body.get("id_token").is_none(), "{found:?}");
    assert_eq!(ask("stranger", access).await?.refusal(), (403, "unauthorized_client"));
    for client in ["unlisted", "shop"] {
        assert_eq!(ask(client, access).await?.refusal(), (403, "invalid_client"));
    }
    assert_eq!(ask("app", tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_token"));
    assert_eq!(stored(&broker, &tokens).await?.status, 400, "version 1 is off");
    broker.shop.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?;
    assert_eq!(ask("app", access).await?.refusal(), (400, "invalid_token"));
    Ok(())
}
