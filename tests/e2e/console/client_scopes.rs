//! Client scopes, and the mappers of clients and client scopes.

use anyhow::Result;
use http::Method;
use keyraft_harness::hooks::MockHook;
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator};
use crate::keyraft;

fn has_id(list: &Value, id: &str) -> bool {
    list.as_array().is_some_and(|list| list.iter().any(|item| item["id"] == id))
}

#[tokio::test]
async fn client_scope_is_created_edited_assigned_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-scopes", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    assert_eq!(console.try_submit("client-scopes/new", &[("name", "two words")]).await?.status(), 400);
    assert_eq!(console.try_submit("client-scopes/new", &[("name", "profile")]).await?.status(), 409);
    let fields = [("name", "<x-markup>"), ("description", MARKUP)];
    let id = console.submit("client-scopes/new", &fields).await?.last_segment();
    let page = format!("client-scopes/{id}");
    let api = realm.path(&format!("/{page}"));

    keyraft.admin(Method::PUT, &api, Some(json!({"attributes": {"gui.order": "3"}}))).await?;
    console.submit(&page, &[("attributes/include.in.token.scope", "")]).await?;
    let stored = keyraft.read(&api).await?;
    assert_eq!((&stored["protocol"], &stored["description"]), (&json!("openid-connect"), &json!(MARKUP)));
    assert_eq!(stored["attributes"]["include.in.token.scope"], "false");
    assert_eq!(stored["attributes"]["gui.order"], "3");

    for chosen in ["default", "optional", "optional", "none"] {
        console.submit(&format!("{page}/assignment"), &[("type", chosen)]).await?;
        for list in ["default", "optional"] {
            let listed = keyraft.read(&realm.path(&format!("/default-{list}-client-scopes"))).await?;
            assert_eq!(has_id(&listed, &id), list == chosen, "{chosen}");
        }
        let filtered = console.open(&format!("client-scopes?q=markup&assigned={chosen}")).await?;
        assert_eq!(filtered.texts("tbody th"), ["<x-markup>"]);
    }

    let role = keyraft.read(&realm.path("/roles/offline_access")).await?;
    let role = role["id"].as_str().unwrap_or_default();
    console.submit(&format!("{page}/scope/assign"), &[("roles", role)]).await?;
    assert!(has_id(&keyraft.read(&format!("{api}/scope-mappings/realm")).await?, role));
    console.submit(&format!("{page}/scope/remove?id={role}"), &[]).await?;
    assert_eq!(keyraft.read(&format!("{api}/scope-mappings/realm")).await?, json!([]));

    console.open(&format!("{page}/history")).await?;
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert!(!has_id(&keyraft.read(&realm.path("/client-scopes")).await?, &id));
    Ok(())
}

