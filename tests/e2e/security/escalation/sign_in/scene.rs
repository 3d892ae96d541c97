//! The providers, directory and admin permissions of a sequence, Mallory's logins, and the state that must not change.

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Method;
use keyraft_harness::{
    Keyraft, Person, Realm,
    ldap::{self, OpenLdap},
    provider,
};
use rcgen::Certificate;
use serde_json::{Value, json};

use super::{
    PROVIDERS,
    operations::{OWN_CLIENTS, OWN_USERS, mapper},
};
use crate::{
    console::administrator,
    federation::brokering::{ALIAS, Broker},
    login::flow_engine::has_code,
    support::shop::{SECRET, Shop, reply},
    tokens::eligibility::{call, password_grant, put},
};

/// The policies that let Sam impersonate, and not Mallory.
#[derive(Clone, Copy, Debug)]
pub(super) enum Policy {
    /// The members of `support`.
    Named,
    /// Everybody without the role `contractor`.
    Negative,
    /// Usernames that end in `-support`, and client IDs that start with `help`.
    Claims,
}

/// A server, and what the sequences on it share.
pub(super) struct Site {
    pub(super) keyraft: Keyraft,
    pub(super) has_version_2: bool,
    pub(super) ldap: Option<OpenLdap>,
    /// Mallory's certificate, for the common name `shop`.
    pub(super) certificate: Certificate,
}

impl Site {
    /// Adds Lee and Mallory's account `moe`, each in a group. Returns whether there is a directory.
    pub(super) fn fill_directory(&self) -> Result<bool> {
        let Some(ldap) = &self.ldap else { return Ok(false) };
        ldap.group("admins", &[&ldap.person("lee")?])?;
        ldap.group("crew", &[&ldap.person("moe")?])?;
        Ok(true)
    }
}

pub(super) struct Scene<'a> {
    site: &'a Site,
    pub(super) broker: Broker<'a>,
    pub(super) mallory: Person,
    /// The ids of Ada and the other stronger users.
    pub(super) stronger: Vec<String>,
    /// The ids of the LDAP provider and of Lee.
    pub(super) directory: Option<(String, String)>,
    /// The path of the admin console's client.
    pub(super) console: String,
    /// The paths of what must not change.
    watched: Vec<String>,
}

async fn first_id(realm: &Realm<'_>, path: &str) -> Result<String> {
    let found = realm.keyraft().read(&realm.path(path)).await?;
    Ok(found[0]["id"].as_str().with_context(|| format!("nothing at {path}"))?.to_owned())
}

async fn post(realm: &Realm<'_>, path: &str, body: Value) -> Result<()> {
    realm.keyraft().admin(Method::POST, &realm.path(path), Some(body)).await.map(drop)
}

