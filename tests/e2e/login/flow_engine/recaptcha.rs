//! reCAPTCHA on the registration form, against a mock of Google's two documented APIs.

use std::collections::HashMap;

use anyhow::Result;
use axum::{
    Form, Json, Router,
    extract::{Path, Query},
    routing::post,
};
use http::{Method, StatusCode};
use keyraft_harness::{Agent, Answer, Child, Keyraft};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{assert_page, has_code, realm_with, registration::NEW};
use crate::support::shop::Shop;

type Fields = HashMap<String, String>;

/// A token is `human`, `bot` (a low score), `other-action`, `outage`, or invalid.
async fn site_verify(Form(form): Form<Fields>) -> (StatusCode, Json<Value>) {
    let is_valid = form["secret"] == "s3cret" && form["response"] == "human" && form.contains_key("remoteip");
    let status = if form["response"] == "outage" { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    (status, Json(json!({ "success": is_valid })))
}

async fn assess(
    Path(project): Path<String>,
    Query(query): Query<Fields>,
    Json(body): Json<Value>,
) -> Json<Value> {
    let token = body["event"]["token"].as_str().unwrap_or_default();
    let is_ours =
        project == "shop" && query["key"] == "enterprise-k3y&x" && body["event"]["siteKey"] == "site";
    Json(json!({
        "event": body["event"],
        "tokenProperties": {
            "valid": is_ours && ["human", "bot", "other-action"].contains(&token),
            "action": if token == "other-action" { "login" } else { "signup" },
        },
        "riskAnalysis": { "score": if token == "bot" { 0.6 } else { 0.7 } },
    }))
}

async fn register(keyraft: &Keyraft, shop: &Shop<'_>, token: &str) -> Result<Answer> {
    let mut agent = Agent::new(keyraft);
    let mut form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    let fields = NEW.into_iter().chain([("g-recaptcha-response", token)]);
    form.fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    agent.send(&form).await
}

#[tokio::test]
async fn recaptcha_lets_only_a_verified_token_register() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let google = format!("http://{}", listener.local_addr()?);
    let routes = Router::new()
        .route("/recaptcha/api/siteverify", post(site_verify))
        .route("/v1/projects/{project}/assessments", post(assess));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    let vault = Child::folder("vault")?;
    tokio::fs::write(vault.join("captcha"), "s3cret").await?;
    let vault_dir = vault.display().to_string();
    let settings = [
        ("KC_VAULT", "file"),
        ("KC_VAULT_DIR", vault_dir.as_str()),
        ("KC_SPI_VAULT__FILE__KEY_RESOLVERS", "KEY_ONLY"),
        ("KEYRAFT_OUTBOUND_RECAPTCHA_URL", google.as_str()),
        ("KEYRAFT_OUTBOUND_RECAPTCHA_ENTERPRISE_URL", &google),
    ];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let classic = "registration-recaptcha-action(site.key=site;secret.key=s3cret;useRecaptchaNet=true)";
    let enterprise = "registration-recaptcha-enterprise(project.id=shop;site.key=site;api.key=enterprise-k3y&x;score.threshold=0.7;action=signup;recaptcha.v3=true)";
    let cases = [
        (classic, "https://www.recaptcha.net/recaptcha/api.js?hl=en", true),
        (enterprise, "https://www.google.com/recaptcha/enterprise.js?hl=en", true),
        ("registration-recaptcha-action(site.key=site;secret.key=${vault.captcha})", "api.js", true),
        ("registration-recaptcha-action(site.key=site)", "required, but not configured", false),
    ];

    for (part, shown, is_configured) in cases {
        let flows = [("registrationFlow", &*format!("R form+{part}"))];
        let realm = realm_with(&keyraft, &flows, json!({ "registrationAllowed": true })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let page = Agent::new(&keyraft).open(&shop.authorize(&[("prompt", "create")])?).await?;
        assert_page(&page, 200, shown);
        assert!(!page.body.contains("s3cret") && !page.body.contains("enterprise-k3y"), "{}", page.body);

        let refusal = if is_configured { "Invalid Recaptcha" } else { shown };
        for token in ["", "forged", "bot", "other-action", "outage"] {
            assert_page(&register(&keyraft, &shop, token).await?, 200, refusal);
        }
        assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 0);
        assert_eq!(has_code(&register(&keyraft, &shop, "human").await?), is_configured);
        // Prevents user enumeration without solving it: the account exists now, and the page must not say so.
        assert!(!register(&keyraft, &shop, "forged").await?.body.contains("already exists"));
        keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(tokio::fs::remove_dir_all(vault).await?)
}
