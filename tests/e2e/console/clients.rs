//! Clients: the assistant, settings, credentials, keys, scopes, nodes, import and export.

use anyhow::{Context as _, Result, ensure};
use http::{Method, header};
use keyraft_harness::{Agent, Answer, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator, agent::Screen};
use crate::{
    keyraft,
    support::shop::{REDIRECT, SECRET, Shop},
};

const TABS: [&str; 11] = [
    "",
    "/advanced",
    "/credentials",
    "/keys",
    "/roles",
    "/client-scopes",
    "/scope",
    "/service-account",
    "/setup",
    "/nodes",
    "/history",
];

const JWKS: &str =
    r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;

/// Reads a path of the admin API below a realm. A client has the same path there as in the console.
async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(&format!("/{path}"))).await
}

/// The path of the client with this client ID.
async fn find(realm: &Realm<'_>, client_id: &str) -> Result<String> {
    let clients = read(realm, "clients").await?;
    let client = clients.as_array().into_iter().flatten().find(|client| client["clientId"] == client_id);
    Ok(format!("clients/{}", client.and_then(|client| client["id"].as_str()).context("no such client")?))
}

/// Submits a form with a file, and returns the answer without following its redirect.
pub(super) async fn upload(
    realm: &Realm<'_>,
    console: &mut Console,
    path: &str,
    fields: &[(&str, &str)],
    file: &str,
) -> Result<Screen> {
    let mut form = console.open(path).await?.form()?;
    form.fields.retain(|(name, _)| name != "file");
    for (name, value) in fields {
        form.fill(name, value);
    }
    let part = |names: &str, value: &str| {
        format!("--cut\r\nContent-Disposition: form-data; {names}\r\n\r\n{value}\r\n")
    };
    let mut parts: Vec<_> =
        form.fields.iter().map(|(name, value)| part(&format!("name={name:?}"), value)).collect();
    parts.push(part(r#"name="file"; filename="file""#, file));
    let cookies: Vec<_> =
        console.agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
    let request = realm.keyraft().http().post(form.action.clone()).header(header::COOKIE, cookies.join("; "));
    let request = request.header(header::CONTENT_TYPE, "multipart/form-data; boundary=cut");
    let answer = request.body(parts.concat() + "--cut--\r\n").send().await?;
    Screen::new(Answer { url: form.action, status: answer.status().as_u16(), body: answer.text().await? })
}

/// Runs the first command on a Setup tab in a shell, and returns the JSON that it prints.
fn run_example(setup: &Screen) -> Result<Value> {
    let page = scraper::Html::parse_document(&setup.0.body);
    let code = page.select(&scraper::Selector::parse("main pre").expect("is a selector")).next();
    let command: String = code.context("no example")?.text().collect();
    let mut shell = std::process::Command::new("sh");
    let output = shell.args(["-c", &command]).env("no_proxy", "*").env("ACCESS_TOKEN", "none").output()?;
    ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

#[tokio::test]
async fn assistant_creates_each_kind_with_safe_settings_and_working_examples() -> Result<()> {
    if keyraft_harness::skip_without(&["curl"]) {
        return Ok(());
    }
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-clients-new", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let kinds = console.open("clients/new").await?;
    assert!(kinds.href("Choose Single-page application")?.ends_with("clients/new?kind=spa"));
    let wildcard = [("clientId", "web"), ("redirectUris", "https://*.shop.test/")];
    assert_eq!(console.try_submit("clients/new?kind=web", &wildcard).await?.status(), 400);

    for (kind, is_public, redirect, example, answer) in [
        ("web", false, "https://shop.test/login/oauth2/code/keyraft", "issuer-uri", ""),
        ("spa", true, "https://shop.test/", "new Keycloak", ""),
        ("native", true, "com.shop:/back", "openid profile email", ""),
        ("service", false, "", "client_credentials", "access_token"),
        ("device", true, "", "auth/device", "user_code"),
        ("api", false, "", "resourceserver", ""),
    ] {
        let client_id = format!("{kind}{MARKUP}");
        let mut fields = vec![("clientId", client_id.as_str()), ("name", MARKUP)];
        fields.extend((!redirect.is_empty()).then_some(("redirectUris", redirect)));
        let setup = console.submit(&format!("clients/new?kind={kind}"), &fields).await?;
        let path = find(&realm, &client_id).await?;
        let stored = read(&realm, &path).await?;
        assert_eq!(stored["publicClient"], is_public, "{kind}");
        assert_eq!(
            [&stored["implicitFlowEnabled"], &stored["directAccessGrantsEnabled"]],
            [false; 2],
            "{kind}"
        );
        assert_eq!(
            stored["attributes"]["pkce.code.challenge.method"] == "S256",
            is_public && !redirect.is_empty(),
            "{kind}"
        );
        assert_eq!(stored["webOrigins"], if kind == "spa" { json!(["+"]) } else { json!([]) });
        let code = setup.texts("pre, dd").concat();
        assert!(code.contains(example) && code.contains(redirect), "{code}");
        assert!(is_public || setup.text().contains(stored["secret"].as_str().context("no secret")?));
        assert!(answer.is_empty() || run_example(&setup)?[answer].is_string(), "{code}");
        for library in setup.texts(".facets a") {
            assert!(console.follow(&setup, &library).await?.has(".filters ~ .copyable, .filters ~ dl"));
        }
        if kind == "api" {
            assert_eq!(run_example(&console.follow(&setup, "curl: introspection").await?)?["active"], false);
        }
        let adapter = console.follow(&setup, "keycloak.json").await?;
        let expected =
            read(&realm, &format!("{path}/installation/providers/keycloak-oidc-keycloak-json")).await?;
        assert_eq!(serde_json::from_str::<Value>(&adapter.0.body)?, expected);
    }

    let taken = format!("api{MARKUP}");
    let refused = console.try_submit("clients/new?kind=api", &[("clientId", &taken)]).await?;
    assert!(refused.has("[name=clientId][aria-invalid]"), "{}", refused.text());
    assert_eq!(console.open("clients?q=MARKUP").await?.texts("tbody tr").len(), 6);
    assert_eq!(console.open("clients?q=MARKUP&first=4").await?.texts("tbody tr").len(), 2);
    Ok(())
}

#[crate::ci_test]
async fn each_form_changes_only_its_fields_and_shows_no_secret() -> Result<()> {
    if keyraft_harness::skip_without(&["curl"]) {
        return Ok(());
    }
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-clients-edit", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let attributes = json!({
        "own": "1", "old": "2", "client.secret.rotated": "hidden-value", "client.secret.rotated.creation.time": "1",
    });
    let more = json!({"name": MARKUP, "webOrigins": [], "attributes": attributes});
    let shop = Shop::open_with(&realm, "shop", more).await?;
    let path = format!("clients/{}", shop.uuid);
    for tab in TABS {
        let body = console.open(&format!("{path}{tab}")).await?.0.body;
        assert!(!body.contains("hidden-value") && body.contains(SECRET) == (tab == "/setup"), "{tab}");
    }
    let refused = console.try_submit(&path, &[("rootUrl", "javascript:alert(1)")]).await?;
    assert!(refused.has("[name=rootUrl][aria-invalid]"), "{}", refused.text());
    let secret = [("otherAttributes", "client.secret.rotated = mine")];
    assert_eq!(console.try_submit(&format!("{path}/advanced"), &secret).await?.status(), 400);

    let mut expected = read(&realm, &path).await?;
    let flows = read(&realm, "authentication/flows").await?;
    let flow = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "browser");
    let flow = flow.and_then(|flow| flow["id"].as_str()).context("no flow")?;
    let uris = format!("{REDIRECT}\r\nhttps://shop.test/back");
    console.submit(&path, &[("description", MARKUP), ("redirectUris", &uris)]).await?;
    let advanced = [
        ("attributes/access.token.lifespan", "2 minutes"),
        ("authenticationFlowBindingOverrides/browser", flow),
        ("otherAttributes", "own = 1\r\nnew = 3"),
    ];
    console.submit(&format!("{path}/advanced"), &advanced).await?;
    let method = ("attributes/client.secret.authentication.allowed.method", "client_secret_post");
    console.submit(&format!("{path}/credentials"), &[method]).await?;
    console.submit(&format!("{path}/keys"), &[("attributes/jwks.url", "https://shop.test/keys")]).await?;
    console.submit(&format!("{path}/scope/full"), &[("fullScopeAllowed", "")]).await?;
    expected["description"] = json!(MARKUP);
    expected["redirectUris"] = json!([REDIRECT, "https://shop.test/back"]);
    expected["authenticationFlowBindingOverrides"] = json!({"browser": flow});
    expected["fullScopeAllowed"] = json!(false);
    let attributes = expected["attributes"].as_object_mut().context("no attributes")?;
    attributes.remove("old");
    for (name, value) in [
        ("access.token.lifespan", "120"),
        ("new", "3"),
        ("client.secret.authentication.allowed.method", "client_secret_post"),
        ("jwks.url", "https://shop.test/keys"),
    ] {
        attributes.insert(name.to_owned(), value.into());
    }
    assert_eq!(read(&realm, &path).await?, expected);
    assert!(
        run_example(&console.open(&format!("{path}/setup?library=client-credentials")).await?)?["expires_in"]
            .is_number()
    );

    console.submit(&format!("{path}/credentials/delete-rotated"), &[]).await?;
    let shown = console.submit(&format!("{path}/credentials/regenerate"), &[]).await?.texts("pre").concat();
    let stored = read(&realm, &path).await?;
    assert!(
        shown != SECRET
            && stored["secret"] == shown
            && stored["attributes"].get("client.secret.rotated").is_none()
    );
    let token =
        console.submit(&format!("{path}/credentials/registration-token"), &[]).await?.texts("pre").concat();
    let registration = keyraft.http().get(format!("{}/clients-registrations/default/shop", realm.issuer()));
    assert_eq!(registration.bearer_auth(token).send().await?.status(), 200);

    let attributes = json!({"saml.client.signature": "false", "saml.signing.private.key": "hidden-value"});
    let saml = realm.client("saml", json!({"protocol": "saml", "attributes": attributes})).await?;
    let saml = format!("clients/{saml}");
    for tab in TABS {
        assert!(!console.open(&format!("{saml}{tab}")).await?.0.body.contains("hidden-value"), "{tab}");
    }
    let mut expected = read(&realm, &saml).await?;
    console.submit(&saml, &[("name", "Renamed")]).await?;
    expected["name"] = json!("Renamed");
    assert_eq!(read(&realm, &saml).await?, expected);
    Ok(())
}

