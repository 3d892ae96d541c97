//! The vault: secrets that a realm names as `${vault.key}`.

use std::{
    path::PathBuf,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, ensure};
use aws_lc_rs::hmac::HMAC_SHA256;
use http::Method;
use keyraft_harness::{
    Agent, Child, Keyraft, Mailbox, Realm, Wait, WebhookReceiver,
    ldap::OpenLdap,
    provider::{CLIENT_SECRET, overridden},
    ready_if,
};
use serde_json::{Value, json};

use crate::{
    console::{Console, administrator},
    federation::brokering::{Broker, event_where},
    in_process,
    login::flow_engine::has_code,
    support::{
        forge::mac,
        shop::{REDIRECT, Reply, SECRET, Shop, reply},
    },
};

const NAMED: &str = "${vault.main}";
const MISSING: &str = "${vault.missing}";

/// A vault in which the realm `shop` has the entry [`NAMED`].
struct Folder(PathBuf);

impl Folder {
    async fn serve(secret: &str) -> Result<(Self, Keyraft)> {
        let folder = Self(Child::folder("vault")?);
        folder.put(secret).await?;
        let keyraft = in_process(&["--vault=file", &folder.option()]).await?;
        Ok((folder, keyraft))
    }

    fn option(&self) -> String {
        format!("--vault-dir={}", self.0.display())
    }

