//! Exchanges with an identity provider, in both directions. The provider is another realm.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use super::{DENIED, access_claims, exchange, keyraft, permit};
use crate::{
    brokering::organizations::give_to_organization,
    shop::{SECRET, Shop, claims, parameter},
};

const PERMISSIONS: &str = "/identity-provider/instances/partner/management/permissions";
const ISSUER: (&str, &str) = ("subject_issuer", "partner");
const TO_PARTNER: (&str, &str) = ("requested_issuer", "partner");
const JWT: (&str, &str) = ("subject_token_type", "urn:ietf:params:oauth:token-type:jwt");

async fn add_partner(realm: &Realm<'_>, partner: &Realm<'_>) -> Result<()> {
    let provider = json!({
        "alias": "partner", "providerId": "oidc", "enabled": true,
        "config": {
            "clientId": "broker-client", "clientSecret": SECRET, "clientAuthMethod": "client_secret_post",
            "issuer": partner.issuer(), "authorizationUrl": partner.endpoint("auth"), "tokenUrl": partner.endpoint("token"),
            "userInfoUrl": partner.endpoint("userinfo"), "jwksUrl": partner.endpoint("certs"),
            "useJwksUrl": "true", "validateSignature": "true",
        },
    });
    realm.create("/identity-provider/instances", provider).await.map(drop)
}

#[tokio::test]
async fn tokens_are_exchanged_with_a_provider_that_permits_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, partner) =
        (keyraft.realm("home", json!({})).await?, keyraft.realm("partner", json!({})).await?);
    add_partner(&realm, &partner).await?;
    let (ada, bob) = (partner.person("ada").await?, partner.person("bob").await?);
    let local = realm.person("bob").await?;
    let upstream = Shop::open_with(&partner, "broker-client", json!({ "redirectUris": ["*"] })).await?;
    let (app, other) = (Shop::open(&realm, "app").await?, Shop::open(&realm, "other").await?);
    let (adas, bobs) = (upstream.sign_in(&ada).await?, upstream.sign_in(&bob).await?);
    let token = ("subject_token", adas.text("access_token")?);

    assert_eq!(exchange(&app, &[token, ISSUER]).await?.refusal(), DENIED);
    permit(&realm, PERMISSIONS, "token-exchange", &app).await?;
    let ours = exchange(&app, &[token, ISSUER]).await?;

    let user = access_claims(&ours)?;
    assert_eq!((&user["iss"], &user["preferred_username"]), (&json!(realm.issuer()), &json!("ada")));
    let id_token = [
        ("subject_token", adas.text("id_token")?),
        ISSUER,
        ("subject_token_type", "urn:ietf:params:oauth:token-type:id_token"),
    ];
    for form in [&[token, JWT][..], &id_token] {
        assert_eq!(access_claims(&exchange(&app, form).await?)?["sub"], user["sub"]);
    }
    let forged = format!("{}AAAA", &token.1[..token.1.len() - 4]);
    for (form, expected) in [
        (&[token, ("subject_issuer", "missing")][..], (400, "invalid_issuer")),
        (&[("subject_token", "opaque"), ISSUER], (400, "invalid_token")),
        (&[("subject_token", &forged), JWT], (400, "invalid_token")),
        (&[("subject_token", adas.text("refresh_token")?), ISSUER, JWT], (400, "invalid_token")),
        (&[("subject_token", bobs.text("access_token")?), ISSUER], (400, "invalid_token")),
        (&[token, ISSUER, ("audience", "other")], DENIED),
    ] {
        assert_eq!(exchange(&app, form).await?.refusal(), expected, "{form:?}");
    }

    // The session remembers the token that started it.
    let ours = ("subject_token", ours.text("access_token")?);
    assert_eq!(exchange(&app, &[ours, TO_PARTNER]).await?.text("access_token")?, token.1);
    assert_eq!(exchange(&other, &[ours, TO_PARTNER]).await?.refusal(), DENIED);
    assert_eq!(
        exchange(&app, &[ours, ("requested_issuer", "missing")]).await?.refusal(),
        (400, "invalid_request")
    );
    let locals = app.sign_in(&local).await?;
    let unlinked = exchange(&app, &[("subject_token", locals.text("access_token")?), TO_PARTNER]).await?;
    assert_eq!(unlinked.refusal(), (400, "not_linked"));
    assert!(
        unlinked
            .text("account-link-url")?
            .starts_with(&format!("{}/broker/partner/link?nonce=", realm.issuer()))
    );

    // A brokered login's token is available for as long as its session, without `storeToken`.
    let back = Agent::new(&keyraft).sign_in(&app.authorize(&[("kc_idp_hint", "partner")])?, &ada).await?;
    let brokered = app.redeem(&parameter(&back, "code")?).await?;
    let theirs = exchange(&app, &[("subject_token", brokered.text("access_token")?), TO_PARTNER]).await?;
    assert_eq!(claims(theirs.text("access_token")?)?["sub"], ada.id);
    assert_eq!((&theirs.body["refresh_token"], &theirs.body["id_token"]), (&Value::Null, &Value::Null));

    give_to_organization(&realm, &["partner"]).await?;
    realm.change(json!({ "organizationsEnabled": false })).await?;
    let suspended = exchange(&app, &[("subject_token", brokered.text("access_token")?), TO_PARTNER]).await?;
    assert_eq!(suspended.refusal(), (400, "invalid_request"));
    assert_eq!(exchange(&app, &[token, ISSUER]).await?.refusal(), (400, "invalid_issuer"));
    realm.change(json!({ "organizationsEnabled": true })).await?;

    let provider = realm.path("/identity-provider/instances/partner");
    let mut settings = keyraft.read(&provider).await?;
    settings["config"]["disableUserInfo"] = json!("true");
    keyraft.admin(Method::PUT, &provider, Some(settings)).await?;
    assert_eq!(exchange(&app, &[token, ISSUER]).await?.refusal(), (400, "invalid_token"));
    assert_eq!(exchange(&app, &[token, JWT]).await?.status, 200);

    let path = realm.path(&format!("/users/{}", user["sub"].as_str().unwrap_or_default()));
    keyraft.admin(Method::PUT, &path, Some(json!({ "enabled": false }))).await?;
    assert_eq!(exchange(&app, &[token, JWT]).await?.refusal(), (400, "invalid_token"));
    Ok(())
}
