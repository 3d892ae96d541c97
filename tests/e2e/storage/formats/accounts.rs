//! Uses the credentials that are stored in the database.

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Person, base32, code_at};
use serde_json::json;

use super::fixture::{Disk, Fixture};
use crate::support::shop::{claims, parameter, reply};

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    check_passwords(fixture).await.context("passwords")?;
    check_totp(fixture).await.context("TOTP")?;
    check_hotp(fixture).await.context("HOTP")?;
    check_client_secrets(fixture).await.context("client secrets")?;
    check_registration_tokens(fixture).await.context("client registration")
}

async fn check_passwords(fixture: &Fixture) -> Result<()> {
    let web = fixture.web();
    for username in &fixture.manifest.accounts.password_users {
        let tokens = web.sign_in(username, &[]).await?;
        ensure!(tokens.status == 200, "{username} cannot sign in: {tokens:?}");
    }

    let tokens = web.sign_in("alice", &[("scope", "organization")]).await?;
    let token = claims(tokens.text("access_token")?)?;
    let roles = token["realm_access"]["roles"].as_array().context("alice has no roles")?;
    ensure!(roles.contains(&json!("reader")), "a composite role of a parent group is missing: {token}");
    ensure!(token["organization"] == json!(["acme"]), "alice's organization is missing: {token}");

    let wrong = web.grant("password", &[("username", "alice"), ("password", "wrong")]).await?;
    ensure!(wrong.refusal().1 == "invalid_grant", "a wrong password is accepted: {wrong:?}");
    Ok(())
}

async fn check_totp(fixture: &Fixture) -> Result<()> {
    let accounts = &fixture.manifest.accounts;
    let web = fixture.web();
    let person = Person {
        id: String::new(),
        name: "totp".to_owned(),
        password: accounts.password.clone(),
        otp_secret: base32(accounts.otp_secret.as_bytes()),
    };
    if fixture.disk == Disk::Kept {
        let callback = Agent::new(&fixture.keyraft).sign_in(&web.authorization_url(&[])?, &person).await?;
        web.redeem(&parameter(&callback, "code")?).await?.text("access_token")?;
    } else {
        // The look-ahead window accepted the next step's OTP before the loss, so it may have been used.
        let otp = code_at(&person.otp_secret, fixture.started + 30);
        let replayed = web.sign_in("totp", &[("totp", &otp)]).await?;
        ensure!(replayed.refusal().1 == "invalid_grant", "an OTP from before the loss works: {replayed:?}");
    }

    let without = web.sign_in("totp", &[]).await?;
    ensure!(without.refusal().1 == "invalid_grant", "the password alone is accepted: {without:?}");
    Ok(())
}

async fn check_hotp(fixture: &Fixture) -> Result<()> {
    // The realm that rotates refresh tokens also has the HOTP policy.
    let realm = &fixture.manifest.states[0].rotation.current.realm;
    let accounts = &fixture.manifest.accounts;
    let web = fixture.client(realm, "web");
    let next = accounts.next_hotp_counter;
    for (counter, is_accepted) in [(next - 1, false), (next, true)] {
        // TOTP is HOTP over periods of 30 seconds.
        let otp = code_at(&base32(accounts.otp_secret.as_bytes()), counter * 30);
        let tokens = web.sign_in("hotp", &[("totp", &otp)]).await?;
        ensure!((tokens.status == 200) == is_accepted, "counter {counter}: {tokens:?}");
    }
    Ok(())
}

async fn check_client_secrets(fixture: &Fixture) -> Result<()> {
    let registered = &fixture.manifest.accounts.registered_client;
    let mut client = fixture.client("shop", &registered.client_id);
    ensure!(client.grant("client_credentials", &[]).await?.status == 401, "another secret is accepted");
    client.secret = &registered.client_secret;
    for client in [client, fixture.web()] {
        client.grant("client_credentials", &[]).await?.text("access_token")?;
    }
    Ok(())
}

async fn check_registration_tokens(fixture: &Fixture) -> Result<()> {
    let accounts = &fixture.manifest.accounts;
    let http = fixture.keyraft.http();
    let endpoint = format!("{}/realms/shop/clients-registrations/openid-connect", fixture.keyraft.url());
    let registered = &accounts.registered_client;
    let request = http.get(format!("{endpoint}/{}", registered.client_id));
    let read = reply(request.bearer_auth(&registered.registration_access_token)).await?;
    ensure!(read.body["client_name"] == "Registered", "registration access token: {read:?}");

    for expected in [201, 401] {
        let request = http.post(&endpoint).json(&json!({ "redirect_uris": [accounts.redirect_uri] }));
        let created = reply(request.bearer_auth(&accounts.initial_access_token)).await?;
        ensure!(created.status == expected, "initial access token: expected {expected}: {created:?}");
    }
    Ok(())
}
