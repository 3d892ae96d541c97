//! Signs in as the recorded organization's administrator, and checks that its rule and its token's limits still hold.

use anyhow::{Result, bail};
use serde_json::json;

use super::{
    answers::{Lists, difference},
    fixture::Fixture,
};
use crate::support::shop::reply;

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let (Some(customer), keyraft) = (&fixture.manifest.customer, &fixture.keyraft) else { return Ok(()) };
    let base = format!("{}/realms/customers", keyraft.url());
    let portal = fixture.client("customers", "portal");
    let ann = portal.sign_in("ann", &[]).await?;
    for (path, recorded) in &customer.answers {
        let request = keyraft.http().get(format!("{base}/account/organizations/acme/{path}"));
        let current = reply(request.bearer_auth(ann.text("access_token")?)).await?.body;
        if let Some(found) = difference(recorded, &current, Lists::SameLength) {
            bail!("GET {path} {found}");
        }
    }
    assert_eq!(portal.sign_in("uma", &[]).await?.status, 400, "the provider is not required");
    for (name, status) in [("lee", 400), ("lee@acme.test", 201)] {
        let request = keyraft.http().post(format!("{base}/scim/v2/Users")).bearer_auth(&customer.token);
        assert_eq!(reply(request.json(&json!({"userName": name}))).await?.status, status, "{name}");
    }
    Ok(())
}
