//! A link to an address that a user only typed never makes two people share the account, and passes no second factor.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_crypto::encoding::base32;
use keyraft_harness::{Agent, Answer, Mailbox, Person, Realm, agent_access, code_now, provider};
use serde_json::{Value, json};

use super::{accept_handover, actions_link, realm_with, reset_link, set_password};
use crate::{
    account::required_actions,
    federation::brokering::Broker,
    in_process,
    login::flow_engine::{answer_all, assert_page, has_code, submit},
    support::shop::{Shop, reply},
    tokens::eligibility::{admin, password_grant, put},
};

const NEW_PASSWORD: &str = "the owner's password";

/// Creates Alice, who replaces her address with one that she does not verify.
async fn alice_with_typed_address(shop: &Shop<'_>) -> Result<Person> {
    let realm = shop.realm;
    let alice = realm.person("alice").await?;
    let tokens = password_grant(shop, &alice, "openid").await?;
    let profile =
        json!({ "username": "alice", "email": "owner@example.com", "firstName": "A", "lastName": "B" });
    let request = realm.keyraft().http().post(format!("{}/account", realm.issuer()));
    let request = request.header("accept", "application/json").bearer_auth(tokens.text("access_token")?);
    let answer = reply(request.json(&profile)).await?;
    ensure!(answer.status == 204, "{answer:?}");
    Ok(alice)
}

/// Confirms an administrator's link that only verifies Alice's address, or has her review her profile.
async fn confirm_address(
    agent: &mut Agent,
    realm: &Realm<'_>,
    mailbox: &Mailbox,
    alice: &Person,
    way: &str,
) -> Result<()> {
    let link = if way == "verification" {
        let number = mailbox.all().len();
        put(realm, &format!("/users/{}/send-verify-email", alice.id), json!({})).await?;
        mailbox.get(number).await?.link()?
    } else {
        actions_link(realm, mailbox, alice, way).await?
    };
    let page = agent.open(&link).await?;
    let page = agent.open(&page.link("action-token")?).await?;
    if way == "UPDATE_PROFILE" {
        assert_page(&submit(agent, &page, &[]).await?, 200, "Your account has been updated.");
    }

    let user = realm.keyraft().read(&realm.path(&format!("/users/{}", alice.id))).await?;
    ensure!(user["emailVerified"] == true, "{way}: {user}");
    Ok(())
}

async fn add_credential(realm: &Realm<'_>, user: &Person, kind: &str) -> Result<()> {
    let mut credential = crate::login::passkeys::otp();
    credential["type"] = kind.into();
    put(realm, &format!("/users/{}", user.id), json!({ "credentials": [credential] })).await
}

async fn credential_types(realm: &Realm<'_>, user: &Person) -> Result<Vec<Value>> {
    let held = realm.keyraft().read(&realm.path(&format!("/users/{}/credentials", user.id))).await?;
    Ok(held.as_array().into_iter().flatten().map(|credential| credential["type"].clone()).collect())
}

/// Opens a link that sets Alice's password, and returns the first page that asks for something.
async fn open_link(
    agent: &mut Agent,
    shop: &Shop<'_>,
    mailbox: &Mailbox,
    alice: &Person,
    is_from_administrator: bool,
) -> Result<Answer> {
    if !is_from_administrator {
        return agent.open(&reset_link(shop.realm.keyraft(), shop, mailbox).await?).await;
    }
    let page = agent.open(&actions_link(shop.realm, mailbox, alice, "UPDATE_PASSWORD").await?).await?;
    if page.status == 200 { agent.open(&page.link("action-token")?).await } else { Ok(page) }
}

