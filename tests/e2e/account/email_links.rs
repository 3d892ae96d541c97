//! Emails: password reset, email verification and execute-actions links.

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Person, Realm, base32, code_now};
use serde_json::{Value, json};
use url::Url;

use crate::{
    keyraft,
    support::{
        flow_builders::{flow, step},
        shop::{REDIRECT, Shop, parameter},
    },
};

/// A realm whose mail goes to a mailbox of the test's.
async fn realm_with<'a>(keyraft: &'a Keyraft, name: &str, mailbox: &Mailbox) -> Result<Realm<'a>> {
    let settings = json!({
        "smtpServer": mailbox.settings(), "resetPasswordAllowed": true, "displayName": "Acme",
    });
    keyraft.realm(name, settings).await
}

/// Requests a password reset for `name`, and returns the confirmation page.
async fn forget(agent: &mut Agent, shop: &Shop<'_>, name: &str) -> Result<Answer> {
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&page.link("reset-credentials")?).await?;
    let mut form = page.form()?;
    form.fill("username", name);
    agent.send(&form).await
}

/// Submits username and password, and returns the next page.
async fn enter(agent: &mut Agent, shop: &Shop<'_>, person: &Person) -> Result<Answer> {
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", &person.name);
    form.fill("password", &person.password);
    agent.send(&form).await
}

async fn choose(agent: &mut Agent, page: &Answer, password: &str) -> Result<Answer> {
    let mut form = page.form()?;
    ensure!(form.has("password-new"), "not asked for a password: {}", page.body);
    form.fill("password-new", password);
    agent.send(&form).await
}

async fn signs_in(shop: &Shop<'_>, keyraft: &Keyraft, name: &str, password: &str) -> Result<bool> {
    let person = Person {
        id: String::new(),
        name: name.to_owned(),
        password: password.to_owned(),
        otp_secret: String::new(),
    };
    Ok(Agent::new(keyraft).sign_in(&shop.authorize(&[])?, &person).await.is_ok())
}

async fn user(realm: &Realm<'_>, id: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(&format!("/users/{id}"))).await
}

#[crate::ci_test]
async fn password_reset_sets_a_password_and_signs_in() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "forgot", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let sent = forget(&mut agent, &shop, "ALICE@example.com").await?;
    let mail = mailbox.get(0).await?;
    let page = agent.open(&mail.link()?).await?;
    let done = choose(&mut agent, &page, "alice likes the sea").await?;

    assert!(sent.body.contains("You should receive an email shortly with further instructions."));
    assert_eq!(mail.to, ["alice@example.com"]);
    assert_eq!(mail.header("Subject").as_deref(), Some("Reset password"));
    assert!(mail.body("text/html")?.contains("Acme"), "{}", mail.raw);
    assert!(parameter(&done.url, "code").is_ok(), "{} {}", done.url, done.body);
    assert!(signs_in(&shop, &keyraft, "alice", "alice likes the sea").await?);
    assert!(!signs_in(&shop, &keyraft, "alice", &alice.password).await?);
    assert!(!keyraft.whole_log().contains("key="), "a link in the log would be a key to the account");
    Ok(())
}

#[crate::ci_test]
async fn password_reset_in_another_browser_starts_no_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "elsewhere", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let mut other = Agent::new(&keyraft);

    forget(&mut Agent::new(&keyraft), &shop, "alice").await?;
    let page = other.open(&mailbox.get(0).await?.link()?).await?;
    let done = choose(&mut other, &page, "alice likes the sea").await?;
    let asked = other.open(&shop.authorize(&[])?).await?;

    assert_eq!(done.status, 200);
    assert!(done.body.contains("Your account has been updated."), "{}", done.body);
    assert!(asked.form()?.has("password"), "nobody is signed in here");
    assert!(signs_in(&shop, &keyraft, "alice", "alice likes the sea").await?);
    Ok(())
}

#[crate::ci_test]
async fn reset_link_changes_the_password_only_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "once", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    forget(&mut Agent::new(&keyraft), &shop, "alice").await?;
    let link = mailbox.get(0).await?.link()?;

    // Opening the link, as email scanners do, does not consume it.
    for _ in 0..3 {
        assert!(Agent::new(&keyraft).open(&link).await?.form()?.has("password-new"));
    }
    let tries = join_all((0..6).map(async |number| {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&link).await?;
        choose(&mut agent, &page, &format!("alice likes sea {number}")).await
    }))
    .await;
    let late = Agent::new(&keyraft).open(&link).await?;

    let done = tries.into_iter().collect::<Result<Vec<_>>>()?;
    let changed = done.iter().filter(|page| page.body.contains("has been updated")).count();
    assert_eq!(changed, 1, "{:?}", done.iter().map(|page| page.status).collect::<Vec<_>>());
    assert_eq!(late.status, 400);
    assert!(late.body.contains("Action expired."), "{}", late.body);
    Ok(())
}

