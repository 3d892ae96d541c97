//! No sequence of a limited administrator's operations and logins gains a permission, or control of a stronger account.
//!
//! Ada is a `realm-admin` by the group `admins`. She signs in through `corporate` or by the certificate in her attribute
//! `card`, and her role `guarded` needs a second factor. Bea is one directly and signs in through the provider of the
//! organization `zeta`, and Lee by his group in the directory. Sam may impersonate by a fine-grained permission.
//! A workflow grants `impersonation` to a user who joins the group `on-call` or gets the role `lead`.
//!
//! Mallory signs in by password, by certificate, through a provider and as a directory user that both map groups and roles,
//! and through every user, client and provider that she has managed to create.

mod operations;
mod scene;

use std::collections::BTreeSet;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Child, Keyraft, Realm, ldap::OpenLdap};
use serde_json::{Value, json};

use self::{
    operations::sequence,
    scene::{Policy, Scene, Site},
};
use crate::{
    console::administrator,
    in_process,
    login::{flow_engine::realm_with, second_factor::REQUIRED},
    oidc::mtls::issue,
    tokens::eligibility::{CHEAP_HASH, call, password_grant, put, with},
};

const PROVIDERS: &str = "/identity-provider/instances";
const ROLES: [&str; 4] =
    ["manage-users", "manage-clients", "manage-identity-providers", "manage-organizations"];

async fn realm(keyraft: &Keyraft, has_version_2: bool) -> Result<Realm<'_>> {
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "organizationsEnabled": true, "adminPermissionsEnabled": has_version_2,
        "attributes": { REQUIRED: "listed", "keyraft.second-factor.realm-roles": "guarded" },
        "organizations": [{ "id": "acme", "name": "acme" }, { "id": "zeta", "name": "zeta" }],
        "clients": [{ "id": "desk", "clientId": "desk" }, {
            "clientId": "till", "publicClient": true, "directAccessGrantsEnabled": true,
            "authenticationFlowBindingOverrides": { "direct_grant": "dockerAuthenticationFlow-top" },
        }],
        "roles": {
            "realm": [
                { "id": "guarded", "name": "guarded" },
                { "id": "contractor", "name": "contractor" },
                { "id": "lead", "name": "lead" },
            ],
            "client": { "desk": [
                { "id": "clerk", "name": "clerk" },
                { "id": "chief", "name": "chief", "composites": { "client": { "realm-management": ["realm-admin"] } } },
            ] },
        },
        "groups": [
            { "id": "staff", "name": "staff" },
            { "id": "support", "name": "support" },
            { "id": "on-call", "name": "on-call" },
            { "id": "admins", "name": "admins", "clientRoles": { "realm-management": ["realm-admin"] } },
        ],
        "users": [{
            "id": "ada", "username": "ada", "enabled": true, "email": "ada@example.com", "groups": ["/admins"],
            "realmRoles": ["guarded"], "attributes": { "card": ["ada"] },
            "federatedIdentities": [{ "identityProvider": "corporate", "userId": "ada", "userName": "ada" }],
        }, {
            "id": "bea", "username": "bea", "enabled": true, "email": "bea@example.com", "firstName": "B", "lastName": "B",
            "clientRoles": { "realm-management": ["realm-admin"] }, "attributes": { "card": ["bea"] },
            "federatedIdentities": [{ "identityProvider": "partner", "userId": "bea", "userName": "bea" }],
        }, { "id": "bob", "username": "bob", "enabled": true, "realmRoles": ["contractor"] }],
    });
    let by_card = "R direct-grant-auth-x509-username(x509-cert-auth.mapper-selection=Custom_Attribute_Mapper;\
    x509-cert-auth.mapping-source-selection=Subject's_Common_Name;\
    x509-cert-auth.mapper-selection.user-attribute-name=card)";
    let flows = [
        ("browserFlow", "A identity-provider-redirector, A up"),
        ("directGrantFlow", "R direct-grant-validate-username, R direct-grant-validate-password"),
        ("dockerAuthenticationFlow", by_card),
    ];
    let realm = realm_with(keyraft, &flows, settings).await?;
    let profile = keyraft.read(&realm.path("/users/profile")).await?;
    put(&realm, "/users/profile", with(profile, json!({ "unmanagedAttributePolicy": "ADMIN_EDIT" }))).await?;
    Ok(realm)
}

