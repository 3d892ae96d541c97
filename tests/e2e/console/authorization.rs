//! A client's authorization settings, the evaluator, and both versions of admin permissions.

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator, realms::upload};
use crate::keyraft;

/// The client `shop`, with a resource server.
fn shop(settings: &Value) -> Value {
    json!({
        "clientId": "shop", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
        "authorizationSettings": settings,
    })
}

/// Returns the path of a client's Authorization tab, and that of its resource server in the admin API.
async fn paths(realm: &Realm<'_>, client_id: &str) -> Result<(String, String)> {
    let found = realm.keyraft().read(&realm.path(&format!("/clients?clientId={client_id}"))).await?;
    let id = found[0]["id"].as_str().context("no such client")?;
    Ok((format!("clients/{id}/authorization"), realm.path(&format!("/clients/{id}/authz/resource-server"))))
}

/// Returns the names in a list of the admin API.
async fn names(keyraft: &Keyraft, path: &str) -> Result<Vec<String>> {
    let list = keyraft.read(path).await?;
    let names = list.as_array().context("not a list")?.iter().filter_map(|entity| entity["name"].as_str());
    Ok(names.map(str::to_owned).collect())
}

#[crate::ci_test]
async fn resource_server_is_built_explained_exported_and_switched_off() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-authz", json!({})).await?;
    let client = realm.client("shop", json!({})).await?;
    realm.person("alice").await?;
    realm.person("bob").await?;
    let tab = format!("clients/{client}/authorization");
    let api = realm.path(&format!("/clients/{client}"));
    let page = |rest: &str| format!("{tab}/{rest}");
    let server = format!("{api}/authz/resource-server");
    let mut console = Console::of(&realm).await?;
    assert_eq!(console.get(&page("resources")).await?.status(), 404);
    console.submit(&page("enable"), &[]).await?;

    let [scope, resource, policy, permission] =
        ["scope", "resource", "policy", "permission"].map(|kind| format!("{kind} {MARKUP}"));
    console.submit(&page("scopes/new"), &[("name", &scope)]).await?;
    assert_eq!(console.try_submit(&page("scopes/new"), &[("name", &scope)]).await?.status(), 409);
    let fields = [("name", resource.as_str()), ("uris", "/orders/*"), ("scopes", &scope)];
    let resource_id = console.submit(&page("resources/new"), &fields).await?.last_segment();
    console.submit(&page(&format!("resources/{resource_id}")), &[("attributes", "a = 1")]).await?;
    let stored = keyraft.read(&format!("{server}/resource/{resource_id}")).await?;
    assert_eq!((&stored["uris"], &stored["attributes"]), (&json!(["/orders/*"]), &json!({"a": ["1"]})));
    assert_eq!(stored["scopes"][0]["name"], scope);
    let fields = [("name", policy.as_str()), ("users", "alice")];
    let policy_id = console.submit(&page("policies/new/user"), &fields).await?.last_segment();
    let fields =
        [("name", permission.as_str()), ("scopes", &scope), ("resources", &resource), ("policies", &policy)];
    let permission_id = console.submit(&page("permissions/new/scope"), &fields).await?.last_segment();
    let applied = format!("{server}/policy/{permission_id}/associatedPolicies");
    assert_eq!(names(&keyraft, &applied).await?, [policy.as_str()]);

    for (user, verdict) in [("alice", "Granted"), ("bob", "Denied")] {
        let result = console.submit(&page("evaluate"), &[("userId", user), ("resources", &resource)]).await?;
        assert_eq!(result.texts("tbody th a"), [scope.clone(), permission.clone(), policy.clone()]);
        assert_eq!(result.texts("tbody .state"), [verdict; 3], "{}", result.text());
        assert!(result.href(&policy)?.ends_with(&policy_id));
    }
    let unknown = console.try_submit(&page("evaluate"), &[("userId", "carol")]).await?;
    assert_eq!(unknown.texts(".wrong"), ["This realm has no user carol."]);

    let file = console.submit(&page("export"), &[]).await?.0.body;
    let question = console.open(&page(&format!("resources/{resource_id}/delete"))).await?;
    assert!(question.text().contains(&format!("is deleted too: {permission}.")), "{}", question.text());
    console.post(&question, &[]).await?.ok()?;
    assert!(!names(&keyraft, &format!("{server}/permission")).await?.contains(&permission));
    let import = console.open(&page("import")).await?;
    assert_eq!(upload(&keyraft, &console, &import, &[], "[1]").await?.status(), 400);
    assert_eq!(upload(&keyraft, &console, &import, &[], &file).await?.status(), 303);
    assert!(names(&keyraft, &format!("{server}/permission")).await?.contains(&permission));

    console.submit(&page("settings"), &[("policyEnforcementMode", "PERMISSIVE")]).await?;
    assert_eq!(keyraft.read(&server).await?["policyEnforcementMode"], "PERMISSIVE");
    console.submit(&page("disable"), &[]).await?;
    assert_ne!(keyraft.read(&api).await?["authorizationServicesEnabled"], true);
    Ok(())
}

