//! The link of `keyraft bootstrap-admin link`, and the lockouts that `keyraft doctor` finds.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use http::{HeaderMap, HeaderValue, Method};
use keyraft_harness::{Agent, Answer, Keyraft, eventually, ready_if};
use serde_json::{Value, json};

use crate::operations::start_and_stop::ended;

const MASTER: &str = "/admin/realms/master";

async fn own_server() -> Result<Keyraft> {
    Ok(crate::support::server::with_hasher(&[]).await?.0)
}

fn run(keyraft: &Keyraft, arguments: &[&str]) -> Result<(Option<i32>, String)> {
    ended(keyraft.command_beside().context("a server of this test's own")?.args(arguments))
}

fn try_issue(keyraft: &Keyraft, options: &[&str]) -> Result<(Option<i32>, String)> {
    run(keyraft, &[&["bootstrap-admin", "link", "--server", keyraft.url()], options].concat())
}

/// Returns a new link.
pub(crate) fn issue(keyraft: &Keyraft, options: &[&str]) -> Result<String> {
    let (code, said) = try_issue(keyraft, options)?;
    ensure!(code == Some(0), "{said}");
    said.lines().next().map(str::to_owned).context("no link")
}

/// Opens a link, and presses its button if it has one.
pub(crate) async fn follow(agent: &mut Agent, link: &str) -> Result<Answer> {
    let page = agent.open(link).await?;
    if page.status == 200 { agent.send(&page.form()?).await } else { Ok(page) }
}

fn is_home(page: &Answer) -> bool {
    page.status == 200 && page.url.path() == "/admin/master/console/master/home"
}

async fn break_browser_flow(keyraft: &Keyraft) -> Result<()> {
    let path = format!("{MASTER}/authentication/flows/browser/executions");
    let mut cookie = keyraft.read(&path).await?[0].take();
    cookie["requirement"] = json!("REQUIRED");
    keyraft.admin(Method::PUT, &path, Some(cookie)).await.map(drop)
}

#[crate::ci_test]
async fn sign_in_link_passes_a_broken_flow_once_and_is_recorded() -> Result<()> {
    let keyraft = own_server().await?;
    let doctor = || anyhow::Ok(run(&keyraft, &["doctor", "--dev"])?.1);
    assert!(!doctor()?.contains("nobody can sign in"));
    break_browser_flow(&keyraft).await?;
    let found = doctor()?;
    assert!(found.contains("nobody can sign in") && found.contains("bootstrap-admin link"), "{found}");
    let mut agent = Agent::new(&keyraft);
    assert_eq!(agent.open(&format!("{}/admin/", keyraft.url())).await?.status, 400);

    let link = issue(&keyraft, &[])?;
    // A preview does not spend it, and neither does another site's form.
    let form = Agent::new(&keyraft).open(&link).await?.form()?;
    let foreign = HeaderMap::from_iter([("sec-fetch-site".parse()?, HeaderValue::from_static("cross-site"))]);
    assert_eq!(Agent::new(&keyraft).with_headers(foreign).send(&form).await?.status, 403);
    let home = follow(&mut agent, &link).await?;
    assert!(is_home(&home), "{} {}", home.url, home.body);
    assert_eq!(Agent::new(&keyraft).send(&form).await?.status, 403);

    let events = keyraft.read(&format!("{MASTER}/admin-events?resourcePath=*sign-in-link")).await?;
    let operations: Vec<_> =
        events.as_array().into_iter().flatten().map(|event| &event["operationType"]).collect();
    assert_eq!(operations, ["ACTION", "CREATE"], "although the realm stores no admin events");
    assert_eq!(events[0]["details"]["link"], events[1]["details"]["link"]);
    assert!(
        agent.cookies().iter().all(|(name, _)| !name.starts_with("KEYCLOAK_")),
        "no other client is signed in"
    );

    let mut stolen = agent.clone();
    let question = agent.open(home.url.join(&home.link("sign-in-link-logout")?)?.as_str()).await?;
    assert!(agent.send(&question.form()?).await?.body.contains("You are signed out."));
    assert!(!is_home(&stolen.open(home.url.as_str()).await?));
    Ok(())
}

