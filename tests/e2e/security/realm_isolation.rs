//! Realm isolation: ids of one realm are unknown in another, on every admin route.
//!
//! The administrator of one realm calls every route with the entities of another: users, sessions, keys, flows,
//! mappers, organizations and anything else that a path or body can name. Each response must be identical to that for a
//! nonexistent entity, and the other realm must not change.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Mailbox, Realm};
use serde_json::{Value, json};

use crate::{
    admin::permissions::give_admin_roles,
    keyraft,
    login::themes::branding::upload,
    organizations::invitations::Organization,
    security::unauthorized::{Row, picture, table},
    support::shop::{Reply, Shop, reply},
};

/// The ids of a realm's entities, by kind.
struct Entities(BTreeMap<&'static str, String>);

impl Entities {
    /// Makes one of each. Names differ between realms, as ids do.
    async fn lay_out(realm: &Realm<'_>) -> Result<Self> {
        let name = |what: &str| format!("{what}-of-{}", realm.name());
        let mut things = BTreeMap::new();
        let user = realm.person(&name("user")).await?;
        let protected = json!({ "serviceAccountsEnabled": true, "authorizationServicesEnabled": true });
        let shop = Shop::open_with(realm, &name("client"), protected).await?;
        Self::lay_out_resource_server(realm, &mut things, &shop.uuid).await?;
        shop.sign_in(&user).await?;
        let scope = json!({ "name": name("scope"), "protocol": "openid-connect" });
        let scope = realm.create("/client-scopes", scope).await?;
        let mapper = json!({
            "name": "mapper", "protocol": "openid-connect", "protocolMapper": "oidc-usermodel-attribute-mapper",
            "config": { "user.attribute": "floor", "claim.name": "floor", "access.token.claim": "true" },
        });
        for (what, of) in [
            ("client mapper", format!("/clients/{}/protocol-mappers/models", shop.uuid)),
            ("scope mapper", format!("/client-scopes/{scope}/protocol-mappers/models")),
        ] {
            things.insert(what, realm.create(&of, mapper.clone()).await?);
        }
        for (what, of) in
            [("role", "/roles".to_owned()), ("client role", format!("/clients/{}/roles", shop.uuid))]
        {
            let path = realm.path(&of);
            realm.keyraft().admin(Method::POST, &path, Some(json!({ "name": name(what) }))).await?;
        }
        things.insert("role name", name("role"));
        things.insert("client role name", name("client role"));
        things.insert("group", realm.create("/groups", json!({ "name": name("group") })).await?);
        things.insert("group path", name("group"));
        things.insert("client name", shop.client_id.clone());
        let organization = json!({ "name": name("organization"), "domains": [{ "name": format!("{}.example", realm.name()) }] });
        let club = Organization { realm, id: realm.create("/organizations", organization).await? };
        club.invite(&[("email", "guest@example.com")]).await?;
        things.insert("invitation", club.invitation().await?);
        things.insert("organization", club.id);
        let wanted = json!({ "count": 1, "expiration": 600 });
        let made =
            realm.keyraft().admin(Method::POST, &realm.path("/clients-initial-access"), Some(wanted)).await?;
        things.insert("initial access", text(&made.json().await?, "id")?);
        Self::lay_out_logins(realm, &mut things, &name("flow"), &name("provider")).await?;
        let read = async |path: String| realm.keyraft().read(&realm.path(&path)).await;
        things.insert("role", text(&read(format!("/roles/{}", name("role"))).await?, "id")?);
        things.insert("credential", text(&read(format!("/users/{}/credentials", user.id)).await?[0], "id")?);
        things.insert("session", text(&read(format!("/users/{}/sessions", user.id)).await?[0], "id")?);
        things.insert("component", text(&read("/components".to_owned()).await?[0], "id")?);
        let image = format!(r#"<svg xmlns="http://www.w3.org/2000/svg" id="{}"></svg>"#, name("image"));
        things.insert("image", upload(realm, image).await?);
        Self::lay_out_webhook(realm, &mut things).await?;
        let job = json!({ "action": { "type": "disable" }, "dryRun": true, "userIds": [user.id] });
        things.insert("SCIM token", realm.create("/scim-tokens", json!({ "name": "one" })).await?);
        things.insert("user job", realm.create("/user-jobs", job).await?);
        things.extend([("user", user.id), ("client", shop.uuid), ("scope", scope)]);
        Ok(Self(things))
    }

    /// A workflow, a hook, and a disabled webhook with a test message, which the server has sent to itself.
    async fn lay_out_webhook(realm: &Realm<'_>, things: &mut BTreeMap<&'static str, String>) -> Result<()> {
        let url = format!("{}/no-receiver", realm.keyraft().url());
        let webhook = json!({ "name": "one", "url": url, "types": ["*"], "enabled": false });
        let id = realm.create("/webhooks", webhook).await?;
        let hook = json!({ "name": id[..8], "kind": "login", "url": url });
        let workflow = json!({ "name": "one", "steps": [{ "uses": "notify-user", "after": "1d" }] });
        things.insert("workflow", realm.create("/workflows", workflow).await?);
        things.insert("hook", realm.create("/hooks", hook).await?);
        let sent =
            realm.keyraft().admin(Method::POST, &realm.path(&format!("/webhooks/{id}/test")), None).await?;
        things.extend([("webhook", id), ("message", text(&sent.json().await?, "id")?)]);
        Ok(())
    }

    /// A resource, a scope and a policy of a client.
    async fn lay_out_resource_server(
        realm: &Realm<'_>,
        things: &mut BTreeMap<&'static str, String>,
        client: &str,
    ) -> Result<()> {
        for (what, path, id) in
            [("resource", "resource", "_id"), ("authz scope", "scope", "id"), ("policy", "policy/time", "id")]
        {
            let path = realm.path(&format!("/clients/{client}/authz/resource-server/{path}"));
            let made = realm.keyraft().admin(Method::POST, &path, Some(json!({ "name": "one" }))).await?;
            things.insert(what, text(&made.json().await?, id)?);
        }
        Ok(())
    }

    /// A flow with a step that has a configuration, and a provider with a mapper.
    async fn lay_out_logins(
        realm: &Realm<'_>,
        things: &mut BTreeMap<&'static str, String>,
        flow: &str,
        provider: &str,
    ) -> Result<()> {
        let made = json!({ "alias": flow, "providerId": "basic-flow", "topLevel": true, "builtIn": false });
        things.insert("flow", realm.create("/authentication/flows", made).await?);
        let steps = format!("/authentication/flows/{flow}/executions/execution");
        let step = realm.create(&steps, json!({ "provider": "conditional-user-role" })).await?;
        let config = json!({ "alias": format!("config of {flow}"), "config": { "condUserRole": "nobody" } });
        let path = format!("/authentication/executions/{step}/config");
        things.insert("config", realm.create(&path, config).await?);
        things.insert("execution", step);
        let broker = json!({ "alias": provider, "providerId": "oidc", "config": {
            "clientId": "x", "clientSecret": "y", "authorizationUrl": "https://elsewhere.example/auth",
            "tokenUrl": "https://elsewhere.example/token",
        }});
        realm
            .keyraft()
            .admin(Method::POST, &realm.path("/identity-provider/instances"), Some(broker))
            .await?;
        let mapper = json!({
            "name": "mapper", "identityProviderAlias": provider,
            "identityProviderMapper": "hardcoded-attribute-idp-mapper",
            "config": { "syncMode": "INHERIT", "attribute": "a", "attribute.value": "b" },
        });
        let mappers = format!("/identity-provider/instances/{provider}/mappers");
        things.insert("provider mapper", realm.create(&mappers, mapper).await?);
        things.extend([("flow name", flow.to_owned()), ("provider", provider.to_owned())]);
        Ok(())
    }

    /// Returns ids of the same shape, and names, that do not exist.
    fn nowhere(&self) -> Self {
        let other = |(what, thing): (&&'static str, &String)| {
            let is_name = thing.contains("-of-");
            let nobodys: String = if is_name {
                format!("{}-of-nobody", what.replace(' ', "-"))
            } else {
                thing.chars().map(|sign| if sign == '1' { '2' } else { sign }).collect()
            };
            // Random ids hold a `1` somewhere, or else another digit will do.
            let nobodys =
                if nobodys == *thing { nobodys.replace('a', "b").replace('A', "B") } else { nobodys };
            (*what, nobodys)
        };
        Self(self.0.iter().map(other).collect())
    }

    fn get(&self, what: &str) -> Result<&str> {
        self.0.get(what).map(String::as_str).with_context(|| format!("no {what}"))
    }

    /// Returns the request body for routes that name roles or other entities in it.
    fn body(&self, row: &str) -> Result<Option<Value>> {
        let role =
            json!({ "id": self.get("role")?, "roleId": self.get("role")?, "name": self.get("role name")? });
        let takes_roles =
            ["role-mapping", "scope-mappings", "/composites"].iter().any(|part| row.contains(part));
        Ok(match row.rsplit('/').next() {
            _ if takes_roles => Some(json!([role])),
            Some("members") => Some(json!(self.get("user")?)),
            Some("identity-providers") => Some(json!(self.get("provider")?)),
            _ => None,
        })
    }

    /// An answer without the names in it.
    fn hide(&self, answer: &Reply) -> (u16, String) {
        let mut text = answer.body.to_string();
        for thing in self.0.values() {
            text = text.replace(thing.as_str(), "…");
        }
        (answer.status, text)
    }
}

fn text(value: &Value, member: &str) -> Result<String> {
    value[member].as_str().map(str::to_owned).with_context(|| format!("no {member} in {value}"))
}

/// Resolves a path variable; `Err` holds a value that is the same in every realm.
fn named(path: &str, before: &str, variable: &str) -> Result<Result<&'static str, &'static str>> {
    let is_of_client = path.starts_with("~/clients/");
    Ok(Ok(match (before, variable) {
        ("scheduled", "resource-id") | (_, "resourceId") => "user",
        ("activate" | "deactivate", "type") => return Ok(Err("USERS")),
        ("workflows", "id") => "workflow",
        (_, "resource-id") => "resource",
        (_, "scope-id") => "authz scope",
        (_, "type") if path.contains("/authz/") && path.contains("{id}") => return Ok(Err("time")),
        (_, "type" | "id") if path.contains("/authz/") => "policy",
        ("end-dates", "id") => return Ok(Err("account")),
        ("removed-users" | "deleted-clients" | "agent-access", "id") => return Ok(Err("gone")),
        (_, "what") => return Ok(Err("scopes")),
        ("consents", "client") => "client name",
        ("users" | "members" | "organizations", "user-id" | "userId" | "member-id")
        | ("{kind}" | "{type}", "id")
            if !path.contains("authentication") =>
        {
            "user"
        }
        (
            _,
            "client-uuid" | "clientUuid" | "targetClientUuid" | "client-id" | "roleContainerId" | "client",
        ) => "client",
        (_, "group-id" | "groupId") => "group",
        (_, "org-id") => "organization",
        ("images", "id") => "image",
        ("scim-tokens", "id") => "SCIM token",
        ("user-jobs", "id") => "user job",
        ("hooks", "name") => "hook",
        ("webhooks", "id") => "webhook",
        (_, "message-id") => "message",
        ("invitations", "id") => "invitation",
        (_, "client-scope-id" | "clientScopeId") => "scope",
        (_, "role-id") => "role",
        (_, "role-name") if is_of_client => "client role name",
        (_, "role-name") => "role name",
        (_, "flowAlias") => "flow name",
        (_, "executionId") => "execution",
        ("config", "id") => "config",
        ("flows" | "{type}", "id") if path.contains("authentication") => "flow",
        ("models", "id") if is_of_client => "client mapper",
        ("models", "id") => "scope mapper",
        ("components" | "user-storage" | "mappers", "id" | "parentId")
            if !path.contains("identity-provider") =>
        {
            "component"
        }
        ("mappers", "id") => "provider mapper",
        ("clients-initial-access", "id") => "initial access",
        ("instances" | "identity-providers", "alias") | ("federated-identity", "provider") => "provider",
        ("sessions", "session") => "session",
        (_, "credentialId" | "newPreviousCredentialId") => "credential",
        (_, "path*") => "group path",
        ("required-actions", "alias") => return Ok(Err("VERIFY_EMAIL")),
        (_, "kind" | "type") => {
            return Ok(Err(if path.contains("authentication") { "clients" } else { "users" }));
        }
        (_, "protocol") => return Ok(Err("openid-connect")),
        ("domain-claims", "name") => return Ok(Err("claimed.example")),
        (_, "attr" | "locale" | "key" | "node" | "providerId" | "provider_id") => return Ok(Err("x")),
        _ => anyhow::bail!("{path}: is {variable} something that realms have?"),
    }))
}

/// Fills a route's path with `own` names of one realm and the rest of another. Also returns the number of variables.
fn fill(path: &str, own: usize, (here, there): (&Entities, &Entities)) -> Result<(String, usize)> {
    let mut filled = Vec::new();
    let mut names = 0;
    let mut before = "";
    for part in path.split('/') {
        filled.push(match part.strip_prefix('{').and_then(|part| part.strip_suffix('}')) {
            None => part,
            Some(variable) => match named(path, before, variable)? {
                Err(word) => word,
                Ok(what) => {
                    names += 1;
                    if names <= own { here.get(what)? } else { there.get(what)? }
                }
            },
        });
        before = part;
    }
    Ok((filled.join("/").replace(' ', "%20"), names))
}

/// An administrator of one realm, and the three sets of entities.
struct Sweep<'a> {
    realm: &'a Realm<'a>,
    token: String,
    own: Entities,
    foreign: Entities,
    nobodys: Entities,
}

impl Sweep<'_> {
    async fn ask(&self, row: &Row, own: usize, there: &Entities) -> Result<(u16, String)> {
        let keyraft = self.realm.keyraft();
        let (path, _) = fill(&row.path, own, (&self.own, there))?;
        let url = format!("{}{}", keyraft.url(), path.replacen('~', &self.realm.path(""), 1));
        let mut request = keyraft.http().request(row.method.clone(), url).bearer_auth(&self.token);
        if row.method != Method::GET {
            request = request.json(&there.body(&row.path)?.unwrap_or_else(|| json!({ "name": "stolen" })));
        }
        Ok(there.hide(&reply(request).await?))
    }

    /// Tries every way to name foreign entities in a route: after none of the caller's own, after one, and so on.
    async fn differences(&self, row: &Row) -> Result<Vec<String>> {
        let (_, names) = fill(&row.path, 0, (&self.own, &self.foreign))?;
        // If all names in the path are the caller's own, only the body can name foreign entities.
        let says = row.method != Method::GET && self.own.body(&row.path)?.is_some();
        let mut found = Vec::new();
        for own in 0..names + usize::from(says) {
            let foreign = self.ask(row, own, &self.foreign).await?;
            let nobodys = self.ask(row, own, &self.nobodys).await?;
            if foreign != nobodys {
                found.push(format!(
                    "{} {} behind {own}: {foreign:?}, of nobody's: {nobodys:?}",
                    row.method, row.path
                ));
            }
        }
        Ok(found)
    }
}

