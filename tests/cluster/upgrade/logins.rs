//! One login of each kind. Each states its steps, so that an extra or repeated page is a failure.

use anyhow::{Context as _, Result, ensure};
use futures::future::LocalBoxFuture;
use keyraft_harness::{
    Answer, Ceremony, KeyAlgorithm, SecurityKey, WebAuthnPage, base32, code_now, provider, saml::Message, sms,
};
use serde_json::json;
use url::Position;

use super::{
    sessions,
    site::{APP, Visit},
};

pub(super) type Login = for<'a> fn(Visit<'a>) -> LocalBoxFuture<'a, Result<()>>;

pub(super) const LOGINS: &[(&str, Login)] = &[
    ("password and single sign-on", |visit| Box::pin(password(visit))),
    ("username first", |visit| Box::pin(username_first(visit))),
    ("OTP", |visit| Box::pin(otp(visit))),
    ("required second factor", |visit| Box::pin(required_factor(visit))),
    ("code by SMS", |visit| Box::pin(code_by_sms(visit))),
    ("required actions", |visit| Box::pin(required_actions(visit))),
    ("consent", |visit| Box::pin(consent(visit))),
    ("registration", |visit| Box::pin(registration(visit))),
    ("password reset", |visit| Box::pin(password_reset(visit))),
    ("email verification", |visit| Box::pin(email_verification(visit))),
    ("an administrator's link", |visit| Box::pin(action_link(visit))),
    ("passkey", |visit| Box::pin(passkey(visit))),
    ("OpenID Connect provider", |visit| Box::pin(brokered(visit))),
    ("SAML provider", |visit| Box::pin(saml_brokered(visit))),
    ("SAML client", |visit| Box::pin(saml(visit))),
    ("device", |visit| Box::pin(device(visit))),
    ("CIBA", |visit| Box::pin(ciba(visit))),
    ("PAR", |visit| Box::pin(pushed(visit))),
    ("forward authentication", |visit| Box::pin(forward_auth(visit))),
    ("refresh token rotation", |visit| Box::pin(sessions::rotation(visit))),
    ("offline token", |visit| Box::pin(sessions::offline(visit))),
    ("token exchange", |visit| Box::pin(sessions::exchange(visit))),
    ("logout", |visit| Box::pin(sessions::logout(visit))),
    ("account pages", |visit| Box::pin(sessions::account_pages(visit))),
    ("admin console", |visit| Box::pin(sessions::admin_console(visit))),
    ("admin changes", |visit| Box::pin(sessions::admin_changes(visit))),
];

const NEW_PASSWORD: &str = "prefers short walks";

async fn password(mut visit: Visit<'_>) -> Result<()> {
    let page = visit.authorize("").await?;
    sessions::load_assets(&mut visit.agent, &page).await?;
    let back = visit.enter_password(&page).await?;
    visit.redeem(&back).await?;
    let back = visit.authorize("&prompt=none").await?;
    visit.redeem(&back).await.map(drop)
}

async fn username_first(mut visit: Visit<'_>) -> Result<()> {
    visit.realm = &visit.site.corporate;
    let person = visit.realm.person(&visit.person.name).await?;
    let page = visit.authorize("").await?;
    let page = visit.submit(&page, &[("username", &person.name)]).await?;
    let back = visit.submit(&page, &[("password", &person.password)]).await?;
    visit.redeem(&back).await.map(drop)
}

async fn otp(mut visit: Visit<'_>) -> Result<()> {
    visit.person = visit.realm.person_with_otp(&format!("{}-otp", visit.person.name)).await?;
    let page = visit.sign_in("").await?;
    let otp = code_now(&visit.person.otp_secret);
    let back = visit.submit(&page, &[("otp", &otp)]).await?;
    visit.redeem(&back).await.map(drop)
}

/// An enrolment, and single sign-on with the session that it leaves.
async fn required_factor(mut visit: Visit<'_>) -> Result<()> {
    visit.client = "bank";
    let page = visit.sign_in("").await?;
    let back = enrol_otp(&mut visit, &page).await?;
    visit.redeem(&back).await?;
    let back = visit.authorize("&prompt=none").await?;
    visit.redeem(&back).await.map(drop)
}