#[crate::ci_test]
async fn owner_of_a_typed_address_gets_the_account_without_what_its_author_attached() -> Result<()> {
    for (verifies, is_from_administrator) in [(false, false), (true, false), (false, true), (true, true)] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
        let broker = Broker::open(&realm, json!({})).await?;
        let with_keys = json!({ "attributes": { agent_access::API_KEYS: "true" } });
        let shop = Shop::open_with(&realm, "keys", with_keys).await?;
        let alice = alice_with_typed_address(&shop).await?;
        broker.link(&alice).await?;
        let key = agent_access::create_key(&realm, &alice, "keys", &[]).await?;
        let online = shop.sign_in(&alice).await?;
        let offline = password_grant(&shop, &alice, "openid offline_access").await?;
        for kind in [
            "webauthn",
            "webauthn-passwordless",
            "recovery-authn-codes",
            "keyraft-sms",
            "keyraft-trusted-device",
        ] {
            add_credential(&realm, &alice, kind).await?;
        }
        realm.change(json!({ "verifyEmail": verifies })).await?;

        let mut owner = Agent::new(&keyraft);
        let page = open_link(&mut owner, &shop, &mailbox, &alice, is_from_administrator).await?;
        let mut form = accept_handover(&mut owner, &page).await?.form()?;
        form.fill("password-new", NEW_PASSWORD);
        form.fields.retain(|(name, _)| name != "logout-sessions");
        assert_page(&owner.send(&form).await?, 200, "Your account has been updated.");

        assert_eq!(credential_types(&realm, &alice).await?, ["password"]);
        assert!(!shop.is_active(&key).await?);
        for tokens in [online, offline] {
            assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
        }
        broker.provider.sign_in_as(provider::person("alice"));
        assert!(!has_code(&broker.sign_in(&mut broker.agent(), &[]).await?));
        shop.sign_in(&Person { password: NEW_PASSWORD.to_owned(), ..alice }).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn owner_who_asked_for_the_link_replaces_the_strangers_otp_and_is_signed_in() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = alice_with_typed_address(&shop).await?;
    add_credential(&realm, &alice, "otp").await?;
    let mut owner = Agent::new(&keyraft);
    super::request_reset(&mut owner, &shop, "owner@example.com").await?;

    let page = owner.open(&mailbox.get(0).await?.link()?).await?;
    let page = accept_handover(&mut owner, &page).await?;
    let fields = page.form()?.fields;
    let (_, secret) = fields.iter().find(|(name, _)| name == "totpSecret").context("no OTP setup")?;
    let page = submit(&mut owner, &page, &[("totp", &code_now(&base32(secret.as_bytes())))]).await?;
    let mut form = page.form()?;
    form.fill("password-new", NEW_PASSWORD);
    let back = owner.send(&form).await?;

    assert!(has_code(&back), "{} {}", back.status, back.body);
    assert_eq!(credential_types(&realm, &alice).await?, ["otp", "password"]);
    Ok(())
}

#[crate::ci_test]
async fn owner_of_a_mistyped_address_must_give_the_second_factor_of_a_guarded_account() -> Result<()> {
    for (guard, is_from_administrator) in
        [("role", false), ("role", true), ("group", false), ("setting", true)]
    {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let settings = json!({
            "groups": [{ "id": "staff", "name": "staff" }],
            "attributes": { "keyraft.second-factor.on-reset": (guard == "setting").to_string() },
        });
        let realm = realm_with(&keyraft, &mailbox, settings).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let mut alice = alice_with_typed_address(&shop).await?;
        add_credential(&realm, &alice, "otp").await?;
        if guard == "role" {
            realm.create("/roles", json!({ "name": "buyer" })).await?;
            let role = keyraft.read(&realm.path("/roles/buyer")).await?;
            admin(&realm, Method::POST, &format!("/users/{}/role-mappings/realm", alice.id), json!([role]))
                .await?;
        } else if guard == "group" {
            put(&realm, &format!("/users/{}/groups/staff", alice.id), json!({})).await?;
        }

        let mut reader = Agent::new(&keyraft);
        let page = open_link(&mut reader, &shop, &mailbox, &alice, is_from_administrator).await?;

        assert!(page.form()?.has("otp"), "{guard}: {}", page.body);
        let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
        assert_eq!(user["emailVerified"], false);

        // The account's holder has the factor, and keeps it.
        alice.otp_secret = base32(b"1234567890");
        let page = answer_all(&mut reader, page, &alice).await?;
        assert!(set_password(&mut reader, &page, NEW_PASSWORD).await?);
        assert!(credential_types(&realm, &alice).await?.contains(&json!("otp")));
    }
    Ok(())
}

