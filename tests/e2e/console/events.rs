//! The home page, events, sessions and the search.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Person, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator};
use crate::{fresh_keyraft, keyraft};

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Creates a public client with direct grants.
async fn client(realm: &Realm<'_>, client_id: &str) -> Result<String> {
    let client = json!({"clientId": client_id, "enabled": true, "publicClient": true, "directAccessGrantsEnabled": true});
    realm.create("/clients", client).await
}

/// Signs in with a direct grant, and returns the token response.
async fn sign_in(
    realm: &Realm<'_>,
    client: &str,
    (name, password): (&str, &str),
    scope: &str,
) -> Result<Value> {
    let form =
        [("grant_type", "password"), ("client_id", client), ("username", name), ("password", password)];
    let form = [&form[..], &[("scope", scope)]].concat();
    Ok(realm.keyraft().http().post(realm.endpoint("token")).form(&form).send().await?.json().await?)
}

fn credentials(person: &Person) -> (&str, &str) {
    (&person.name, &person.password)
}

/// Signs in to the console of `master` as a new user with the role `admin`.
async fn operator(keyraft: &Keyraft, realm: &Realm<'_>) -> Result<Console> {
    let password = "operator likes long walks";
    let user = json!({"username": "operator", "enabled": true, "credentials": [{"type": "password", "value": password}]});
    keyraft.admin(Method::POST, "/admin/realms/master/users", Some(user)).await?;
    let id = keyraft.read("/admin/realms/master/users?username=operator").await?[0]["id"].clone();
    let role = keyraft.read("/admin/realms/master/roles/admin").await?;
    let mappings = format!("/admin/realms/master/users/{}/role-mappings/realm", text(&id));
    keyraft.admin(Method::POST, &mappings, Some(json!([role]))).await?;
    let person = Person {
        id: text(&id).into(),
        name: "operator".into(),
        password: password.into(),
        otp_secret: String::new(),
    };
    Console::sign_in(realm, "master", &person).await
}

#[crate::ci_test]
async fn home_leads_through_the_first_steps_and_reports_what_needs_attention() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let mut console = operator(&keyraft, &keyraft.realm_to_be("master")).await?;
    let master = console.open("home").await?;
    assert!(master.href("Create a realm").is_ok() && master.text().contains("is a temporary administrator."));

    let realm =
        keyraft.realm("console-home", json!({"verifyEmail": false, "resetPasswordAllowed": true})).await?;
    assert!(console.open("home").await?.href("Create a realm").is_err());
    assert_eq!(
        console.open("find?q=console-ho").await?.texts("#results li"),
        ["console-home-realm Client", "console-home Realm"]
    );
    console.base = console.base.replace("console/master/", "console/console-home/");
    let home = console.open("home").await?;
    assert_eq!(home.texts(".lede"), ["0 sessions are active. 4 things need attention."]);
    assert_eq!(home.texts(".state.off"), ["Add a client."]);
    assert!(home.text().contains("does not store sign-in events") && !home.has(".figures"));

    realm
        .change(json!({"eventsEnabled": true, "adminEventsEnabled": true, "bruteForceProtected": true}))
        .await?;
    let risky =
        json!({"clientId": MARKUP, "enabled": true, "implicitFlowEnabled": true, "redirectUris": ["*"]});
    realm.create("/clients", risky).await?;
    realm
        .create(
            "/clients",
            json!({"clientId": "safe", "redirectUris": ["https://a.test/*"], "webOrigins": ["*"]}),
        )
        .await?;
    let alice = realm.person("alice").await?;
    assert_eq!(console.open("home").await?.texts(".state.off"), ["Make a test sign-in."]);

    for password in [&*alice.password, &alice.password, "wrong"] {
        sign_in(&realm, "admin-cli", ("alice", password), "openid").await?;
    }
    let home = console.open("home").await?;
    let problems = [
        "No email server is configured.".to_owned(),
        format!("The client {MARKUP} allows redirects to any host."),
        format!("The client {MARKUP} allows the implicit flow."),
        "SSL is not required.".to_owned(),
        "\"Forgot password\" can skip a user's second factor.".to_owned(),
        "This realm lacks 9 recommended settings.".to_owned(),
    ];
    assert_eq!(home.texts(".state.care"), problems);
    assert_eq!(home.texts(".lede"), ["2 sessions are active. 6 things need attention."]);
    assert_eq!(home.texts(".figures dd"), ["2", "1", "1"]);
    assert!(home.attributes(".chart", "aria-label")[0].contains("2 succeeded and 1 failed"));
    assert!(home.texts("tbody tr").contains(&"admin-cli2".to_owned()), "{}", home.text());
    assert!(home.text().contains("created the user alice.") && !home.text().contains("Next step"));
    let path = format!("users/{}", alice.id);
    assert!(!home.text().contains(&path) && console.open("events/admin").await?.text().contains(&path));

    let mut lesser =
        Console::as_user(&realm, &administrator(&realm, "lesser", &["query-groups"]).await?).await?;
    let home = lesser.open("home").await?;
    assert_eq!(home.texts("main h2"), ["Latest changes"]);
    assert!(home.text().contains("no recent console change that you may view"), "{}", home.text());
    assert!(!home.text().contains("alice"), "{}", home.text());
    Ok(())
}

