//! Large request bodies are read only for callers who have the permission, and stay within the node's budget.

#[cfg(target_os = "linux")]
mod worst_shapes;

use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use crate::{
    console::{Console, administrator},
    in_process,
    support::shop::Shop,
};

const MIB: usize = 1 << 20;

/// Creates a realm whose client with the id `api` is a resource server.
async fn realm_with_resource_server(keyraft: &Keyraft) -> Result<Realm<'_>> {
    let realm = keyraft.realm("large", json!({})).await?;
    let api = json!({"id": "api", "clientId": "api", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true});
    realm.create("/clients", api).await?;
    Ok(realm)
}

/// Returns the path of an admin API route in that realm.
fn api_path(realm: &Realm<'_>, route: &str) -> String {
    route.replace('~', &realm.path("")).replace("{client-uuid}", "api")
}

/// Sends the head of a `POST` without its body.
async fn announce(keyraft: &Keyraft, path: &str, token: &str, length: usize) -> Result<TcpStream> {
    let host = keyraft.url().trim_start_matches("http://");
    let mut stream = TcpStream::connect(host).await?;
    let headers = format!("Host: {host}\r\nAuthorization: Bearer {token}\r\nContent-Length: {length}");
    stream.write_all(format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await?;
    Ok(stream)
}

/// Waits for the response's status, for less time than the server waits for a body.
async fn status(mut stream: TcpStream) -> Result<u16> {
    let mut start = [0; "HTTP/1.1 200".len()];
    timeout(Duration::from_secs(20), stream.read_exact(&mut start)).await??;
    Ok(str::from_utf8(&start)?.trim_start_matches("HTTP/1.1 ").parse()?)
}

/// Returns a partial import of one user that has more than `size` bytes.
fn padded_import(username: &str, size: usize) -> Value {
    json!({"users": [{"username": username}], "displayName": "x".repeat(size)})
}

#[crate::ci_test]
async fn large_body_of_a_caller_without_the_permission_is_never_read() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with_resource_server(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let user = realm.person("user").await?;
    let helper = realm.person("helper").await?;
    let viewer = administrator(&realm, "viewer", &["view-clients", "view-users", "view-realm"]).await?;
    Console::of(&realm).await?.submit("help-desk", &[("members", "helper")]).await?;

    for person in [&user, &viewer, &helper] {
        let tokens = shop.sign_in(person).await?;
        for (route, limit) in keyraft_admin::large_bodies() {
            let stream =
                announce(&keyraft, &api_path(&realm, route), tokens.text("access_token")?, limit).await?;

            // With admin permissions on, a caller who may list users may submit bulk actions, which are smaller than imports.
            let expected = if person.id != user.id && route == "~/user-jobs" { 413 } else { 403 };
            assert_eq!(status(stream).await?, expected, "{} at {route}", person.name);
        }
    }
    let account = format!("/realms/{}/account", realm.name());
    assert_eq!(status(announce(&keyraft, &account, "none", MIB).await?).await?, 401);
    Ok(())
}

#[crate::ci_test]
async fn large_bodies_that_do_not_fit_together_take_turns() -> Result<()> {
    let keyraft = in_process(&["--http-body-memory-mib=64"]).await?;
    let realm = keyraft.realm("turns", json!({})).await?;
    let path = realm.path("/partialImport");

    let import = |name| keyraft.admin(Method::POST, &path, Some(padded_import(name, 3 * MIB)));
    try_join_all(["ann", "bob", "eve", "joe"].map(import)).await?;

    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 4);
    Ok(())
}

#[crate::ci_test]
async fn large_body_that_stalls_gives_way_and_delays_no_login() -> Result<()> {
    let keyraft = in_process(&["--http-body-memory-mib=64", "--http-body-timeout=10m"]).await?;
    let realm = keyraft.realm("stalled", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = realm.path("/partialImport");
    let mut stalled = announce(&keyraft, &path, &keyraft.token().await?, 21 * MIB).await?;
    stalled.write_all(&vec![b' '; 20 * MIB]).await?;

    assert_eq!(shop.sign_in(&realm.person("ann").await?).await?.status, 200);
    keyraft.admin(Method::POST, &path, Some(padded_import("bob", 3 * MIB))).await?;

    assert_eq!(status(stalled).await?, 503);
    Ok(())
}

#[crate::ci_test]
async fn import_that_would_repeat_a_long_name_or_list_for_many_entities_is_refused() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("repeats", json!({})).await?;
    let long = "x".repeat(20_000);
    let many = |field: &str| (0..1_000).map(|n| json!({field: n.to_string()})).collect::<Value>();
    let whole = "/admin/realms";
    let partial = realm.path("/partialImport");

    for (path, mut body, cause) in [
        (whole, json!({"groups": [{"name": long, "subGroups": many("name")}]}), "repeats"),
        (&partial, json!({"roles": {"client": {long.clone(): many("name")}}}), "repeats"),
        (
            whole,
            json!({"defaultDefaultClientScopes": vec!["email"; 1_000], "clients": many("clientId")}),
            "repeats",
        ),
        (&partial, json!({"clients": [{"clientId": "a", "id": long}]}), "An id may have"),
    ] {
        body["realm"] = json!("new");
        let request = keyraft.http().post(format!("{}{path}", keyraft.url())).json(&body);
        let reply = crate::support::shop::reply(request.bearer_auth(keyraft.token().await?)).await?;

        assert!(reply.status == 400 && reply.text("errorMessage")?.contains(cause), "{}", reply.body);
    }
    Ok(())
}

#[tokio::test]
async fn import_is_weighed_by_its_entities_and_not_by_its_size() -> Result<()> {
    let keyraft = in_process(&["--http-body-memory-mib=32"]).await?;

    for (list, field, expected) in [("clients", "clientId", 413), ("users", "username", 201)] {
        let entities: Value = (0..3_000).map(|n| json!({field: format!("name{n}")})).collect();
        let request = keyraft.http().post(format!("{}/admin/realms", keyraft.url()));
        let request =
            request.json(&json!({"realm": list, list: entities})).bearer_auth(keyraft.token().await?);

        assert_eq!(request.send().await?.status(), expected, "{list}");
    }
    Ok(())
}

#[crate::ci_test]
async fn largest_user_job_fits_the_budget_of_a_node_with_512_mib() -> Result<()> {
    let keyraft = in_process(&["--http-body-memory-mib=256"]).await?;
    let realm = keyraft.realm("rows", json!({})).await?;
    let row = |n| {
        format!(
            r#"{{"user":{{"username":"user{n}","email":"user{n}@example.com","firstName":"Ann","lastName":"Lee"}}}}"#
        )
    };
    let rows = (0..100_000).map(row).collect::<Vec<_>>().join(",");

    let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/user-jobs")));
    let request = request.bearer_auth(keyraft.token().await?).timeout(Duration::from_mins(3));
    let body = format!(r#"{{"action":{{"type":"import"}},"dryRun":true,"rows":[{rows}]}}"#);
    let job: Value = request.body(body).send().await?.json().await?;

    assert_eq!(job["total"], 100_000, "{job}");
    Ok(())
}