#[crate::ci_test]
async fn holder_who_is_signed_in_keeps_their_links_when_a_reset_proves_their_address() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = alice_with_typed_address(&broker.shop).await?;
    broker.link(&alice).await?;
    let mut holder = Agent::new(&keyraft);
    broker.shop.code(&mut holder, &alice).await?;

    let page = open_link(&mut holder, &broker.shop, &mailbox, &alice, false).await?;
    assert!(set_password(&mut holder, &page, NEW_PASSWORD).await?);

    broker.provider.sign_in_as(provider::person("alice"));
    assert_eq!(broker.id_claims(&broker.sign_in(&mut broker.agent(), &[]).await?).await?["sub"], alice.id);
    Ok(())
}

#[crate::ci_test]
async fn link_hands_over_no_account_that_another_domains_organization_manages() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let rival =
        json!({ "id": "zeta", "name": "zeta", "alias": "zeta", "domains": [{ "name": "zeta.test" }] });
    let settings = json!({ "organizationsEnabled": true, "organizations": [rival] });
    let realm = realm_with(&keyraft, &mailbox, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = alice_with_typed_address(&shop).await?;
    let link = actions_link(&realm, &mailbox, &alice, "UPDATE_PASSWORD").await?;
    assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 200);

    admin(&realm, Method::POST, "/organizations/zeta/members", json!(alice.id)).await?;
    put(&realm, &format!("/organizations/zeta/members/{}/membership-type", alice.id), json!("MANAGED"))
        .await?;

    assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn address_that_nobody_vouches_for_at_a_provider_is_unproven() -> Result<()> {
    for (claim, is_trusted, is_unproven) in [
        (json!(false), true, true),
        (Value::Null, false, true),
        (Value::Null, true, false),
        (json!(true), false, false),
    ] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
        let broker = Broker::open(&realm, json!({ "trustEmail": is_trusted })).await?;
        let claims = provider::overridden(provider::person("alice"), &json!({ "email_verified": claim }));
        broker.provider.sign_in_as(claims);
        assert!(has_code(&broker.sign_in(&mut broker.agent(), &[]).await?));

        let mut owner = Agent::new(&keyraft);
        let mut page = owner.open(&reset_link(&keyraft, &broker.shop, &mailbox).await?).await?;
        if is_unproven {
            page = accept_handover(&mut owner, &page).await?;
        }
        assert!(set_password(&mut owner, &page, NEW_PASSWORD).await?);

        let is_linked = has_code(&broker.sign_in(&mut broker.agent(), &[]).await?);
        assert_eq!(is_linked, !is_unproven, "{claim} {is_trusted}");
    }
    Ok(())
}

#[crate::ci_test]
async fn holder_gives_their_second_factor_instead_of_a_handover_and_keeps_everything() -> Result<()> {
    for is_from_administrator in [false, true] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let mut alice = alice_with_typed_address(&shop).await?;
        add_credential(&realm, &alice, "otp").await?;
        add_credential(&realm, &alice, "webauthn").await?;
        let mut holder = Agent::new(&keyraft);
        let warning = open_link(&mut holder, &shop, &mailbox, &alice, is_from_administrator).await?;

        let page = holder.open(&warning.link("handover=keep")?).await?;
        assert!(page.form()?.has("otp"), "{}", page.body);
        alice.otp_secret = base32(b"1234567890");
        let page = answer_all(&mut holder, page, &alice).await?;
        assert!(set_password(&mut holder, &page, NEW_PASSWORD).await?);

        assert!(credential_types(&realm, &alice).await?.contains(&json!("webauthn")));
    }
    Ok(())
}

