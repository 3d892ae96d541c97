//! Uses the replicated state: what was live still works, and what had ended stays ended.
//!
//! Sessions are also in the database. The rest is lost with the disk, and the server then refuses every
//! access token, code and action link issued before, because it cannot know which were revoked or spent.

use anyhow::{Context as _, Result, ensure};
use jsonwebtoken::{DecodingKey, Validation, decode, decode_header, jwk::JwkSet};
use keyraft_harness::Agent;
use serde_json::Value;

use super::{
    fixture::{Disk, Fixture},
    manifest::{Grant, State},
};
use crate::support::shop::{claims, parameter};

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

pub(super) async fn check(fixture: &Fixture, state: &State) -> Result<()> {
    check_repeatable(fixture, state).await?;
    check_rotation(fixture, state).await.context("refresh token rotation")?;
    check_pending_requests(fixture, state).await?;
    check_links(fixture, state).await
}

/// The checks that spend nothing.
pub(super) async fn check_repeatable(fixture: &Fixture, state: &State) -> Result<()> {
    for grant in state.browser.grants.iter().chain(&state.live_grants) {
        check_live(fixture, grant).await.with_context(|| grant.what.clone())?;
    }
    for grant in &state.ended_grants {
        check_ended(fixture, grant).await.with_context(|| grant.what.clone())?;
    }
    check_cookies(fixture, state).await.context("single sign-on")?;

    let web = fixture.web();
    ensure!(!web.is_active(&state.revoked_access_token).await?, "a revoked access token is active");
    if fixture.disk == Disk::Kept {
        let locked = web.sign_in(&state.locked_user, &[]).await?;
        ensure!(locked.refusal().1 == "invalid_grant", "a locked-out user is not refused: {locked:?}");
    }
    Ok(())
}

async fn check_live(fixture: &Fixture, grant: &Grant) -> Result<()> {
    let client = fixture.client(&grant.realm, &grant.client_id);
    let keys: JwkSet = fixture.keyraft.http().get(client.endpoint("certs")).send().await?.json().await?;
    for token in std::iter::once(&grant.access_token).chain(&grant.id_token) {
        verify(token, &keys)?;
    }
    let is_active = client.is_active(&grant.access_token).await?;
    ensure!(is_active == (fixture.disk == Disk::Kept), "introspection says active: {is_active}");

    let Some(refresh_token) = &grant.refresh_token else { return Ok(()) };
    let tokens = client.refresh(refresh_token).await?;
    let old = claims(&grant.access_token)?;
    let new = verify(tokens.text("access_token")?, &keys)?;
    for claim in ["iss", "sub", "sid", "azp", "auth_time"] {
        ensure!(old[claim] == new[claim], "a refresh changes {claim}: {old} {new}");
    }
    Ok(())
}

/// The claims of a token whose signature matches a published key.
fn verify(token: &str, keys: &JwkSet) -> Result<Value> {
    let header = decode_header(token)?;
    let kid = header.kid.context("the token names no key")?;
    let key = keys.find(&kid).with_context(|| format!("the key {kid} is not published"))?;
    let mut validation = Validation::new(header.alg);
    validation.validate_aud = false;
    Ok(decode::<Value>(token, &DecodingKey::from_jwk(key)?, &validation)?.claims)
}

async fn check_ended(fixture: &Fixture, grant: &Grant) -> Result<()> {
    let client = fixture.client(&grant.realm, &grant.client_id);
    ensure!(!client.is_active(&grant.access_token).await?, "the access token is active again");
    let refreshed = client.refresh(grant.refresh_token.as_deref().context("no refresh token")?).await?;
    ensure!(refreshed.refusal() == (400, "invalid_grant"), "the refresh token works again: {refreshed:?}");
    Ok(())
}

/// With `prompt=none` a lost session or a lost consent is an error instead of a page.
async fn check_cookies(fixture: &Fixture, state: &State) -> Result<()> {
    let silent = [("prompt", "none"), ("scope", "openid")];
    for grant in &state.browser.grants {
        let client = fixture.client(&grant.realm, &grant.client_id);
        let mut browser = fixture.browser(&state.browser.cookies)?;
        let callback = browser.open(&client.authorization_url(&silent)?).await?;
        let tokens = client.redeem(&parameter(&callback.url, "code")?).await?;
        let token = claims(tokens.text("id_token")?)?;
        ensure!(token["preferred_username"] == state.browser.username, "another user: {token}");
        ensure!(token["sid"] == claims(&grant.access_token)?["sid"], "another session: {token}");
    }
    let mut browser = fixture.browser(&state.ended_cookies)?;
    let callback = browser.open(&fixture.web().authorization_url(&silent)?).await?;
    ensure!(parameter(&callback.url, "error")? == "login_required", "after logout: {}", callback.url);
    Ok(())
}

async fn check_rotation(fixture: &Fixture, state: &State) -> Result<()> {
    let current = &state.rotation.current;
    check_live(fixture, current).await?;
    let replayed = fixture.client(&current.realm, &current.client_id).refresh(&state.rotation.spent).await?;
    ensure!(replayed.refusal() == (400, "invalid_grant"), "a spent token works again: {replayed:?}");
    Ok(())
}

async fn check_pending_requests(fixture: &Fixture, state: &State) -> Result<()> {
    let pending = &state.pending;
    let is_kept = fixture.disk == Disk::Kept;
    let web = fixture.web();
    let tv = fixture.client("shop", "tv");

    let unused = web.redeem(&pending.unused_code).await?;
    ensure!((unused.status == 200) == is_kept, "an unused authorization code: {unused:?}");
    let spent = web.redeem(&pending.spent_code).await?;
    ensure!(spent.refusal() == (400, "invalid_grant"), "a spent authorization code: {spent:?}");

    let waiting = tv.grant(DEVICE_GRANT, &[("device_code", &pending.waiting_device_code)]).await?;
    ensure!((waiting.refusal().1 == "authorization_pending") == is_kept, "a waiting device: {waiting:?}");
    let approved = tv.grant(DEVICE_GRANT, &[("device_code", &pending.approved_device_code)]).await?;
    ensure!((approved.status == 200) == is_kept, "an approved device: {approved:?}");

    let request = web.authorization_url(&[("request_uri", &pending.request_uri)])?;
    let page = Agent::new(&fixture.keyraft).open(&request).await?;
    ensure!((page.status == 200) == is_kept, "a pushed authorization request: {page:?}");
    Ok(())
}

async fn check_links(fixture: &Fixture, state: &State) -> Result<()> {
    let links = &state.links;
    ensure!(!follow(fixture, &links.spent).await?, "a spent action link works again");
    // Only the Raft log knows which action tokens are spent, so without it all earlier ones are refused.
    let works = follow(fixture, &links.unused).await?;
    ensure!(works == (fixture.disk == Disk::Kept), "an unused action link works: {works}");

    follow(fixture, &links.invitation).await?;
    fixture.keyraft.read(&links.invited_member).await.context("the invitation made no member")?;
    Ok(())
}

/// Opens an emailed link, confirms it and submits the form behind it, if any. Returns whether all that worked.
pub(super) async fn follow(fixture: &Fixture, link: &str) -> Result<bool> {
    let mut browser = Agent::new(&fixture.keyraft);
    let Ok(confirm) = browser.open(link).await?.link("action-token") else { return Ok(false) };
    let mut page = browser.open(&confirm).await?;
    if let Ok(form) = page.form() {
        page = browser.send(&form).await?;
    }
    Ok(page.status < 400)
}
