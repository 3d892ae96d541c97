//! Personal API keys.

mod flows;

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, ProxiedBrowser, Realm,
    agent_access::{API_KEYS, create_key, key_form, main_form, shown_key},
    eventually, ready_if,
};
use keyraft_model::user_attribute::OF_EXPORT;
use serde_json::{Value, json};

use super::{assert_read_only, disable_for_a_moment, grant_role, read, realm, revoke_first, scope_of, send};
use crate::{
    admin::user_jobs::column,
    console::{Console, administrator},
    in_process,
    oidc::{
        forward_auth::protect,
        token_exchange::{REFRESH, exchange, service},
    },
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::{Shop, claims},
    tokens::eligibility::put,
};

async fn api<'a>(realm: &'a Realm<'a>, name: &str) -> Result<Shop<'a>> {
    let attributes = json!({API_KEYS: "true", "standard.token.exchange.enabled": "true"});
    Shop::open_with(realm, name, json!({"attributes": attributes})).await
}

#[crate::ci_test]
async fn key_is_shown_once_introspected_listed_and_revoked_by_its_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let orders = api(&realm, "orders").await?;
    let alice = realm.person("alice").await?;
    let key = create_key(&realm, &alice, "orders", &["email"]).await?;

    let seen = orders.post("token/introspect", &[("token", &key)]).await?.body;

    assert!(key.starts_with("krkey_") && key.len() == 49, "{key}");
    assert_eq!([&seen["sub"], &seen["scope"], &seen["email"]], [&alice.id, "email", "alice@example.com"]);
    assert_eq!(seen["given_name"], Value::Null, "the scope profile was not chosen");
    assert!(!api(&realm, "other").await?.is_active(&key).await?);
    assert!(!orders.is_active(&format!("krkey_{}", "a".repeat(43))).await?);
    assert_eq!(orders.userinfo(&key).await?.status, 401);
    eventually(async || {
        let listed = read(&realm, "/agent-access").await?;
        ready_if!(listed[0]["lastUsedAt"].is_i64() && listed[0]["name"] == "script", "{listed}")
    })
    .await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.sign_in_to(&format!("{}/account/api-keys", realm.issuer()), &alice).await?;
    assert!(page.body.contains("script") && !page.body.contains(&key));

    agent.send(&main_form(&page)?).await?;

    assert!(!orders.is_active(&key).await?);
    let events = read(&realm, "/events?type=UPDATE_CREDENTIAL&type=REMOVE_CREDENTIAL").await?;
    assert_eq!(column(&events, "/details/credential_type"), ["api-key"; 2]);
    Ok(())
}

#[crate::ci_test]
async fn key_is_exchanged_for_a_short_token_that_is_no_wider_and_ends_with_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    realm.change(json!({"accessTokenLifespan": 3600})).await?;
    let orders = api(&realm, "orders").await?;
    let alice = administrator(&realm, "alice", &["realm-admin"]).await?;
    let key = create_key(&realm, &alice, "orders", &["email", "phone"]).await?;

    let tokens = exchange(&orders, &key, &[("scope", "email")]).await?;

    let token = tokens.text("access_token")?;
    assert_eq!((scope_of(token)?.as_str(), &tokens.body["expires_in"]), ("email", &json!(300)));
    assert_eq!([&tokens.body["refresh_token"], &claims(token)?["sid"]], [&Value::Null; 2]);
    for more in [("scope", "profile"), ("scope", "offline_access"), REFRESH] {
        assert_eq!(exchange(&orders, &key, &[more]).await?.status, 400, "{more:?}");
    }
    assert_eq!(exchange(&service(&realm, "other", &[]).await?, &key, &[]).await?.status, 403);
    assert_eq!(exchange(&orders, token, &[]).await?.status, 400);
    assert_read_only(&realm, token).await?;

    orders.post("revoke", &[("token", &key)]).await?;

    assert_eq!(exchange(&orders, &key, &[]).await?.status, 400);
    assert_eq!(read(&realm, "/agent-access").await?, json!([]));
    assert!(!orders.is_active(token).await?);
    Ok(())
}

