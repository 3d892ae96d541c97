//! Organization invitations: existing users confirm, others register, and an invitation works only for its invitee.

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use futures::future::join_all;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code},
    support::shop::Shop,
    tokens::eligibility::{call, password_grant, person},
};

/// Creates a realm without self-registration whose email goes to the test's mailbox.
async fn realm_with<'a>(keyraft: &'a Keyraft, name: &str, mailbox: &Mailbox) -> Result<Realm<'a>> {
    let settings = json!({
        "smtpServer": mailbox.settings(), "organizationsEnabled": true, "registrationAllowed": false,
    });
    keyraft.realm(name, settings).await
}

/// An organization of a realm.
pub(crate) struct Organization<'a> {
    pub(crate) realm: &'a Realm<'a>,
    pub(crate) id: String,
}

impl<'a> Organization<'a> {
    async fn found(realm: &'a Realm<'a>, name: &str) -> Result<Self> {
        let domains = json!([{ "name": format!("{name}.example") }]);
        let id = realm.create("/organizations", json!({ "name": name, "domains": domains })).await?;
        Ok(Self { realm, id })
    }

    fn path(&self, rest: &str) -> String {
        self.realm.path(&format!("/organizations/{}{rest}", self.id))
    }

    /// Invites by the fields of the form; the realm must have a server for mail.
    pub(crate) async fn invite(&self, fields: &[(&str, &str)]) -> Result<()> {
        let keyraft = self.realm.keyraft();
        let url = format!("{}{}", keyraft.url(), self.path("/members/invite-user"));
        let asked = keyraft.http().post(url).bearer_auth(keyraft.token().await?).form(fields);
        let answer = asked.send().await?;
        ensure!(answer.status() == 204, "not invited: {} {}", answer.status(), answer.text().await?);
        Ok(())
    }

    async fn invitations(&self) -> Result<Vec<Value>> {
        let listed = self.realm.keyraft().read(&self.path("/invitations")).await?;
        listed.as_array().cloned().context("no list")
    }

    /// The id of the only invitation.
    pub(crate) async fn invitation(&self) -> Result<String> {
        let listed = self.invitations().await?;
        ensure!(listed.len() == 1, "{listed:#?}");
        Ok(listed[0]["id"].as_str().context("no id")?.to_owned())
    }

    /// Returns the members' usernames and membership types.
    async fn members(&self) -> Result<Vec<(String, String)>> {
        let listed = self.realm.keyraft().read(&self.path("/members")).await?;
        let text = |member: &Value, name: &str| member[name].as_str().unwrap_or_default().to_owned();
        let members = listed.as_array().context("no list")?.iter();
        Ok(members.map(|member| (text(member, "username"), text(member, "membershipType"))).collect())
    }
}

/// Fills in the form of a new account.
async fn register(agent: &mut Agent, page: &Answer, name: &str, more: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    let known =
        [("username", name), ("password", "likes long walks"), ("firstName", "New"), ("lastName", "Bie")];
    for (field, value) in known.iter().chain(more) {
        form.fill(field, value);
    }
    agent.send(&form).await
}

fn member(name: &str, kind: &str) -> (String, String) {
    (name.to_owned(), kind.to_owned())
}

#[crate::ci_test]
async fn invited_user_confirms_and_becomes_a_member() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "confirm", &mailbox).await?;
    let club = Organization::found(&realm, "acme").await?;
    realm.person("alice").await?;
    club.invite(&[("email", "Alice@example.com")]).await?;
    let mail = mailbox.get(0).await?;
    let link = mail.link()?;

    // Opening the link, as email scanners do, does not add a member.
    let mut agent = Agent::new(&keyraft);
    for _ in 0..2 {
        assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 200);
    }
    let page = agent.open(&link).await?;
    assert_eq!(club.members().await?, []);
    let confirm = page.link("action-token")?;
    let elsewhere = Agent::new(&keyraft).open(&confirm).await?;
    assert_eq!((elsewhere.status, club.members().await?.len()), (200, 0), "another browser is asked itself");
    let done = agent.open(&confirm).await?;

    assert_eq!(mail.to, ["alice@example.com"]);
    assert_eq!(mail.header("Subject").as_deref(), Some("Invitation to join the acme organization"));
    assert!(page.body.contains("acme"), "{}", page.body);
    assert_ne!(done.status, 400, "{}", done.body);
    assert_eq!(club.members().await?, [member("alice", "UNMANAGED")]);
    assert_eq!(club.invitations().await?, Vec::<Value>::new());
    for used in [&link, &confirm] {
        let page = agent.open(used).await?;
        assert_eq!(page.status, 400);
        assert!(page.body.contains("You are already a member of the acme organization."), "{}", page.body);
    }
    assert!(!keyraft.whole_log().contains("key="), "a link in the log would be a key to the organization");
    Ok(())
}

