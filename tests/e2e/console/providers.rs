//! Identity providers and user federation providers, with their mappers.

use anyhow::Result;
use http::{Method, header};
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const MASK: &str = "**********";

/// Submits the import form with a file, and returns the status and the redirect's target.
async fn import_file(console: &mut Console, http: &reqwest::Client, file: &str) -> Result<(u16, String)> {
    let form = console.open("identity-providers/new/import").await?.form()?;
    let part = |name: &str, rest: &str, value: &str| {
        format!("--end\r\nContent-Disposition: form-data; name=\"{name}\"{rest}\r\n\r\n{value}\r\n")
    };
    let fields =
        form.fields.iter().filter(|(name, _)| name != "file").map(|(name, value)| part(name, "", value));
    let body: String =
        fields.chain([part("file", "; filename=\"a.json\"", file), "--end--\r\n".into()]).collect();
    let cookies: Vec<_> =
        console.agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
    let request = http.post(form.action).header(header::COOKIE, cookies.join("; "));
    let answer =
        request.header(header::CONTENT_TYPE, "multipart/form-data; boundary=end").body(body).send().await?;
    let target = answer.headers().get(header::LOCATION).map(|url| url.to_str()).transpose()?;
    Ok((answer.status().as_u16(), target.unwrap_or_default().to_owned()))
}

#[crate::ci_test]
async fn identity_provider_is_imported_edited_mapped_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-idp", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let empty = console.open("identity-providers").await?;
    assert!(empty.text().contains("has no identity provider"));
    assert!(console.open("identity-providers/new/twitter").await?.text().contains("sign nobody in"));
    let types = console.follow(&empty, "Add an identity provider").await?;
    let github = console.follow(&types, "GitHub").await?;
    assert!(github.has("[name='config/apiUrl']") && github.has("[name='config/keyraft.trustUsername']"));

    let import = "identity-providers/new/import";
    assert_eq!(console.try_submit(import, &[]).await?.status(), 400);
    assert_eq!(import_file(&mut console, keyraft.http(), "{}").await?.0, 400);
    let (_, target) = import_file(&mut console, keyraft.http(), r#"{"issuer": "partner"}"#).await?;
    assert!(target.ends_with("/new/oidc?issuer=partner"), "{target}");
    let url = format!("{}/.well-known/openid-configuration", realm.issuer());
    let form = console.submit(import, &[("fromUrl", &url)]).await?;
    assert!(form.texts("dd").contains(&realm.endpoint("token")), "{}", form.text());
    assert!(
        console
            .post(&form, &[("alias", "a b"), ("config/clientId", "c")])
            .await?
            .has("[name=alias][aria-invalid]")
    );
    let fields = [
        ("alias", "partner"),
        ("displayName", MARKUP),
        ("config/clientId", "c"),
        ("config/clientSecret", "hidden-secret"),
    ];
    assert!(!console.post(&form, &fields).await?.ok()?.0.body.contains("hidden-secret"));
    let page = "identity-providers/partner";
    let api = realm.path("/identity-provider/instances/partner");
    let mut stored = keyraft.read(&api).await?;
    assert_eq!(stored["config"]["pkceEnabled"], "true");
    assert_eq!(stored["config"]["tokenUrl"], format!("{}/protocol/openid-connect/token", realm.issuer()));
    assert_eq!((&stored["config"]["clientSecret"], &stored["displayName"]), (&json!(MASK), &json!(MARKUP)));

    console.submit(page, &[("config/clientId", "shop"), ("postBrokerLoginFlowAlias", "browser")]).await?;
    (stored["config"]["clientId"], stored["postBrokerLoginFlowAlias"]) = (json!("shop"), json!("browser"));
    assert_eq!(keyraft.read(&api).await?, stored);
    let moved = console.try_submit(page, &[("config/tokenUrl", "https://other.example/token")]).await?;
    assert!(moved.has("[name='config/clientSecret'][aria-invalid]"), "{}", moved.text());

    let none = console.open(&format!("{page}/mappers")).await?;
    let types = console.follow(&none, "Add mapper").await?;
    let form = console.follow(&types, "Hardcoded Role").await?;
    let id = console
        .post(&form, &[("name", MARKUP), ("config/role", "offline_access")])
        .await?
        .ok()?
        .last_segment();
    let mapper = format!("{page}/mappers/{id}");
    assert_eq!(keyraft.read(&format!("{api}/mappers/{id}")).await?["config"]["syncMode"], "FORCE");
    console.submit(&mapper, &[("config/syncMode", "IMPORT")]).await?;
    let config = json!({"syncMode": "IMPORT", "role": "offline_access"});
    assert_eq!(keyraft.read(&format!("{api}/mappers/{id}")).await?["config"], config);

    let manager = administrator(&realm, "manager", &["manage-identity-providers"]).await?;
    let mut manager = Console::as_user(&realm, &manager).await?;
    let escalation = manager.try_submit(&mapper, &[("config/role", "realm-management.realm-admin")]).await?;
    assert_eq!(escalation.status(), 403);
    assert_eq!(manager.get("user-federation").await?.status(), 403);

    let list = console
        .submit(
            "identity-providers/new/google",
            &[("alias", "new"), ("config/clientId", "c"), ("config/clientSecret", "s")],
        )
        .await?;
    assert!(console.follow(&list, "new").await?.text().contains("of the type Google"));
    for path in [format!("{page}/mappers"), format!("{page}/history"), format!("{mapper}/history")] {
        console.open(&path).await?;
    }
    console.submit(&format!("{mapper}/delete"), &[]).await?;
    assert_eq!(keyraft.read(&format!("{api}/mappers")).await?, json!([]));
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert!(keyraft.read(&api).await.is_err());
    Ok(())
}