#[crate::ci_test]
async fn keys_are_generated_uploaded_and_downloaded() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-clients-keys", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let path = format!("clients/{}", realm.client("shop", json!({})).await?);
    let keys = format!("{path}/keys/jwt.credential");
    let api = format!("{path}/certificates/jwt.credential");
    let passwords = [("storePassword", "changeit"), ("keyPassword", "changeit"), ("format", "JKS")];
    assert_eq!(console.get(&format!("{path}/keys/other/generate")).await?.status(), 404);

    let fields = [passwords.as_slice(), &[("keySize", "2048")]].concat();
    assert!(console.submit(&format!("{keys}/generate"), &fields).await?.0.body.contains("shop"));
    let first = read(&realm, &api).await?;
    assert!(first["certificate"].is_string() && first["privateKey"].is_null());

    let page = console.submit(&format!("{keys}/generate-stored"), &[]).await?;
    let stored = read(&realm, &api).await?;
    assert!(!page.0.body.contains(stored["privateKey"].as_str().context("no private key")?));
    let file = console.submit(&format!("{keys}/download"), &passwords).await?.0.body;
    assert!(!file.starts_with('<') && file.contains("X.509"));

    let form = format!("{keys}/upload");
    let certificate = first["certificate"].as_str().unwrap_or_default();
    assert_eq!(upload(&realm, &mut console, &form, &[], "no certificate").await?.status(), 400);
    upload(&realm, &mut console, &form, &[], certificate).await?;
    assert_eq!(read(&realm, &api).await?, first);
    console.submit(&format!("{keys}/delete"), &[]).await?;
    assert_eq!(read(&realm, &api).await?, json!({}));
    upload(&realm, &mut console, &form, &[("keystoreFormat", "JSON Web Key Set")], JWKS).await?;
    assert_eq!(read(&realm, &path).await?["attributes"]["jwks.string"], JWKS);
    Ok(())
}

