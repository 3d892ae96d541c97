//! The limits of a resource server and of a resource owner.

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::token_of;
use crate::{
    console::agent::Console,
    in_process,
    support::shop::{Reply, Shop, claims, reply},
    tokens::eligibility::{admin, password_grant},
};

const UMA: (&str, &str) = ("grant_type", "urn:ietf:params:oauth:grant-type:uma-ticket");

/// A resource server and its protection API token.
async fn server<'a>(realm: &'a Realm<'a>, name: &str, settings: Value) -> Result<(Shop<'a>, String)> {
    let client =
        json!({ "id": name, "authorizationServicesEnabled": true, "authorizationSettings": settings });
    let shop = Shop::open_with(realm, name, client).await?;
    let token = shop.token(&[("grant_type", "client_credentials")]).await?.text("access_token")?.to_owned();
    Ok((shop, token))
}

async fn protection(
    realm: &Realm<'_>,
    token: &str,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<Reply> {
    let request =
        realm.keyraft().http().request(method, format!("{}/authz/protection/{path}", realm.issuer()));
    reply(request.bearer_auth(token).json(body)).await
}

async fn decision(realm: &Realm<'_>, token: &str, resource: &str, more: &[(&str, &str)]) -> Result<u16> {
    let form =
        [&[UMA, ("audience", "api"), ("permission", resource), ("response_mode", "decision")], more].concat();
    Ok(reply(realm.keyraft().http().post(realm.endpoint("token")).bearer_auth(token).form(&form))
        .await?
        .status)
}

#[crate::ci_test]
async fn a_resource_is_changed_only_through_its_own_server_and_shown_as_text() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let resource = json!({ "_id": "vault", "name": "<img src=x>" });
    let (_, locked) =
        server(&realm, "api", json!({ "allowRemoteResourceManagement": false, "resources": [resource] }))
            .await?;
    let (_, foreign) = server(&realm, "other", json!({ "allowRemoteResourceManagement": true })).await?;
    let change = json!({ "_id": "vault", "name": "mine" });
    for method in [Method::PUT, Method::DELETE] {
        assert_eq!(
            protection(&realm, &locked, method.clone(), "resource_set/vault", &change).await?.status,
            400
        );
        assert_eq!(
            protection(&realm, &foreign, method.clone(), "resource_set/vault", &change).await?.status,
            404
        );
        assert_eq!(
            admin(&realm, method, "/clients/other/authz/resource-server/resource/vault", change.clone())
                .await?
                .status,
            404
        );
    }
    let page = Console::of(&realm).await?.open("clients/api/authorization/resources").await?;
    assert!(page.text().contains("<img src=x>") && !page.has("img[src=x]"));
    Ok(())
}

#[crate::ci_test]
async fn sharing_one_resource_opens_no_other() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({ "userManagedAccessAllowed": true })).await?;
    let (api, _) = server(
        &realm,
        "api",
        json!({ "allowRemoteResourceManagement": true, "policyEnforcementMode": "PERMISSIVE" }),
    )
    .await?;
    let owner = async |name: &str| {
        let person = realm.person(name).await?;
        admin(
            &realm,
            Method::POST,
            &format!("/users/{}/role-mappings/clients/api", person.id),
            json!([{ "name": "uma_protection" }]),
        )
        .await?;
        anyhow::Ok(password_grant(&api, &person, "openid").await?.text("access_token")?.to_owned())
    };
    let alice = owner("alice").await?;
    let mallory = owner("mallory").await?;
    let eve = token_of(&api, "eve", &[]).await?;
    for (id, owner) in [("shared", &alice), ("alice-diary", &alice), ("bait", &mallory)] {
        let resource = json!({ "_id": id, "name": id, "type": "file", "ownerManagedAccess": true, "resource_scopes": ["read"] });
        assert_eq!(protection(&realm, owner, Method::POST, "resource_set", &resource).await?.status, 201);
    }
    let ticket =
        json!({ "resource": "shared", "scopeName": "read", "requesterName": "mallory", "granted": true });
    assert_eq!(protection(&realm, &alice, Method::POST, "permission/ticket", &ticket).await?.status, 200);
    let mut policy = json!({ "name": "both", "scopes": ["read"], "users": ["mallory"] });
    let made = protection(&realm, &mallory, Method::POST, "uma-policy/bait", &policy).await?;
    policy["resources"] = json!(["bait", "alice-diary"]);
    protection(&realm, &mallory, Method::PUT, &format!("uma-policy/{}", made.text("id")?), &policy).await?;
    policy["name"] = "again".into();
    protection(&realm, &mallory, Method::POST, "uma-policy/bait", &policy).await?;

    assert_eq!(decision(&realm, &mallory, "shared#read", &[]).await?, 200);
    assert_eq!(decision(&realm, &mallory, "alice-diary#read", &[]).await?, 403);
    let listed = protection(&realm, &eve, Method::GET, "permission/ticket", &Value::Null).await?;
    assert!(!listed.body.to_string().contains("shared"), "{}", listed.body);
    Ok(())
}

