//! The user profile: attributes, validators, attribute groups and the JSON editor.

use anyhow::Result;
use http::Method;
use keyraft_harness::Person;
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const BASE: &str = "settings/user-profile";

#[tokio::test]
async fn attribute_is_created_validated_grouped_moved_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-profile", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let api = realm.path("/users/profile");
    let before = keyraft.read(&api).await?;
    let new = format!("{BASE}/new-attribute");
    let page = format!("{BASE}/attributes/team");

    let groups =
        console.submit(&format!("{BASE}/new-group"), &[("name", MARKUP), ("displayHeader", "Work")]).await?;
    assert_eq!(console.try_submit(&format!("{BASE}/new-group"), &[("name", MARKUP)]).await?.status(), 400);
    for name in ["email", "a b", ".."] {
        assert_eq!(console.try_submit(&new, &[("name", name)]).await?.status(), 400, "{name}");
    }
    let fields = [
        ("name", "team"),
        ("displayName", MARKUP),
        ("group", MARKUP),
        ("multivalued", "true"),
        ("defaultValue", "red"),
        ("annotations", r#"{"rows": 3}"#),
        ("permissions/view", "user"),
        ("selector/scopes", "profile"),
        ("requiredFor", "user"),
        ("required/scopes", "phone"),
    ];
    assert_eq!(console.submit(&new, &fields).await?.last_segment(), "team");

    let add = |id: &str| format!("{page}/validators/{id}/add");
    for (id, fields, at) in [
        ("length", [("config/min", "9"), ("config/max", "2")], "max"),
        ("length", [("config/min", ""), ("config/max", "")], "min"),
        ("pattern", [("config/pattern", "("), ("config/error-message", "")], "pattern"),
    ] {
        let refusal = console.try_submit(&add(id), &fields).await?;
        assert!(refusal.has(&format!("[name='config/{at}'][aria-invalid]")), "{}", refusal.text());
    }
    console.submit(&add("length"), &[("config/min", "2"), ("config/max", "9")]).await?;
    console.submit(&add("options"), &[("config/options", "red\r\nblue")]).await?;
    console
        .submit(&format!("{page}/validators/length"), &[("config/min", ""), ("config/trim-disabled", "true")])
        .await?;
    let list = console.submit(&add("not-blank"), &[]).await?;
    console.follow(&list, "not-blank").await?;
    let question = console.follow(&list, "Remove… not-blank").await?;
    console.post(&question, &[]).await?.ok()?;

    let group = console.follow(&groups, MARKUP).await?;
    let review = console.post(&group, &[("name", "job")]).await?;
    console.post(&review, &[]).await?.ok()?;
    console.submit(&page, &[("defaultValue", "")]).await?;
    let overview = console.submit(&format!("{page}/up"), &[]).await?;
    assert_eq!(overview.texts("tbody th a"), ["username", "email", "firstName", "team", "lastName"]);
    let stored = keyraft.read(&api).await?;
    let expected = json!({
        "name": "team", "displayName": MARKUP, "group": "job", "multivalued": true, "annotations": {"rows": 3},
        "validations": {"length": {"max": "9", "trim-disabled": true}, "options": {"options": ["red", "blue"]}},
        "permissions": {"view": ["user"], "edit": ["admin"]}, "selector": {"scopes": ["profile"]},
        "required": {"roles": ["user"], "scopes": ["phone"]},
    });
    assert_eq!(stored["attributes"][3], expected);
    assert_eq!(stored["groups"][1], json!({"name": "job", "displayHeader": "Work"}));

    console.submit(&format!("{page}/down"), &[]).await?;
    console.submit(&page, &[("requiredFor", "none")]).await?;
    console.submit(&format!("{BASE}/groups/job/delete"), &[]).await?;
    let team = keyraft.read(&api).await?["attributes"][4].clone();
    assert_eq!((&team["name"], team.get("required"), team.get("group")), (&json!("team"), None, None));
    console.open(&format!("{page}/history")).await?;
    console.open(&format!("{BASE}/history")).await?;

    assert_eq!(console.try_submit(&format!("{BASE}/attributes/email/delete"), &[]).await?.status(), 400);
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert_eq!(keyraft.read(&api).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn profile_forms_keep_what_they_do_not_show() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-profile-json", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let api = realm.path("/users/profile");
    let editor = format!("{BASE}/json");
    let policy = format!("{BASE}/unmanaged");
    let mut profile = keyraft.read(&api).await?;
    profile["attributes"][2]["required"] = json!({});
    profile["attributes"][2]["validations"]["length"]["error-message"] = json!(MARKUP);
    for wrong in ["[]", "{", r#"{"atributes": []}"#, r#"{"attributes": []}"#] {
        let refusal = console.try_submit(&editor, &[("profile", wrong)]).await?;
        assert!(refusal.has("[name=profile][aria-invalid]"), "{}", refusal.text());
    }
    console.submit(&editor, &[("profile", &profile.to_string())]).await?;
    assert_eq!(keyraft.read(&api).await?, profile);

    console.submit(&policy, &[("unmanagedAttributePolicy", "ADMIN_EDIT")]).await?;
    console.submit(&format!("{BASE}/attributes/firstName"), &[("displayName", "Given name")]).await?;
    console.submit(&format!("{BASE}/attributes/firstName/validators/length"), &[("config/min", "1")]).await?;
    assert_eq!(keyraft.read(&api).await?["unmanagedAttributePolicy"], "ADMIN_EDIT");
    console.submit(&policy, &[("unmanagedAttributePolicy", "DISABLED")]).await?;
    profile["attributes"][2]["displayName"] = json!("Given name");
    profile["attributes"][2]["validations"]["length"]["min"] = json!("1");
    assert_eq!(keyraft.read(&api).await?, profile);

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["query-users"]).await?).await?;
    assert!(!viewer.open(BASE).await?.has("tbody button"));
    let attribute = viewer.open(&format!("{BASE}/attributes/firstName")).await?;
    assert!(!attribute.has("#submit") && !attribute.text().contains("offline_access"));
    assert_eq!(viewer.post(&attribute, &[("displayName", "Mine")]).await?.status(), 403);

    keyraft.admin(Method::PUT, &api, Some(json!({}))).await?;
    let created = console.submit(&format!("{BASE}/new-attribute"), &[("name", "team")]).await?;
    let overview = console.follow(&created, "User profile").await?;
    assert_eq!(overview.texts("tbody th a"), ["username", "email", "firstName", "lastName", "team"]);
    Ok(())
}

#[crate::ci_test]
async fn unreadable_profile_is_replaced_only_by_the_json_editor() -> Result<()> {
    let keyraft = keyraft().await?;
    let broken = r#"{"attributes": "nope"}"#;
    let component =
        json!({"providerId": "declarative-user-profile", "config": {"kc.user.profile.config": [broken]}});
    let components = json!({"org.keycloak.userprofile.UserProfileProvider": [component]});
    let realm = keyraft.realm("console-profile-defect", json!({"components": components})).await?;
    // No user can be created in such a realm.
    let admin = Person {
        id: String::new(),
        name: "admin".into(),
        password: "admin".into(),
        otp_secret: String::new(),
    };
    let mut console = Console::sign_in(&realm, "master", &admin).await?;

    let refusal = console.try_submit(&format!("{BASE}/new-attribute"), &[("name", "team")]).await?;
    assert!(refusal.status() == 400 && refusal.text().contains("cannot be read"), "{}", refusal.text());
    assert!(console.open(&format!("{BASE}/json")).await?.text().contains(broken));
    console.submit(&format!("{BASE}/json"), &[("profile", "{}")]).await?;
    assert_eq!(keyraft.read(&realm.path("/users/profile")).await?, json!({"groups": []}));
    Ok(())
}