#[crate::ci_test]
async fn invitation_allows_registration_when_it_is_disabled() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "stranger", &mailbox).await?;
    let club = Organization::found(&realm, "acme").await?;
    club.invite(&[("email", "zoe@example.com"), ("firstName", "Zoe"), ("lastName", "Zed")]).await?;
    let link = mailbox.get(0).await?.link()?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&link).await?;
    let filled = page.form()?.fields;
    let other = register(&mut agent, &page, "zoe", &[("email", "eve@example.com")]).await?;
    assert!(other.body.contains("Email does not match the invitation"), "{}", other.body);
    assert_eq!(keyraft.read(&realm.path("/users")).await?, json!([]));
    let done = register(&mut agent, &other, "zoe", &[]).await?;
    let closed = format!("{}?response_type=code&client_id=account", realm.endpoint("registrations"));
    let closed = Agent::new(&keyraft).open(&closed).await?;

    for (name, value) in [("email", "zoe@example.com"), ("firstName", "Zoe"), ("lastName", "Zed")] {
        assert!(filled.contains(&(name.to_owned(), value.to_owned())), "{filled:?}");
    }
    assert_eq!(done.status, 200, "{}", done.body);
    assert!(done.url.path().ends_with("/account"), "{} {}", done.url, done.body);
    assert!(done.body.contains("zoe"), "signed in: {}", done.body);
    assert_eq!(club.members().await?, [member("zoe", "MANAGED")]);
    assert_eq!(club.invitations().await?, Vec::<Value>::new());
    assert!(closed.body.contains("Registration not allowed"), "{}", closed.body);
    let late = Agent::new(&keyraft).open(&link).await?;
    assert_eq!(late.status, 400);
    assert!(late.body.contains("The link you clicked is no longer valid."), "{}", late.body);
    assert!(!keyraft.whole_log().contains("token="), "a link in the log would be a key to the organization");
    Ok(())
}

#[crate::ci_test]
async fn invitation_creates_only_one_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "single", &mailbox).await?;
    // Only the invitation prevents a second account with this email address.
    realm.change(json!({ "loginWithEmailAllowed": false, "duplicateEmailsAllowed": true })).await?;
    let club = Organization::found(&realm, "acme").await?;
    club.invite(&[("email", "zoe@example.com")]).await?;
    let link = mailbox.get(0).await?.link()?;

    let tries = join_all((0..5).map(async |number| {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&link).await?;
        register(&mut agent, &page, &format!("zoe{number}"), &[]).await
    }))
    .await;

    let done = tries.into_iter().collect::<Result<Vec<_>>>()?;
    let refused = done.iter().filter(|page| page.status == 400).count();
    assert_eq!(refused, 4, "{:?}", done.iter().map(|page| page.status).collect::<Vec<_>>());
    assert_eq!(club.members().await?.len(), 1);
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, json!(1));
    Ok(())
}

