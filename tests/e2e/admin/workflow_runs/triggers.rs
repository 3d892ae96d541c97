//! Nobody borrows the permissions of a workflow's author by triggering it.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{Firm, later, names, server};
use crate::{
    admin::{authorization::delegation::Policies, webhooks::call},
    console::{Console, administrator},
};

const WAIVER: &str = "keyraft.lends-admin-access";
const JOINS_STAFF: &str = "user-group-membership-added(/staff)";
const IN_IT: &str = "has-user-attribute(keyraft.scim.department:IT)";

fn promotion() -> Value {
    json!([{"uses": "join-group", "with": {"group": "admins"}}])
}

fn department(name: &str) -> Value {
    json!({"attributes": {"keyraft.scim.department": [name]}})
}

/// Returns the token of an administrator who manages users and identity providers.
async fn manager(firm: &Firm<'_>) -> Result<String> {
    let person = administrator(&firm.0, "manager", &["manage-users", "manage-identity-providers"]).await?;
    let password = ("password", person.password.as_str());
    firm.token(&[("grant_type", "password"), ("client_id", "admin-cli"), ("username", "manager"), password])
        .await
}

async fn expect(firm: &Firm<'_>, token: &str, cases: &[(&str, Value, u16)]) -> Result<()> {
    for (request, body, status) in cases {
        assert_eq!(firm.try_as(token, request, body).await?, *status, "{request} {body}");
    }
    Ok(())
}

async fn until_promoted(firm: &Firm<'_>, user: &str) -> Result<()> {
    firm.until(&format!("/users/{user}/groups"), |groups| names(groups).contains(&"admins")).await.map(drop)
}

#[crate::ci_test]
async fn meeting_the_condition_of_a_promotion_needs_the_access_that_it_gives() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-promotion").await?;
    let condition = format!("{IN_IT} and not is-member-of(/staff)");
    firm.define("w", json!({"on": "user-authenticated", "if": condition, "steps": promotion()})).await?;
    firm.send(Method::PATCH, "/users/ada", department("IT")).await?;
    let mapper = |attribute: &str| {
        json!({"name": attribute, "identityProviderAlias": "corp", "identityProviderMapper": "hardcoded-attribute-idp-mapper",
            "config": {"attribute": attribute, "attribute.value": "IT"}})
    };
    let password = json!({"type": "password", "value": "mine"});

    let cases = [
        ("PATCH /users/bob", department("IT"), 403),
        ("PATCH /users/bob", department("Sales"), 204),
        ("POST /users", json!({"username": "puppet", "attributes": department("IT")["attributes"]}), 403),
        ("DELETE /users/bob/groups/ops", json!({}), 403),
        ("POST /groups", json!({"id": "ops", "name": "ops"}), 403),
        ("POST /identity-provider/instances/corp/mappers", mapper("keyraft.scim.department"), 403),
        ("POST /identity-provider/instances/corp/mappers", mapper("site"), 201),
        // Ada is no administrator yet, but her next sign-in makes her one.
        ("PUT /users/ada/reset-password", password.clone(), 403),
        ("PUT /users/bob/reset-password", password, 204),
    ];
    expect(&firm, &manager(&firm).await?, &cases).await?;

    firm.sign_in("ada").await?;
    until_promoted(&firm, "ada").await
}

#[crate::ci_test]
async fn user_is_protected_while_their_run_has_a_promotion_ahead() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-pending").await?;
    let promote = json!({"uses": "join-group", "after": "1d", "with": {"group": "admins"}});
    let leave = json!({"uses": "leave-group", "with": {"group": "staff"}});
    firm.define("w", json!({"on": JOINS_STAFF, "steps": [leave, promote]})).await?;
    firm.define("manual", json!({"steps": [{"uses": "notify-user", "after": "1d"}, promote]})).await?;
    firm.join("ada", "staff").await?;
    firm.until("/users/ada/groups", |groups| names(groups).is_empty()).await?;
    firm.activate("manual", "USERS/bob").await?;

    let password = json!({"type": "password", "value": "mine"});
    let cases = [
        ("PUT /users/ada/reset-password", password.clone(), 403),
        ("PUT /users/bob/reset-password", password.clone(), 403),
        ("PUT /users/cyd/reset-password", password, 204),
    ];
    expect(&firm, &manager(&firm).await?, &cases).await
}