#[tokio::test]
async fn events_are_filtered_shown_exported_and_cleared() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings =
        json!({"eventsEnabled": true, "adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = keyraft.realm("console-events", settings).await?;
    let mut console = Console::of(&realm).await?;
    let mut auditor =
        Console::as_user(&realm, &administrator(&realm, "auditor", &["view-events"]).await?).await?;
    let alice = realm.person("alice").await?;
    client(&realm, MARKUP).await?;
    sign_in(&realm, MARKUP, credentials(&alice), "openid").await?;
    sign_in(&realm, MARKUP, ("alice", "wrong"), "openid").await?;
    client(&realm, "=1+1").await?;
    sign_in(&realm, "=1+1", ("nobody", "wrong"), "openid").await?;

    let list = console.open("events?user=alice&order=asc").await?;
    let sentences = [
        format!("alice signed in to {MARKUP}."),
        format!("alice failed to sign in to {MARKUP}. The password or another credential was not accepted."),
    ];
    assert_eq!(list.texts("tbody th"), sentences);
    for (query, rows) in [
        ("user=alice&result=failed", 1),
        ("user=alice&type=LOGIN&from=2020-01-01&to=2999-01-01&ip=127.0.0.1", 1),
        ("user=alice&first=1", 1),
        ("client=%3D1%2B1", 1),
        ("to=2020-01-01", 0),
        ("ip=192.0.2.1", 0),
    ] {
        assert_eq!(console.open(&format!("events?{query}")).await?.texts("tbody tr").len(), rows, "{query}");
    }
    for query in ["?type=NONE", "?from=yesterday", "?first=10000", "?ip=%00", "/admin?operation=NONE"] {
        assert_eq!(console.get(&format!("events{query}")).await?.status(), 400, "{query}");
    }
    assert!(console.follow(&list, "Follow live").await?.has("#content[hx-trigger]"));
    let stored = keyraft.read(&realm.path(&format!("/events?user={}", alice.id))).await?;
    let details = console.open(&format!("events/{}", text(&stored[0]["id"]))).await?;
    assert_eq!(serde_json::from_str::<Value>(&details.texts("pre")[0])?, stored[0]);
    assert_eq!(console.get("events/none").await?.status(), 404);

    // The username is neither shown nor accepted as a filter without the permission to view users.
    let hidden = auditor.open(&format!("events?user={}", alice.id)).await?;
    assert!(hidden.texts("tbody tr").len() == 2 && !hidden.text().contains("alice"), "{}", hidden.text());
    assert!(!auditor.open("events?user=alice").await?.has("tbody tr"));
    assert!(!auditor.open("events/admin").await?.text().contains("alice"));
    assert_eq!(auditor.get("events/clear").await?.status(), 403);

    let failed = console.open("events?result=failed").await?;
    let export = console.follow(&failed, "Export CSV…").await?;
    let call = export.texts("#api-call code").concat();
    let query = call.split_once("/events?").and_then(|(_, rest)| rest.split_once('\'')).context("no call")?.0;
    assert_eq!(
        keyraft.read(&realm.path(&format!("/events?{query}"))).await?.as_array().map(Vec::len),
        Some(2)
    );
    let csv = console.post(&export, &[]).await?.ok()?.0.body;
    assert!(csv.lines().count() == 3 && csv.contains("'=1+1"), "{csv}");

    let role = console.submit("roles/new", &[("name", "editor")]).await?.last_segment();
    let query = format!("user=root&client=security-admin-console&realm={}&operation=CREATE", realm.name());
    let changes = console.open(&format!("events/admin?{query}&resource=REALM_ROLE&path=roles/*")).await?;
    assert_eq!(changes.texts("tbody th"), ["root created the realm role editor. roles/editor"]);
    assert!(changes.href("editor")?.ends_with(&role));
    assert!(!console.open("events/admin?user=root&operation=DELETE").await?.has("tbody tr"));
    let change = keyraft.read(&realm.path("/admin-events")).await?[0].clone();
    assert!(
        console.open(&format!("events/admin/{}", text(&change["id"]))).await?.texts("pre")[0]
            .contains("editor")
    );
    let csv = console.submit(&format!("events/admin/export?{query}"), &[]).await?.0.body;
    assert!(csv.lines().count() == 2 && csv.contains(text(&change["id"])), "{csv}");

    for (path, api) in [("events/clear", "/events"), ("events/admin/clear", "/admin-events")] {
        assert_ne!(keyraft.read(&realm.path(api)).await?, json!([]));
        console.submit(path, &[]).await?;
        assert_eq!(keyraft.read(&realm.path(api)).await?, json!([]));
    }
    Ok(())
}

#[crate::ci_test]
async fn sessions_are_listed_searched_ended_and_revoked() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-sessions", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person("alice").await?;
    let shop = client(&realm, MARKUP).await?;
    let sid = sign_in(&realm, MARKUP, credentials(&alice), "openid").await?["session_state"].clone();
    sign_in(&realm, MARKUP, credentials(&alice), "openid").await?;
    sign_in(&realm, MARKUP, credentials(&alice), "offline_access").await?;
    let count = async |name: &str| -> Result<Value> {
        Ok(keyraft.read(&realm.path(&format!("/clients/{shop}/{name}-count"))).await?["count"].clone())
    };
    assert_eq!((count("session").await?, count("offline-session").await?), (json!(2), json!(1)));

    let of_user = format!("users/{}/sessions", alice.id);
    let of_client = format!("clients/{shop}/sessions");
    for (path, rows) in [
        ("sessions", 3),
        ("sessions?first=2", 1),
        ("sessions?type=offline", 1),
        ("sessions?q=ALICE", 2),
        ("sessions?q=127.0.&client=security-admin-console", 1),
        (format!("sessions?q={}", text(&sid)).as_str(), 1),
        ("sessions?q=nobody", 0),
        ("sessions?client=none", 0),
        ("sessions/clients", 2),
        (of_user.as_str(), 3),
        (of_client.as_str(), 2),
    ] {
        assert_eq!(console.open(path).await?.texts("tbody tr").len(), rows, "{path}");
    }
    assert_eq!(
        console.open("sessions").await?.texts(".lede"),
        ["3 online sessions and 1 offline session are active."]
    );

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    assert!(viewer.open("sessions").await?.href("Sign out… alice").is_err());
    assert!(viewer.open("sessions/revocation").await?.href("Push…").is_err());
    for path in [&*of_user, &of_client, "sessions/sign-out", &format!("sessions/{}/sign-out", text(&sid))] {
        assert_eq!(viewer.get(path).await?.status(), 403, "{path}");
    }

    let offline = console.open(&format!("{of_client}?type=offline")).await?;
    let question = console.follow(&offline, "Sign out… alice").await?;
    assert_eq!(console.post(&question, &[]).await?.ok()?.0.url, offline.0.url);
    console.submit(&format!("sessions/{}/sign-out", text(&sid)), &[]).await?;
    assert_eq!((count("session").await?, count("offline-session").await?), (json!(1), json!(0)));
    assert_eq!(console.get(&format!("sessions/{}/sign-out", text(&sid))).await?.status(), 404);
    console.submit(&format!("{of_user}/sign-out"), &[]).await?;
    assert_eq!(count("session").await?, 0);

    let api = realm.path(&format!("/clients/{shop}"));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let admin_url = json!({"adminUrl": format!("http://{}", listener.local_addr()?)});
    let adapter = axum::Router::new().route("/k_push_not_before", axum::routing::post(async || ()));
    tokio::spawn(axum::serve(listener, adapter).into_future());
    keyraft.admin(Method::PUT, &api, Some(admin_url)).await?;
    let pushed = console.submit("sessions/revocation/push", &[]).await?;
    assert_eq!(pushed.texts("#message"), ["1 admin URL was notified."]);

    realm.change(json!({"notBefore": 7})).await?;
    console.submit("sessions/revocation/clear", &[]).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["notBefore"], 0);
    console.submit("sessions/revocation/revoke", &[]).await?;
    assert!(keyraft.read(&realm.path("")).await?["notBefore"].as_i64() > Some(7));

    // The revocation has ended the console's own session.
    let second = administrator(&realm, "second", &["realm-admin"]).await?;
    let mut console = Console::as_user(&realm, &second).await?;
    let ended = console.submit("sessions/sign-out", &[]).await?.text();
    assert!(ended.contains("You are signed out too.") && ended.contains("1 failed: http://127"), "{ended}");
    assert_eq!(keyraft.read(&realm.path("/client-session-stats")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn search_finds_names_and_ids_that_the_caller_may_view() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = json!({"alias": "zebra-idp", "providerId": "oidc", "enabled": false});
    let settings = json!({
        "eventsEnabled": true, "adminEventsEnabled": true, "organizationsEnabled": true, "identityProviders": [provider],
    });
    let realm = keyraft.realm("console-find", settings).await?;
    let mut console = Console::of(&realm).await?;
    let mut lesser =
        Console::as_user(&realm, &administrator(&realm, "lesser", &["query-users"]).await?).await?;
    let user = realm.person_with("zebra", json!({"firstName": "Zoe", "lastName": "Stripe"})).await?;
    let name = format!("zebra{MARKUP}");
    let shop = client(&realm, &name).await?;
    let mapper =
        json!({"name": "m", "protocol": "openid-connect", "protocolMapper": "oidc-full-name-mapper"});
    let mapper = realm.create(&format!("/clients/{shop}/protocol-mappers/models"), mapper).await?;
    let group = realm.create("/groups", json!({"name": name})).await?;
    let scope =
        realm.create("/client-scopes", json!({"name": "zebra-scope", "protocol": "openid-connect"})).await?;
    let organization =
        realm.create("/organizations", json!({"name": "zebra-org", "domains": [{"name": "z.test"}]})).await?;
    for index in 0..8 {
        realm.create("/roles", json!({"name": format!("zebra{index}")})).await?;
    }
    let sid = sign_in(&realm, &name, credentials(&user), "openid").await?["session_state"].clone();

    let found = console.open("find?q=ZEB").await?;
    let mut kinds = vec!["User", "Client"];
    kinds.extend(["Realm role"; 6]);
    kinds.extend(["Group", "Organization", "Client scope", "Identity provider"]);
    assert_eq!(found.texts("#results .kind"), kinds);
    let first = format!("/users/{}\"><bdi>zebra</bdi></a> <span class=\"kind\">User</span></li>", user.id);
    assert!(
        found.0.body.contains("<ul id=\"results\" class=\"rows\"><li><a href=\"")
            && found.0.body.contains(&first)
    );

    let read = async |path: &str, pointer: &str| -> Result<String> {
        Ok(text(keyraft.read(&realm.path(path)).await?.pointer(pointer).context("no id")?).to_owned())
    };
    for (query, kind) in [
        (user.id.clone(), "User"),
        ("zoe+stri".to_owned(), "User"),
        (shop, "Client"),
        (mapper, "Mapper"),
        (group, "Group"),
        (scope, "Client scope"),
        (organization, "Organization"),
        (text(&sid).to_owned(), "Session"),
        (read("/roles/zebra7", "/id").await?, "Realm role"),
        (read("/client-scopes", "/0/id").await?, "Client scope"),
        (read("/authentication/flows", "/0/id").await?, "Flow"),
        (read("/keys", "/keys/0/kid").await?, "Key"),
        (read("/events", "/0/id").await?, "User event"),
        (read("/admin-events", "/0/id").await?, "Admin event"),
        ("audit".to_owned(), "Page"),
        ("new+role".to_owned(), "Action"),
    ] {
        let path = format!("find?q={query}");
        for (reader, expected) in [(&mut console, &[kind][..]), (&mut lesser, &[])] {
            let mut kinds = reader.open(&path).await?.texts("#results .kind");
            kinds.retain(|kind| kind != "Manual");
            assert_eq!(kinds, expected, "{query}");
        }
    }
    assert_eq!(lesser.open("find?q=zeb").await?.texts("#results"), [""]);
    // A star is no wildcard. The hint of one setting contains it.
    assert_eq!(console.open("find?q=*").await?.texts("#results .kind"), ["Setting"]);
    assert_eq!(console.open("find?q=no-such-name").await?.texts(".lede"), ["Nothing matches."]);
    assert_eq!(console.open("find").await?.texts("#results a")[0], "Home");
    assert_eq!(console.get(&format!("find?q={}", "a".repeat(256))).await?.status(), 400);
    Ok(())
}
