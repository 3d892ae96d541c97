//! The UMA grant, permission tickets and RPTs.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Reply, Shop, claims, reply},
    tokens::dpop::Holder,
};

pub(crate) const GRANT: &str = "urn:ietf:params:oauth:grant-type:uma-ticket";

/// Requests and their outcomes. `$name` stands for a value of [`values`]; `bearer` becomes the header.
const CASES: &str = "
bearer=$alice&audience=api => report#view status#
bearer=$bob&audience=api => 403 not_authorized
bearer=$alice&audience=api&permission=report#edit => 403 not_authorized
bearer=$alice&audience=api&permission=report#edit&permission=report#view => report#view
bearer=$alice&audience=api&permission=#view => report#view
bearer=$alice&audience=api&permission=report&permission=status&response_permissions_limit=1 => report#view
bearer=$alice&audience=api&permission=status&response_include_resource_name=false => #
bearer=$alice&audience=api&permission=nothing => 400 Resource with id [nothing] does not exist.
bearer=$alice&audience=api&permission=report#fly => 400 One of the given scopes [fly] is invalid
bearer=$alice&audience=api&permission=/status&permission_resource_format=uri => status#
bearer=$alice&audience=api&permission=/reports/7&permission_resource_format=uri => 400 Resource with uri [/reports/7] does not exist.
bearer=$alice&audience=api&permission=/reports/7#view&permission_resource_format=uri&permission_resource_matching_uri=true => report#view
bearer=$alice&audience=web => 400 Client does not support permissions
bearer=$alice => 400 You must provide the issuedFor
$web&audience=api => status#
client_id=app&audience=api => 401 Public client not allowed to retrieve service account
$web&audience=api&subject_token=$alice => report#view status#
$web&audience=api&subject_token=$bob => 403 not_authorized
$web&audience=api&claim_token=$id_token => report#view status#
client_id=api&client_secret=secret&audience=api&claim_token=$id_token => 400 Token issued to a different client
$web&audience=api&permission=ledger&$acme => ledger#
$web&audience=api&permission=ledger&$other => 403 not_authorized
bearer=$bob&audience=api&permission=ledger&$acme => 403 Public clients are not allowed to send claims
bearer=$bob&ticket=$ticket => ledger#
bearer=$bob&ticket=$ticket&$other => ledger#
bearer=$ticket&audience=api => 400 Invalid bearer token
bearer=$id_token&audience=api => 400 Invalid bearer token
bearer=$refresh_token&audience=api => 400 Invalid bearer token
$web&audience=api&subject_token=$ticket => 400 Invalid identity
$web&audience=api&subject_token=$id_token => 400 Invalid identity
bearer=$alice&audience=api&rpt=x => 403 RPT signature is invalid
bearer=$alice&ticket=x => 403 Ticket verification failed
";

/// Requests that Keycloak grants or answers with 500.
const STRICTER_CASES: &str = "
bearer=$alice&audience=api&permission=ledger&permission_resource_format=x => 400 permission_resource_format must be id or uri
bearer=$alice&audience=api&response_permissions_limit=x => 400 response_permissions_limit must be an integer
bearer=$alice&audience=api&permission=# => 400 Invalid permission
bearer=$alice&audience=api&audience=web => 400 duplicated parameter
bearer=$alice&ticket=$refresh_token => 403 Ticket verification failed
bearer=$alice&ticket=$alice => 403 Ticket verification failed
bearer=$alice&audience=api&rpt=$ticket => 403 RPT signature is invalid
$web&audience=api&claim_token=$ticket => 400 Invalid signature
$web&audience=api&claim_token=$refresh_token => 400 Invalid signature
client_id=app&ticket=$ticket&claim_token=$id_token => 403 Public clients are not allowed to send claims
";

/// Creates a realm with the resource server `api`, the clients `app` and `web`, and the users alice and bob.
pub(crate) async fn realm<'a>(keyraft: &'a Keyraft, name: &str) -> Result<Realm<'a>> {
    let mut settings: Value = serde_json::from_str(include_str!("../../../clients/uma/realm.json"))?;
    settings["passwordPolicy"] = json!("hashAlgorithm(pbkdf2-sha256) and hashIterations(1)");
    keyraft.realm(name, settings).await
}

