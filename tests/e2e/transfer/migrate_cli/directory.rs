//! The sessions of LDAP users who are not imported.

use anyhow::Result;
use keyraft_harness::{Keyraft, ldap::OpenLdap};
use serde_json::{Value, json};

use super::{admin_api::SETTINGS, command};
use crate::{
    operations::start_and_stop::{Folder, Server, client},
    support::shop::{SECRET, Shop, claims, reply},
};

#[tokio::test]
async fn session_of_a_user_who_is_not_imported_continues_unless_the_entry_is_gone() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&["ann", "bob"].map(OpenLdap::person_ldif).concat())?;
    let old = Folder::new()?;
    let new = Folder::new()?;
    let source = Server::start(&old, &SETTINGS).await?;
    let keycloak = Keyraft::at(&source.base, "admin", "admin")?;
    let realm = keycloak.realm("shop", json!({})).await?;
    realm.create("/components", ldap.provider(&json!({"importEnabled": "false"}))).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut tokens = Vec::new();
    for name in ["ann", "bob"] {
        let form = [("grant_type", "password"), ("username", name), ("password", OpenLdap::PASSWORD)];
        tokens.push(shop.token(&form).await?.text("refresh_token")?.to_owned());
    }
    assert_eq!(command(&old, "export --file all.json", &SETTINGS).await?.code, Some(0));
    // Keycloak stores nothing of a user who has only signed in.
    let mut export: Vec<Value> = serde_json::from_slice(&std::fs::read(old.path().join("all.json"))?)?;
    for realm in &mut export {
        realm["federatedUsers"] = json!([]);
    }
    std::fs::write(new.path().join("all.json"), json!(export).to_string())?;
    let line = format!("migrate run --export all.json --keycloak-url {} --format json", source.base);

    command(&new, &line, &SETTINGS).await?.report(0)?;
    let report = command(&new, &format!("{line} --final"), &SETTINGS).await?.report(0)?;

    let steps = &report["realms"][0]["steps"];
    assert_eq!([&steps["users"]["removed"], &steps["sessions"]["unchanged"]], [0, 2], "{report:#}");
    ldap.delete(&OpenLdap::person_dn("bob"))?;
    let mut target = Server::start(&new, &SETTINGS).await?;
    let http = client()?;
    let url = format!("{}/realms/{}", target.base, realm.name());
    target.child.wait_until(async || reply(http.get(&url)).await.is_ok_and(|one| one.status == 200)).await?;
    let refresh = async |token: &str| {
        let request =
            http.post(format!("{url}/protocol/openid-connect/token")).basic_auth("shop", Some(SECRET));
        reply(request.form(&[("grant_type", "refresh_token"), ("refresh_token", token)])).await
    };
    assert_eq!(claims(refresh(&tokens[0]).await?.text("access_token")?)?["preferred_username"], "ann");
    assert_eq!(refresh(&tokens[1]).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}