#[crate::ci_test]
async fn verification_by_another_reader_does_not_let_them_pass_the_second_factor() -> Result<()> {
    for way in ["verification", "VERIFY_EMAIL", "UPDATE_PROFILE"] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm =
            realm_with(&keyraft, &mailbox, json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = alice_with_typed_address(&shop).await?;
        add_credential(&realm, &alice, "otp").await?;
        put(&realm, &format!("/users/{}/groups/staff", alice.id), json!({})).await?;
        let mut reader = Agent::new(&keyraft);

        confirm_address(&mut reader, &realm, &mailbox, &alice, way).await?;

        let page = open_link(&mut reader, &shop, &mailbox, &alice, false).await?;
        assert!(page.form()?.has("otp"), "{way}: {}", page.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn verification_keeps_the_links_through_a_reset_only_if_the_holder_stands_behind_it() -> Result<()> {
    for case in ["stranger", "holder", "holder later", "administrator"] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
        let broker = Broker::open(&realm, json!({})).await?;
        let alice = alice_with_typed_address(&broker.shop).await?;
        broker.link(&alice).await?;
        let mut reader = Agent::new(&keyraft);
        if case == "holder" {
            broker.shop.code(&mut reader, &alice).await?;
        }
        confirm_address(&mut reader, &realm, &mailbox, &alice, "verification").await?;
        if case == "holder later" {
            let mut holder = Agent::new(&keyraft);
            broker.shop.code(&mut holder, &alice).await?;
            let page = holder.open(&broker.shop.authorize(&[("kc_action", "VERIFY_EMAIL")])?).await?;
            let mut form = page.form()?;
            form.fields.retain(|(name, _)| name != "cancel-aia");
            holder.send(&form).await?;
            holder.open(&mailbox.get(1).await?.link()?).await?;
        }
        // Saving a user as they were read changes nothing.
        let saved: &[bool] = if case == "administrator" { &[false, true] } else { &[true] };
        for is_verified in saved {
            put(&realm, &format!("/users/{}", alice.id), json!({ "emailVerified": is_verified })).await?;
        }

        let mut owner = Agent::new(&keyraft);
        let mut page = open_link(&mut owner, &broker.shop, &mailbox, &alice, false).await?;
        if case == "stranger" {
            page = accept_handover(&mut owner, &page).await?;
        }
        assert!(set_password(&mut owner, &page, NEW_PASSWORD).await?);

        broker.provider.sign_in_as(provider::person("alice"));
        assert_eq!(has_code(&broker.sign_in(&mut broker.agent(), &[]).await?), case != "stranger", "{case}");
    }
    Ok(())
}

#[crate::ci_test]
async fn reader_who_confirms_a_changed_address_does_not_pass_the_second_factor() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm =
        realm_with(&keyraft, &mailbox, json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;
    required_actions::enable(&realm, "UPDATE_EMAIL", json!({ "verifyEmail": "true" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut holder = Agent::new(&keyraft);
    let page =
        crate::login::required_actions::enter(&mut holder, &shop, &alice, &[("kc_action", "UPDATE_EMAIL")])
            .await?;
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    form.fill("email", "owner@example.com");
    holder.send(&form).await?;
    add_credential(&realm, &alice, "otp").await?;
    put(&realm, &format!("/users/{}/groups/staff", alice.id), json!({})).await?;

    let mut reader = Agent::new(&keyraft);
    let page = reader.open(&mailbox.get(0).await?.link()?).await?;
    reader.open(&page.link("action-token")?).await?;

    let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
    assert_eq!(json!([user["email"], user["emailVerified"]]), json!(["owner@example.com", true]));
    assert_eq!(mailbox.get(1).await?.to, ["alice@example.com"], "the old address is told");
    let page = open_link(&mut reader, &shop, &mailbox, &alice, false).await?;
    assert!(page.form()?.has("otp"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn invitation_adds_no_account_whose_address_another_reader_has_verified() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let acme = json!({ "id": "acme", "name": "acme", "alias": "acme", "domains": [{ "name": "acme.test" }] });
    let realm =
        realm_with(&keyraft, &mailbox, json!({ "organizationsEnabled": true, "organizations": [acme] }))
            .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = alice_with_typed_address(&shop).await?;
    let path = realm.path("/organizations/acme/members/invite-user");
    let invite = async || {
        let number = mailbox.all().len();
        let request = keyraft.http().post(format!("{}{path}", keyraft.url()));
        let request = request.bearer_auth(keyraft.token().await?).form(&[("email", "owner@example.com")]);
        ensure!(reply(request).await?.status == 204);
        mailbox.get(number).await?.link()
    };
    let link = invite().await?;
    let mut owner = Agent::new(&keyraft);
    let page = owner.open(&link).await?;
    assert_page(&page, 403, "A new account takes the email address from the existing account");
    page.link("/account/")?;

    confirm_address(&mut owner, &realm, &mailbox, &alice, "verification").await?;

    assert_page(&owner.open(&link).await?, 403, "Sign in to the invited account");
    shop.code(&mut owner, &alice).await?;
    let page = owner.open(&link).await?;
    assert_eq!(page.status, 200, "{}", page.body);
    Ok(())
}
