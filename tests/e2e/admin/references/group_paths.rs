//! Two groups never get the same path, and a path that two imported groups have means neither.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use crate::{
    console::agent::Console,
    in_process,
    tokens::eligibility::{admin, put},
};

#[crate::ci_test]
async fn no_change_gives_two_groups_one_path() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let group = |id: &str, name: &str, below: Value| json!({ "id": id, "name": name, "subGroups": below });
    let leaf = |id: &str, name: &str| group(id, name, json!([]));
    let groups = [
        group("staff", "staff", json!([leaf("night", "night")])),
        leaf("flat", "staff/day"),
        leaf("deep", "staff/shift/early"),
        leaf("day", "day"),
        group("shift", "shift", json!([leaf("early", "early")])),
        group("other", "other", json!([leaf("inner", "staff/night")])),
    ];
    let realm = keyraft.realm("paths", json!({ "organizationsEnabled": true, "groups": groups })).await?;
    let acme = realm.create("/organizations", json!({ "name": "acme" })).await?;
    let of_acme = format!("/organizations/{acme}/groups");
    let team = realm.create(&of_acme, json!({ "name": "team" })).await?;
    realm.create(&of_acme, json!({ "name": "team/red" })).await?;
    let of_team = format!("{of_acme}/{team}/children");
    let partial = |groups: Value| json!({ "ifResourceExists": "OVERWRITE", "groups": groups });
    let pair = json!([{ "name": "a/b", "path": "/a/b" }, { "name": "a", "path": "/a", "subGroups": [{ "name": "b" }] }]);
    let escaped = json!([{ "name": "staff", "path": "/staff", "subGroups": [{ "name": "shift/early", "path": "/staff/shift~/early" }] }]);
    let listing = realm.path("/groups?search=*");
    let before = keyraft.read(&listing).await?;

    for (method, path, body, status) in [
        (Method::POST, "/groups", json!({ "name": "staff/night" }), 409),
        (Method::POST, "/groups/staff/children", json!({ "name": "day" }), 409),
        (Method::POST, "/groups/staff/children", json!({ "name": "shift/early" }), 409),
        (Method::POST, of_team.as_str(), json!({ "name": "red" }), 409),
        // Renames and moves, which also change the paths of subgroups.
        (Method::PUT, "/groups/day", json!({ "name": "staff/night" }), 409),
        (Method::PUT, "/groups/night", json!({ "name": "day" }), 409),
        (Method::PUT, "/groups/shift", json!({ "name": "staff/shift" }), 409),
        (Method::POST, "/groups/staff/children", json!({ "id": "day", "name": "day" }), 409),
        (Method::POST, "/groups/staff/children", json!({ "id": "shift", "name": "shift" }), 409),
        (Method::POST, "/groups", json!({ "id": "inner", "name": "staff/night" }), 409),
        (
            Method::POST,
            "/partialImport",
            partial(json!([{ "name": "staff/night", "path": "/staff/night" }])),
            400,
        ),
        (Method::POST, "/partialImport", partial(pair), 409),
        (Method::POST, "/partialImport", partial(escaped), 409),
    ] {
        let answer = admin(&realm, method, path, body.clone()).await?;

        assert_eq!(answer.status, status, "{path} {body}: {}", answer.body);
        assert_eq!(keyraft.read(&listing).await?, before, "{path} {body}");
    }

    // A slash alone is allowed, and an organization's paths are its own.
    for name in ["staff/evening", "sales/north"] {
        let id = realm.create("/groups", json!({ "name": name })).await?;
        assert_eq!(keyraft.read(&realm.path(&format!("/group-by-path/{name}"))).await?["id"], id);
    }
    realm.create(&of_acme, json!({ "name": "staff/night" })).await?;
    put(&realm, "/groups/shift", json!({ "name": "shift/early" })).await
}

#[crate::ci_test]
async fn of_two_concurrent_groups_with_one_path_one_is_created() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("paths", json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;

    for round in 0..5 {
        let (flat, nested) = tokio::try_join!(
            admin(&realm, Method::POST, "/groups", json!({ "name": format!("staff/{round}") })),
            admin(&realm, Method::POST, "/groups/staff/children", json!({ "name": round.to_string() })),
        )?;

        assert_eq!((flat.status.min(nested.status), flat.status.max(nested.status)), (201, 409));
    }
    Ok(())
}

#[tokio::test]
async fn a_path_of_two_imported_groups_means_neither_until_one_is_renamed() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let groups = json!([
        { "id": "flat", "name": "staff/night" },
        { "name": "staff", "subGroups": [{ "id": "nested", "name": "night" }] },
    ]);
    let realm = keyraft.realm("paths", json!({ "groups": groups })).await?;
    let mut console = Console::of(&realm).await?;
    let user = json!({ "username": "ann", "groups": ["/staff/night"] });
    let workflow = json!({
        "name": "night", "on": "user-group-membership-added(/staff/night)",
        "steps": [{ "uses": "grant-role", "with": { "role": "offline_access" } }],
    });

    assert_eq!(admin(&realm, Method::GET, "/group-by-path/staff/night", Value::Null).await?.status, 409);
    assert_eq!(admin(&realm, Method::POST, "/users", user.clone()).await?.status, 400);
    assert_eq!(admin(&realm, Method::POST, "/partialImport", json!({ "users": [user] })).await?.status, 400);
    assert_eq!(admin(&realm, Method::POST, "/workflows", workflow).await?.status, 201);
    let listing = keyraft.http().get(format!("{}{}", keyraft.url(), realm.path("/workflows")));
    let listing = listing.bearer_auth(keyraft.token().await?).header("accept", "application/json");
    let told = listing.send().await?.text().await?;
    assert!(told.contains("Several groups have the path"), "{told}");
    assert!(console.open("groups").await?.text().contains("gives two groups the same path"));
    put(&realm, "/default-groups/nested", json!({})).await?;
    put(&realm, "", keyraft.read(&realm.path("")).await?).await?;
    assert_eq!(keyraft.read(&realm.path("/default-groups")).await?[0]["id"], "nested");
    put(&realm, "/groups/flat", json!({ "name": "staff/night", "description": "Still editable" })).await?;

    put(&realm, "/groups/flat", json!({ "name": "staff-night" })).await?;

    assert_eq!(keyraft.read(&realm.path("/group-by-path/staff/night")).await?["id"], "nested");
    assert!(!console.open("groups").await?.text().contains("the same path"));
    Ok(())
}