#[crate::ci_test]
async fn revoked_replaced_or_expired_invitation_is_rejected() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "void", &mailbox).await?;
    let club = Organization::found(&realm, "acme").await?;
    realm.person("alice").await?;
    let stale = async |link: &str| -> Result<bool> {
        let page = Agent::new(&keyraft).open(link).await?;
        Ok(page.status == 400 && page.body.contains("no longer valid") && !page.body.contains("<form"))
    };

    let mut sent = 0;
    for email in ["alice@example.com", "zoe@example.com"] {
        let mut agent = Agent::new(&keyraft);
        club.invite(&[("email", email)]).await?;
        let first = mailbox.get(sent).await?.link()?;
        let opened = agent.open(&first).await?;
        let again = format!("/invitations/{}/resend", club.invitation().await?);
        keyraft.admin(Method::POST, &club.path(&again), None).await?;
        let second = mailbox.get(sent + 1).await?.link()?;
        sent += 2;
        assert!(stale(&first).await?, "{email}: replaced");
        assert!(!stale(&second).await?, "{email}: the one that replaced it");
        // A page that was opened earlier is invalid too.
        let late = match opened.link("action-token") {
            Ok(confirm) => agent.open(&confirm).await?,
            Err(_) => register(&mut agent, &opened, "zoe", &[]).await?,
        };
        assert_eq!(late.status, 400, "{email}: {}", late.body);
        let replaced = format!("/invitations/{}", club.invitation().await?);
        keyraft.admin(Method::DELETE, &club.path(&replaced), None).await?;
        assert!(stale(&second).await?, "{email}: taken back");
    }
    realm.change(json!({ "actionTokenGeneratedByAdminLifespan": 1 })).await?;
    club.invite(&[("email", "zoe@example.com")]).await?;
    let old = mailbox.get(sent).await?.link()?;
    keyraft.advance(std::time::Duration::from_secs(2)).await?;
    assert_eq!(club.invitations().await?[0]["status"], "EXPIRED");
    let page = Agent::new(&keyraft).open(&old).await?;

    assert_eq!(page.status, 400);
    assert!(page.body.contains("Action expired."), "{}", page.body);
    assert_eq!(club.members().await?, []);
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, json!(1), "alice alone");
    Ok(())
}

#[crate::ci_test]
async fn invitation_is_bound_to_its_organization_email_and_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "here", &mailbox).await?;
    let other = realm_with(&keyraft, "there", &mailbox).await?;
    let acme = Organization::found(&realm, "acme").await?;
    let beta = Organization::found(&realm, "beta").await?;
    let elsewhere = Organization::found(&other, "acme").await?;
    let alice = realm.person("alice").await?;
    acme.invite(&[("email", "zoe@example.com")]).await?;
    acme.invite(&[("email", "alice@example.com")]).await?;
    let stranger = mailbox.get(0).await?.link()?;
    let user = mailbox.get(1).await?.link()?;

    // The other organization's name in the claims, under the old signature, under none, and with a header that asks for none.
    let key = |link: &str| link.rsplit('=').next().unwrap_or_default().to_owned();
    let parts: Vec<String> = key(&stranger).split('.').map(str::to_owned).collect();
    let [header, claims, signature] = &parts[..] else { anyhow::bail!("no token: {stranger}") };
    let forged = swapped(claims, &acme.id, &beta.id)?;
    let none = URL_SAFE_NO_PAD.encode(r#"{"alg":"none","typ":"JWT"}"#);
    let mut links: Vec<String> = [
        format!("{header}.{forged}.{signature}"),
        format!("{header}.{forged}."),
        format!("{none}.{forged}."),
    ]
    .iter()
    .map(|token| stranger.replace(&key(&stranger), token))
    .collect();
    // Each token at the other's endpoint, and in another realm.
    links.push(stranger.replace(&key(&stranger), &key(&user)));
    links.push(user.replace(&key(&user), &key(&stranger)));
    links.extend([&stranger, &user].map(|link| link.replace("/realms/here/", "/realms/there/")));
    for link in &links {
        let page = Agent::new(&keyraft).open(link).await?;
        assert_eq!(page.status, 400, "{link}");
        assert!(!page.body.contains("<form") && page.link("action-token").is_err(), "{}", page.body);
    }

    // An email address that the user no longer has, and one that the user takes over.
    let path = realm.path(&format!("/users/{}", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!({ "email": "new@example.com" }))).await?;
    let page = Agent::new(&keyraft).open(&user).await?;
    assert_eq!(page.status, 400, "{}", page.body);
    for club in [&acme, &beta, &elsewhere] {
        assert_eq!(club.members().await?, []);
    }
    Ok(())
}

