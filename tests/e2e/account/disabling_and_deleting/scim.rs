//! SCIM requests that are refused in part, administrators who leave, and the blocks of others.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Realm, provider::overridden};
use serde_json::{Value, json};

use super::{
    Directory, PASSWORD, Sessions, admin, grant, is_enabled, op, organization_of, read, realm, server,
    set_enabled, user,
};
use crate::{
    admin::user_jobs::column,
    console::Console,
    support::shop::{Shop, reply},
};

fn administrator(name: &str, roles: &[&str]) -> Value {
    overridden(user(name), &json!({"clientRoles": {"realm-management": roles}, "groups": ["/staff"]}))
}

fn with_staff(users: &[Value]) -> Value {
    json!({"users": users, "groups": [{"id": "staff", "name": "staff"}, {"name": "taken"}]})
}

async fn staff(realm: &Realm<'_>) -> Result<Vec<String>> {
    Ok(column(&read(realm, "/groups/staff/members").await?, "/id"))
}

#[crate::ci_test]
async fn deactivation_and_removal_take_effect_when_the_rest_of_a_user_is_refused() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, with_staff(&[user("ann"), user("bob")])).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    for (wrong, status) in [
        (op("Replace", "name.familyName", "Ray (left)"), 400),
        (op("replace", "userName", "bob"), 409),
        (op("replace", "name", "Ann"), 400),
        (op("replace", "emails[", "x"), 400),
        (op("move", "title", "x"), 400),
        (op("add", "groups", "unknown"), 400),
    ] {
        set_enabled(&realm, "ann", true).await?;
        admin(&realm, Method::PUT, "/users/ann/groups/staff", Value::Null).await?;
        let operations = [
            op("add", "title", "Boss"),
            wrong,
            op("Replace", "active", "False"),
            op("remove", "groups", "staff"),
        ];

        let refused = directory.patch("Users/ann", &operations).await?;

        assert!(
            refused.status == status && refused.text("detail")?.contains("deactivated nonetheless"),
            "{refused:?}"
        );
        let ann = directory.send(Method::GET, "Users/ann", Value::Null).await?.body;
        assert!(ann["active"] == false && ann["title"].is_null(), "{ann}");
        assert!(staff(&realm).await?.is_empty(), "{refused:?}");
    }
    // The body describes another user.
    let misdirected = json!({"id": "ann", "userName": "ann", "active": false});
    assert_eq!(directory.send(Method::PUT, "Users/bob", misdirected).await?.status, 400);
    assert!(is_enabled(&realm, "bob").await?);
    Ok(())
}

#[crate::ci_test]
async fn unchanged_values_are_not_validated() -> Result<()> {
    let keyraft = server().await?;
    let imported =
        overridden(user("old"), &json!({"username": "old.o'neil", "lastName": "Ray (Contractor)"}));
    let realm = realm(&keyraft, json!({"users": [imported]})).await?;
    let directory = Directory::connect(&realm, json!({})).await?;

    assert_eq!(directory.patch("Users/old", &[op("add", "externalId", "1")]).await?.status, 200);
    let whole =
        json!({"userName": "old.o'neil", "name": {"familyName": "Ray (Contractor)"}, "externalId": "2"});
    assert_eq!(directory.send(Method::PUT, "Users/old", whole).await?.body["externalId"], "2");
    assert_eq!(
        directory.patch("Users/old", &[op("replace", "name.familyName", "Ray (x)")]).await?.status,
        400
    );
    let disabled = overridden(read(&realm, "/users/old").await?, &json!({"enabled": false}));
    admin(&realm, Method::PUT, "/users/old", disabled).await?;
    set_enabled(&realm, "old", false).await
}