/// Posts a form that is written without escapes.
async fn post(realm: &Realm<'_>, endpoint: &str, form: &str) -> Result<Reply> {
    let pairs = form.split('&').filter_map(|pair| pair.split_once('='));
    let (bearer, form): (Vec<_>, Vec<_>) = pairs.partition(|(name, _)| *name == "bearer");
    let mut request = realm.keyraft().http().post(realm.endpoint(endpoint)).form(&form);
    for (_, token) in bearer {
        request = request.bearer_auth(token);
    }
    reply(request).await
}

pub(crate) async fn ask(realm: &Realm<'_>, form: &str) -> Result<Reply> {
    post(realm, "token", &format!("grant_type={GRANT}&{form}")).await
}

pub(crate) async fn sign_in(realm: &Realm<'_>, client: &str, user: &str, scope: &str) -> Result<Reply> {
    let login = format!("grant_type=password&username={user}&password=walks&scope={scope}");
    post(realm, "token", &format!("{login}&client_id={client}&client_secret=secret")).await
}

async fn access_token(realm: &Realm<'_>, client: &str, user: &str) -> Result<String> {
    Ok(sign_in(realm, client, user, "openid").await?.text("access_token")?.to_owned())
}

/// Calls the protection API as the resource server.
async fn protection(realm: &Realm<'_>, method: Method, path: &str, body: Option<Value>) -> Result<Reply> {
    let own =
        post(realm, "token", "grant_type=client_credentials&client_id=api&client_secret=secret").await?;
    let url = format!("{}/authz/protection/{path}", realm.issuer());
    let mut request = realm.keyraft().http().request(method, url).bearer_auth(own.text("access_token")?);
    if let Some(body) = body {
        request = request.json(&body);
    }
    reply(request).await
}

async fn ticket(realm: &Realm<'_>, entry: Value) -> Result<String> {
    let created = protection(realm, Method::POST, "permission", Some(json!([entry]))).await?;
    Ok(created.text("ticket")?.to_owned())
}

async fn introspect(realm: &Realm<'_>, client: &str, token: &str) -> Result<Value> {
    let form = format!(
        "client_id={client}&client_secret=secret&token_type_hint=requesting_party_token&token={token}"
    );
    Ok(post(realm, "token/introspect", &form).await?.body)
}

