//! Restores the recorded deleted client, uses the recorded API key, and reads the recorded values of a change.

use anyhow::{Result, ensure};
use http::Method;

use super::fixture::Fixture;
use crate::{console::Console, support::shop::reply};

const REALM: &str = "/admin/realms/visitors";

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    // Formats before 13 lack the realm.
    if !fixture.manifest.admin_answers.contains_key(&format!("{REALM}/deleted-clients")) {
        return Ok(());
    }
    let keyraft = &fixture.keyraft;
    keyraft.admin(Method::POST, &format!("{REALM}/deleted-clients/kiosk/restore"), None).await?;

    let client = keyraft.read(&format!("{REALM}/clients/kiosk")).await?;
    ensure!(client["secret"] == "the secret of the kiosk" && client["enabled"] == true, "{client}");
    let dates = keyraft.read(&format!("{REALM}/users/vic/end-dates")).await?;
    ensure!(dates.to_string().contains("operator"), "the restored role lacks its end date: {dates}");
    let secret = keyraft.read(&format!("{REALM}/clients?clientId=api")).await?[0]["secret"].take();
    let request = keyraft
        .http()
        .post(format!("{}/realms/visitors/protocol/openid-connect/token/introspect", keyraft.url()));
    let request =
        request.basic_auth("api", secret.as_str()).form(&[("token", format!("krkey_{}", "r".repeat(43)))]);
    let seen = reply(request).await?.body;
    ensure!(seen["sub"] == "vic" && seen["scope"] == "email", "the API key does not work: {seen}");
    let mut console =
        Console::sign_in(&keyraft.realm_to_be("visitors"), "master", &keyraft.administrator()).await?;
    let added = console.open("settings/history").await?.texts(".timeline ins");
    ensure!(added == ["Reception"], "the history lacks the change: {added:?}");
    Ok(())
}