#[crate::ci_test]
async fn key_has_a_role_only_with_the_scope_that_gives_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let wiki = protect(&realm, "wiki", json!({API_KEYS: "true"})).await?;
    protect(&realm, "docs", json!({API_KEYS: "true"})).await?;
    put(&realm, &format!("/clients/{wiki}"), json!({"fullScopeAllowed": false})).await?;
    let scope =
        realm.create("/client-scopes", json!({"name": "write", "protocol": "openid-connect"})).await?;
    send(&realm, Method::PUT, &format!("/clients/{wiki}/optional-client-scopes/{scope}")).await?;
    let alice = realm.person("alice").await?;
    grant_role(&realm, &format!("/client-scopes/{scope}/scope-mappings"), "writer").await?;
    grant_role(&realm, &format!("/users/{}/role-mappings", alice.id), "writer").await?;
    let ask = async |client_id: &str, key: &str| {
        let mut script = ProxiedBrowser::new(&keyraft, realm.name(), client_id, "https://wiki.example");
        script.request("/", &[("authorization", &format!("Bearer {key}"))]).await
    };

    for (scopes, roles) in [(&["write"][..], "writer"), (&[], "")] {
        let key = create_key(&realm, &alice, "wiki", scopes).await?;
        let verdict = ask("wiki", &key).await?;

        assert_eq!([verdict.header("remote-user")?, verdict.header("remote-roles")?], ["alice", roles]);
        assert_eq!(verdict.header("remote-scope")?, scopes.concat());
        assert_eq!(ask("docs", &key).await?.status, 401);
    }
    Ok(())
}

#[tokio::test]
async fn key_ends_for_good_with_every_way_of_offboarding() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let orders = api(&realm, "orders").await?;
    let mut console = Console::of(&realm).await?;
    for way in ["revoke", "console", "disable", "logout", "delete", "expiry"] {
        let person = realm.person(way).await?;
        let user = format!("/users/{}", person.id);
        let key = create_key(&realm, &person, "orders", &[]).await?;
        assert!(orders.is_active(&key).await?, "{way}");

        match way {
            "revoke" => revoke_first(&realm, &person.id).await?,
            "console" => {
                let list = console.open("sessions/agent-access").await?;
                let question = console.follow(&list, "Revoke…").await?;
                console.post(&question, &[]).await?.ok()?;
            }
            "disable" => disable_for_a_moment(&realm, &person.id).await?,
            "logout" => send(&realm, Method::POST, &format!("{user}/logout")).await?,
            "delete" => send(&realm, Method::DELETE, &user).await?,
            _ => keyraft.advance(Duration::from_hours(30 * 24 + 1)).await?,
        }

        assert!(!orders.is_active(&key).await?, "{way}");
    }
    Ok(())
}