#[crate::ci_test]
async fn reset_response_reveals_neither_accounts_nor_delivery() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "sameness", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    realm.person_with("bob", json!({ "enabled": false })).await?;
    realm.person_with("carol", json!({ "email": "" })).await?;

    let mut said = Vec::new();
    for name in ["alice", "nobody", "bob", "carol"] {
        let page = forget(&mut Agent::new(&keyraft), &shop, name).await?;
        said.push((page.status, without_secrets(&page.body, name)));
    }
    realm.change(json!({ "smtpServer": {} })).await?;
    let page = forget(&mut Agent::new(&keyraft), &shop, "alice").await?;
    said.push((page.status, without_secrets(&page.body, "alice")));

    assert!(said.iter().all(|other| *other == said[0]), "{said:#?}");
    assert_eq!(mailbox.get(0).await?.to, ["alice@example.com"]);
    assert_eq!(mailbox.all().len(), 1);
    Ok(())
}

/// A page without the values that differ from one login to the next.
fn without_secrets(page: &str, name: &str) -> String {
    let mut words: Vec<&str> = page.split(['?', '&', '"', ';']).collect();
    words.retain(|word| {
        !["session_code=", "tab_id=", "client_data=", "#38"].iter().any(|sign| word.starts_with(sign))
    });
    words.join(" ").replace(&format!("value= {name}"), "value=")
}

#[crate::ci_test]
async fn reset_link_is_invalid_after_an_email_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "moved", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    forget(&mut Agent::new(&keyraft), &shop, "alice").await?;
    let link = mailbox.get(0).await?.link()?;

    let path = realm.path(&format!("/users/{}", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!({ "email": "new@example.com" }))).await?;
    let page = Agent::new(&keyraft).open(&link).await?;

    assert_eq!(page.status, 400);
    assert!(page.body.contains("Invalid email address."), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn password_cannot_be_reset_without_the_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "forged", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&page.link("reset-credentials")?).await?;
    let asked = page.form()?;
    let action = page.form()?.action;
    forget(&mut agent, &shop, "alice").await?;

    // Requests the steps after the email directly, with the parameters of the earlier page.
    for endpoint in ["required-action", "reset-credentials", "authenticate"] {
        for execution in ["UPDATE_PASSWORD", "reset-password", ""] {
            let mut url = Url::parse(&action.as_str().replace("reset-credentials", endpoint))?;
            let kept: Vec<(String, String)> = url
                .query_pairs()
                .filter(|(name, _)| name != "execution")
                .map(|(n, v)| (n.into(), v.into()))
                .collect();
            url.query_pairs_mut().clear().extend_pairs(kept).append_pair("execution", execution);
            let mut form = asked.clone();
            form.action = url;
            form.fields = vec![
                ("username".into(), "alice".into()),
                ("password-new".into(), "stolen by somebody".into()),
                ("password-confirm".into(), "stolen by somebody".into()),
            ];
            let answer = agent.send(&form).await?;
            assert!(!answer.body.contains("password-new"), "{endpoint} {execution}: {}", answer.body);
        }
    }
    assert!(!signs_in(&shop, &keyraft, "alice", "stolen by somebody").await?);
    assert!(signs_in(&shop, &keyraft, "alice", &alice.password).await?);
    Ok(())
}

