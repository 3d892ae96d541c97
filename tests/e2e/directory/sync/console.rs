//! The console's pages for an LDAP provider.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::people;
use crate::{console::Console, keyraft};

#[tokio::test]
async fn console_adds_tests_and_syncs_an_ldap_provider() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 3)?;
    let realm = keyraft.realm("sync-console", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let active = console.open("user-federation/new/ldap?vendor=ad").await?;
    assert_eq!(active.attributes("[name='config/uuidLDAPAttribute']", "value"), ["objectGUID"]);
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

    ldap.freeze(true)?;
    let running = console.submit(&format!("{page}/sync/triggerFullSync"), &[]).await?;
    ldap.freeze(false)?;
    assert!(
        running.text().contains("In progress") && running.has("#content[hx-trigger]"),
        "{}",
        running.text()
    );
    let began = Instant::now();
    while !console.open(&format!("{page}/sync")).await?.text().contains("It finished.") {
        ensure!(began.elapsed() < Duration::from_secs(40), "the sync did not finish");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 4, "three users and the administrator");
    Ok(())
}