/// Returns the other realm's state, as its administrator sees it.
async fn all_of(realm: &Realm<'_>, things: &Entities) -> Result<Vec<Value>> {
    let user = things.get("user")?;
    let organization = things.get("organization")?;
    let mut seen = vec![picture(realm).await?];
    for part in ["role-mappings", "groups", "credentials", "sessions", "federated-identity", "consents"] {
        seen.push(realm.keyraft().read(&realm.path(&format!("/users/{user}/{part}"))).await?);
    }
    let flow = things.get("flow name")?;
    let provider = things.get("provider")?;
    for path in [
        "/authentication/flows".to_owned(),
        "/scim-tokens".to_owned(),
        "/hooks".to_owned(),
        "/webhooks".to_owned(),
        format!("/webhooks/{}/messages", things.get("webhook")?),
        format!("/authentication/flows/{flow}/executions"),
        format!("/authentication/config/{}", things.get("config")?),
        format!("/identity-provider/instances/{provider}"),
        format!("/identity-provider/instances/{provider}/mappers"),
        format!("/organizations/{organization}"),
        format!("/organizations/{organization}/members"),
        format!("/organizations/{organization}/invitations"),
        format!("/clients/{}/client-secret", things.get("client")?),
        format!("/clients/{}/roles", things.get("client")?),
        format!("/clients/{}/authz/resource-server/settings", things.get("client")?),
        "/clients-initial-access".to_owned(),
    ] {
        seen.push(realm.keyraft().read(&realm.path(&path)).await?);
    }
    Ok(seen)
}