#[crate::ci_test]
async fn each_type_of_policy_is_created_and_survives_an_edit() -> Result<()> {
    let keyraft = keyraft().await?;
    let script = json!({"name": "script", "type": "js", "config": {"code": MARKUP}});
    let settings = json!({
        "roles": {"realm": [{"name": "editor"}]}, "groups": [{"name": "staff"}],
        "clients": [shop(&json!({"policies": [script]}))],
    });
    let realm = keyraft.realm("console-policies", settings).await?;
    let (tab, server) = paths(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let cases = [
        (
            "role",
            [("requiredRoles", "account/view-profile"), ("fetchRoles", "true")],
            "/roles/0/required",
            json!(true),
        ),
        ("group", [("groupTrees", "/staff"), ("logic", "NEGATIVE")], "/groups/0/extendChildren", json!(true)),
        ("client", [("clients", "shop"), ("logic", "NEGATIVE")], "/logic", json!("NEGATIVE")),
        (
            "client-scope",
            [("clientScopes", "email"), ("logic", "POSITIVE")],
            "/clientScopes/0/required",
            json!(false),
        ),
        ("time", [("hour", "9"), ("hourEnd", "17")], "/hourEnd", json!("17")),
        ("regex", [("targetClaim", "email"), ("pattern", ".*@a")], "/pattern", json!(".*@a")),
        (
            "aggregate",
            [("policies", "time"), ("decisionStrategy", "CONSENSUS")],
            "/decisionStrategy",
            json!("CONSENSUS"),
        ),
    ];
    for (kind, [first, second], pointer, expected) in cases {
        let created =
            console.submit(&format!("{tab}/policies/new/{kind}"), &[("name", kind), first, second]).await?;
        assert!(created.form()?.fields.contains(&(first.0.into(), first.1.into())), "{kind} loses {first:?}");
        let api = format!("{server}/policy/{kind}/{}", created.last_segment());
        let mut stored = keyraft.read(&api).await?;
        assert_eq!(stored.pointer(pointer), Some(&expected), "{stored}");
        console
            .submit(&format!("{tab}/policies/{}", created.last_segment()), &[("description", "New")])
            .await?;
        stored["description"] = "New".into();
        assert_eq!(keyraft.read(&api).await?, stored);
    }

    let typo = [("name", "typo"), ("roles", "editor\r\nedtor")];
    let refused = console.try_submit(&format!("{tab}/policies/new/role"), &typo).await?;
    assert_eq!(refused.texts(".wrong"), ["This realm has no role edtor."]);
    let list = console.open(&format!("{tab}/policies")).await?;
    let script = console.follow(&list, "script").await?;
    assert!(script.text().contains("so this policy denies") && !script.has("#form"), "{}", script.text());
    Ok(())
}

#[crate::ci_test]
async fn long_lists_are_paged_and_never_offered_whole() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-resources", json!({})).await?;
    let resource =
        |index| json!({"name": format!("r{index:02}"), "scopes": [{"name": format!("s{index:02}")}]});
    let resources: Value = (0..60).map(resource).collect();
    realm.create("/clients", shop(&json!({"resources": resources}))).await?;
    let (tab, server) = paths(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;

    let first = console.open(&format!("{tab}/resources?q=r")).await?;
    assert_eq!(first.texts("tbody th").len(), 25);
    assert_eq!(console.open(&format!("{tab}/resources?q=R59")).await?.texts("tbody th"), ["r59"]);
    let second = console.follow(&first, "Next").await?;
    assert!(second.texts("tbody th").contains(&"r30".to_owned()), "{}", second.text());

    let form = console.open(&format!("{tab}/permissions/new/scope")).await?;
    assert!(!form.text().contains("r59") && !form.text().contains("s59"));
    let created = console.post(&form, &[("name", "late"), ("scopes", "s58\r\ns59")]).await?.ok()?;
    let mut scopes = names(&keyraft, &format!("{server}/policy/{}/scopes", created.last_segment())).await?;
    scopes.sort();
    assert_eq!(scopes, ["s58", "s59"]);
    Ok(())
}

#[tokio::test]
async fn admin_permission_is_created_and_explained() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-admin-permissions", json!({})).await?;
    let bob = realm.person("bob").await?;
    realm.person("alice").await?;
    let mut console = Console::of(&realm).await?;
    for absent in ["permissions", "users/permissions"] {
        assert_eq!(console.get(absent).await?.status(), 404, "{absent}");
    }
    let switches = [("adminPermissionsEnabled", "true"), ("userManagedAccessAllowed", "true")];
    console.submit("settings", &switches).await?;
    let stored = keyraft.read(&realm.path("")).await?;
    assert_eq!(stored["userManagedAccessAllowed"], true);
    let client = stored["adminPermissionsClient"]["id"].as_str().context("no client")?;

    console.submit("permissions/policies/new/user", &[("name", MARKUP), ("users", "alice")]).await?;
    let mut fields = vec![("name", "Helpdesk"), ("scopes", "view"), ("policies", MARKUP)];
    let forgotten = console.try_submit("permissions/new/Users", &fields).await?;
    assert_eq!(forgotten.texts(".wrong"), ["Name some users, or choose all."]);
    fields.push(("resources", "bob"));
    let id = console.submit("permissions/new/Users", &fields).await?.last_segment();
    let resources = realm.path(&format!("/clients/{client}/authz/resource-server/policy/{id}/resources"));
    assert_eq!(names(&keyraft, &resources).await?, [bob.id.as_str()]);
    assert!(console.open("permissions").await?.href("bob")?.ends_with(&bob.id));

    let question = [("userId", "alice"), ("resourceType", "Users"), ("resource", "bob")];
    let result = console.submit("permissions/evaluate", &question).await?;
    assert_eq!(
        result.texts("tbody tr").into_iter().filter(|row| row.ends_with("Granted")).collect::<Vec<_>>(),
        ["viewGranted"]
    );
    assert!(result.href("Helpdesk")?.ends_with(&id) && result.href(MARKUP).is_ok());

    console.submit(&format!("permissions/{id}"), &[("appliesTo", "all"), ("resources", "")]).await?;
    assert!(console.open("permissions").await?.text().contains("All users"));
    assert!(!names(&keyraft, &resources).await?.contains(&bob.id));

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let shown = viewer.open(&format!("permissions/{id}")).await?;
    assert!(shown.has("[name=name][readonly]") && !shown.has("#submit"));
    assert_eq!(viewer.post(&shown, &[("name", "Mine")]).await?.status(), 403);
    Ok(())
}

