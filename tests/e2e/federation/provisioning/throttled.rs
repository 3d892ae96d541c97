//! An application that asks to slow down. It serves as many requests as the test allows, so nothing depends on speed.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{eventually, ready_if};
use serde_json::json;

use super::{
    presets::{Customer, person},
    vendor::Vendor,
};
use crate::in_process;

/// Waits until the application has refused more than `count` requests.
async fn refusals_beyond(it: &Customer<'_>, count: usize) -> Result<()> {
    eventually(async || ready_if!(it.server.account().throttled > count, "too few refusals")).await
}

#[crate::ci_test]
async fn provisioning_keeps_finished_work_and_spends_no_attempt_while_it_is_throttled() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let it = Customer::new(&keyraft, Vendor::Standard, &["ann", "bob", "cyd"].map(person)).await?;
    it.server.account().quota = Some(0);
    it.enable(json!({})).await?;
    // A message has twelve attempts.
    while it.server.account().throttled < 3 * 13 {
        let seen = it.server.account().throttled;
        keyraft.advance(Duration::from_mins(5)).await?;
        refusals_beyond(&it, seen).await?;
    }
    assert_eq!(it.read("/messages/count").await?, json!({"pending": 3, "delivered": 0, "failed": 0}));

    it.server.account().quota = Some(1);
    eventually(async || ready_if!(it.server.account().quota == Some(0), "no search")).await?;
    let seen = it.server.account().throttled;
    refusals_beyond(&it, seen).await?;
    it.server.account().quota = None;

    it.settles_at("ann bob cyd").await?;
    assert_eq!(it.server.account().served.len(), 6, "one search and one creation for each");
    Ok(())
}

#[tokio::test]
async fn provisioning_deactivates_a_leaver_before_it_works_off_a_backlog() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let it = Customer::new(&keyraft, Vendor::Standard, &[person("leaver")]).await?;
    it.enable(json!({})).await?;
    it.settles_at("leaver").await?;
    it.server.account().quota = Some(0);
    let joiners: Vec<_> = (0..100).map(|number| person(&format!("joiner{number}"))).collect();
    it.send(Method::POST, "/partialImport", json!({"users": joiners})).await?;
    it.send(Method::PUT, "/users/leaver", json!({"enabled": false})).await?;

    // Two batches of 16 with a search and a creation each, which the leaver would follow after 200 requests.
    keyraft.advance(Duration::from_secs(5)).await?;
    it.server.account().quota = Some(64);

    eventually(async || {
        ready_if!(it.server.contents().contains("(leaver)"), "{:?}", it.server.account().served)
    })
    .await
}