#[crate::ci_test]
async fn mapper_is_added_edited_and_deleted_at_clients_and_scopes() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-mappers", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let client = realm.client("shop", json!({"redirectUris": ["https://shop.test/back"]})).await?;
    let scope =
        realm.create("/client-scopes", json!({"name": "orders", "protocol": "openid-connect"})).await?;
    for owner in [format!("clients/{client}"), format!("client-scopes/{scope}")] {
        let models = realm.path(&format!("/{owner}/protocol-mappers/models"));
        let empty = console.open(&format!("{owner}/mappers")).await?;
        let types = console.follow(&empty, "Add mapper").await?;
        let form = console.follow(&types, "User attribute").await?;
        assert_eq!(console.post(&form, &[("name", MARKUP)]).await?.status(), 400);
        let fields = [("name", MARKUP), ("config/user.attribute", "tier"), ("config/claim.name", MARKUP)];
        let id = console.post(&form, &fields).await?.ok()?.last_segment();
        assert_eq!(console.post(&form, &fields).await?.status(), 409);
        let page = format!("{owner}/mappers/{id}");

        console.submit(&page, &[("config/id.token.claim", "")]).await?;
        let config = keyraft.read(&format!("{models}/{id}")).await?["config"].clone();
        let values = ["id.token.claim", "access.token.claim", "user.attribute"].map(|key| &config[key]);
        assert_eq!(values, [&json!("false"), &json!("true"), &json!("tier")]);
        assert!(console.open(&format!("{owner}/mappers")).await?.text().contains("Runs"));
        console.open(&format!("{page}/history")).await?;
        console.submit(&format!("{page}/delete"), &[]).await?;
        assert_eq!(keyraft.read(&models).await?, json!([]));
    }

    // Every offered type runs with only its required fields filled in.
    MockHook::start().await?.register(&realm, "billing", "claims").await?;
    let base = format!("clients/{client}/mappers");
    let types = console.open(&format!("{base}/new")).await?;
    let audience = console.follow(&types, "Audience").await?;
    assert_eq!(console.post(&audience, &[("name", "none")]).await?.status(), 400);
    for name in types.texts("tbody th") {
        let form = console.follow(&types, &name).await?;
        let keys = form.attributes("#form [required], #form [name$='custom.audience']", "name");
        let value = if name == "Claims hook" { "billing" } else { name.as_str() };
        let fields: Vec<_> = keys.iter().map(|key| (key.as_str(), value)).collect();
        let added = console.post(&form, &fields).await?.ok()?;
        assert!(added.has("#message") && !added.text().contains("does not run"), "{}", added.text());
    }
    let stored = keyraft.read(&realm.path(&format!("/clients/{client}/protocol-mappers/models"))).await?;
    assert_eq!(stored.as_array().map(Vec::len), Some(types.texts("tbody th").len()));
    Ok(())
}

#[crate::ci_test]
async fn imported_mappers_keep_their_effect_and_lesser_roles_are_refused() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-mappers-old", json!({})).await?;
    let script = json!({"name": "script", "protocol": "openid-connect", "protocolMapper": "script-x.js"});
    let scope = json!({"name": "old", "protocol": "openid-connect", "protocolMappers": [script]});
    let scope = format!("client-scopes/{}", realm.create("/client-scopes", scope).await?);
    let models = format!("/{scope}/protocol-mappers/models");
    let config = json!({"id.token.claim": "true", "custom": "kept"});
    let mapper = json!({"name": "name", "protocol": "openid-connect", "protocolMapper": "oidc-full-name-mapper", "config": config});
    let id = realm.create(&models, mapper).await?;
    let manager = administrator(&realm, "manager", &["manage-clients"]).await?;
    let mut console = Console::as_user(&realm, &manager).await?;

    // Userinfo followed the ID token's option, and must not be turned off with it.
    console.submit(&format!("{scope}/mappers/{id}"), &[("config/id.token.claim", "")]).await?;
    let config = keyraft.read(&realm.path(&format!("{models}/{id}"))).await?["config"].clone();
    let values = ["userinfo.token.claim", "access.token.claim", "custom"].map(|key| &config[key]);
    assert_eq!(values, [&json!("true"), &json!("false"), &json!("kept")]);

    let list = console.open(&format!("{scope}/mappers")).await?;
    let script = console.follow(&list, "script").await?;
    assert!(script.text().contains("Keyraft has no mapper of this type.") && !script.has("#submit"));
    let escalation = [("name", "admin"), ("config/role", "realm-management.realm-admin")];
    let new = format!("{scope}/mappers/new?type=oidc-hardcoded-role-mapper");
    assert_eq!(console.try_submit(&new, &escalation).await?.status(), 403);

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-clients"]).await?).await?;
    assert!(viewer.open("client-scopes").await?.href("Create client scope").is_err());
    let shown = viewer.open(&format!("{scope}/mappers/{id}")).await?;
    assert_eq!(viewer.post(&shown, &[("config/id.token.claim", "true")]).await?.status(), 403);
    assert_eq!(viewer.get(&new).await?.status(), 403);
    Ok(())
}
