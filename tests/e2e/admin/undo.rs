//! Undoing a mistake: the values before a change, the earlier flow, and a deleted client.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use crate::{
    admin::{user_jobs::column, webhooks::call},
    console::{Console, administrator},
    in_process,
    support::shop::{SECRET, Shop, claims},
    tokens::eligibility::{CHEAP_HASH, password_grant},
};

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

async fn write(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<()> {
    realm
        .keyraft()
        .admin(method, &realm.path(path), Some(body).filter(|body| !body.is_null()))
        .await
        .map(drop)
}

#[tokio::test]
async fn api_change_shows_before_and_after_without_secrets_to_those_who_may_view() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({"adminEventsEnabled": true, "roles": {"realm": [{"name": "old"}]}});
    let realm = keyraft.realm("undo", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let client = format!("/clients/{}", shop.uuid);
    let mut console = Console::of(&realm).await?;
    let mut auditor =
        Console::as_user(&realm, &administrator(&realm, "auditor", &["view-events"]).await?).await?;
    let smtp = json!({"smtpServer": {"host": "127.0.0.1", "from": "a@example.com", "auth": "true", "user": "u", "password": "hunter2"}});

    for (method, path, body, expected) in [
        (Method::PUT, "", json!({"accessTokenLifespan": 77}), &["300", "77"][..]),
        (Method::PUT, "", smtp, &["127.0.0.1", "a@example.com", "true", "u", "A new value"]),
        (Method::PUT, &client, json!({"consentRequired": true}), &["false", "true"]),
        (Method::PUT, "/roles/old", json!({"name": "new"}), &["old", "new"]),
        (Method::DELETE, &client, Value::Null, &["shop", "A secret value"]),
    ] {
        write(&realm, method.clone(), path, body).await?;
        let event = format!("events/admin/{}", column(&read(&realm, "/admin-events?max=1").await?, "/id")[0]);
        let page = console.open(&event).await?;
        let shown = page.texts(".changes :is(del, ins)");
        assert!(expected.iter().all(|line| shown.iter().any(|own| own == line)), "{path}: {shown:?}");
        assert!(method == Method::DELETE || shown.len() == expected.len(), "{path}: {shown:?}");
        assert!(!page.0.body.contains("hunter2") && !page.0.body.contains(SECRET));
        assert!(!auditor.open(&event).await?.has(".changes"));
    }

    assert!(console.open("settings/history").await?.texts(".timeline ins").contains(&"77".to_owned()));
    Ok(())
}

#[crate::ci_test]
async fn binding_names_the_lost_steps_and_is_reverted() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("undo", json!({})).await?;
    let flow = json!({"alias": "bare", "providerId": "basic-flow", "topLevel": true});
    let id = realm.create("/authentication/flows", flow).await?;
    let step = json!({"provider": "auth-username-password-form"});
    write(&realm, Method::POST, "/authentication/flows/bare/executions/execution", step).await?;
    let mut console = Console::of(&realm).await?;

    let dialog = console.open(&format!("authentication/bindings/browserFlow/{id}")).await?;
    let lost =
        dialog.texts("strong").into_iter().find(|text| text.starts_with("browser has steps that bare lacks"));
    let lost = lost.with_context(|| dialog.text())?;
    assert!(
        lost.contains("OTP Form") && lost.contains("Organization") && !lost.contains("Kerberos"),
        "{lost}"
    );
    console.post(&dialog, &[]).await?.ok()?;
    assert_eq!(read(&realm, "").await?["browserFlow"], "bare");

    let history = console.open("authentication/history").await?;
    assert_eq!(history.texts(".timeline :is(del, ins)"), ["browser", "bare"]);
    let revert = console.follow(&history, "Revert…").await?;
    console.post(&revert, &[]).await?.ok()?;
    assert_eq!(read(&realm, "").await?["browserFlow"], "browser");
    Ok(())
}