#[crate::ci_test]
async fn scopes_and_nodes_are_changed_and_a_client_is_copied_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-clients-copy", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let admin_url = format!("http://{}", listener.local_addr()?);
    let adapter = axum::Router::new().route("/k_test_available", axum::routing::post(async || ""));
    tokio::spawn(axum::serve(listener, adapter).into_future());
    let shop = Shop::open_with(&realm, "shop", json!({"adminUrl": admin_url})).await?;
    let path = format!("clients/{}", shop.uuid);

    let scope =
        realm.create("/client-scopes", json!({"name": "<x-markup>", "protocol": "openid-connect"})).await?;
    let lists = async || -> Result<[bool; 2]> {
        let client = read(&realm, &path).await?;
        Ok(["defaultClientScopes", "optionalClientScopes"]
            .map(|list| client[list].to_string().contains("markup")))
    };
    console.submit(&format!("{path}/client-scopes/add"), &[("scopes", &scope), ("type", "optional")]).await?;
    assert_eq!(lists().await?, [false, true]);
    for (action, expected) in
        [("default", [true, false]), ("optional", [false, true]), ("remove", [false, false])]
    {
        console.submit(&format!("{path}/client-scopes/{scope}/{action}"), &[]).await?;
        assert_eq!(lists().await?, expected, "{action}");
    }
    let role = read(&realm, "roles/offline_access").await?["id"].as_str().unwrap_or_default().to_owned();
    console.submit(&format!("{path}/scope/assign"), &[("roles", &role)]).await?;
    assert_eq!(read(&realm, &format!("{path}/scope-mappings/realm")).await?[0]["id"], role);
    console.submit(&format!("{path}/scope/remove?id={role}"), &[]).await?;
    assert_eq!(read(&realm, &format!("{path}/scope-mappings/realm")).await?, json!([]));

    let nodes = console.submit(&format!("{path}/nodes/new"), &[("node", "127.0.0.1")]).await?;
    assert!(read(&realm, &path).await?["registeredNodes"]["127.0.0.1"].is_number());
    assert!(console.submit(&format!("{path}/nodes/test"), &[]).await?.text().contains("1 of 1 URL answered"));
    assert!(
        console.submit(&format!("{path}/nodes/push-revocation"), &[]).await?.text().contains("0 of 1 URL")
    );
    let question = console.follow(&nodes, "Remove… 127.0.0.1").await?;
    console.post(&question, &[]).await?.ok()?;
    console.submit(&format!("{path}/revoke"), &[]).await?;
    let stored = read(&realm, &path).await?;
    assert!(stored["registeredNodes"].is_null() && stored["notBefore"].as_i64() > Some(0));

    assert!(!console.submit(&format!("{path}/export"), &[]).await?.0.body.contains(SECRET));
    let file = console.submit(&format!("{path}/export"), &[("secrets", "true")]).await?.0.body;
    for refused in [file.as_str(), "<EntityDescriptor/>", r#"{"clientId": "x", "unknown": 1}"#] {
        assert_eq!(upload(&realm, &mut console, "clients/import", &[], refused).await?.status(), 400);
    }
    upload(&realm, &mut console, "clients/import", &[("clientId", "copy")], &file).await?;
    let copy = read(&realm, &find(&realm, "copy").await?).await?;
    assert_eq!((&copy["secret"], &copy["redirectUris"]), (&json!(SECRET), &json!([REDIRECT])));
    let metadata = json!({"client_id": "metadata", "redirect_uris": [REDIRECT]}).to_string();
    upload(&realm, &mut console, "clients/import", &[], &metadata).await?;
    find(&realm, "metadata").await?;

    shop.sign_in(&realm.person("alice").await?).await?;
    assert!(console.open(&path).await?.text().contains("Shop has 1 active session."));
    let question = console.open(&format!("{path}/delete")).await?;
    assert!(question.text().contains("1 session ends"), "{}", question.text());
    console.post(&question, &[]).await?.ok()?;
    assert!(find(&realm, "shop").await.is_err());
    Ok(())
}