/// A token's claims with one text in the place of another.
fn swapped(claims: &str, from: &str, to: &str) -> Result<String> {
    let text = String::from_utf8(URL_SAFE_NO_PAD.decode(claims)?)?;
    ensure!(text.contains(from), "{text}");
    Ok(URL_SAFE_NO_PAD.encode(text.replace(from, to)))
}

#[crate::ci_test]
async fn organization_manager_sets_only_a_redirect_url_that_the_account_client_allows() -> Result<()> {
    let keyraft = keyraft().await?;
    let manager = json!({
        "username": "olga", "enabled": true, "email": "olga@example.com", "firstName": "Olga", "lastName": "Example",
        "credentials": [{ "type": "password", "value": "olga likes long walks" }],
        "clientRoles": { "realm-management": ["manage-organizations"] },
    });
    let stored =
        json!({ "id": "acme", "name": "acme", "alias": "acme", "redirectUrl": "https://stored.example/" });
    let settings = json!({ "organizationsEnabled": true, "users": [manager], "organizations": [stored] });
    let realm = keyraft.realm("redirects", settings).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &person("olga"), "openid").await?;
    let token = tokens.text("access_token")?;
    let own_page = format!("{}/account/applications", realm.issuer());

    for (url, status) in [("https://stored.example/", 204), ("https://other.example/", 400), (&own_page, 204)]
    {
        let body = json!({ "name": "acme", "redirectUrl": url });
        assert_eq!(
            call(&realm, token, Method::PUT, "/organizations/acme", body).await?.status,
            status,
            "{url}"
        );
    }
    let new = json!({ "name": "zeta", "redirectUrl": "https://other.example/" });
    assert_eq!(call(&realm, token, Method::POST, "/organizations", new.clone()).await?.status, 400);
    realm.create("/organizations", new).await?;
    Ok(())
}

#[tokio::test]
async fn invitation_admits_its_reader_and_not_the_stranger_who_typed_the_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, "typed", &mailbox).await?;
    realm.change(json!({ "registrationAllowed": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let club = Organization::found(&realm, "acme").await?;
    let sign_up = async |name: &str, email: &str| {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[("prompt", "create")])?).await?;
        ensure!(has_code(&register(&mut agent, &page, name, &[("email", email)]).await?));
        anyhow::Ok(agent)
    };

    // The stranger came before the invitation.
    sign_up("mallory", "kim@example.com").await?;
    club.invite(&[("email", "kim@example.com")]).await?;
    let mut kim = Agent::new(&keyraft);
    let page = kim.open(&mailbox.get(0).await?.link()?).await?;
    assert_page(&page, 403, "Sign in to the invited account");
    let form = kim.open(&page.link("registrations")?).await?;
    register(&mut kim, &form, "kim", &[]).await?;
    assert_page(
        &kim.open(&mailbox.get(0).await?.link()?).await?,
        400,
        "If you have already used it, sign in.",
    );

    // The stranger came after it.
    club.invite(&[("email", "lee@example.com")]).await?;
    sign_up("trudy", "lee@example.com").await?;
    let mut lee = Agent::new(&keyraft);
    let page = lee.open(&mailbox.get(1).await?.link()?).await?;
    let form = lee.open(&page.link("registrations")?).await?;
    register(&mut lee, &form, "lee", &[]).await?;

    // A user who typed their own address keeps their account, and has now proved the address.
    let mut sue = sign_up("sue", "sue@example.com").await?;
    club.invite(&[("email", "sue@example.com")]).await?;
    let page = sue.open(&mailbox.get(2).await?.link()?).await?;
    sue.open(&page.link("action-token")?).await?;

    let members = [member("kim", "MANAGED"), member("lee", "MANAGED"), member("sue", "UNMANAGED")];
    assert_eq!(club.members().await?, members);
    for (name, email, is_verified) in [
        ("mallory", Value::Null, false),
        ("trudy", Value::Null, false),
        ("sue", json!("sue@example.com"), true),
    ] {
        let found = keyraft.read(&realm.path(&format!("/users?username={name}"))).await?;
        assert_eq!(
            json!([found[0]["email"], found[0]["emailVerified"]]),
            json!([email, is_verified]),
            "{name}"
        );
    }
    Ok(())
}