#[crate::ci_test]
async fn ids_of_another_realm_look_like_nonexistent_ids_on_every_route() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "organizationsEnabled": true, "accessTokenLifespan": 3600, "smtpServer": mailbox.settings(),
    });
    let home = keyraft.realm("home", settings.clone()).await?;
    let abroad = keyraft.realm("abroad", settings).await?;
    let own = Entities::lay_out(&home).await?;
    let foreign = Entities::lay_out(&abroad).await?;
    let shop = Shop::open(&home, "shop").await?;
    let ann = home.person("ann").await?;
    give_admin_roles(&home, &ann.id, &["realm-admin"]).await?;
    let token = shop.sign_in(&ann).await?.text("access_token")?.to_owned();
    let nobodys = foreign.nowhere();
    let sweep = Sweep { realm: &home, token, own, foreign, nobodys };
    let before = all_of(&abroad, &sweep.foreign).await?;

    let mut asked = 0;
    let mut wrong = Vec::new();
    for row in
        table()?.iter().filter(|row| row.is_built && row.path.starts_with("~/") && row.path.contains('{'))
    {
        wrong.extend(sweep.differences(row).await?);
        asked += 1;
    }

    assert!(asked > 200, "{asked} rows");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(all_of(&abroad, &sweep.foreign).await?, before);
    Ok(())
}