#[crate::ci_test]
async fn version_1_has_a_permissions_tab_that_leads_to_each_permission() -> Result<()> {
    let keyraft = crate::in_process(&["--features=admin-fine-grained-authz:v1,token-exchange"]).await?;
    let provider =
        json!({"alias": "partner", "providerId": "github", "config": {"clientId": "a", "clientSecret": "b"}});
    let realm = keyraft.realm("console-v1", json!({"identityProviders": [provider]})).await?;
    let client = realm.client("shop", json!({})).await?;
    let group = realm.create("/groups", json!({"name": "staff"})).await?;
    let mut console = Console::of(&realm).await?;
    let role = console.submit("roles/new", &[("name", "editor")]).await?.last_segment();
    assert!(!console.open("settings").await?.has("[name=adminPermissionsEnabled]"));
    let objects = [
        ("users".to_owned(), "impersonate"),
        (format!("groups/{group}"), "view-members"),
        (format!("roles/{role}"), "map-role"),
        ("identity-providers/partner".to_owned(), "token-exchange"),
        (format!("clients/{client}"), "token-exchange"),
    ];
    for (object, scope) in objects {
        // A client has the link in the second row of its tab "Roles and access".
        let page = if object.starts_with("clients/") { format!("{object}/roles") } else { object.clone() };
        assert!(console.open(&page).await?.href("Permissions")?.ends_with(&format!("{object}/permissions")));
        let tab = console.submit(&format!("{object}/permissions"), &[("enabled", "true")]).await?;
        let permission = console.follow(&tab, scope).await?;
        assert!(
            permission.form()?.fields.contains(&("scopes".into(), scope.into())),
            "{}",
            permission.text()
        );
    }

    let api = realm.path(&format!("/clients/{client}/management/permissions"));
    let id =
        keyraft.read(&api).await?["scopePermissions"]["token-exchange"].as_str().context("no id")?.to_owned();
    let (tab, server) = paths(&realm, "realm-management").await?;
    let policy = [("name", "Shop"), ("clients", "shop")];
    console.submit(&format!("{tab}/policies/new/client"), &policy).await?;
    console.submit(&format!("{tab}/permissions/{id}"), &[("policies", "Shop")]).await?;
    let applied = format!("{server}/policy/{id}/associatedPolicies");
    assert_eq!(names(&keyraft, &applied).await?, ["Shop"]);
    console.submit(&format!("clients/{client}/permissions"), &[("enabled", "")]).await?;
    assert_eq!(keyraft.read(&api).await?["enabled"], false);
    Ok(())
}