#[crate::ci_test]
async fn secret_needs_a_fresh_sign_in_and_all_permissions_of_the_service_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-clients-roles", json!({})).await?;
    let path = format!("clients/{}", Shop::open(&realm, "shop").await?.uuid);
    let manager = administrator(&realm, "manager", &["manage-clients"]).await?;

    // An impersonated session has presented no credential, so it is never fresh.
    let impersonation = realm.path(&format!("/users/{}/impersonation", manager.id));
    let answer = keyraft.admin(Method::POST, &impersonation, None).await?;
    let mut agent = Agent::new(&keyraft);
    for cookie in answer.headers().get_all(header::SET_COOKIE) {
        let pair = cookie.to_str()?.split(';').next().and_then(|pair| pair.split_once('='));
        let (name, value) = pair.context("no cookie")?;
        agent.plant(answer.url().host_str().unwrap_or_default(), name, value);
    }
    let mut console = Console::as_user(&realm, &manager).await?;
    let mut stale = Console { agent, base: console.base.clone() };
    let setup = stale.open(&format!("{path}/setup")).await?;
    assert!(
        setup.href("Sign in again").is_ok() && setup.text().contains("YOUR-CLIENT-SECRET"),
        "{}",
        setup.text()
    );
    let revealing = ["/setup", "/credentials/secret", "/setup/keycloak-oidc-keycloak-json"]
        .map(|page| format!("{path}{page}"));
    for page in &revealing {
        assert!(!stale.get(page).await?.0.body.contains(SECRET), "{page}");
        assert!(console.open(page).await?.0.body.contains(SECRET), "{page}");
    }

    let management = find(&realm, "realm-management").await?;
    let account = read(&realm, &format!("{path}/service-account-user")).await?["id"].clone();
    let mappings = format!("/users/{}/role-mappings/{management}", account.as_str().unwrap_or_default());
    keyraft.admin(Method::POST, &realm.path(&mappings), Some(json!([{"name": "manage-users"}]))).await?;
    for page in &revealing {
        assert!(!console.open(page).await?.0.body.contains(SECRET), "{page}");
    }
    let export = console.submit(&format!("{path}/export"), &[("secrets", "true")]).await?;
    assert!(serde_json::from_str::<Value>(&export.0.body)?["secret"].is_null());
    assert_eq!(console.try_submit(&format!("{path}/credentials/regenerate"), &[]).await?.status(), 403);

    let page = console.open(&management).await?;
    assert!(!page.has("#submit") && page.href("Delete…").is_err());
    assert_eq!(console.post(&page, &[("name", "Mine")]).await?.status(), 403);
    assert_eq!(console.get(&format!("{}/delete", find(&realm, "admin-cli").await?)).await?.status(), 403);

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-clients"]).await?).await?;
    for tab in TABS {
        let page = viewer.open(&format!("{path}{tab}")).await?;
        assert!(!page.has("#submit, main .primary") && page.href("Delete…").is_err(), "{tab}");
    }
    let mut querier =
        Console::as_user(&realm, &administrator(&realm, "querier", &["query-clients"]).await?).await?;
    assert!(!querier.open("clients").await?.text().contains("shop"));
    assert_eq!(querier.get(&path).await?.status(), 403);
    Ok(())
}