#[tokio::test]
async fn federation_provider_keeps_its_secret_and_releases_its_users() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-federation", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    assert!(console.open("user-federation").await?.text().contains("has no user federation provider"));
    let service = [
        ("config/kerberosRealm", "EXAMPLE.TEST"),
        ("config/serverPrincipal", "HTTP/id@EXAMPLE.TEST"),
        ("config/keyTab", "missing.keytab"),
    ];
    let tested = console.test_connection("user-federation/new/kerberos", &service).await?.text();
    assert!(tested.contains("The step “Read the keytab” failed"), "{tested}");
    console.submit("user-federation/new/kerberos", &service).await?;
    // Listing users asks the directory, which closes every connection.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("ldap://{}", listener.local_addr()?);
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    let fields = [
        ("name", MARKUP),
        ("config/vendor", "ad"),
        ("config/usernameLDAPAttribute", "sAMAccountName"),
        ("config/startTls", "true"),
        ("config/usersDn", "dc=example"),
        ("config/bindDn", "cn=service"),
        ("config/connectionUrl", url.as_str()),
        ("config/bindCredential", "hidden-secret"),
    ];
    let created = console.submit("user-federation/new/ldap", &fields).await?;
    assert!(!created.0.body.contains("hidden-secret"));
    let id = created.last_segment();
    let page = format!("user-federation/{id}");
    let api = realm.path(&format!("/components/{id}"));
    let mut stored = keyraft.read(&api).await?;
    assert_eq!(stored["config"]["bindCredential"], json!([MASK]));
    for (key, value) in [
        ("editMode", "READ_ONLY"),
        ("uuidLDAPAttribute", "objectGUID"),
        ("usernameLDAPAttribute", "sAMAccountName"),
        ("connectionPooling", "false"),
    ] {
        assert_eq!(stored["config"][key], json!([value]), "{key}");
    }
    console.submit(&page, &[("config/editMode", "UNSYNCED")]).await?;
    stored["config"]["editMode"] = json!(["UNSYNCED"]);
    assert_eq!(keyraft.read(&api).await?, stored);
    let moved =
        console.try_submit(&page, &[("config/connectionUrl", &url.replace("ldap:", "ldaps:"))]).await?;
    assert!(moved.has("[name='config/bindCredential'][aria-invalid]"), "{}", moved.text());

    for name in ["a", "b"] {
        realm.create("/groups", json!({"name": name})).await?;
    }
    let defaults = console.open(&format!("{page}/mappers")).await?;
    let types = console.follow(&defaults, "Add mapper").await?;
    let form = console.follow(&types, "Fixed group").await?;
    let mapper_id =
        console.post(&form, &[("name", MARKUP), ("config/group", "/a")]).await?.ok()?.last_segment();
    let mapper = format!("{page}/mappers/{mapper_id}");
    let children = realm.path(&format!("/components?parent={id}&providerId=hardcoded-ldap-group-mapper"));
    console.submit(&mapper, &[("config/group", "/b")]).await?;
    assert_eq!(keyraft.read(&children).await?[0]["config"], json!({"group": ["/b"]}));
    for path in [
        "user-federation",
        &format!("{page}/mappers"),
        &format!("{page}/history"),
        &format!("{mapper}/history"),
    ] {
        console.open(path).await?;
    }
    assert_eq!(console.get(&format!("user-federation/{mapper_id}")).await?.status(), 404);
    console.submit(&format!("{mapper}/delete"), &[]).await?;
    assert_eq!(keyraft.read(&children).await?, json!([]));

    for (name, action) in [("linked-kept", "unlink-users"), ("linked-gone", "remove-imported-users")] {
        let import = json!({"users": [{"username": name, "federationLink": id}]});
        keyraft.admin(Method::POST, &realm.path("/partialImport"), Some(import)).await?;
        console.submit(&format!("{page}/{action}"), &[]).await?;
    }
    let users = keyraft.read(&realm.path("/users?username=linked")).await?;
    assert_eq!(
        json!([users[0]["username"], users[0]["federationLink"], users[1]]),
        json!(["linked-kept", null, null])
    );
    assert!(console.open(&format!("{page}/delete")).await?.text().contains("linked to it is deleted"));
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert!(keyraft.read(&api).await.is_err());
    Ok(())
}