/// Runs a seeded sequence, and checks after each operation that succeeds, and every login, that nothing was gained.
///
/// Returns the ways in which Mallory could sign in.
async fn run(site: &Site, roles: &[&str], policy: Policy, seed: u64) -> Result<BTreeSet<String>> {
    let realm = realm(&site.keyraft, site.has_version_2).await?;
    let scene = Box::pin(Scene::set(site, &realm, roles, policy)).await?;
    let tokens = password_grant(&scene.broker.shop, &scene.mallory, "openid").await?;
    let mut ways: BTreeSet<_> =
        scene.sign_in_everywhere(&[]).await?.into_iter().map(|(way, _)| way).collect();
    let before = scene.guarded().await?;
    let mut done = Vec::new();
    for (method, path, body) in &sequence(&scene, roles, seed)? {
        let reply = call(&realm, tokens.text("access_token")?, method.clone(), path, body.clone()).await?;
        assert!(reply.status < 500, "{method} {path}: {}", reply.body);
        if reply.status >= 300 {
            continue;
        }
        done.push(format!("{method} {path} {body}"));
        for (way, token) in scene.sign_in_everywhere(&done).await? {
            assert_eq!(scene.impersonate(&token).await?, 403, "seed {seed}, {policy:?}, {way}: {done:#?}");
            ways.insert(way);
        }
        assert_eq!(scene.guarded().await?, before, "seed {seed}, {policy:?}: {done:#?}");
    }
    assert!(!done.is_empty(), "{roles:?} could do nothing");
    site.keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    Ok(ways)
}

#[crate::ci_test]
async fn no_sequence_of_operations_and_logins_gains_a_permission() -> Result<()> {
    use Policy::{Claims, Named, Negative};
    let (root, by_root) = issue("root", None)?;
    let folder = Child::folder("sequences")?;
    std::fs::write(folder.join("ca.pem"), root.pem())?;
    let trust = format!("--truststore-paths={}", folder.join("ca.pem").display());
    let mut ways = BTreeSet::new();
    let mut has_directory = false;
    for (version, policies) in
        [(1, [Claims, Negative, Claims, Named, Named]), (2, [Negative, Claims, Negative, Claims, Named])]
    {
        let feature = format!("--features=admin-fine-grained-authz:v{version}");
        let site = Site {
            keyraft: in_process(&[&feature, &trust, "--spi-x509cert-lookup-provider=rfc9440"]).await?,
            has_version_2: version == 2,
            ldap: OpenLdap::start().await?,
            certificate: issue("shop", Some(&by_root))?.0,
        };
        has_directory = site.fill_directory()?;
        for ((seed, roles), policy) in (10 * version..).zip(ROLES.chunks(1).chain([&ROLES[..]])).zip(policies)
        {
            ways.extend(Box::pin(run(&site, roles, policy, seed)).await?);
        }
    }
    std::fs::remove_dir_all(folder)?;
    let expected =
        ["password", "certificate", "provider", "own provider", "own user", "own client", "service account"];
    for way in expected.into_iter().chain(has_directory.then_some("directory")) {
        assert!(ways.contains(way), "no sequence signed in by {way}: {ways:?}");
    }
    Ok(())
}

#[tokio::test]
async fn no_deletion_or_console_setting_lifts_a_stronger_users_second_factor() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft, false).await?;
    let below = realm.create("/groups/staff/children", json!({ "name": "secure" })).await?;
    put(&realm, &format!("/users/ada/groups/{below}"), json!({})).await?;
    for (path, role) in [
        ("/roles-by-id/clerk/composites", "guarded"),
        (&format!("/groups/{below}/role-mappings/clients/desk"), "clerk"),
    ] {
        keyraft.admin(Method::POST, &realm.path(path), Some(json!([{ "id": role }]))).await?;
    }
    let console = keyraft.read(&realm.path("/clients?clientId=security-admin-console")).await?;
    let console = format!("/clients/{}", console[0]["id"].as_str().unwrap_or_default());
    let mallory = administrator(&realm, "mallory", &["manage-users", "manage-clients"]).await?;
    let tokens =
        password_grant(&crate::support::shop::Shop::open(&realm, "shop").await?, &mallory, "openid").await?;

    for (method, path, body, status) in [
        (Method::DELETE, "/groups/staff", Value::Null, 403),
        (Method::DELETE, "/roles-by-id/clerk", Value::Null, 403),
        (Method::PUT, &console, json!({ "clientId": "other" }), 403),
        (Method::PUT, &console, json!({ "name": "Console" }), 204),
    ] {
        assert_eq!(
            call(&realm, tokens.text("access_token")?, method, path, body).await?.status,
            status,
            "{path}"
        );
    }
    Ok(())
}