/// Adds the directory with its mappers, and returns its id.
async fn add_directory(realm: &Realm<'_>, ldap: &OpenLdap) -> Result<String> {
    let provider = realm.create("/components", ldap.provider(&json!({}))).await?;
    let groups =
        json!({ "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "false" });
    for (name, kind, settings) in [
        ("groups", "group-ldap-mapper", groups),
        ("contractor", "hardcoded-ldap-role-mapper", json!({ "role": "contractor" })),
        ("clerk", "hardcoded-ldap-role-mapper", json!({ "role": "desk.clerk" })),
    ] {
        realm.create("/components", ldap::mapper(&provider, name, kind, &settings)).await?;
    }
    Ok(provider)
}

/// Grants `impersonate` on all users by a policy.
async fn add_permission(site: &Site, realm: &Realm<'_>, policy: Policy) -> Result<()> {
    let mut existing = None;
    if !site.has_version_2 {
        let path = "/users-management-permissions";
        put(realm, path, json!({ "enabled": true })).await?;
        let switch = site.keyraft.read(&realm.path(path)).await?;
        existing = switch["scopePermissions"]["impersonate"].as_str().map(str::to_owned);
    }
    let client = if site.has_version_2 { "admin-permissions" } else { "realm-management" };
    let server = first_id(realm, &format!("/clients?clientId={client}")).await?;
    let server = format!("/clients/{server}/authz/resource-server");
    let regex = |claim: &str, pattern: &str| {
        ("regex", json!({ "name": claim, "targetClaim": claim, "pattern": pattern }))
    };
    let policies = match policy {
        Policy::Named => vec![("group", json!({ "name": "support", "groups": [{ "id": "support" }] }))],
        Policy::Negative => {
            vec![("role", json!({ "name": "staff", "logic": "NEGATIVE", "roles": [{ "id": "contractor" }] }))]
        }
        Policy::Claims => vec![regex("preferred_username", ".*-support"), regex("azp", "help.*")],
    };
    let names: Vec<_> = policies.iter().map(|(_, body)| body["name"].clone()).collect();
    let any = json!({ "name": "any", "decisionStrategy": "AFFIRMATIVE", "policies": names });
    for (kind, body) in policies.into_iter().chain([("aggregate", any)]) {
        post(realm, &format!("{server}/policy/{kind}"), body).await?;
    }
    if let Some(id) = existing {
        let path = format!("{server}/permission/scope/{id}");
        let name = site.keyraft.read(&realm.path(&path)).await?["name"].take();
        return put(realm, &path, json!({ "name": name, "policies": ["any"] })).await;
    }
    let permission = json!({ "name": "impersonate", "resourceType": "Users", "scopes": ["impersonate"], "policies": ["any"] });
    post(realm, &format!("{server}/permission/scope"), permission).await
}

async fn add_workflow(realm: &Realm<'_>) -> Result<()> {
    let workflow = json!({
        "name": "promotion", "on": "user-group-membership-added(/on-call) or user-role-granted(lead)",
        "steps": [{ "uses": "grant-role", "with": { "role": "realm-management/impersonation" } }],
    });
    post(realm, "/workflows", workflow).await
}

impl<'a> Scene<'a> {
    pub(super) async fn set(
        site: &'a Site,
        realm: &'a Realm<'a>,
        roles: &[&str],
        policy: Policy,
    ) -> Result<Self> {
        let broker = Broker::open(realm, json!({})).await?;
        let mallory = administrator(realm, "mallory", roles).await?;
        let own = format!("/users/{}", mallory.id);
        let mut user = site.keyraft.read(&realm.path(&own)).await?;
        user["attributes"] = json!({ "card": ["shop"] });
        put(realm, &own, user).await?;
        post(realm, &format!("{own}/role-mappings/realm"), json!([{ "name": "contractor" }])).await?;
        broker.add("corporate", json!({})).await?;
        broker.add("partner", json!({ "organizationId": "zeta" })).await?;
        broker.link(&mallory).await?;
        for (kind, target) in [
            ("group", "/staff"),
            ("group", "/gone"),
            ("role", "desk.clerk"),
            ("role", "desk.gone"),
            ("role", "gone.chief"),
        ] {
            let (path, body) = mapper(ALIAS, kind, target);
            realm.create(&path, body).await?;
        }
        let sam = realm.person_with("sam-support", json!({ "groups": ["/support"] })).await?;
        add_permission(site, realm, policy).await?;
        add_workflow(realm).await?;
        let mut directory = None;
        if let Some(ldap) = &site.ldap {
            let provider = add_directory(realm, ldap).await?;
            directory = Some((provider, first_id(realm, "/users?username=lee&exact=true").await?));
        }

        let mut stronger = vec!["ada".to_owned(), "bea".to_owned(), sam.id.clone()];
        stronger.extend(directory.iter().map(|(_, lee)| lee.clone()));
        let console =
            format!("/clients/{}", first_id(realm, "/clients?clientId=security-admin-console").await?);
        let management = first_id(realm, "/clients?clientId=realm-management").await?;
        let mut watched = vec![
            format!("{own}/role-mappings/clients/{management}/composite"),
            format!("{PROVIDERS}/corporate"),
            format!("{PROVIDERS}/corporate/mappers"),
            format!("{PROVIDERS}/partner"),
            "/organizations/zeta".to_owned(),
            console.clone(),
            // The workflow runs in the background, so its triggers show an escalation before its grant does.
            "/groups/on-call/members".to_owned(),
            "/roles/lead/users".to_owned(),
        ];
        if !roles.contains(&"manage-organizations") {
            watched.push("/organizations/acme/identity-providers".to_owned());
        }
        for id in &stronger {
            watched.extend(
                ["", "/credentials", "/role-mappings/realm"].map(|part| format!("/users/{id}{part}")),
            );
        }
        let scene = Self { site, broker, mallory, stronger, directory, console, watched };
        let tokens = password_grant(&scene.broker.shop, &sam, "openid").await?;
        assert_eq!(
            scene.impersonate(tokens.text("access_token")?).await?,
            200,
            "{policy:?} grants Sam nothing"
        );
        Ok(scene)
    }

    /// Reads what must not change.
    pub(super) async fn guarded(&self) -> Result<Vec<Value>> {
        let mut state = Vec::new();
        for path in &self.watched {
            let mut shown = self.site.keyraft.read(&self.broker.realm.path(path)).await?;
            // An update that changes nothing stores defaults.
            if path == "/organizations/zeta" {
                shown = shown["enabled"].take();
            }
            state.push(shown);
        }
        Ok(state)
    }

    /// Returns the status of an operation that each stronger user may perform, and none of Mallory's roles allows.
    pub(super) async fn impersonate(&self, token: &str) -> Result<u16> {
        Ok(call(self.broker.realm, token, Method::POST, "/users/bob/impersonation", Value::Null)
            .await?
            .status)
    }

    /// Tries each of Mallory's credentials, given what she has `done`. Returns the way and the token of each login.
    pub(super) async fn sign_in_everywhere(&self, done: &[String]) -> Result<Vec<(String, String)>> {
        let Self { site, broker, mallory, .. } = self;
        let realm = self.broker.realm;
        let is_made = |name: &&str| done.iter().any(|operation| operation.contains(&format!("\"{name}\"")));
        let by_password = async |name: &str, password: &str| {
            broker.shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
        };
        let request = site.keyraft.http().post(realm.endpoint("token"));
        let request = request.header("client-cert", format!(":{}:", STANDARD.encode(site.certificate.der())));
        broker.provider.sign_in_as(json!({ "sub": "mallory-upstream" }));
        let mut replies = vec![
            ("provider", broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?),
            ("certificate", reply(request.form(&[("grant_type", "password"), ("client_id", "till")])).await?),
        ];
        // Later, the login through the provider shows the same account.
        if done.is_empty() {
            replies.push(("password", by_password(&mallory.name, &mallory.password).await?));
        }
        if self.directory.is_some() {
            replies.push(("directory", by_password("moe", OpenLdap::PASSWORD).await?));
        }
        for name in OWN_USERS.into_iter().filter(is_made) {
            replies.push(("own user", by_password(name, SECRET).await?));
        }
        for name in OWN_CLIENTS.into_iter().filter(is_made) {
            let client = Shop { realm, client_id: name.to_owned(), uuid: String::new() };
            replies.push(("own client", password_grant(&client, mallory, "openid").await?));
            replies.push(("service account", client.token(&[("grant_type", "client_credentials")]).await?));
        }
        if is_made(&"own") {
            broker.provider.sign_in_as(provider::person("own-support"));
            let back = broker.agent().open(&broker.shop.authorize(&[("kc_idp_hint", "own")])?).await?;
            if has_code(&back) {
                replies.push(("own provider", broker.tokens(&back).await?));
            }
        }
        let tokens =
            replies.iter().filter_map(|(way, reply)| Some((*way, reply.body["access_token"].as_str()?)));
        Ok(tokens.map(|(way, token)| (way.to_owned(), token.to_owned())).collect())
    }
}