#[crate::ci_test]
async fn action_tokens_of_other_realms_kinds_or_signers_are_rejected() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "here", &mailbox).await?;
    let other = realm_with(&keyraft, "there", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    Shop::open(&other, "shop").await?;
    other.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    forget(&mut Agent::new(&keyraft), &shop, "alice").await?;
    let link = mailbox.get(0).await?.link()?;
    agent.sign_in(&shop.authorize(&[])?, &alice).await?;
    let cookies = agent.cookies();
    let identity = &cookies.iter().find(|(name, _)| name.contains("identity")).context("no cookie")?.1;

    let of_another_realm = link.replace("/realms/here/", "/realms/there/");
    let of_another_kind = format!("{}/login-actions/action-token?key={identity}", realm.issuer());
    let changed = link.replacen("key=ey", "key=eY", 1);
    for link in [of_another_realm, of_another_kind, changed] {
        let page = Agent::new(&keyraft).open(&link).await?;
        assert_eq!(page.status, 400, "{link}");
        assert!(!page.body.contains("password-new"), "{}", page.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn email_verification_continues_the_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "verify", &mailbox).await?;
    realm.change(json!({ "verifyEmail": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;
    let mut agent = Agent::new(&keyraft);

    let page = enter(&mut agent, &shop, &alice).await?;
    let again = agent.open(page.url.as_str()).await?;
    let too_soon = agent.send(&again.form()?).await?;
    let mail = mailbox.get(0).await?;
    let done = agent.open(&mail.link()?).await?;
    let twice = agent.open(&mail.link()?).await?;

    assert!(page.body.contains("alice@example.com"), "{}", page.body);
    assert!(too_soon.body.contains("seconds before it is sent again"), "{}", too_soon.body);
    assert_eq!(mailbox.all().len(), 1, "shown again, the page sends nothing");
    assert!(parameter(&done.url, "code").is_ok(), "{} {}", done.url, done.body);
    assert!(twice.body.contains("has been verified already"), "{}", twice.body);
    assert_eq!(user(&realm, &alice.id).await?["emailVerified"], true);
    Ok(())
}

#[crate::ci_test]
async fn email_verification_in_another_browser_needs_a_confirmation() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "scanner", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let more = json!({ "emailVerified": false, "requiredActions": ["VERIFY_EMAIL"] });
    let alice = realm.person_with("alice", more).await?;
    let mut first = Agent::new(&keyraft);
    let mut other = Agent::new(&keyraft);

    let page = enter(&mut first, &shop, &alice).await?;
    let link = mailbox.get(0).await?.link()?;
    let asked = other.open(&link).await?;
    let stolen = Agent::new(&keyraft).open(&asked.link("action-token")?).await?;
    assert_eq!(user(&realm, &alice.id).await?["emailVerified"], false, "following a link changes nothing");
    let done = other.open(&asked.link("action-token")?).await?;
    let on = first.open(page.url.as_str()).await?;

    assert!(asked.body.contains("Continue to confirm that"), "{}", asked.body);
    assert!(stolen.body.contains("Continue to confirm that"), "the button works in its browser alone");
    assert!(done.body.contains("Your email address has been verified."), "{}", done.body);
    assert!(parameter(&on.url, "code").is_ok(), "the first browser goes on: {} {}", on.url, on.body);
    Ok(())
}

#[crate::ci_test]
async fn email_verification_without_a_mail_server_shows_an_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("nomail", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "baseUrl": "http://shop.example/" })).await?;
    let alice =
        realm.person_with("alice", json!({ "requiredActions": ["VERIFY_EMAIL"], "emailVerified": false }));
    let alice = alice.await?;

    let page = enter(&mut Agent::new(&keyraft), &shop, &alice).await?;

    assert_eq!(page.status, 500);
    assert!(page.body.contains("Failed to send email, please try again later."), "{}", page.body);
    assert!(page.link("http://shop.example/").is_ok() && page.link("restart").is_ok());
    Ok(())
}

#[crate::ci_test]
async fn execute_actions_link_works_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "execute", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;
    let path = |what: &str| realm.path(&format!("/users/{}/{what}", alice.id));
    let asked = path(&format!("execute-actions-email?client_id=shop&redirect_uri={REDIRECT}&lifespan=600"));
    let actions = json!(["UPDATE_PASSWORD", "CONFIGURE_TOTP", "VERIFY_EMAIL"]);
    keyraft.admin(Method::PUT, &asked, Some(actions)).await?;

    let mail = mailbox.get(0).await?;
    let mut agent = Agent::new(&keyraft);
    let confirm = agent.open(&mail.link()?).await?;
    let page = agent.open(&confirm.link("action-token")?).await?;
    let mut page = page;
    let mut codes = 0;
    for _ in 0..2 {
        let mut form = page.form()?;
        if form.has("totp") {
            let secret = form.fields.iter().find(|(name, _)| name == "totpSecret");
            let secret = base32(secret.context("no secret")?.1.as_bytes());
            form.fill("totp", &code_now(&secret));
            codes += 1;
        }
        form.fill("password-new", "alice likes the sea");
        page = agent.send(&form).await?;
    }
    let late = Agent::new(&keyraft).open(&mail.link()?).await?;

    assert!(mail.body("text/plain")?.contains("10 minutes"), "{}", mail.raw);
    assert_eq!(codes, 1);
    assert!(page.body.contains("Your account has been updated."), "{}", page.body);
    assert!(page.link(REDIRECT).is_ok(), "{}", page.body);
    assert_eq!(late.status, 400);
    let stored = user(&realm, &alice.id).await?;
    assert_eq!((&stored["emailVerified"], &stored["totp"]), (&json!(true), &json!(true)));
    assert!(agent.open(&shop.authorize(&[])?).await?.form()?.has("password"), "nobody is signed in");
    Ok(())
}

