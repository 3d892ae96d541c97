//! The console's pages for an LDAP provider.

use anyhow::Result;
use keyraft_harness::{Agent, eventually, ldap::OpenLdap, ready_if};
use serde_json::json;

use super::{FULL, Lab, people};
use crate::{
    console::{Console, administrator},
    federation::brokering::event_where,
    keyraft,
    login::flow_engine::submit,
    support::shop::Shop,
};

#[tokio::test]
async fn console_adds_tests_and_syncs_an_ldap_provider() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 3)?;
    let realm = keyraft.realm("sync-console", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let active = console.open("user-federation/new/ldap?vendor=ad").await?;
    assert!(active.text().contains("it becomes objectGUID"), "{}", active.text());
    let fields = [
        ("name", "staff"),
        ("config/editMode", "READ_ONLY"),
        ("config/connectionUrl", ldap.url()),
        ("config/bindDn", OpenLdap::BIND_DN),
        ("config/bindCredential", "wrong"),
        ("config/usersDn", OpenLdap::PEOPLE),
    ];
    let page = format!(
        "user-federation/{}",
        console.submit("user-federation/new/ldap", &fields).await?.last_segment()
    );
    let test = format!("{page}/test");

    let failed = console.submit(&test, &[]).await?.text();
    assert!(failed.contains("The step “Bind” failed"), "{failed}");
    console.submit(&page, &[("config/bindCredential", OpenLdap::BIND_PASSWORD)]).await?;
    let passed = console.submit(&test, &[]).await?.text();
    assert!(passed.contains("Every step succeeded") && !passed.contains(OpenLdap::PASSWORD), "{passed}");

    let mistyped =
        console.test_connection(&page, &[("config/usersDn", "ou=peple,dc=example,dc=test")]).await?.text();
    assert!(mistyped.contains("ou=peple,dc=example,dc=test: the DN does not exist"), "{mistyped}");
    let moved = console.test_connection(&page, &[("config/connectionUrl", &ldap.tls_url())]).await?;
    assert!(moved.has("[name='config/bindCredential'][aria-invalid]"), "{}", moved.text());

    ldap.freeze(true)?;
    let running = console.submit(&format!("{page}/sync/triggerFullSync"), &[]).await?;
    ldap.freeze(false)?;
    assert!(
        running.text().contains("In progress") && running.has("#content[hx-trigger]"),
        "{}",
        running.text()
    );
    eventually(async || {
        let screen = console.open(&format!("{page}/sync")).await?;
        ready_if!(screen.text().contains("It finished."), "the sync did not finish: {}", screen.text())
    })
    .await?;
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 4, "three users and the administrator");
    Ok(())
}

#[crate::ci_test]
async fn shared_email_address_is_named_in_the_sync_result_but_not_in_the_event() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let second = people(&ldap, 2)?.remove(1);
    ldap.replace(&second, "mail", &["u0@example.test"])?;
    let lab = Lab::new(&keyraft, &ldap, "sync-conflict", json!({"editMode": "READ_ONLY"})).await?;
    let realm = &lab.realm;
    let page = format!("user-federation/{}/sync", lab.provider);
    realm.change(json!({"eventsEnabled": true})).await?;
    let reason =
        format!("the entry {second} has the email address u0@example.test, which belongs to the user u0");

    lab.sync(FULL).await?;
    let shown = Console::of(realm).await?.open(&page).await?.text();
    assert!(shown.contains(&reason), "{shown}");
    let viewer = administrator(realm, "viewer", &["view-realm"]).await?;
    assert!(!Console::as_user(realm, &viewer).await?.open(&page).await?.text().contains("u0@example.test"));

    let shop = Shop::open(realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let ambiguous = "several entries have the same mail";
    let taken = "the entry has another user's username or email address, or cannot be stored";
    for (name, expected) in
        [("U1", json!(taken)), ("nobody", json!(null)), ("u0@example.test", json!(ambiguous))]
    {
        if name.contains('@') {
            lab.try_sync("remove-imported-users").await?;
        }
        let form = agent.open(&shop.authorize(&[])?).await?;
        let refused =
            submit(&mut agent, &form, &[("username", name), ("password", OpenLdap::PASSWORD)]).await?;
        assert!(refused.body.contains("Invalid username or password") && !refused.body.contains(&second));
        let event = event_where(realm, "LOGIN_ERROR", |event| event["details"]["username"] == name).await?;
        assert_eq!((&event["error"], &event["details"]["reason"]), (&json!("user_not_found"), &expected));
    }
    Ok(())
}