#[crate::ci_test]
async fn policies_take_group_clock_and_subject_from_the_server() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft
        .realm("advisory", json!({ "groups": [{ "name": "staff" }, { "name": "staff-guests" }] }))
        .await?;
    let permission = |name: &str| {
        let own = json!([name]).to_string();
        json!({ "name": format!("for {name}"), "type": "resource", "config": { "resources": own, "applyPolicies": own } })
    };
    let policies = json!([
        { "name": "group", "type": "group", "config": { "groups": r#"[{"path":"/staff","extendChildren":true}]"# } },
        { "name": "time", "type": "time", "config": { "noa": "2001-01-01 00:00:00" } },
        { "name": "own", "type": "client", "config": { "clients": r#"["api"]"# } },
        permission("group"), permission("time"), permission("own"),
    ]);
    let resources = ["group", "time", "own"].map(|name| json!({ "name": name }));
    let (api, own) = server(&realm, "api", json!({ "resources": resources, "policies": policies })).await?;
    for (group, status) in [("staff", 200), ("staff-guests", 403)] {
        let tokens =
            password_grant(&api, &realm.person_with(group, json!({ "groups": [group] })).await?, "openid")
                .await?;
        assert_eq!(decision(&realm, tokens.text("access_token")?, "group", &[]).await?, status);
    }
    let clock = keyraft_crypto::encoding::base64url(br#"{"kc.time.date_time":["2000-01-01 00:00:00"]}"#);
    let pushed = [("claim_token", &*clock), ("claim_token_format", "urn:ietf:params:oauth:token-type:jwt")];
    assert_eq!(decision(&realm, &own, "time", &pushed).await?, 403);
    let form = [UMA, ("audience", "api"), ("permission", "own")];
    assert_eq!(api.token(&form).await?.status, 200);
    assert_eq!(api.token(&[&form[..], &[("subject_token", &"a".repeat(5_000))]].concat()).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn a_claimed_name_stands_for_no_other_group_of_that_name() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let groups =
        ["staff", "partners"].map(|name| json!({ "name": name, "subGroups": [{ "name": "sales" }] }));
    let realm = keyraft.realm("advisory", json!({ "groups": groups })).await?;
    let policies = json!([
        { "name": "staff", "type": "group", "config": { "groups": r#"[{"path":"/staff/sales"}]"#, "groupsClaim": "teams" } },
        { "name": "read", "type": "resource", "config": { "resources": r#"["leads"]"#, "applyPolicies": r#"["staff"]"# } },
    ]);
    server(&realm, "api", json!({ "resources": [{ "name": "leads" }], "policies": policies })).await?;
    let client = async |name: &str, kind: &str| {
        let config = json!({ "claim.name": "teams", "claim.value": "sales", "full.path": "false", "access.token.claim": "true" });
        let mapper = json!({ "name": "teams", "protocol": "openid-connect", "protocolMapper": kind, "config": config });
        Shop::open_with(&realm, name, json!({ "protocolMappers": [mapper] })).await
    };
    let stored = client("stored", "oidc-group-membership-mapper").await?;
    let fixed = client("fixed", "oidc-hardcoded-claim-mapper").await?;

    for (name, shop, groups, status) in [
        ("alice", &stored, json!(["/staff/sales"]), 200),
        ("bob", &stored, json!(["/partners/sales"]), 403),
        ("carol", &stored, json!(["/partners/sales", "/staff/sales"]), 200),
        ("dave", &fixed, json!([]), 200),
    ] {
        let tokens =
            password_grant(shop, &realm.person_with(name, json!({ "groups": groups })).await?, "openid")
                .await?;
        let token = tokens.text("access_token")?;
        assert!(claims(token)?["teams"].to_string().contains(r#""sales""#), "{name}");
        assert_eq!(decision(&realm, token, "leads", &[]).await?, status, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn an_unverified_token_does_not_decide_who_reads_a_uma_error() -> Result<()> {
    const ORIGIN: &str = "https://app.test";
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    server(&realm, "api", json!({ "policyEnforcementMode": "DISABLED", "resources": [{ "name": "leads" }] }))
        .await?;
    let alice = realm.person("alice").await?;
    let ask = async |token: &str| {
        let request =
            keyraft.http().post(realm.endpoint("token")).header("origin", ORIGIN).bearer_auth(token);
        let answer = request.form(&[UMA, ("audience", "api")]).send().await?;
        let status = answer.status().as_u16();
        let is_readable = answer.headers().contains_key("access-control-allow-origin");
        anyhow::Ok((status, is_readable, answer.text().await?))
    };

    let mut errors = Vec::new();
    for (name, origin, expected) in
        [("allowing", ORIGIN, (200, true)), ("other", "https://other.test", (403, false))]
    {
        let shop = Shop::open_with(&realm, name, json!({ "webOrigins": [origin] })).await?;
        let tokens = password_grant(&shop, &alice, "openid").await?;
        let token = tokens.text("access_token")?;
        let (status, is_readable, body) = ask(token).await?;
        assert_eq!((status, is_readable), expected, "{body}");
        errors.push(ask(&format!("{token}AAAA")).await?);
    }
    assert!(matches!(errors[0].0, 400 | 401), "{errors:?}");
    assert_eq!(errors[0], errors[1]);
    Ok(())
}
