//! Browser logins that are restarted, cancelled or mixed with another user's.

use anyhow::Result;
use http::{HeaderMap, HeaderValue, Method};
use keyraft_harness::{Agent, Mailbox, code_now};
use serde_json::json;

use crate::{
    federation::brokering::Broker,
    in_process,
    login::flow_engine::{answer_all, assert_page, has_code, realm_with, sign_in, submit},
    support::shop::{REDIRECT, Shop, claims, parameter},
    tokens::eligibility::{admin, password_grant},
};

#[tokio::test]
async fn a_browser_hands_no_session_to_another_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let mut agent = Agent::new(&keyraft);
    let bob = realm.person("bob").await?;
    let first = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let page = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
    let page = agent.open(&page.link("login-actions/restart")?).await?;
    assert!(!has_code(&answer_all(&mut agent, page, &bob).await?));
    agent.open(&format!("{}?id_token_hint={}", realm.endpoint("logout"), first.text("id_token")?)).await?;
    let second = shop.redeem(&shop.code(&mut agent, &bob).await?).await?;
    assert_eq!(claims(second.text("id_token")?)?["sub"], bob.id);
    assert_ne!(first.text("session_state")?, second.text("session_state")?);

    let victim = shop.sign_in(&alice).await?;
    agent.open(&format!("{}?id_token_hint={}", realm.endpoint("logout"), victim.text("id_token")?)).await?;
    let third = shop.redeem(&shop.code(&mut agent, &bob).await?).await?;
    assert_eq!(claims(third.text("id_token")?)?["sub"], bob.id);
    Ok(())
}

#[crate::ci_test]
async fn a_required_setup_survives_cancelling_and_restarting() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let alice = realm.person_with("alice", json!({ "requiredActions": ["CONFIGURE_TOTP"] })).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?).await?;
    let mut form = answer_all(&mut agent, page, &alice).await?.form()?;
    form.fields.push(("cancel-aia".into(), "true".into()));
    assert!(agent.send(&form).await?.form()?.has("totpSecret"));

    let page = agent.open(&form.action.as_str().replace("required-action", "restart")).await?;
    assert!(answer_all(&mut agent, page, &alice).await?.form()?.has("totpSecret"));
    Ok(())
}