async fn code_by_sms(mut visit: Visit<'_>) -> Result<()> {
    visit.realm = &visit.site.texting;
    visit.person = visit.realm.person(&visit.person.name).await?;
    sms::add_number(visit.realm, &visit.person.id, sms::NUMBER).await?;
    let mut form = visit.sign_in("").await?.form()?;
    form.fields = vec![("code".to_owned(), visit.site.gateway.last("code")?)];
    let back = visit.agent.send(&form).await?;
    visit.redeem(&back).await.map(drop)
}

async fn enrol_otp(visit: &mut Visit<'_>, page: &Answer) -> Result<Answer> {
    let secret = page.form()?.fields.into_iter().find(|(name, _)| name == "totpSecret");
    let (_, secret) = secret.with_context(|| format!("no OTP secret: {page:?}"))?;
    visit.submit(page, &[("totp", &code_now(&base32(secret.as_bytes())))]).await
}

async fn required_actions(mut visit: Visit<'_>) -> Result<()> {
    visit.put_user("", json!({ "requiredActions": ["CONFIGURE_TOTP", "UPDATE_PASSWORD"] })).await?;
    let page = visit.sign_in("").await?;
    let page = enrol_otp(&mut visit, &page).await?;
    let back = visit.submit(&page, &[("password-new", NEW_PASSWORD)]).await?;
    visit.redeem(&back).await.map(drop)
}

async fn consent(mut visit: Visit<'_>) -> Result<()> {
    visit.client = "partner";
    let page = visit.sign_in("").await?;
    let back = visit.submit(&page, &[("accept", "")]).await?;
    visit.redeem(&back).await?;
    let back = visit.authorize("&prompt=none").await?;
    visit.redeem(&back).await.map(drop)
}

async fn registration(mut visit: Visit<'_>) -> Result<()> {
    visit.person.name.push_str("-registered");
    let name = visit.person.name.clone();
    let email = visit.email();
    let page = visit.authorize("").await?;
    let page = visit.agent.open(&page.link("registration")?).await?;
    let fields = [
        ("username", name.as_str()),
        ("email", email.as_str()),
        ("firstName", "New"),
        ("lastName", "Example"),
        ("password", NEW_PASSWORD),
    ];
    let back = visit.submit(&page, &fields).await?;
    visit.redeem(&back).await.map(drop)
}

async fn password_reset(mut visit: Visit<'_>) -> Result<()> {
    let email = visit.email();
    let page = visit.authorize("").await?;
    let page = visit.agent.open(&page.link("reset-credentials")?).await?;
    visit.submit(&page, &[("username", &email)]).await?;
    let page = visit.open_emailed_link().await?;
    let back = visit.submit(&page, &[("password-new", NEW_PASSWORD)]).await?;
    visit.redeem(&back).await.map(drop)
}

async fn email_verification(mut visit: Visit<'_>) -> Result<()> {
    visit.put_user("", json!({ "emailVerified": false, "requiredActions": ["VERIFY_EMAIL"] })).await?;
    visit.sign_in("").await?;
    let back = visit.open_emailed_link().await?;
    visit.redeem(&back).await.map(drop)
}

async fn action_link(mut visit: Visit<'_>) -> Result<()> {
    visit.put_user("/execute-actions-email", json!(["UPDATE_PASSWORD"])).await?;
    let page = visit.open_emailed_link().await?;
    visit.submit(&page, &[("password-new", NEW_PASSWORD)]).await?;
    NEW_PASSWORD.clone_into(&mut visit.person.password);
    visit.password_grant("openid").await.map(drop)
}

async fn passkey(mut visit: Visit<'_>) -> Result<()> {
    let mut key = SecurityKey::new(KeyAlgorithm::Es256)?;
    let page = WebAuthnPage::of(&visit.sign_in("&kc_action=webauthn-register-passwordless").await?)?;
    let back = visit.agent.send(&page.form(key.register(&page.ceremony()?, "key")?)).await?;
    ensure!(back.url.as_str().contains("kc_action_status=success"), "{back:?}");

    visit.change_browser();
    let page = WebAuthnPage::of(&visit.authorize("").await?)?;
    let ceremony = Ceremony { user_handle: Some(visit.person.id.clone()), ..page.ceremony()? };
    let back = visit.agent.send(&page.form(key.authenticate(&ceremony)?)).await?;
    visit.redeem(&back).await.map(drop)
}