#[crate::ci_test]
async fn removal_takes_effect_when_the_rest_of_a_group_is_refused() -> Result<()> {
    let keyraft = server().await?;
    let mut outside = administrator("outside", &["view-users"]);
    outside["groups"] = json!([]);
    let users = [user("ann"), user("bob"), administrator("desk", &["view-users"]), outside];
    let realm = realm(&keyraft, with_staff(&users)).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let removal = || op("remove", "members", "ann");
    for (operations, status, stays) in [
        ([op("add", "members", vec!["bob", "deleted"]), removal()], 400, false),
        ([op("add", "members", "outside"), removal()], 403, false),
        ([op("remove", "members", "desk"), removal()], 403, false),
        ([op("replace", "displayName", "taken"), removal()], 409, false),
        ([op("add", "members[", "x"), removal()], 400, false),
        ([op("replace", "members", "deleted"), op("add", "members", "bob")], 400, false),
        ([removal(), op("add", "members", vec!["ann", "deleted"])], 400, true),
        (
            [op("remove", "members", json!([{"display": "no"}, "ann"])), op("add", "members", "bob")],
            400,
            false,
        ),
        // The part that cannot be read names who stays.
        ([op("remove", "members", Value::Null), op("add", "members", json!(["ann", {}]))], 400, true),
    ] {
        admin(&realm, Method::PUT, "/users/ann/groups/staff", Value::Null).await?;

        assert_eq!(directory.patch("Groups/staff", &operations).await?.status, status, "{operations:?}");

        assert_eq!(
            staff(&realm).await?,
            if stays { vec!["ann", "desk"] } else { vec!["desk"] },
            "{operations:?}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn administrator_who_leaves_is_signed_out_and_named_on_the_home_page() -> Result<()> {
    let keyraft = server().await?;
    let users = [administrator("desk", &["query-groups"]), administrator("boss", &["realm-admin"])];
    let realm = realm(&keyraft, with_staff(&users)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let mut console = Console::of(&realm).await?;

    for (id, outlasts_repeat, remedy) in [("desk", false, "disable"), ("boss", true, "keep")] {
        let first = Sessions::start(&shop, id, PASSWORD).await?;
        assert_eq!(directory.set_active(id, false).await?, 403);
        assert_eq!(first.alive(&shop).await?, [false; 2]);
        let second = Sessions::start(&shop, id, PASSWORD).await?;
        assert_eq!(directory.delete(id).await?, 403);
        assert_eq!(second.alive(&shop).await?, [outlasts_repeat; 2]);

        let warning = format!("could not deactivate the administrator {id}");
        assert!(console.open("").await?.text().contains(&warning));
        console.submit(&format!("users/{id}/{remedy}"), &[]).await?;
        assert!(!console.open("").await?.text().contains(&warning));
        assert_eq!(is_enabled(&realm, id).await?, remedy == "keep");
    }
    Ok(())
}

#[crate::ci_test]
async fn token_with_the_option_only_takes_access_from_administrators_and_spares_the_last() -> Result<()> {
    let keyraft = server().await?;
    let users = [
        administrator("desk", &["manage-users", "manage-realm"]),
        administrator("one", &["realm-admin"]),
        administrator("two", &["realm-admin"]),
    ];
    let realm = realm(&keyraft, with_staff(&users)).await?;
    let option = json!({"name": "HR", "mayDeactivateAdministrators": true});
    let tokens = grant(&Shop::open(&realm, "shop").await?, "desk", PASSWORD, "openid").await?;
    for (body, status) in [(&json!({"name": "HR"}), 201), (&option, 403)] {
        let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/scim-tokens")));
        assert_eq!(reply(request.bearer_auth(tokens.text("access_token")?).json(body)).await?.status, status);
    }
    let directory = Directory::connect(&realm, option).await?;

    assert_eq!(directory.patch("Groups/staff", &[op("replace", "members", "two")]).await?.status, 200);
    assert_eq!(directory.patch("Groups/staff", &[op("add", "members", "one")]).await?.status, 403);
    assert_eq!(staff(&realm).await?, ["two"]);
    let whole = json!({"userName": "one", "active": false});
    assert_eq!(directory.send(Method::PUT, "Users/one", whole).await?.body["active"], false);
    assert_eq!(directory.set_active("one", true).await?, 403);
    let takeover = [op("replace", "emails", "new@example.com"), op("replace", "active", false)];
    assert_eq!(directory.patch("Users/one", &takeover).await?.status, 403);
    assert_eq!(read(&realm, "/users/one").await?["email"], "one@example.com");
    assert_eq!(directory.delete("desk").await?, 403);
    assert_eq!(directory.set_active("two", false).await?, 403);
    for (id, enabled) in [("desk", false), ("one", false), ("two", true)] {
        assert_eq!(is_enabled(&realm, id).await?, enabled, "{id}");
    }
    Ok(())
}

#[crate::ci_test]
async fn reported_leaver_cannot_dismiss_the_report() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, with_staff(&[administrator("desk", &["manage-users"])])).await?;
    Directory::connect(&realm, json!({})).await?.set_active("desk", false).await?;
    let tokens = grant(&Shop::open(&realm, "shop").await?, "desk", PASSWORD, "openid").await?;

    for (mark, status) in [("", 403), ("true", 204)] {
        let mut own = read(&realm, "/users/desk").await?;
        own["attributes"]["keyraft.scim.offboardingRefused"] = json!([mark]);
        let request = keyraft.http().put(format!("{}{}", keyraft.url(), realm.path("/users/desk")));
        assert_eq!(reply(request.bearer_auth(tokens.text("access_token")?).json(&own)).await?.status, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn group_that_a_workflow_names_is_replaced_and_emptied_around_an_administrator() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, with_staff(&[user("ann"), administrator("desk", &["query-groups"])])).await?;
    let steps = [json!({"uses": "join-group", "after": "30d", "with": {"group": "/taken"}})];
    realm
        .create(
            "/workflows",
            json!({"name": "left", "on": "user-group-membership-removed(/staff)", "steps": steps}),
        )
        .await?;
    let directory = Directory::connect(&realm, json!({"mayDeactivateAdministrators": true})).await?;

    assert_eq!(directory.patch("Groups/staff", &[op("replace", "members", "ann")]).await?.status, 200);
    assert_eq!(staff(&realm).await?, ["ann", "desk"]);
    let refused = directory.send(Method::DELETE, "Groups/staff", Value::Null).await?;
    assert!(refused.text("detail")?.ends_with("nonetheless: 1."), "{refused:?}");
    assert_eq!(staff(&realm).await?, ["desk"]);
    Ok(())
}

#[tokio::test]
async fn administrator_leaves_a_watched_group_if_its_workflows_only_take_access_away() -> Result<()> {
    let keyraft = server().await?;
    let realm = realm(&keyraft, with_staff(&[administrator("desk", &["query-groups"])])).await?;
    let plain = Directory::connect(&realm, json!({})).await?;
    let directory = Directory::connect(&realm, json!({"mayDeactivateAdministrators": true})).await?;
    let left = "user-group-membership-removed(/staff)";
    let takes = json!([{"uses": "disable-user", "after": "30d"}]);
    let gives = json!([{"uses": "grant-role", "after": "30d", "with": {"role": "offline_access"}}]);
    let leaves = json!([{"uses": "leave-group", "after": "30d", "with": {"group": "/taken"}}]);
    let removal = [op("remove", "members", "desk")];

    for (workflows, status) in [
        (vec![json!({"on": left, "steps": takes})], 200),
        (vec![json!({"on": "user-group-membership-removed", "steps": leaves})], 200),
        (vec![json!({"on": "user-group-membership-added(/staff)", "steps": gives})], 200),
        (vec![json!({"on": left, "steps": gives})], 403),
        (vec![json!({"on": "user-created", "if": "not is-member-of(/staff)", "steps": gives})], 403),
        (vec![json!({"on": "user-created", "if": "is-member-of(/staff)", "steps": takes})], 403),
        (
            vec![json!({"on": "user-created", "concurrency": {"cancel-in-progress": left}, "steps": takes})],
            403,
        ),
        (
            vec![
                json!({"on": left, "steps": leaves}),
                json!({"on": "user-group-membership-removed(/taken)", "steps": gives}),
            ],
            403,
        ),
    ] {
        admin(&realm, Method::PUT, "/users/desk/groups/staff", Value::Null).await?;
        let mut ids = Vec::new();
        for (name, workflow) in ["first", "second"].into_iter().zip(&workflows) {
            ids.push(realm.create("/workflows", overridden(json!({"name": name}), workflow)).await?);
        }

        assert_eq!(plain.patch("Groups/staff", &removal).await?.status, 403, "{workflows:?}");
        assert_eq!(directory.patch("Groups/staff", &removal).await?.status, status, "{workflows:?}");

        assert_eq!(staff(&realm).await?.is_empty(), status == 200, "{workflows:?}");
        for id in ids {
            admin(&realm, Method::DELETE, &format!("/workflows/{id}"), Value::Null).await?;
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn organization_cannot_free_the_names_of_a_member_whom_the_operator_blocked() -> Result<()> {
    let keyraft = server().await?;
    let settings = json!({"users": [user("ann")], "organizationsEnabled": true, "organizations": [organization_of("ann")]});
    let realm = realm(&keyraft, settings).await?;
    let customer = Directory::connect(&realm, json!({"organizationId": "ann"})).await?;
    let team = customer.send(Method::POST, "Groups", json!({"displayName": "team"})).await?;
    let team = team.text("id")?;
    customer.set_active("ann", false).await?;
    let own_block = [op("replace", "userName", "anna"), op("add", "externalId", "1")];
    assert_eq!(customer.patch("Users/ann", &own_block).await?.status, 200);
    set_enabled(&realm, "ann", false).await?;

    for rename in [
        op("replace", "userName", "gone"),
        op("replace", "emails", "gone@ann.test"),
        op("remove", "emails", Value::Null),
        op("replace", "externalId", "2"),
        op("remove", "externalId", Value::Null),
    ] {
        let harmless =
            [op("add", "groups", team), op("add", "title", "Boss"), op("replace", "active", false)];
        assert_eq!(customer.patch("Users/ann", &harmless).await?.status, 200);

        let refused = customer.patch("Users/ann", &[rename, op("remove", "groups", team)]).await?;

        let detail = refused.text("detail")?;
        assert!(refused.status == 400 && detail.contains("blocked outside"), "{refused:?}");
        assert!(detail.ends_with("nonetheless: 1."), "{detail}");
    }
    assert_eq!(customer.send(Method::POST, "Users", json!({"userName": "anna"})).await?.status, 409);
    let directory = Directory::connect(&realm, json!({})).await?;
    assert_eq!(directory.patch("Users/ann", &[op("replace", "userName", "gone")]).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn scim_lifts_only_its_own_block_or_one_without_a_record() -> Result<()> {
    let keyraft = server().await?;
    let restored = json!({"enabled": false, "attributes": {"keyraft.disabled-by": ["administrator"]}});
    let users = [
        user("ann"),
        overridden(user("old"), &json!({"enabled": false})),
        overridden(user("restored"), &restored),
    ];
    let settings =
        json!({"users": users, "organizationsEnabled": true, "organizations": [organization_of("ann")]});
    let realm = realm(&keyraft, settings).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let customer = Directory::connect(&realm, json!({"organizationId": "ann"})).await?;

    for (id, lifts) in [("old", true), ("restored", false)] {
        directory.set_active(id, true).await?;
        assert_eq!(is_enabled(&realm, id).await?, lifts, "{id}");
    }
    // Saving a disabled user leaves the block with its holder.
    customer.set_active("ann", false).await?;
    admin(&realm, Method::PUT, "/users/ann", read(&realm, "/users/ann").await?).await?;
    customer.set_active("ann", true).await?;
    assert!(is_enabled(&realm, "ann").await?);

    customer.set_active("ann", false).await?;
    set_enabled(&realm, "ann", false).await?;
    for client in [&customer, &directory] {
        for active in [true, false, true] {
            assert_eq!(client.set_active("ann", active).await?, 200);
            assert!(!is_enabled(&realm, "ann").await?);
        }
    }
    assert_eq!([customer.delete("ann").await?, directory.delete("ann").await?], [409, 204]);
    Ok(())
}