#[crate::ci_test]
async fn sign_in_link_is_bound_to_its_realm_and_expires() -> Result<()> {
    let keyraft = own_server().await?;
    keyraft.realm("other", json!({})).await?;
    let link = issue(&keyraft, &[])?;
    let status = async |link: &str| anyhow::Ok(Agent::new(&keyraft).open(link).await?.status);

    assert_eq!(status(&link.replace("/master/", "/other/")).await?, 403);
    assert_eq!(status(&link[..link.len() - 4]).await?, 403);
    keyraft.advance(Duration::from_mins(9)).await?;
    assert_eq!(status(&link).await?, 200);
    keyraft.advance(Duration::from_mins(1)).await?;
    assert_eq!(status(&link).await?, 403);
    Ok(())
}

#[tokio::test]
async fn sign_in_link_command_chooses_no_user_and_changes_no_setting_unasked() -> Result<()> {
    let keyraft = own_server().await?;
    let master = keyraft.realm_to_be("master");
    let second = master.person("second").await?;
    let roles = Some(json!([keyraft.read(&format!("{MASTER}/roles/admin")).await?]));
    keyraft.admin(Method::POST, &format!("{MASTER}/users/{}/role-mappings/realm", second.id), roles).await?;
    let refusal = |options: &[&str]| {
        let (code, said) = try_issue(&keyraft, options)?;
        ensure!(code == Some(1) && !said.contains("key="), "{said}");
        anyhow::Ok(said)
    };
    assert!(refusal(&[])?.contains("such as admin, second"));
    assert!(refusal(&["--username=third"])?.contains("has no user third"));
    keyraft
        .admin(Method::PUT, &format!("{MASTER}/users/{}", second.id), Some(json!({ "enabled": false })))
        .await?;
    assert!(refusal(&["--username=second"])?.contains("is disabled"));

    let found: Value = keyraft.read(&format!("{MASTER}/clients?clientId=security-admin-console")).await?;
    let client = format!("{MASTER}/clients/{}", found[0]["id"].as_str().unwrap_or_default());
    keyraft.admin(Method::PUT, &client, Some(json!({ "clientId": "renamed", "enabled": false, "fullScopeAllowed": false, "notBefore": i32::MAX, "attributes": { "client.session.max.lifespan": "1" } }))).await?;
    let attributes =
        json!({ "keyraft.second-factor.required": "everybody", "frontendUrl": "https://wrong.test" });
    let composites = format!("{MASTER}/roles/admin/composites");
    let mut included = keyraft.read(&composites).await?.as_array().cloned().unwrap_or_default();
    included.retain(|role| role["name"] != "manage-realm");
    keyraft.admin(Method::DELETE, &composites, Some(included.into())).await?;
    master.change(json!({ "sslRequired": "all", "attributes": attributes })).await?;
    let needed = refusal(&[])?;
    assert!(
        needed.contains("add --repair to rename the client") && needed.matches(", and to ").count() == 6,
        "{needed}"
    );

    let link = issue(&keyraft, &["--repair"])?;
    let mut agent = Agent::new(&keyraft);
    eventually(async || {
        ready_if!(Agent::new(&keyraft).open(&link).await?.status == 200, "the node has not seen the repair")
    })
    .await?;
    let home = follow(&mut agent, &link).await?;
    assert!(is_home(&home), "{} {}", home.url, home.body);
    assert_eq!(agent.open(home.url.join("users/new")?.as_str()).await?.status, 200);
    let events = agent.open(home.url.join("events/admin")?.as_str()).await?.body;
    assert!(
        events.contains("keyraft bootstrap-admin") && events.contains("issued a sign-in link"),
        "{events}"
    );
    Ok(())
}