#[crate::ci_test]
async fn smtp_test_works_and_does_not_leak_the_stored_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let thief = Mailbox::start().await?;
    let realm = keyraft.realm("trial", json!({})).await?;
    let mut settings = mailbox.settings();
    for (name, value) in [("auth", "true"), ("user", "door"), ("password", "s3cret")] {
        settings[name] = json!(value);
    }
    realm.change(json!({ "smtpServer": settings })).await?;
    let admins = keyraft.read("/admin/realms/master/users?username=admin").await?;
    let path = format!("/admin/realms/master/users/{}", admins[0]["id"].as_str().context("no id")?);
    let names = json!({ "email": "root@example.com", "firstName": "Ro", "lastName": "Ot" });
    keyraft.admin(Method::PUT, &path, Some(names)).await?;

    let shown = keyraft.read(&realm.path("")).await?["smtpServer"].clone();
    let trial = realm.path("/testSMTPConnection");
    keyraft.admin(Method::POST, &trial, Some(shown.clone())).await?;
    let mut elsewhere = shown.clone();
    elsewhere["port"] = thief.settings()["port"].clone();
    keyraft.admin(Method::POST, &trial, Some(elsewhere)).await?;
    let broken =
        keyraft.admin(Method::POST, &trial, Some(json!({ "from": "a@b.example", "port": "1" }))).await;

    assert_eq!(shown["password"], "**********");
    assert_eq!(
        (mailbox.get(0).await?.login, mailbox.get(0).await?.to),
        ("door s3cret".into(), vec!["root@example.com".into()])
    );
    assert_eq!(thief.get(0).await?.login, "door", "another server is not sent the stored password");
    assert!(broken.is_err_and(|error| error.to_string().contains("Failed to send email")));
    assert!(!keyraft.whole_log().contains("s3cret"));
    Ok(())
}

#[tokio::test]
async fn action_link_performs_only_its_own_actions() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "more", &mailbox).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let path = realm.path(&format!("/users/{}/execute-actions-email?client_id=shop", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!(["VERIFY_EMAIL"]))).await?;
    let mut agent = Agent::new(&keyraft);
    let link = agent.open(&mailbox.get(0).await?.link()?).await?.link("action-token")?;
    let other = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PASSWORD")])?).await?.form()?.action;

    let own = parameter(&Url::parse(&link)?, "client_data")?;
    let page = agent.open(&link.replace(&own, &parameter(&other, "client_data")?)).await?;

    assert!(page.body.contains("Your account has been updated."), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn reset_flow_with_otp_continues_to_the_new_password() -> Result<()> {
    reset_with_a_code("reset-credential-email", "auth-otp-form").await
}

#[crate::ci_test]
async fn otp_step_before_the_email_is_deferred_until_after_the_link() -> Result<()> {
    reset_with_a_code("auth-otp-form", "reset-credential-email").await
}

async fn reset_with_a_code(first: &str, second: &str) -> Result<()> {
    let keyraft = keyraft().await?;
    if first == "auth-otp-form" && !keyraft.is_own() {
        return Ok(()); // Keycloak asks before it sends the email
    }
    let mailbox = Mailbox::start().await?;
    let steps = ["reset-credentials-choose-user", first, second, "reset-password"];
    let settings = json!({
        "smtpServer": mailbox.settings(), "resetPasswordAllowed": true, "resetCredentialsFlow": "careful",
        "authenticationFlows": [flow("careful", true, steps.map(|name| step(name, "REQUIRED")).into())],
    });
    let realm = keyraft.realm("careful", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    forget(&mut agent, &shop, "alice").await?;

    let mut form = agent.open(&mailbox.get(0).await?.link()?).await?.form()?;
    let around = form.action.as_str().replace("/authenticate?", "/required-action?");
    assert!(!agent.clone().open(&around).await?.body.contains("password-new"));
    form.fill("otp", "wrong");
    let mut form = agent.send(&form).await?.form()?;
    form.fill("otp", &code_now(&alice.otp_secret));
    let page = agent.send(&form).await?;
    let done = choose(&mut agent, &page, "alice likes the sea").await?;

    assert!(parameter(&done.url, "code").is_ok(), "{} {}", done.url, done.body);
    Ok(())
}