/// Returns permissions as sorted `name#scopes`.
fn names(permissions: &Value) -> String {
    let name = |one: &Value| {
        let scopes: Vec<_> =
            one["scopes"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        format!("{}#{}", one["rsname"].as_str().unwrap_or_default(), scopes.join(","))
    };
    let mut names: Vec<_> = permissions.as_array().into_iter().flatten().map(name).collect();
    names.sort();
    names.join(" ")
}

fn names_in(tokens: &Reply) -> Result<String> {
    Ok(names(&claims(tokens.text("access_token")?)?["authorization"]["permissions"]))
}

/// Returns the granted permissions, or the status and description of the error.
async fn outcome(realm: &Realm<'_>, form: &str) -> Result<String> {
    let reply = ask(realm, &format!("{form}&response_mode=permissions")).await?;
    if reply.status == 200 {
        return Ok(names(&reply.body));
    }
    Ok(format!("{} {}", reply.status, reply.text("error_description")?))
}

/// Returns the values of the cases' placeholders.
async fn values(realm: &Realm<'_>) -> Result<Vec<(&'static str, String)>> {
    let web = sign_in(realm, "web", "alice", "openid").await?;
    let pushed =
        |token: &str| format!("claim_token_format=urn:ietf:params:oauth:token-type:jwt&claim_token={token}");
    Ok(vec![
        ("$alice", access_token(realm, "app", "alice").await?),
        ("$bob", access_token(realm, "app", "bob").await?),
        ("$id_token", web.text("id_token")?.to_owned()),
        ("$refresh_token", web.text("refresh_token")?.to_owned()),
        ("$web", "client_id=web&client_secret=secret".to_owned()),
        (
            "$ticket",
            ticket(realm, json!({ "resource_id": "ledger", "claims": { "company": "acme" } })).await?,
        ),
        // `{"company":["acme"]}` and `{"company":["other"]}`.
        ("$acme", pushed("eyJjb21wYW55IjpbImFjbWUiXX0=")),
        ("$other", pushed("eyJjb21wYW55IjpbIm90aGVyIl19")),
    ])
}

#[crate::ci_test]
async fn uma_grant_decides_for_every_kind_of_caller_and_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm(&keyraft, "uma-decisions").await?;
    let values = values(&realm).await?;
    let fill =
        |form: &str| values.iter().fold(form.to_owned(), |form, (name, value)| form.replace(name, value));

    let mut wrong = Vec::new();
    let cases = CASES.lines().chain(STRICTER_CASES.lines().filter(|_| keyraft.is_own()));
    for (form, expected) in cases.filter_map(|line| line.split_once(" => ")) {
        let found = outcome(&realm, &fill(form)).await?;
        if found != expected {
            wrong.push(format!("{form}: {found}"));
        }
    }

    assert!(wrong.is_empty(), "{wrong:#?}");
    let decision = ask(&realm, &fill("bearer=$alice&audience=api&response_mode=decision")).await?;
    assert_eq!(decision.body, json!({ "result": true }));
    let refresh = fill("grant_type=refresh_token&client_id=api&client_secret=secret&refresh_token=$ticket");
    assert_eq!(post(&realm, "token", &refresh).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(introspect(&realm, "api", &fill("$ticket")).await?, json!({ "active": false }));
    Ok(())
}

#[crate::ci_test]
async fn rpt_is_upgraded_refreshed_and_introspected_until_its_session_ends() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm(&keyraft, "uma-rpt").await?;
    let session = sign_in(&realm, "app", "alice", "openid").await?;
    let alice = format!("bearer={}&audience=api", session.text("access_token")?);

    let first = ask(&realm, &format!("{alice}&permission=report#view")).await?;
    let rpt = first.text("access_token")?;
    let second = ask(&realm, &format!("{alice}&permission=status&rpt={rpt}")).await?;
    let refresh = format!("client_id=app&refresh_token={}", second.text("refresh_token")?);
    let refreshed = post(&realm, "token", &format!("grant_type=refresh_token&{refresh}")).await?;

    let token = claims(rpt)?;
    let seen = introspect(&realm, "api", rpt).await?;
    assert_eq!([&token["aud"], &token["azp"]], ["api", "app"]);
    assert_eq!(token["sid"], session.body["session_state"]);
    assert_eq!([&first.body["upgraded"], &second.body["upgraded"]], [false, true]);
    assert_eq!([names_in(&second)?, names_in(&refreshed)?], ["report#view status#"; 2]);
    assert_eq!(claims(refreshed.text("id_token")?)?["sid"], token["sid"]);
    assert_eq!(names(&seen["permissions"]), "report#view");
    assert_eq!(seen["permissions"][0]["resource_scopes"], json!(["view"]));
    assert_eq!(introspect(&realm, "web", rpt).await?, json!({ "active": false }));

    post(&realm, "logout", &refresh).await?;

    assert_eq!(introspect(&realm, "api", rpt).await?, json!({ "active": false }));
    assert_eq!(outcome(&realm, &alice).await?, "400 Invalid bearer token");
    if keyraft.is_own() {
        let again = access_token(&realm, "app", "alice").await?;
        let third = ask(&realm, &format!("bearer={again}&audience=api&permission=status&rpt={rpt}")).await?;
        assert_eq!((names_in(&third)?.as_str(), &third.body["upgraded"]), ("status#", &json!(false)));
    }
    Ok(())
}