#[crate::ci_test]
async fn scim_tokens_trigger_no_promotion() -> Result<()> {
    const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-scim").await?;
    firm.0.change(json!({"scimApiEnabled": true, "organizationsEnabled": true})).await?;
    let acme =
        firm.0.create("/organizations", json!({"name": "acme", "domains": [{"name": "acme.test"}]})).await?;
    firm.define("a", json!({"on": "user-created", "if": IN_IT, "steps": promotion()})).await?;
    firm.define("b", json!({"on": JOINS_STAFF, "steps": promotion()})).await?;
    let add = json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
        "Operations": [{"op": "add", "path": "members", "value": [{"value": "bob"}]}],
    });

    for (name, organization, joining) in [("realm", None, 403), ("customer", Some(&acme), 404)] {
        let input = json!({"name": name, "organizationId": organization});
        let issued = call(&firm.0, Method::POST, "/scim-tokens", &input).await?.body;
        let user = |department: &str| {
            json!({"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User", ENTERPRISE], "userName": name,
                ENTERPRISE: {"department": department}})
        };
        let cases = [
            ("POST /scim/v2/Users", user("IT"), 403),
            ("POST /scim/v2/Users", user("Sales"), 201),
            ("PATCH /scim/v2/Groups/staff", add.clone(), joining),
        ];
        expect(&firm, issued["token"].as_str().context("no token")?, &cases).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn promotion_that_anybody_could_trigger_is_skipped_unless_the_guard_is_waived() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-open").await?;
    let mut profile = firm.read("/users/profile").await?;
    profile["unmanagedAttributePolicy"] = "ENABLED".into();
    firm.send(Method::PUT, "/users/profile", profile).await?;
    let conditions = [
        "",
        "not is-member-of(/staff)",
        "has-role(offline_access)",
        "has-role(gold) or has-user-attribute(lastName)",
        "has-user-attribute(team:IT)",
        "has-identity-provider-link(corp)",
    ];
    let steps = json!([promotion()[0], {"uses": "grant-role", "with": {"role": "trial"}}]);
    for (at, condition) in conditions.into_iter().enumerate() {
        firm.define(&format!("w{at}"), json!({"on": "user-created", "if": condition, "steps": steps}))
            .await?;
        assert!(firm.state(&format!("w{at}")).await?.contains("Anybody could trigger"), "{condition}");
    }

    let dan = firm.0.person("dan").await?.id;
    firm.until(&format!("/users/{dan}/role-mappings/realm"), |roles| names(roles).contains(&"trial")).await?;
    firm.until_in(&dan, &[]).await?;
    assert_eq!(firm.read(&format!("/users/{dan}/groups")).await?, json!([]));

    firm.perform("on-request", "USERS/ada", promotion()).await?;
    until_promoted(&firm, "ada").await?;
    firm.define("waived", json!({"on": "user-created", WAIVER: true, "steps": promotion()})).await?;
    firm.save("waived", true).await?;
    assert!(firm.state("waived").await?.contains(r#""warnings":["Whoever"#));
    until_promoted(&firm, &firm.0.person("eve").await?.id).await
}

#[crate::ci_test]
async fn stored_promotion_keeps_working_until_the_home_page_guards_it() -> Result<()> {
    const WARNING: &str = "The workflow w lends admin access.";
    let keyraft = server().await?;
    let step = json!({"providerId": "join-group", "config": {"group": ["admins"]}});
    let firm = Firm::with_stored(&keyraft, "workflow-stored", json!({"on": [JOINS_STAFF]}), step).await?;
    let token = manager(&firm).await?;
    let mut console = Console::of(&firm.0).await?;
    firm.save("w", true).await?;

    expect(&firm, &token, &[("PUT /users/ada/groups/staff", json!({}), 204)]).await?;
    until_promoted(&firm, "ada").await?;
    assert!(console.open("home").await?.text().contains(WARNING));

    console.submit("workflows/w/guard", &[]).await?;
    firm.save("w", true).await?;
    expect(&firm, &token, &[("PUT /users/bob/groups/staff", json!({}), 403)]).await?;
    assert!(!console.open("home").await?.text().contains(WARNING));

    let waived = json!({"name": "w", "on": JOINS_STAFF, WAIVER: true, "steps": promotion()}).to_string();
    console.submit("workflows/w/definition", &[("definition", &waived)]).await?;
    assert!(console.open("home").await?.text().contains(WARNING));
    expect(&firm, &token, &[("PUT /users/bob/groups/staff", json!({}), 204)]).await
}

#[tokio::test]
async fn fine_grained_permission_counts_as_admin_access_and_a_held_role_does_not() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-delegated").await?;
    let token = manager(&firm).await?;
    let steps = json!([{"uses": "grant-role", "with": {"role": ["gold", "realm-management/manage-users"]}}]);
    firm.define("w", json!({"on": JOINS_STAFF, "steps": steps})).await?;
    expect(&firm, &token, &[("PUT /users/ada/groups/staff", json!({}), 204)]).await?;

    firm.0.change(json!({"adminPermissionsEnabled": true})).await?;
    let policies = Policies::of(&firm.0).await?;
    policies.add("policy/role", json!({"name": "gold", "roles": [{"id": "gold"}]})).await?;
    policies.apply("gold", "Users", &[], "impersonate").await?;

    expect(&firm, &token, &[("PUT /users/bob/groups/staff", json!({}), 403)]).await
}