#[crate::ci_test]
async fn deleted_client_is_restored_with_its_roles_and_without_its_tokens() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm =
        keyraft.realm("undo", json!({"passwordPolicy": CHEAP_HASH, "adminEventsEnabled": true})).await?;
    let resources = json!({"resources": [{"name": "till"}], "policies": [{"name": "nobody", "type": "user", "config": {"users": "[]"}}]});
    let more = json!({"authorizationServicesEnabled": true, "authorizationSettings": resources});
    let shop = Shop::open_with(&realm, "shop", more).await?;
    let client = format!("/clients/{}", shop.uuid);
    write(&realm, Method::POST, &format!("{client}/roles"), json!({"name": "clerk"})).await?;
    let clerk = json!([read(&realm, &format!("{client}/roles/clerk")).await?]);
    let alice = realm.person("alice").await?;
    let gone = realm.person("gone").await?;
    let group = realm.create("/groups", json!({"name": "staff"})).await?;
    let of_group = format!("/groups/{group}/role-mappings/clients/{}", shop.uuid);
    let dates = format!("/users/{}/end-dates", alice.id);
    write(
        &realm,
        Method::POST,
        &dates,
        json!({"client": "shop", "role": "clerk", "until": "2099-01-01T00:00:00Z"}),
    )
    .await?;
    write(
        &realm,
        Method::POST,
        &format!("/users/{}/role-mappings/clients/{}", gone.id, shop.uuid),
        clerk.clone(),
    )
    .await?;
    write(&realm, Method::POST, &of_group, clerk.clone()).await?;
    write(&realm, Method::POST, "/roles/offline_access/composites", clerk).await?;
    let state = async || {
        let mut stored = read(&realm, &client).await?;
        stored["notBefore"].take();
        let mut state = vec![stored, read(&realm, &dates).await?, read(&realm, &of_group).await?];
        for path in ["/roles", "/service-account-user", "/authz/resource-server/settings"] {
            state.push(read(&realm, &format!("{client}{path}")).await?);
        }
        state.push(read(&realm, "/roles/offline_access/composites").await?);
        anyhow::Ok(state)
    };
    let before = state().await?;
    let of_user = password_grant(&shop, &alice, "offline_access").await?;
    let of_service = shop.token(&[("grant_type", "client_credentials")]).await?;
    let mut console = Console::of(&realm).await?;
    console.submit(&format!("{}/delete", &client[1..]), &[]).await?;
    write(&realm, Method::DELETE, &format!("/users/{}", gone.id), Value::Null).await?;

    let list = console.open("clients/deleted").await?;
    assert!(list.text().contains("shop"));
    let page = console.submit(&format!("clients/deleted/{}/restore", shop.uuid), &[]).await?;

    assert!(page.text().contains("The client shop is restored."), "{}", page.text());
    assert_eq!(state().await?, before);
    assert_eq!(shop.refresh(of_user.text("refresh_token")?).await?.status, 400);
    assert!(!shop.is_active(of_service.text("access_token")?).await?);
    let new = password_grant(&shop, &alice, "openid").await?;
    assert!(shop.is_active(new.text("access_token")?).await?);
    assert_eq!(claims(new.text("access_token")?)?["resource_access"]["shop"]["roles"], json!(["clerk"]));
    assert_eq!(read(&realm, "/deleted-clients").await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn restoring_needs_a_free_name_and_leaves_a_client_with_a_lost_rule_disabled() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("undo", json!({"groups": [{"id": "staff", "name": "staff"}]})).await?;
    let attributes =
        json!({"keyraft.second-factor.required": "listed", "keyraft.second-factor.groups": "/staff"});
    let old = realm.client("shop", json!({"attributes": attributes})).await?;
    write(&realm, Method::DELETE, &format!("/clients/{old}"), Value::Null).await?;
    write(&realm, Method::PUT, "/groups/staff", json!({"name": "employees"})).await?;
    let new = realm.client("shop", json!({})).await?;
    let restore = async |id: &str| {
        call(&realm, Method::POST, &format!("/deleted-clients/{id}/restore"), &Value::Null).await
    };

    assert_eq!(restore(&old).await?.status, 409);
    write(&realm, Method::DELETE, &format!("/clients/{new}"), Value::Null).await?;
    write(&realm, Method::DELETE, &format!("/deleted-clients/{new}"), Value::Null).await?;
    assert_eq!(restore(&new).await?.status, 404);
    let restored = restore(&old).await?;

    assert!(restored.body["warnings"][0].to_string().contains("It stays disabled"), "{}", restored.body);
    assert_eq!(read(&realm, &format!("/clients/{old}")).await?["enabled"], false);
    Ok(())
}

#[crate::ci_test]
async fn restored_client_stays_disabled_if_a_name_in_its_rules_means_another_user_or_group() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings =
        json!({"groups": [{"id": "staff", "name": "staff"}], "users": [{"id": "boss", "username": "boss"}]});
    let realm = keyraft.realm("undo", settings).await?;
    let policies =
        json!({"policies": [{"name": "boss", "type": "user", "config": {"users": r#"["boss"]"#}}]});
    let with_policy = json!({
        "authorizationServicesEnabled": true, "serviceAccountsEnabled": true, "publicClient": false,
        "authorizationSettings": policies,
    });
    let with_list = json!({"attributes": {keyraft_model::client_attribute::ACCESS_GROUPS: "/staff"}});
    let clients = [realm.client("till", with_policy).await?, realm.client("wiki", with_list).await?];
    for id in &clients {
        write(&realm, Method::DELETE, &format!("/clients/{id}"), Value::Null).await?;
    }
    for (kind, id, same_name) in
        [("users", "boss", json!({"username": "boss"})), ("groups", "staff", json!({"name": "staff"}))]
    {
        write(&realm, Method::DELETE, &format!("/{kind}/{id}"), Value::Null).await?;
        realm.create(&format!("/{kind}"), same_name).await?;
    }

    for id in &clients {
        let restored =
            call(&realm, Method::POST, &format!("/deleted-clients/{id}/restore"), &Value::Null).await?;

        assert!(restored.body["warnings"].to_string().contains("It stays disabled"), "{}", restored.body);
        assert_eq!(read(&realm, &format!("/clients/{id}")).await?["enabled"], false);
    }
    Ok(())
}

#[crate::ci_test]
async fn limited_administrator_cannot_replace_the_copy_of_a_deleted_client() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm =
        keyraft.realm("undo-copy", json!({"clients": [{"id": "kept", "clientId": "original"}]})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens =
        password_grant(&shop, &administrator(&realm, "clerk", &["manage-clients"]).await?, "openid").await?;
    write(&realm, Method::DELETE, "/clients/kept", Value::Null).await?;

    for (method, path, body, status) in [
        (Method::POST, "/clients", json!({"id": "kept", "clientId": "forged"}), 201),
        (Method::DELETE, "/clients/kept", Value::Null, 204),
    ] {
        let answer =
            crate::tokens::eligibility::call(&realm, tokens.text("access_token")?, method, path, body)
                .await?;
        assert_eq!(answer.status, status);
    }

    assert_eq!(column(&read(&realm, "/deleted-clients").await?, "/clientId"), ["original"]);
    Ok(())
}
