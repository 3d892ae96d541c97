//! Client policies and profiles, registration policies and initial access tokens.

use anyhow::Result;
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const BASE: &str = "settings/client-policies";

#[tokio::test]
async fn policy_and_profile_are_built_from_forms_and_edited_as_json() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-client-policies", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let stored = async |list: &str| {
        anyhow::Ok(keyraft.read(&realm.path(&format!("/client-policies/{list}"))).await?[list].clone())
    };
    console.open(BASE).await?;
    let created = console.submit(&format!("{BASE}/new-profile"), &[("name", MARKUP)]).await?;
    let profile =
        created.0.url.as_str().trim_start_matches(&console.base).trim_end_matches("/executors").to_owned();
    assert_eq!(
        console.try_submit(&format!("{BASE}/new-profile"), &[("name", "fapi-ciba")]).await?.status(),
        409
    );
    console.submit(&format!("{profile}/executors/new/pkce-enforcer"), &[]).await?;
    console.submit(&format!("{profile}/executors/new/auth-flow-enforcer"), &[]).await?;
    console
        .submit(&format!("{profile}/executors/0/pkce-enforcer"), &[("configuration/auto-configure", "true")])
        .await?;
    console.submit(&profile, &[("description", "Mine")]).await?;
    let executors = json!([
        {"executor": "pkce-enforcer", "configuration": {"auto-configure": true}},
        {"executor": "auth-flow-enforcer", "configuration": {}},
    ]);
    assert_eq!(
        stored("profiles").await?,
        json!([{"name": MARKUP, "description": "Mine", "executors": executors}])
    );
    assert_eq!(console.get(&format!("{profile}/executors/1/pkce-enforcer/delete")).await?.status(), 404);
    console.submit(&format!("{profile}/executors/1/auth-flow-enforcer/delete"), &[]).await?;
    assert_eq!(stored("profiles").await?[0]["executors"], json!([executors[0]]));

    let policy = format!("{BASE}/policies/a%2Fb");
    console.submit(&format!("{BASE}/new-policy"), &[("name", "a/b"), ("profiles", MARKUP)]).await?;
    let pairs = r#"[{"key":"tier","value":"gold"}]"#;
    console
        .submit(&format!("{policy}/conditions/new/client-attributes"), &[("configuration/attributes", pairs)])
        .await?;
    console.submit(&policy, &[("enabled", "true")]).await?;
    let saved = stored("policies").await?[0].clone();
    assert_eq!((&saved["enabled"], &saved["profiles"]), (&json!(true), &json!([MARKUP])));
    assert_eq!(saved["conditions"][0]["configuration"]["attributes"], pairs);
    assert_eq!(console.open(&format!("{policy}/history")).await?.texts(".timeline > li").len(), 3);
    console.open(BASE).await?;
    for parts in [format!("{policy}/conditions/new"), format!("{profile}/executors/new")] {
        let choice = console.open(&parts).await?;
        for provider in choice.texts("tbody th") {
            console.follow(&choice, &provider).await?;
        }
    }

    let global = format!("{BASE}/profiles/fapi-1-advanced");
    assert!(!console.open(&format!("{BASE}/profiles")).await?.text().contains("Partly unsupported"));
    let executors = console.open(&format!("{global}/executors")).await?.text();
    assert!(
        executors.contains("holder-of-key-enforcer") && !executors.contains("Not supported"),
        "{executors}"
    );
    assert!(!console.open(&global).await?.has("#submit"));
    assert_eq!(console.get(&format!("{global}/delete")).await?.status(), 403);

    assert_eq!(console.try_submit(&format!("{profile}/delete"), &[]).await?.status(), 400);
    assert_eq!(
        console.try_submit(&format!("{BASE}/policies-json"), &[("policies", "{}")]).await?.status(),
        400
    );
    console.submit(&format!("{BASE}/policies-json"), &[("policies", r#"[{"name": "new"}]"#)]).await?;
    console.submit(&format!("{BASE}/policies/new/delete"), &[]).await?;
    console.submit(&format!("{profile}/delete"), &[]).await?;
    assert_eq!((stored("policies").await?, stored("profiles").await?), (json!([]), json!([])));
    console.submit(&format!("{BASE}/profiles-json"), &[("profiles", r#"[{"name": "p"}]"#)]).await?;
    assert_eq!(stored("profiles").await?[0]["name"], "p");
    Ok(())
}

#[crate::ci_test]
async fn registration_policy_and_initial_access_token_are_created_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-client-registration", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let base = "settings/client-registration";
    let choice = console.open(&format!("{base}/policies/new")).await?;
    for provider in choice.texts("tbody th") {
        console.follow(&choice, &provider).await?;
    }
    let fields =
        [("name", MARKUP), ("subType", "authenticated"), ("config/trusted-hosts", "a.test\r\nb.test")];
    let id = console.submit(&format!("{base}/policies/new/trusted-hosts"), &fields).await?.last_segment();
    console.submit(&format!("{base}/policies/{id}"), &[("config/client-uris-must-match", "")]).await?;
    let stored = keyraft.read(&realm.path(&format!("/components/{id}"))).await?;
    assert_eq!((&stored["name"], &stored["subType"]), (&json!(MARKUP), &json!("authenticated")));
    assert_eq!(stored["config"]["trusted-hosts"], json!(["a.test", "b.test"]));
    assert_eq!(stored["config"]["client-uris-must-match"], json!(["false"]));
    assert!(console.open(base).await?.text().contains(MARKUP));
    console.submit(&format!("{base}/policies/{id}/delete"), &[]).await?;
    assert!(!keyraft.read(&realm.path("/components")).await?.to_string().contains(&id));

    let list = format!("{base}/tokens");
    let api = realm.path("/clients-initial-access");
    console.open(&list).await?;
    let token = console
        .submit(&format!("{list}/new"), &[("count", "3"), ("expiration", "1 hour")])
        .await?
        .texts("pre");
    assert_eq!(token[0].split('.').count(), 3);
    let stored = keyraft.read(&api).await?[0].clone();
    assert_eq!((&stored["count"], &stored["expiration"]), (&json!(3), &json!(3_600)));
    let listed = console.open(&list).await?;
    assert!(listed.text().contains("3 of 3 left") && !listed.0.body.contains(&token[0]));
    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    assert_eq!(viewer.get(&list).await?.status(), 403);
    console.submit(&format!("{list}/{}/delete", stored["id"].as_str().unwrap_or_default()), &[]).await?;
    assert_eq!(keyraft.read(&api).await?, json!([]));
    Ok(())
}