#[crate::ci_test]
async fn key_is_created_only_within_the_offer_and_after_a_recent_login_of_the_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    api(&realm, "orders").await?;
    Shop::open(&realm, "closed").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let valid = key_form(&mut agent, &realm, &alice, "orders").await?;
    let long = "x".repeat(81);
    for (name, value) in [
        ("client", "closed"),
        ("days", "91"),
        ("days", "0"),
        ("name", " "),
        ("name", &long),
        ("scope", "offline_access"),
        ("scope", "unknown"),
        ("stateChecker", "forged"),
    ] {
        let mut form = valid.clone();
        form.fields.retain(|(other, _)| other != name);
        form.fields.push((name.to_owned(), value.to_owned()));
        assert_eq!(shown_key(&agent.send(&form).await?), None, "{name}={value}");
    }

    let url = format!("{}{}", keyraft.url(), realm.path(&format!("/users/{}/impersonation", alice.id)));
    let started = keyraft.http().post(url).bearer_auth(keyraft.token().await?).send().await?;
    let mut impersonator = Agent::new(&keyraft);
    for line in started.headers().get_all("set-cookie") {
        let (name, value) =
            line.to_str()?.split(';').next().and_then(|pair| pair.split_once('=')).context("a cookie")?;
        impersonator.plant(valid.action.host_str().unwrap_or_default(), name, value);
    }
    let page = impersonator.open(&format!("{}?client=orders", valid.action)).await?;
    assert!(
        page.body.contains("<body class=\"account\"") && !page.body.contains("create-key"),
        "{}",
        page.body
    );

    keyraft.advance(Duration::from_mins(20)).await?;
    assert!(agent.send(&valid).await?.form()?.has("password"));
    assert_eq!(read(&realm, "/agent-access").await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn key_is_exported_as_a_digest_and_works_after_an_import() -> Result<()> {
    let folder = Folder::new()?;
    let data = folder.path().join("data");
    let file = folder.path().join("export.json");
    let keyraft = crate::support::server::in_process_on(&data, &[]).await?;
    let realm = realm(&keyraft).await?;
    let orders = api(&realm, "orders").await?;
    let key = create_key(&realm, &realm.person("alice").await?, "orders", &[]).await?;

    let mut command = binary();
    command.args(["export", "--realm", realm.name(), "--file"]).arg(&file);
    let (code, said) = ended(command.env("KEYRAFT_DATA_DIR", &data))?;

    assert_eq!(code, Some(0), "{said}");
    let export: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    assert!(!export.to_string().contains(&key[6..]));
    send(&realm, Method::DELETE, "").await?;
    keyraft.admin(Method::POST, "/admin/realms", Some(export)).await?;
    assert!(orders.is_active(&key).await?);
    Ok(())
}

#[crate::ci_test]
async fn keys_of_a_file_are_ignored_if_none_of_its_clients_knows_keys() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let users = json!([{"id": "eve", "username": "eve", "attributes": {"keyraft.api-keys": ["planted"]}}]);

    let realm = keyraft.realm("planted", json!({"users": users})).await?;

    assert_eq!(read(&realm, "/agent-access").await?, json!([]));
    assert!(!read(&realm, "/users/eve").await?.to_string().contains("planted"));
    Ok(())
}

#[crate::ci_test]
async fn key_for_a_client_with_its_own_flow_needs_a_login_to_it_and_not_an_exchange() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let vault = service(&realm, "vault", &[]).await?;
    let flows = read(&realm, "/authentication/flows").await?;
    let flow =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "browser").context("no flow")?;
    let own_flow = json!({"attributes": {API_KEYS: "true"}, "authenticationFlowBindingOverrides": {"browser": flow["id"]}});
    put(&realm, &format!("/clients/{}", vault.uuid), own_flow).await?;
    let front = service(&realm, "front", &["vault"]).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = front.redeem(&front.code(&mut agent, &alice).await?).await?;
    let url = format!("{}/account/api-keys?client=vault", realm.issuer());

    assert_eq!(exchange(&vault, tokens.text("access_token")?, &[REFRESH]).await?.status, 200);

    assert!(agent.open(&url).await?.body.contains("Sign in to this application"));
    vault.code(&mut agent, &alice).await?;
    assert!(agent.open(&url).await?.body.contains("create-key"));
    Ok(())
}

#[crate::ci_test]
async fn user_cannot_write_the_attributes_that_an_import_turns_into_state() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let mut profile = read(&realm, "/users/profile").await?;
    profile["unmanagedAttributePolicy"] = "ENABLED".into();
    put(&realm, "/users/profile", profile).await?;
    let tokens = Shop::open(&realm, "shop").await?.sign_in(&realm.person("alice").await?).await?;

    for (name, status) in OF_EXPORT.map(|name| (name, 400)).into_iter().chain([("hobby", 204)]) {
        let user = json!({"email": "alice@example.com", "firstName": "A", "lastName": "B", "attributes": {name: ["x"]}});
        let request =
            keyraft.http().post(format!("{}/account/", realm.issuer())).header("accept", "application/json");
        assert_eq!(
            request.bearer_auth(tokens.text("access_token")?).json(&user).send().await?.status(),
            status,
            "{name}"
        );
    }
    Ok(())
}
