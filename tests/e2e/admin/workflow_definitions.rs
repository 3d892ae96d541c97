//! Workflows as entities: their formats, limits, permissions, references and transfer.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    admin::webhooks::call,
    console::{Console, administrator},
    keyraft,
};

pub(crate) const WORKFLOW: &str = "org.keycloak.models.workflow.WorkflowProvider";
pub(crate) const STEP: &str = "org.keycloak.models.workflow.WorkflowStepProvider";

/// A realm with the user `mia`, a role, a client role and a group.
pub(crate) async fn shop<'a>(keyraft: &'a Keyraft, name: &str) -> Result<Realm<'a>> {
    let file = json!({
        "adminEventsEnabled": true, "clients": [{"clientId": "till"}], "groups": [{"id": "staff", "name": "staff"}],
        "roles": {"realm": [{"name": "trial"}], "client": {"till": [{"id": "refund", "name": "refund"}]}},
        "users": [{"id": "mia", "username": "mia", "enabled": true, "realmRoles": ["trial"]}],
    });
    keyraft.realm(name, file).await
}

/// The `components` of a realm file with one workflow. As in Keycloak's exports, the steps are not in order.
pub(crate) fn components() -> Value {
    let steps = json!([
        {"id": "second", "providerId": "delete-user", "config": {"priority": ["2"], "after": ["7d"]}},
        {"id": "first", "providerId": "disable-user", "config": {"priority": ["1"], "after": ["30d"]}},
    ]);
    let config = json!({"name": ["leavers"], "supports": ["USERS"], "on": ["user-created"]});
    json!({WORKFLOW: [{"id": "leavers", "providerId": "default", "config": config, "subComponents": {STEP: steps}}]})
}

/// Orphans the workflow of [`components`]: an administrator saves it, and is deleted.
pub(crate) async fn lose_author(realm: &Realm<'_>) -> Result<()> {
    let author = administrator(realm, "author", &["realm-admin"]).await?;
    Console::as_user(realm, &author).await?.submit("workflows/leavers/enable", &[]).await?;
    call(realm, Method::DELETE, &format!("/users/{}", author.id), &Value::Null).await.map(drop)
}

async fn get(realm: &Realm<'_>, path: &str, accept: &str) -> Result<String> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().get(format!("{}{}{path}", keyraft.url(), realm.path("/workflows")));
    let request = request.bearer_auth(keyraft.token().await?).header("accept", accept);
    Ok(request.send().await?.error_for_status()?.text().await?)
}

/// Reads a path below `workflows` as JSON.
pub(crate) async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    Ok(serde_json::from_str(&get(realm, path, "application/json").await?)?)
}

pub(crate) async fn post_yaml(realm: &Realm<'_>, yaml: &str) -> Result<(u16, String)> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/workflows")));
    let request = request.bearer_auth(keyraft.token().await?).header("content-type", "application/yaml");
    let response = request.body(yaml.to_owned()).send().await?;
    Ok((response.status().as_u16(), response.text().await?))
}

#[crate::ci_test]
async fn workflow_in_yaml_keeps_its_values_and_is_served_as_the_caller_prefers() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-yaml").await?;
    let typed = "\u{feff}id: w\r\nname: 007\r\nenabled: no\r\non: user-created # comment\r\nsteps:\r\n\
                 - {uses: set-user-attribute, after: 60, with: {country: NO, plan: [1.10, b], paid: true}}";
    let with = json!({"country": "NO", "plan": ["1.10", "b"], "paid": true});
    let steps = json!([{"uses": "set-user-attribute", "after": "60", "with": with}]);
    let expected = json!({"name": "007", "enabled": false, "on": "user-created", "steps": steps});

    assert_eq!(post_yaml(&realm, typed).await?, (201, String::new()));
    let served = get(&realm, "/w", "*/*").await?;
    call(&realm, Method::DELETE, "/workflows/w", &Value::Null).await?;
    assert_eq!(post_yaml(&realm, &served).await?, (201, String::new()));

    assert_eq!(read(&realm, "/w?includeId=false").await?, expected);
    for (accept, is_yaml) in [
        ("text/html", true),
        ("application/json, application/yaml", true),
        ("application/json;q=0.5, */*", true),
        ("*/*, application/json", false),
    ] {
        assert_eq!(get(&realm, "", accept).await?.starts_with("---"), is_yaml, "{accept}");
    }
    Ok(())
}