#[crate::ci_test]
async fn limited_administrator_neither_aims_a_workflow_at_a_stronger_user_nor_stops_it() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-leavers").await?;
    let emergency = firm.0.create("/groups", json!({"name": "emergency"})).await?;
    let workflow = json!({
        "on": JOINS_STAFF, "concurrency": {"cancel-in-progress": "user-role-granted(gold)"}, WAIVER: true,
        "if": format!("not (is-member-of(/emergency) or {IN_IT} or has-identity-provider-link(corp))"),
        "steps": later("delete-user"),
    });
    firm.define("w", workflow).await?;
    firm.join("ada", "admins").await?;
    let token = manager(&firm).await?;

    for (user, status) in [("ada", 403), ("bob", 204)] {
        for (request, body, status) in [
            (format!("PUT /users/{user}/groups/staff"), json!({}), status),
            (format!("DELETE /users/{user}/groups/{emergency}"), json!({}), status),
            (format!("PATCH /users/{user}"), department("Sales"), 204),
            (format!("PATCH /users/{user}"), department("IT"), status),
            (format!("POST /users/{user}/role-mappings/realm"), json!([{"name": "gold"}]), status),
            (format!("POST /users/{user}/role-mappings/realm"), json!([{"name": "trial"}]), 204),
        ] {
            expect(&firm, &token, &[(&request, body, status)]).await?;
        }
    }
    let exemption = format!("DELETE /groups/{emergency}");
    let cases = [
        (exemption.as_str(), json!({}), 400),
        ("DELETE /groups/staff", json!({}), 400),
        ("DELETE /identity-provider/instances/corp", json!({}), 403),
        ("PUT /users/ada/groups/ops", json!({}), 204),
    ];
    expect(&firm, &token, &cases).await?;

    firm.define("any", json!({"on": "user-group-membership-removed", "steps": later("delete-user")})).await?;
    expect(&firm, &token, &[("DELETE /users/ada/groups/ops", json!({}), 403)]).await
}

#[crate::ci_test]
async fn limited_administrator_sends_a_stronger_user_no_invitation_through_a_workflow() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-invite-guard").await?;
    firm.define("w", json!({"on": JOINS_STAFF, "steps": later("invite-user")})).await?;
    firm.join("ada", "admins").await?;

    let cases =
        [("PUT /users/ada/groups/staff", json!({}), 403), ("PUT /users/bob/groups/staff", json!({}), 204)];
    expect(&firm, &manager(&firm).await?, &cases).await
}