/// A first login, which creates the user, and a later one.
async fn brokered(mut visit: Visit<'_>) -> Result<()> {
    visit.person.name.push_str("-brokered");
    visit.site.provider.sign_in_as(provider::person(&visit.person.name));
    for _ in 0..2 {
        visit.change_browser();
        let page = visit.authorize("").await?;
        let request = visit.agent.open(&page.link("broker/upstream")?).await?;
        let answer = visit.agent.open(request.url.as_str()).await?;
        let back = visit.agent.open(answer.url.as_str()).await?;
        visit.redeem(&back).await?;
    }
    Ok(())
}

/// A first login whose profile is incomplete.
async fn saml_brokered(mut visit: Visit<'_>) -> Result<()> {
    visit.person.name.push_str("-saml");
    let email = visit.email();
    let request = Message::of(&visit.authorize("&kc_idp_hint=corp").await?)?;
    let page = visit.site.saml_provider.answer(&mut visit.agent, &request, &visit.person.name, &[]).await?;
    let back =
        visit.submit(&page, &[("email", &email), ("firstName", "New"), ("lastName", "Example")]).await?;
    visit.redeem(&back).await.map(drop)
}

async fn saml(mut visit: Visit<'_>) -> Result<()> {
    let client = &visit.site.saml_client;
    let page = visit.agent.open(&client.redirect(&client.authn_request("", ""), Some("cart"))?).await?;
    let login = Message::of(&visit.enter_password(&page).await?)?;
    ensure!(login.text("NameID").as_ref() == Some(&visit.person.name), "{login:?}");
    ensure!(login.relay_state.as_deref() == Some("cart"), "{login:?}");
    let logout =
        Message::of(&visit.agent.open(&client.redirect(&client.logout_request(&login), None)?).await?)?;
    ensure!(logout.status() == ["Success"], "{logout:?}");
    let back = visit.authorize("&prompt=none").await?;
    ensure!(back.url.as_str().contains("login_required"), "{back:?}");
    Ok(())
}

async fn device(mut visit: Visit<'_>) -> Result<()> {
    let begun = visit.post("auth/device", &[("scope", "openid")]).await?;
    let page = visit.agent.open(begun.text("verification_uri")?).await?;
    let page = visit.submit(&page, &[("device_user_code", begun.text("user_code")?)]).await?;
    let page = visit.enter_password(&page).await?;
    visit.submit(&page, &[("accept", "")]).await?;
    let form = [("device_code", begun.text("device_code")?)];
    visit.grant("urn:ietf:params:oauth:grant-type:device_code", &form).await.map(drop)
}

async fn ciba(visit: Visit<'_>) -> Result<()> {
    let begun =
        visit.post("ext/ciba/auth", &[("scope", "openid"), ("login_hint", &visit.person.name)]).await?;
    let form = [("auth_req_id", begun.text("auth_req_id")?)];
    ensure!(visit.site.channel.take()?.approve(visit.realm.keyraft(), visit.realm.name()).await? == 200);
    let tokens = visit.grant("urn:openid:params:grant-type:ciba", &form).await?;
    visit.refresh(&tokens).await.map(drop)
}

async fn pushed(mut visit: Visit<'_>) -> Result<()> {
    let redirect = format!("{APP}/");
    let form = [("response_type", "code"), ("scope", "openid"), ("redirect_uri", redirect.as_str())];
    let pushed = visit.post("ext/par/request", &form).await?;
    let back = visit.sign_in(&format!("&request_uri={}", pushed.text("request_uri")?)).await?;
    visit.redeem(&back).await.map(drop)
}

async fn forward_auth(mut visit: Visit<'_>) -> Result<()> {
    for length in [10, 350, 2_000] {
        visit.change_browser();
        let mut browser = visit.proxied_browser();
        let target = format!("/page?q={}", "x".repeat(length));
        let page = visit.agent.open(browser.navigate(&target).await?.header("location")?).await?;
        let callback = visit.enter_password(&page).await?.url;
        let back = browser.navigate(&callback[Position::BeforePath..]).await?;
        let next = back.header("location")?.strip_prefix(APP);
        ensure!(next == Some(target.as_str()), "{back:?}");
        ensure!(browser.navigate(&target).await?.header("remote-user")? == visit.person.name);
    }
    Ok(())
}