#[crate::ci_test]
async fn invalid_or_oversized_workflow_yaml_is_refused_with_its_cause() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-limits").await?;
    let ten = |name: &str| format!("*{name},").repeat(10);
    let laughs =
        format!("a: &a [{}]\nb: &b [{}]\nc: &c [{}]\nd: [{}]", "x,".repeat(50), ten("a"), ten("b"), ten("c"));
    for (rest, cause) in [
        ("name: again".to_owned(), "Line 3"),
        ("enabled: perhaps".to_owned(), "Line 3: $.enabled: expected true or false"),
        ("concurrency: {restart: true}".to_owned(), "unknown field `restart`"),
        ("if: !secret x".to_owned(), "invalid YAML"),
        ("\u{a0} after: 9d".to_owned(), "no-break space"),
        ("id: a/b".to_owned(), "up to 36 letters"),
        ("---\nname: second".to_owned(), "one YAML document"),
        ("#".repeat(256 << 10), "256 KiB"),
        (format!("a: {}{}", "[".repeat(17), "]".repeat(17)), "invalid YAML"),
        (format!("a: &a x\nb: [{}]", ten("a").repeat(11)), "invalid YAML"),
        (format!("a: &a {}\nb: [{}]", "x".repeat(200_000), ten("a")), "invalid YAML"),
        (laughs, "invalid YAML"),
    ] {
        let (status, body) =
            post_yaml(&realm, &format!("name: w\nsteps: [{{uses: disable-user}}]\n{rest}")).await?;
        assert!(status == 400 && body.contains(cause), "{rest:.40}: {status} {body}");
    }
    assert_eq!(read(&realm, "").await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn workflow_with_scheduled_steps_keeps_its_events_and_its_sequence() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-update").await?;
    let steps = |last: &str, after: &str| json!([{"uses": "disable-user", "after": "1d"}, {"uses": last, "after": after}]);
    realm.create("/workflows", json!({"id": "w", "name": "w", "steps": steps("delete-user", "1d")})).await?;
    call(&realm, Method::POST, "/workflows/w/activate/USERS/mia", &Value::Null).await?;
    let other = json!({"name": "w", "steps": steps("notify-user", "1d")});
    for (body, status) in [
        (&other, 400),
        (&json!({"name": "w", "on": "user-created", "steps": steps("delete-user", "1d")}), 400),
        (&json!({"name": "renamed", "steps": steps("delete-user", "5s")}), 204),
    ] {
        assert_eq!(call(&realm, Method::PUT, "/workflows/w", body).await?.status, status, "{body}");
    }

    let scheduled = read(&realm, "/scheduled/mia").await?;
    let due = |at: usize| scheduled[0]["steps"][at]["scheduled-at"].as_i64().unwrap_or_default();
    assert_eq!(due(1) - due(0), 5_000, "{scheduled}");
    call(&realm, Method::POST, "/workflows/w/deactivate/USERS/mia", &Value::Null).await?;
    assert_eq!(call(&realm, Method::PUT, "/workflows/w", &other).await?.status, 204);
    Ok(())
}

#[tokio::test]
async fn components_and_workflows_cannot_change_each_other() -> Result<()> {
    let keyraft = keyraft().await?;
    let file = json!({"id": "workflow-parent", "components": components()});
    let realm = keyraft.realm("workflow-components", file).await?;
    let key = |id: &str| json!({"id": id, "providerId": "hmac-generated", "providerType": "org.keycloak.keys.KeyProvider"});
    realm.create("/components", key("key")).await?;
    let before = read(&realm, "").await?;
    let step = json!({"providerId": "grant-role", "providerType": STEP, "parentId": "leavers"});
    let workflow = |id: &str| json!({"id": id, "name": "w", "steps": [{"uses": "disable-user"}]});

    for (method, path, body, status) in [
        (Method::GET, "/components/leavers", &Value::Null, 404),
        (Method::POST, "/components", &step, 403),
        (Method::PUT, "/components/first", &key("first"), 403),
        (Method::PUT, "/components/key", &step, 400),
        (Method::DELETE, "/components/first", &Value::Null, 403),
        (Method::DELETE, "/components/leavers", &Value::Null, 403),
        (Method::POST, "/components", &key("workflow-parent"), 409),
        (Method::POST, "/workflows", &workflow("workflow-parent"), 409),
        (Method::POST, "/workflows", &workflow("key"), 409),
        (Method::DELETE, "/workflows/key", &Value::Null, 400),
    ] {
        assert_eq!(call(&realm, method, path, body).await?.status, status, "{path} {body}");
    }

    assert!(!keyraft.read(&realm.path("/components")).await?.to_string().contains("leavers"));
    assert_eq!(read(&realm, "").await?, before);
    Ok(())
}

#[crate::ci_test]
async fn workflow_follows_renames_and_no_rename_points_it_at_another_role() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-references").await?;
    let definition = |role: &str, client_role: &str, group: &str| {
        let steps = json!([{"uses": "grant-role", "with": {"role": [role, client_role]}}]);
        json!({"name": "w", "on": format!("user-role-revoked({role})"), "if": format!("is-member-of({group})"), "steps": steps})
    };
    let id = realm.create("/workflows", definition("trial", "till/refund", "/staff")).await?;

    for (path, name, status) in [
        ("/roles/trial", "realm-management/realm-admin", 400),
        ("/roles/trial", "guest", 204),
        ("/roles-by-id/refund", "repay", 204),
        ("/groups/staff", "a) or not has-role(b", 204),
    ] {
        assert_eq!(call(&realm, Method::PUT, path, &json!({"name": name})).await?.status, status, "{name}");
    }

    let expected = definition("guest", "till/repay", r"/a\) or not has-role(b");
    assert_eq!(read(&realm, &format!("/{id}?includeId=false")).await?, expected);
    Ok(())
}

#[crate::ci_test]
async fn workflow_is_imported_saved_and_exported_in_keycloaks_form() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("workflow-file", json!({"components": components()})).await?;

    let imported = read(&realm, "/leavers").await?;
    assert!(imported["state"].is_null() && imported["steps"][0]["id"] == "first", "{imported}");
    assert_eq!(call(&realm, Method::PUT, "/workflows/leavers", &imported).await?.status, 204);

    let exported = call(&realm, Method::POST, "/partial-export", &Value::Null).await?.body;
    let has = &exported["components"][WORKFLOW][0];
    let wanted = &components()[WORKFLOW][0];
    assert_eq!(has["config"], wanted["config"]);
    assert_eq!(has["subComponents"][STEP][0]["config"], wanted["subComponents"][STEP][1]["config"]);
    Ok(())
}