#[crate::ci_test]
async fn rpt_is_not_refreshed_once_a_permission_is_withdrawn() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = realm(&keyraft, "uma-withdrawn").await?;
    let token = access_token(&realm, "app", "alice").await?;
    let refresh = async |tokens: &Reply| {
        let form =
            format!("grant_type=refresh_token&client_id=app&refresh_token={}", tokens.text("refresh_token")?);
        post(&realm, "token", &form).await
    };
    let first =
        refresh(&ask(&realm, &format!("bearer={token}&audience=api&permission=report#view")).await?).await?;
    assert_eq!(names_in(&refresh(&first).await?)?, "report#view");

    let api = keyraft.read(&realm.path("/clients?clientId=api")).await?;
    let policies = realm
        .path(&format!("/clients/{}/authz/resource-server/policy", api[0]["id"].as_str().context("no id")?));
    for permission in
        keyraft.read(&format!("{policies}?permission=true")).await?.as_array().context("no list")?
    {
        keyraft
            .admin(
                Method::DELETE,
                &format!("{policies}/{}", permission["id"].as_str().context("no id")?),
                None,
            )
            .await?;
    }

    assert_eq!(refresh(&first).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn rpt_with_a_scope_of_no_resource_is_refreshed_while_the_scope_is_granted() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = realm(&keyraft, "uma-scope").await?;
    let api = keyraft.read(&realm.path("/clients?clientId=api")).await?;
    let server = format!("/clients/{}/authz/resource-server", api[0]["id"].as_str().context("no id")?);
    let add = async |path: &str, body: Value| {
        keyraft.admin(Method::POST, &realm.path(&format!("{server}/{path}")), Some(body)).await
    };
    add("scope", json!({"name": "lone"})).await?;
    add("policy/user", json!({"name": "holder", "users": ["alice"]})).await?;
    add("permission/scope", json!({"name": "lone", "scopes": ["lone"], "policies": ["holder"]})).await?;
    let token = access_token(&realm, "app", "alice").await?;
    let rpt = ask(&realm, &format!("bearer={token}&audience=api&permission=#lone")).await?;
    let form = format!("grant_type=refresh_token&client_id=app&refresh_token={}", rpt.text("refresh_token")?);

    assert_eq!(names_in(&post(&realm, "token", &form).await?)?, "#lone");

    let permission = keyraft.read(&realm.path(&format!("{server}/policy/search?name=lone"))).await?;
    let path = format!("{server}/policy/{}", permission["id"].as_str().context("no id")?);
    keyraft.admin(Method::DELETE, &realm.path(&path), None).await?;
    assert_eq!(post(&realm, "token", &form).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn rpt_and_its_refresh_tokens_expire_at_the_users_next_end_date() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = realm(&keyraft, "uma-end-date").await?;
    let token = access_token(&realm, "app", "alice").await?;
    let told = claims(&token)?;
    let end = jiff::Timestamp::from_second(told["iat"].as_i64().unwrap_or_default() + 100)?;
    let dates = realm.path(&format!("/users/{}/end-dates", told["sub"].as_str().unwrap_or_default()));
    keyraft
        .admin(Method::POST, &dates, Some(json!({"role": "offline_access", "until": end.to_string()})))
        .await?;

    let first = ask(&realm, &format!("bearer={token}&audience=api")).await?;
    let refresh =
        format!("grant_type=refresh_token&client_id=app&refresh_token={}", first.text("refresh_token")?);

    for tokens in [post(&realm, "token", &refresh).await?, first] {
        for name in ["access_token", "refresh_token"] {
            assert_eq!(claims(tokens.text(name)?)?["exp"], end.as_second(), "{name}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn refused_ticket_submits_one_request_to_the_owner() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm(&keyraft, "uma-submit").await?;
    let found = protection(&realm, Method::GET, "resource_set?name=album&owner=alice", None).await?;
    let album = found.body[0].as_str().context("no album")?;
    let ticket = ticket(&realm, json!({ "resource_id": album, "resource_scopes": ["view"] })).await?;
    let bob = format!("bearer={}&ticket={ticket}", access_token(&realm, "app", "bob").await?);
    let pending =
        async || protection(&realm, Method::GET, "permission/ticket", None).await.map(|reply| reply.body);

    assert_eq!(outcome(&realm, &format!("{bob}&submit_request=false")).await?, "403 not_authorized");
    assert_eq!(pending().await?, json!([]));
    for _ in 0..2 {
        assert_eq!(outcome(&realm, &bob).await?, "403 request_submitted");
    }

    let mut requests = pending().await?;
    assert_eq!(requests.as_array().map(Vec::len), Some(1));
    requests[0]["granted"] = json!(true);
    protection(&realm, Method::PUT, "permission/ticket", Some(requests[0].take())).await?;
    assert_eq!(outcome(&realm, &bob).await?, "album#view");
    Ok(())
}

#[tokio::test]
async fn inherited_scope_is_requested_from_the_owner_and_its_grant_is_described() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm(&keyraft, "uma-inherited").await?;
    let api = keyraft.read(&realm.path("/clients?clientId=api")).await?;
    let server =
        realm.path(&format!("/clients/{}/authz/resource-server", api[0]["id"].as_str().context("no id")?));
    let typed = json!({ "name": "docs", "type": "doc", "resource_scopes": ["print"] });
    protection(&realm, Method::POST, "resource_set", Some(typed)).await?;
    let own = json!({ "name": "cv", "type": "doc", "owner": "alice", "ownerManagedAccess": true, "scopes": [{ "name": "read" }] });
    let own: Value =
        keyraft.admin(Method::POST, &format!("{server}/resource"), Some(own)).await?.json().await?;
    let id = &own["_id"];
    let ticket = ticket(&realm, json!({ "resource_id": id, "resource_scopes": ["read", "print"] })).await?;
    let bob = format!("bearer={}&ticket={ticket}", access_token(&realm, "app", "bob").await?);

    assert_eq!(outcome(&realm, &bob).await?, "403 request_submitted");

    let pending = protection(&realm, Method::GET, "permission/ticket?returnNames=true", None).await?.body;
    let pending = pending.as_array().context("no list")?;
    assert_eq!(pending.len(), 2);
    let mut print = pending.iter().find(|one| one["scopeName"] == "print").context("no request")?.clone();
    print["granted"] = json!(true);
    protection(&realm, Method::PUT, "permission/ticket", Some(print)).await?;
    assert_eq!(outcome(&realm, &bob).await?, "cv#print");

    let path = format!("{server}/policy/evaluate");
    let trial = json!({ "userId": "bob", "resources": [{ "_id": id }] });
    let result = keyraft.admin(Method::POST, &path, Some(trial)).await?.text().await?;
    assert!(
        result.contains("Resource owner (alice") && result.contains(") grants access to bob"),
        "{result}"
    );
    Ok(())
}

#[crate::ci_test]
async fn rpt_widens_neither_the_roles_nor_the_lifetime_nor_the_binding_of_a_token() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = realm(&keyraft, "uma-limits").await?;
    let narrow = json!({ "secret": "secret", "directAccessGrantsEnabled": true, "fullScopeAllowed": false });
    realm.client("narrow", narrow).await?;
    let ledger = ticket(&realm, json!({ "resource_id": "ledger", "claims": { "company": "acme" } })).await?;
    let rpt_of = async |client: &str, scope: &str| {
        let tokens = sign_in(&realm, client, "alice", scope).await?;
        ask(&realm, &format!("ticket={ledger}&bearer={}", tokens.text("access_token")?)).await
    };

    let narrow = rpt_of("narrow", "openid").await?;
    let offline = rpt_of("app", "offline_access").await?;

    assert_eq!(claims(narrow.text("access_token")?)?["realm_access"], Value::Null);
    assert!(claims(offline.text("access_token")?)?["realm_access"].to_string().contains("reader"));
    assert_eq!(offline.body["refresh_token"], Value::Null);
    assert_eq!(introspect(&realm, "api", offline.text("access_token")?).await?["active"], true);

    // The client session has the scope `phone`, but the presented token does not.
    let phone = sign_in(&realm, "api", "alice", "phone").await?;
    let narrowed = format!(
        "grant_type=refresh_token&client_id=api&client_secret=secret&scope=profile&refresh_token={}",
        phone.text("refresh_token")?
    );
    let narrowed = post(&realm, "token", &narrowed).await?;
    let first = ask(&realm, &format!("ticket={ledger}&bearer={}", narrowed.text("access_token")?)).await?;
    let chained = ask(&realm, &format!("ticket={ledger}&bearer={}", first.text("access_token")?)).await?;
    let earlier = claims(first.text("access_token")?)?;
    let later = claims(chained.text("access_token")?)?;
    assert!(!earlier["scope"].to_string().contains("phone"));
    assert!(first.body["refresh_token"].is_string());
    assert_eq!((&chained.body["refresh_token"], &later["exp"]), (&Value::Null, &earlier["exp"]));

    let shop = Shop::open(&realm, "shop").await?;
    let holder = Holder::new(&realm)?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", "walks")];
    let bound = holder.post("shop", "token", &login).await?;
    let form = [("grant_type", GRANT), ("audience", "api"), ("subject_token", bound.text("access_token")?)];
    assert_eq!(shop.token(&form).await?.text("error_description")?, "DPoP proof is missing");
    let rpt = holder.post("shop", "token", &form).await?;
    let key = claims(bound.text("access_token")?)?["cnf"].take();
    assert_eq!(introspect(&realm, "api", rpt.text("access_token")?).await?["cnf"], key);
    Ok(())
}