    async fn put(&self, secret: &str) -> Result<()> {
        Ok(tokio::fs::write(self.0.join("shop_main"), secret).await?)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Waits for the server's cache of the vault to expire.
async fn takes_effect(is_so: impl AsyncFn() -> Result<bool>) -> Result<()> {
    Wait::within(Duration::from_mins(1))
        .every(Duration::from_millis(400))
        .until(async || ready_if!(is_so().await?, "the changed file has no effect"))
        .await
}

async fn status(realm: &Realm<'_>, secret: &str) -> Result<u16> {
    let form = [("grant_type", "client_credentials"), ("client_id", "app"), ("client_secret", secret)];
    Ok(reply(realm.keyraft().http().post(realm.endpoint("token")).form(&form)).await?.status)
}

async fn call(realm: &Realm<'_>, token: &str, method: Method, path: &str, body: &Value) -> Result<Reply> {
    let url = format!("{}{}", realm.keyraft().url(), realm.path(path));
    reply(realm.keyraft().http().request(method, url).bearer_auth(token).json(body)).await
}

async fn post(realm: &Realm<'_>, path: &str, body: Value) -> Result<Reply> {
    call(realm, &realm.keyraft().token().await?, Method::POST, path, &body).await
}

async fn sign_in(realm: &Realm<'_>, name: &str, password: &str) -> Result<Reply> {
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", name), ("password", password)];
    reply(realm.keyraft().http().post(realm.endpoint("token")).form(&form)).await
}

/// A realm with one expression in each kind of place.
fn everywhere(secret: &str) -> Value {
    let ldap = json!({
        "enabled": ["false"], "connectionUrl": ["ldap://ldap.invalid"], "bindDn": ["cn=a"], "bindCredential": [secret],
    });
    json!({
        "realm": "shop", "adminEventsEnabled": true, "adminEventsDetailsEnabled": true,
        "smtpServer": { "host": "mail.invalid", "from": "a@example.com", "auth": "true", "user": "u", "password": secret },
        "clients": [{ "id": "app", "clientId": "app", "secret": secret, "attributes": {
            "client.secret.rotated": secret, "client.secret.rotated.creation.time": "1",
            "client.secret.rotated.expiration.time": "2000000000",
        } }],
        "identityProviders": [{ "alias": "up", "providerId": "github", "config": { "clientId": "c", "clientSecret": secret } }],
        "components": { "org.keycloak.storage.UserStorageProvider": [{ "name": "ldap", "providerId": "ldap", "config": ldap }] },
        "attributes": {
            "keyraft.webhook.w.name": "w", "keyraft.webhook.w.url": "https://hook.invalid", "keyraft.webhook.w.types": "*",
            "keyraft.webhook.w.enabled": "false", "keyraft.webhook.w.secret": secret,
        },
    })
}

#[crate::ci_test]
async fn vault_client_secret_follows_its_file_and_stays_in_its_realm() -> Result<()> {
    let (folder, keyraft) = Folder::serve(SECRET).await?;
    let shop = keyraft.realm("shop", json!({})).await?;
    let bank = keyraft.realm("bank", json!({ "eventsEnabled": true })).await?;
    for (realm, expected) in [(&shop, [200, 401]), (&bank, [401, 401])] {
        Shop::open_with(realm, "app", json!({ "secret": NAMED })).await?;
        assert_eq!([status(realm, SECRET).await?, status(realm, NAMED).await?], expected);
    }
    event_where(&bank, "CLIENT_LOGIN_ERROR", |event| event.to_string().contains("no such entry")).await?;

    folder.put("next").await?;

    takes_effect(async || Ok(status(&shop, SECRET).await? == 401)).await?;
    takes_effect(async || Ok(status(&shop, "next").await? == 200)).await
}

#[crate::ci_test]
async fn vault_entry_of_keytool_becomes_a_client_secret_in_the_console() -> Result<()> {
    let file = format!("--vault-file={}", keyraft_harness::folder().join("fixtures/vault.p12").display());
    let keyraft = in_process(&["--vault=keystore", &file, "--vault-pass=vault-password"]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let page = format!("clients/{}/credentials", Shop::open(&realm, "app").await?.uuid);
    let mut console = Console::of(&realm).await?;
    assert!(!console.open(&page).await?.0.body.contains(SECRET));

    assert!(console.submit(&page, &[("secret", "web_app")]).await.is_err());
    console.submit(&page, &[("secret", "${vault.web_app}")]).await?;

    assert_eq!(status(&realm, "from-keytool").await?, 200);
    Ok(())
}

#[crate::ci_test]
async fn vault_entry_and_never_its_expression_signs_assertions_and_request_objects() -> Result<()> {
    let (_folder, keyraft) = Folder::serve(SECRET).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    for (id, stored, key) in [("a", NAMED, SECRET), ("b", NAMED, NAMED), ("c", MISSING, MISSING)] {
        let settings = json!({ "secret": stored, "clientAuthenticatorType": "client-secret-jwt" });
        let shop = Shop::open_with(&realm, id, settings).await?;
        let sign =
            |claims: Value| mac(HMAC_SHA256, key.as_bytes(), r#"{"alg":"HS256"}"#, &claims.to_string());
        let assertion = sign(
            json!({ "iss": id, "sub": id, "aud": realm.issuer(), "jti": id, "iat": now, "exp": now + 300 }),
        );
        let object = sign(json!({ "client_id": id, "response_type": "code", "redirect_uri": REDIRECT }));
        let form = [
            ("grant_type", "client_credentials"),
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            ("client_assertion", &assertion),
        ];

        let token = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
        let page = Agent::new(&keyraft).open(&shop.authorize(&[("request", &object)])?).await?;

        assert_eq!([token.status == 200, page.status == 200], [key == SECRET; 2], "{id}");
    }
    Ok(())
}

#[crate::ci_test]
async fn vault_expression_is_shown_and_exported_and_its_entry_never() -> Result<()> {
    let (_folder, keyraft) = Folder::serve(SECRET).await?;
    let realm = keyraft.realm("shop", everywhere(NAMED)).await?;
    realm.client("other", json!({ "secret": NAMED })).await?;
    for path in [
        "",
        "/clients/app",
        "/clients/app/client-secret",
        "/clients/app/client-secret/rotated",
        "/clients/app/installation/providers/keycloak-oidc-keycloak-json",
        "/identity-provider/instances/up",
        "/components",
        "/webhooks",
        "/admin-events",
    ] {
        let shown = keyraft.read(&realm.path(path)).await?.to_string();
        assert!(shown.contains(NAMED) && !shown.contains(SECRET), "{path}: {shown}");
    }
    let export = post(&realm, "/partial-export?exportClients=true", json!({})).await?.body.to_string();
    assert_eq!((export.matches(NAMED).count(), export.contains(SECRET)), (7, false));
    let mut console = Console::of(&realm).await?;
    for path in ["settings/email", "identity-providers/up", "clients/app/setup"] {
        let text = console.open(path).await?.text();
        assert!(text.contains(NAMED) && !text.contains(SECRET), "{path}: {text}");
    }
    Ok(())
}

#[crate::ci_test]
async fn vault_entries_that_are_missing_are_in_the_import_report() -> Result<()> {
    let folder = Folder(Child::folder("vault")?);
    let work = Folder(Child::folder("import")?);
    folder.put(SECRET).await?;
    for (secret, expected) in [(NAMED, 0), (MISSING, 6)] {
        tokio::fs::write(work.0.join("shop.json"), everywhere(secret).to_string()).await?;
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_keyraft"))
            .args(["import", "--file=shop.json", "--override=true", "--vault=file", &folder.option()])
            .env_clear()
            .env("KEYRAFT_MASTER_KEY", "5eed".repeat(16))
            .current_dir(&work.0)
            .output()?;

        ensure!(output.status.success(), "{output:?}");
        let report = String::from_utf8(output.stdout)?;
        assert_eq!(report.matches("cannot be resolved").count(), expected, "{report}");
        assert_eq!(report.contains(r#"$.clients["app"].secret: ${vault.missing}"#), expected > 0);
    }
    Ok(())
}

#[crate::ci_test]
async fn vault_entry_goes_to_the_mail_server_and_the_identity_provider() -> Result<()> {
    let (_folder, keyraft) = Folder::serve(CLIENT_SECRET).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let mailbox = Mailbox::start().await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let path =
        realm.path(&format!("/users/{}/execute-actions-email", broker.linked_person("alice").await?.id));

    for secret in [MISSING, NAMED] {
        let server =
            overridden(mailbox.settings(), &json!({ "auth": "true", "user": "u", "password": secret }));
        realm.change(json!({ "smtpServer": server })).await?;
        broker.configure(json!({ "config": { "clientSecret": secret } })).await?;
        let sent = keyraft.admin(Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await;
        let back = broker.sign_in(&mut broker.agent(), &[]).await?;
        assert_eq!([sent.is_ok(), has_code(&back)], [secret == NAMED; 2]);
    }

    assert_eq!(mailbox.all()[0].login, format!("u {CLIENT_SECRET}"));
    assert_eq!(broker.provider.requests("/token")[0].get("client_secret"), Some(CLIENT_SECRET));
    Ok(())
}

#[tokio::test]
async fn vault_bind_credential_reaches_the_directory_and_follows_its_file() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.person("ada")?;
    let (folder, keyraft) = Folder::serve("outdated").await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    realm.create("/components", ldap.provider(&json!({ "bindCredential": NAMED }))).await?;
    let signs_in =
        async || -> Result<bool> { Ok(sign_in(&realm, "ada", OpenLdap::PASSWORD).await?.status == 200) };
    assert!(!signs_in().await?);

    folder.put(OpenLdap::BIND_PASSWORD).await?;

    takes_effect(signs_in).await?;
    for (secret, expected) in [(NAMED, 204), (MISSING, 400)] {
        let test = json!({
            "action": "testAuthentication", "connectionUrl": ldap.url(), "authType": "simple",
            "bindDn": OpenLdap::BIND_DN, "bindCredential": secret,
        });
        assert_eq!(post(&realm, "/testLDAPConnection", test).await?.status, expected);
    }
    Ok(())
}

#[crate::ci_test]
async fn vault_entry_signs_webhooks_and_without_it_nothing_is_sent() -> Result<()> {
    let Some(receiver) = WebhookReceiver::start().await? else { return Ok(()) };
    let secret = format!("whsec_{}", "abcd".repeat(8));
    let (_folder, keyraft) = Folder::serve(&secret).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    receiver.subscribe(&realm, "w", &["user.register"], "accept").await?;
    receiver.set("w", &secret, "accept").await?;

    post(&realm, "/webhooks/w/secret", json!({ "secret": MISSING })).await?;
    let failed = post(&realm, "/webhooks/w/test", Value::Null).await?.body;
    assert!(failed["attempts"][0]["error"].to_string().contains("shop_missing"), "{failed}");
    Console::of(&realm).await?.submit("webhooks/w/secret", &[("secret", NAMED)]).await?;
    let sent = post(&realm, "/webhooks/w/test", Value::Null).await?.body;

    assert_eq!(sent["state"], "delivered");
    assert_eq!(receiver.received("w").await?.len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn vault_is_closed_to_registrants() -> Result<()> {
    let (_folder, keyraft) = Folder::serve(SECRET).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let http = keyraft.http();
    let initial = post(&realm, "/clients-initial-access", json!({ "count": 9 })).await?;
    let url = format!("{}/clients-registrations/default", realm.issuer());
    let initial = initial.text("token")?;
    let own = reply(http.post(&url).bearer_auth(initial).json(&json!({ "clientId": "own" }))).await?;

    for named in [json!({ "secret": NAMED }), json!({ "attributes": { "client.secret.rotated": NAMED } })] {
        let update = http.put(format!("{url}/own")).bearer_auth(own.text("registrationAccessToken")?);
        for (id, request) in [("new", http.post(&url).bearer_auth(initial)), ("own", update)] {
            let answer = reply(request.json(&overridden(json!({ "clientId": id }), &named))).await?;
            assert_eq!(answer.status, 403, "{id} {named}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn vault_entries_cannot_be_taken_through_a_provider_or_a_rename() -> Result<()> {
    let (_folder, keyraft) = Folder::serve(SECRET).await?;
    let realm = keyraft.realm("bank", json!({})).await?;
    let token_of = async |role: &str| -> Result<String> {
        let person = administrator(&realm, role, &[role]).await?;
        Ok(sign_in(&realm, &person.name, &person.password).await?.text("access_token")?.to_owned())
    };
    let broker = token_of("manage-identity-providers").await?;
    let manager = token_of("manage-realm").await?;
    let list = "/identity-provider/instances";
    let one = "/identity-provider/instances/up";
    let provider = everywhere(NAMED)["identityProviders"][0].take();
    assert_eq!(call(&realm, &broker, Method::POST, list, &provider).await?.status, 403);
    realm.create(list, provider).await?;
    for (name, value, expected) in [
        ("guiOrder", "1", 204),
        ("clientSecret", MISSING, 403),
        ("baseUrl", "https://other.invalid", 403),
        ("clientSecret", "own", 204),
    ] {
        let mut changed = keyraft.read(&realm.path(one)).await?;
        changed["config"][name] = value.into();
        assert_eq!(call(&realm, &broker, Method::PUT, one, &changed).await?.status, expected, "{name}");
    }

    assert_eq!(call(&realm, &manager, Method::PUT, "", &json!({ "realm": "shop" })).await?.status, 403);
    realm.change(json!({ "realm": "shop" })).await.context("an administrator of master renames it")
}
