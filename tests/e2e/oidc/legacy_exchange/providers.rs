//! Exchanges with an identity provider, in both directions. The provider is another realm.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use super::{DENIED, access_claims, exchange, keyraft, permit};
use crate::{
    federation::brokering::organizations::give_to_organization,
    support::shop::{SECRET, Shop, claims, parameter},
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
async fn provider_with_a_list_of_audiences_refuses_the_tokens_of_other_applications() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("home", json!({})).await?;
    let partner = keyraft.realm("partner", json!({})).await?;
    add_partner(&realm, &partner).await?;
    let app = Shop::open(&realm, "app").await?;
    permit(&realm, PERMISSIONS, "token-exchange", &app).await?;
    let tokens = Shop::open(&partner, "mobile").await?.sign_in(&partner.person("ada").await?).await?;
    let provider = realm.path("/identity-provider/instances/partner");

    // An ID token is verified by its signature, and an access token, whose audience is `account`, at userinfo.
    for (audiences, kind, expected) in [
        ("web", "id_token", 400),
        ("web, mobile", "id_token", 200),
        ("mobile", "access_token", 400),
        ("account", "access_token", 200),
        (",", "id_token", 400),
        ("", "id_token", 200),
    ] {
        let mut settings = keyraft.read(&provider).await?;
        settings["config"]["keyraft.exchangeAudiences"] = json!(audiences);
        keyraft.admin(Method::PUT, &provider, Some(settings)).await?;
        let token_type = format!("urn:ietf:params:oauth:token-type:{kind}");
        let form = [("subject_token", tokens.text(kind)?), ("subject_token_type", &token_type), ISSUER];

        assert_eq!(exchange(&app, &form).await?.status, expected, "{kind} for {audiences:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn user_from_an_organizations_provider_belongs_to_the_organization() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("home", json!({})).await?;
    let partner = keyraft.realm("partner", json!({})).await?;
    add_partner(&realm, &partner).await?;
    let organization = give_to_organization(&realm, &["partner"]).await?;
    let provider = realm.path("/identity-provider/instances/partner");
    let mut settings = keyraft.read(&provider).await?;
    settings["config"]["kc.org.domain"] = json!("acme.test");
    keyraft.admin(Method::PUT, &provider, Some(settings)).await?;
    let upstream = Shop::open(&partner, "broker-client").await?;
    let app = Shop::open(&realm, "app").await?;
    permit(&realm, PERMISSIONS, "token-exchange", &app).await?;
    let inside =
        upstream.sign_in(&partner.person_with("ada", json!({"email": "ada@acme.test"})).await?).await?;
    let outside = upstream.sign_in(&partner.person("bob").await?).await?;

    let ours = exchange(&app, &[("subject_token", inside.text("access_token")?), ISSUER]).await?;
    let refused = exchange(&app, &[("subject_token", outside.text("access_token")?), ISSUER]).await?;

    assert_eq!(refused.refusal(), (400, "invalid_token"));
    assert_eq!(keyraft.read(&format!("{organization}/members")).await?[0]["membershipType"], "MANAGED");
    assert!(app.is_active(ours.text("access_token")?).await?);
    let mut suspended = keyraft.read(&organization).await?;
    suspended["enabled"] = false.into();
    keyraft.admin(Method::PUT, &organization, Some(suspended)).await?;
    assert!(!app.is_active(ours.text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn tokens_are_exchanged_with_a_provider_that_permits_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("home", json!({})).await?;
    let partner = keyraft.realm("partner", json!({})).await?;
    add_partner(&realm, &partner).await?;
    let ada = partner.person("ada").await?;
    let bob = partner.person("bob").await?;
    let local = realm.person("bob").await?;
    let upstream = Shop::open_with(&partner, "broker-client", json!({ "redirectUris": ["*"] })).await?;
    let app = Shop::open(&realm, "app").await?;
    let other = Shop::open(&realm, "other").await?;
    let adas = upstream.sign_in(&ada).await?;
    let bobs = upstream.sign_in(&bob).await?;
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