#[crate::ci_test]
async fn no_new_account_takes_a_name_that_another_signs_in_with() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({ "registrationAllowed": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let mut alice = realm.person_with("alice@old.test", json!({ "email": "alice@new.test" })).await?;
    for (username, email) in [("alice@new.test", "m@example.com"), ("mallory", "alice@old.test")] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&broker.shop.authorize(&[("prompt", "create")])?).await?;
        let rest = ["firstName", "lastName", "password", "password-confirm"].map(|name| (name, "mallory"));
        assert!(!has_code(
            &submit(&mut agent, &page, &[&rest[..], &[("username", username), ("email", email)]].concat())
                .await?
        ));
        broker.provider.sign_in_as(json!({ "sub": "1", "preferred_username": username, "email": email, "given_name": "M", "family_name": "M" }));
        assert!(!has_code(&broker.sign_in(&mut broker.agent(), &[]).await?), "{username}");
    }
    for name in ["alice@old.test", "alice@new.test"] {
        alice.name = name.to_owned();
        assert_eq!(password_grant(&broker.shop, &alice, "openid").await?.status, 200, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn identity_first_login_reveals_no_user_and_needs_a_password() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({ "organizationsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    for (name, alias) in [("<img src=x>", "one"), ("Two", "two")] {
        let id = realm.create("/organizations", json!({ "name": name, "alias": alias })).await?;
        admin(&realm, Method::POST, &format!("/organizations/{id}/members"), json!(alice.id)).await?;
    }
    let choice = sign_in(&realm, &shop, &alice, &[("scope", "openid organization")]).await?;
    assert!(choice.body.contains("img src=x") && !choice.body.contains("<img src=x"), "{}", choice.body);

    let bob = realm.person("bob").await?;
    let mut errors = Vec::new();
    for name in ["alice", "nobody"] {
        let mut agent = Agent::new(&keyraft);
        shop.code(&mut agent, &bob).await?;
        let page = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
        let page = agent.open(&page.link("login-actions/restart")?).await?;
        let page = submit(&mut agent, &page, &[("username", name)]).await?;
        assert!(page.form()?.has("password"), "{name}");
        errors.push(
            crate::console::agent::Screen::new(submit(&mut agent, &page, &[("password", "wrong")]).await?)?
                .text()
                .replace(name, ""),
        );
    }
    assert_eq!(errors[0], errors[1]);
    Ok(())
}

#[crate::ci_test]
async fn single_sign_on_uses_a_pushed_request_once() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let form =
        [("response_type", "code"), ("redirect_uri", REDIRECT), ("scope", "openid"), ("prompt", "none")];
    let pushed = shop.post("ext/par/request", &form).await?;
    let url =
        format!("{}?client_id=shop&request_uri={}", realm.endpoint("auth"), pushed.text("request_uri")?);
    assert!(has_code(&agent.open(&url).await?));
    assert!(!has_code(&agent.open(&url).await?));
    Ok(())
}

#[crate::ci_test]
async fn only_the_header_of_a_trusted_proxy_skips_the_otp() -> Result<()> {
    let skip = "R up, R cotp(noOtpRequiredForHeaderPattern=X-Zone:_office)";
    let force = "R up, R cotp(forceOtpForHeaderPattern=X-Zone:_office;defaultOtpOutcome=skip)";
    for (trusted, tree, asks) in
        [("127.0.0.1,::1", skip, false), ("10.0.0.0/8", skip, true), ("10.0.0.0/8", force, true)]
    {
        let option = format!("--proxy-trusted-addresses={trusted}");
        let keyraft = in_process(&["--proxy-headers=xforwarded", &option]).await?;
        let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person_with_otp("alice").await?;
        let mut headers = HeaderMap::new();
        headers.insert("x-zone", HeaderValue::from_static("office"));
        let mut agent = Agent::new(&keyraft).with_headers(headers);

        let page = agent.open(&shop.authorize(&[])?).await?;
        let page = submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;

        assert!(if asks { page.form()?.has("otp") } else { has_code(&page) }, "{trusted} {tree}");
    }
    Ok(())
}

/// A login's state is in its cookies, so a race amounts to sending a form with the cookies of another moment.
#[crate::ci_test]
async fn a_login_and_a_password_reset_share_no_passed_step() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "resetPasswordAllowed": true, "otpPolicyCodeReusable": true, "smtpServer": mailbox.settings() });
    let realm = keyraft.realm("advisory", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mallory = realm.person_with_otp("mallory").await?;
    realm.person("alice").await?;
    let mut logins = 0;

    for (moment, form, path) in (0..3).flat_map(|moment| {
        (0..3).flat_map(move |form| ["authenticate", "reset-credentials"].map(|path| (moment, form, path)))
    }) {
        let mut signing_in = Agent::new(&keyraft);
        let first = signing_in.open(&shop.authorize(&[])?).await?;
        let mut resetting = signing_in.clone();
        let own = [("username", "mallory"), ("password", &*mallory.password)];
        let otp = submit(&mut signing_in, &first, &own).await?;
        let reset = resetting.open(&first.link("reset-credentials")?).await?;
        let mut mailed = resetting.clone();
        submit(&mut mailed, &reset, &[("username", "alice")]).await?;

        let mut agent = [&signing_in, &resetting, &mailed][moment].clone();
        let mut sent = [&first, &otp, &reset][form].form()?;
        sent.action.set_path(&format!("/realms/{}/login-actions/{path}", realm.name()));
        let name = if form == 2 { "alice" } else { "mallory" };
        sent.fields =
            [("username", name), ("password", &mallory.password), ("otp", &code_now(&mallory.otp_secret))]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into();
        let answered = agent.send(&sent).await?;
        let resumed = agent.open(&first.link("reset-credentials")?).await?;

        for page in [answered, resumed] {
            assert!(!page.body.contains("password-new"), "{moment} {form} {path}");
            if has_code(&page) {
                let tokens = shop.redeem(&parameter(&page.url, "code")?).await?;
                assert_eq!(claims(tokens.text("id_token")?)?["sub"], mallory.id, "{moment} {form} {path}");
                logins += 1;
            }
        }
    }
    assert_eq!(logins, 1, "only the OTP form with its own cookies and path signs in");
    Ok(())
}

#[crate::ci_test]
async fn no_code_or_pushed_request_revives_a_used_link() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("advisory", json!({ "smtpServer": mailbox.settings() })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let path = format!("/users/{}/execute-actions-email", alice.id);
    admin(&realm, Method::PUT, &path, json!(["UPDATE_PROFILE"])).await?;
    let link = mailbox.get(0).await?.link()?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&link).await?;
    let page = agent.open(&page.link("action-token")?).await?;
    assert_page(&submit(&mut agent, &page, &[]).await?, 200, "Your account has been updated.");

    let token = claims(&parameter(&link.parse()?, "key")?)?;
    let code = shop.code(&mut Agent::new(&keyraft), &alice).await?;
    let session = code.split_once('.').unwrap_or_default().1;
    for key in ["jti", "nonce"].into_iter().filter_map(|name| token[name].as_str()) {
        assert_eq!(shop.redeem(&format!("{key}.{session}")).await?.refusal(), (400, "invalid_grant"));
        let pushed = format!("urn:ietf:params:oauth:request_uri:{key}");
        assert_eq!(
            Agent::new(&keyraft).open(&shop.authorize(&[("request_uri", &pushed)])?).await?.status,
            400
        );
    }
    assert_page(&Agent::new(&keyraft).open(&link).await?, 400, "Action expired");
    Ok(())
}
