//! A workflow whose author, or the author's client, is gone.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{Firm, names, server};
use crate::console::Console;

/// Makes Ada an administrator, who saves the workflow `w`.
async fn written_by_ada(firm: &Firm<'_>, steps: Value) -> Result<()> {
    firm.join("ada", "admins").await?;
    let workflow = json!({"id": "w", "name": "w", "steps": steps});
    assert_eq!(firm.try_as(&firm.sign_in("ada").await?, "POST /workflows", &workflow).await?, 201);
    Ok(())
}

fn grant(role: &str) -> Value {
    json!({"uses": "grant-role", "with": {"role": role}})
}

#[crate::ci_test]
async fn workflow_without_its_author_removes_access_and_gives_none_until_it_is_taken_over() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-orphan").await?;
    written_by_ada(&firm, json!([grant("gold"), {"uses": "disable-user"}, grant("trial")])).await?;
    firm.send(Method::DELETE, "/users/ada", Value::Null).await?;

    firm.activate("w", "USERS/bob").await?;
    firm.until("/users/bob", |bob| bob["enabled"] == false).await?;
    firm.settle().await?;

    assert_eq!(firm.changes_by("w").await?, 1);
    assert!(firm.state("w").await?.contains("only removes access"));
    firm.save("w", true).await?;
    firm.until("/users/bob/role-mappings/realm", |roles| names(roles) == ["trial"]).await.map(drop)
}

#[crate::ci_test]
async fn workflow_outlives_the_client_through_which_a_person_saved_it() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-client").await?;
    written_by_ada(&firm, json!([grant("gold")])).await?;
    let found = firm.read("/clients?clientId=admin-cli").await?;
    let cli = format!("/clients/{}", found[0]["id"].as_str().context("no admin-cli")?);

    for (user, change) in [("bob", json!({"fullScopeAllowed": false})), ("cyd", json!({"enabled": false}))] {
        firm.send(Method::PUT, &cli, change).await?;
        firm.activate("w", &format!("USERS/{user}")).await?;
        firm.until(&format!("/users/{user}/role-mappings/realm"), |roles| names(roles) == ["gold"]).await?;
    }

    firm.send(Method::PUT, "/users/ada", json!({"enabled": false})).await?;
    assert!(firm.state("w").await?.contains("can no longer sign in"));
    Ok(())
}

#[tokio::test]
async fn deleting_an_author_offers_to_take_over_their_workflows_in_every_realm() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-heir").await?;
    let users = "/admin/realms/master/users";
    let eve = json!({"id": "eve", "username": "eve", "enabled": true, "realmRoles": ["admin"],
        "credentials": [{"type": "password", "value": "eve"}]});
    keyraft.admin(Method::POST, "/admin/realms/master/partialImport", Some(json!({"users": [eve]}))).await?;
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", "eve"), ("password", "eve")];
    let endpoint = format!("{}/realms/master/protocol/openid-connect/token", keyraft.url());
    let tokens: Value = keyraft.http().post(endpoint).form(&form).send().await?.json().await?;
    let workflow = json!({"id": "w", "name": "Hers", "steps": [grant("gold")]});
    let token = tokens["access_token"].as_str().context("no token")?;
    assert_eq!(firm.try_as(token, "POST /workflows", &workflow).await?, 201);
    firm.define("Mine", json!({"steps": [grant("gold")]})).await?;
    let mut console =
        Console::sign_in(&keyraft.realm_to_be("master"), "master", &keyraft.administrator()).await?;

    let question = console.open("users/eve/delete").await?.text();
    assert!(question.contains("Hers in workflow-heir") && !question.contains("Mine"), "{question}");
    console.submit("users/eve/delete", &[("takeOverWorkflows", "true")]).await?;

    assert_eq!(keyraft.read(&format!("{users}?username=eve")).await?, json!([]));
    assert_eq!(firm.state("w").await?, "null");
    Ok(())
}
