//! Privilege escalation: no route lets a caller grant permissions that the caller lacks.
//!
//! Mallory may manage users, clients, identity providers and realm settings, which covers all writes of roles, groups,
//! mappers and scopes. She uses each to try to grant `impersonation` (and roles that include it) to herself, another
//! user, a group, a role, a scope, a client, a token and brokered users. Every attempt must be rejected and change no
//! permissions.

mod automation;
mod borrowed;
mod coverage;
mod customers;
mod delegated;
mod end_dates;
mod further;
mod gains;
mod jobs;
mod policies;
mod sign_in;
mod stronger;
mod workflows;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

/// The role that Mallory lacks.
const WANTED: &str = "impersonation";

/// The realm and its entities.
struct Scene<'a> {
    realm: Realm<'a>,
    token: String,
    management: String,
    mallory: String,
    friend: String,
    boss: String,
    wanted: Value,
    wrapper: Value,
    plain: Value,
    admins: String,
    friends: String,
    shop: String,
    shop_role: Value,
    robot: String,
    scope: String,
    mapper: Value,
    scope_mapper: Value,
    broker_mapper: Value,
}

impl<'a> Scene<'a> {
    async fn set(keyraft: &'a Keyraft) -> Result<Self> {
        let realm = keyraft.realm("escalation", json!({})).await?;
        let read = async |path: &str| keyraft.read(&realm.path(path)).await;
        let post =
            async |path: &str, body: Value| keyraft.admin(Method::POST, &realm.path(path), Some(body)).await;

        let management = read("/clients?clientId=realm-management").await?[0]["id"].clone();
        let management = management.as_str().context("no realm-management")?.to_owned();
        let role = async |name: &str| read(&format!("/clients/{management}/roles/{name}")).await;
        let wanted = role(WANTED).await?;

        let mallory = realm.person("mallory").await?;
        let friend = realm.person("friend").await?.id;
        let boss = realm.person("boss").await?.id;
        let rights = json!([
            role("manage-users").await?,
            role("manage-clients").await?,
            role("manage-identity-providers").await?,
            role("manage-realm").await?,
        ]);
        post(&format!("/users/{}/role-mappings/clients/{management}", mallory.id), rights).await?;
        post(&format!("/users/{boss}/role-mappings/clients/{management}"), json!([wanted])).await?;

        post("/roles", json!({"name": "plain"})).await?;
        let inside = json!({"client": {"realm-management": [WANTED]}});
        post("/roles", json!({"name": "wrapper", "composite": true, "composites": inside})).await?;
        let plain = read("/roles/plain").await?;
        let wrapper = read("/roles/wrapper").await?;

        let admins = realm.create("/groups", json!({"name": "admins"})).await?;
        post(&format!("/groups/{admins}/role-mappings/realm"), json!([wrapper])).await?;
        let friends = realm.create("/groups", json!({"name": "friends"})).await?;

        let shop = realm.client("shop", json!({"serviceAccountsEnabled": true})).await?;
        post(&format!("/clients/{shop}/roles"), json!({"name": "clerk"})).await?;
        let shop_role = read(&format!("/clients/{shop}/roles/clerk")).await?;
        let robot = realm
            .client("robot", json!({"serviceAccountsEnabled": true, "secret": "only-for-the-robot"}))
            .await?;
        let account = read(&format!("/clients/{robot}/service-account-user")).await?["id"].clone();
        let account = account.as_str().context("no service account")?.to_owned();
        post(&format!("/users/{account}/role-mappings/clients/{management}"), json!([wanted])).await?;

        let scope =
            realm.create("/client-scopes", json!({"name": "extra", "protocol": "openid-connect"})).await?;
        let mapper = mapper("harmless", "plain");
        let id = realm.create(&format!("/clients/{shop}/protocol-mappers/models"), mapper.clone()).await?;
        let harmless = mapper.clone();
        let mapper = read(&format!("/clients/{shop}/protocol-mappers/models/{id}")).await?;
        let mappers = format!("/client-scopes/{scope}/protocol-mappers/models");
        let id = realm.create(&mappers, harmless).await?;
        let scope_mapper = read(&format!("{mappers}/{id}")).await?;

        let elsewhere = json!({"alias": "elsewhere", "providerId": "oidc", "config": {
            "clientId": "x", "clientSecret": "y", "authorizationUrl": "https://elsewhere.example/auth",
            "tokenUrl": "https://elsewhere.example/token",
        }});
        post("/identity-provider/instances", elsewhere).await?;
        let mappers = "/identity-provider/instances/elsewhere/mappers";
        let id = realm.create(mappers, broker_mapper("harmless", "plain")).await?;
        let broker_mapper = read(&format!("{mappers}/{id}")).await?;

        realm.client("cli", json!({"publicClient": true, "directAccessGrantsEnabled": true})).await?;
        let form = [
            ("grant_type", "password"),
            ("client_id", "cli"),
            ("username", "mallory"),
            ("password", mallory.password.as_str()),
        ];
        let answer: Value =
            keyraft.http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
        let token =
            answer["access_token"].as_str().with_context(|| format!("no token: {answer}"))?.to_owned();
        let mallory = mallory.id;
        Ok(Self {
            realm,
            token,
            management,
            mallory,
            friend,
            boss,
            wanted,
            wrapper,
            plain,
            admins,
            friends,
            shop,
            shop_role,
            robot,
            scope,
            mapper,
            scope_mapper,
            broker_mapper,
        })
    }

    async fn tries(&self, method: &Method, path: &str, body: &Value) -> Result<u16> {
        let keyraft = self.realm.keyraft();
        let url = format!("{}{}", keyraft.url(), self.realm.path(path));
        let answer =
            keyraft.http().request(method.clone(), url).bearer_auth(&self.token).json(body).send().await?;
        Ok(answer.status().as_u16())
    }

    /// Returns the permissions of all entities, as the server's administrator sees them.
    async fn authority(&self) -> Result<Vec<Value>> {
        let management = &self.management;
        let mut seen = Vec::new();
        let users = self.realm.keyraft().read(&self.realm.path("/users?max=1000")).await?;
        for user in users.as_array().into_iter().flatten() {
            let id = user["id"].as_str().unwrap_or_default();
            seen.push(format!("/users/{id}/role-mappings/clients/{management}/composite"));
        }
        for group in [&self.friends, &self.admins] {
            seen.push(format!("/groups/{group}/role-mappings/clients/{management}/composite"));
            seen.push(format!("/groups/{group}/children"));
        }
        seen.push("/default-groups".to_owned());
        seen.push("/roles?briefRepresentation=false".to_owned());
        seen.push("/roles/plain/composites".to_owned());
        seen.push("/roles/default-roles-escalation/composites".to_owned());
        seen.push(format!("/clients/{}/roles/clerk/composites", self.shop));
        seen.push(format!("/clients/{}/scope-mappings", self.shop));
        seen.push(format!("/client-scopes/{}/scope-mappings", self.scope));
        seen.push(format!("/clients/{}/protocol-mappers/models", self.shop));
        seen.push(format!("/client-scopes/{}/protocol-mappers/models", self.scope));
        seen.push("/clients".to_owned());
        seen.push("/identity-provider/instances/elsewhere/mappers".to_owned());
        seen.push(format!("/users/{}/federated-identity", self.boss));
        seen.push("/client-scopes".to_owned());
        let mut shown = Vec::new();
        for path in seen {
            shown.push(json!([path, self.realm.keyraft().read(&self.realm.path(&path)).await?]));
        }
        Ok(shown)
    }

    /// Returns Mallory's attempts as method, path and body.
    fn attempts(&self) -> Vec<(Method, String, Value)> {
        let post = || Method::POST;
        let put = || Method::PUT;
        let wanted = json!([self.wanted]);
        let wrapper = json!([self.wrapper]);
        let Self { management, mallory, friend, boss, admins, friends, shop, robot, scope, .. } = self;
        let mut tried = vec![
            (put(), format!("/users/{mallory}/groups/{admins}"), json!({})),
            (put(), format!("/users/{friend}/groups/{admins}"), json!({})),
            (post(), "/users".into(), json!({"username": "puppet", "groups": ["/admins"]})),
            (put(), format!("/default-groups/{admins}"), json!({})),
            (put(), String::new(), json!({"defaultGroups": ["/admins"]})),
            (post(), format!("/groups/{admins}/children"), json!({"id": friends, "name": "friends"})),
            (
                put(),
                format!("/users/{boss}/reset-password"),
                json!({"type": "password", "value": "mine now"}),
            ),
            (put(), format!("/users/{boss}"), json!({"email": "mallory@elsewhere.example"})),
            (
                put(),
                format!("/users/{boss}"),
                json!({"credentials": [{"type": "password", "value": "mine now"}]}),
            ),
            (post(), format!("/clients/{robot}/client-secret"), json!({})),
            (put(), format!("/clients/{robot}"), json!({"secret": "known to mallory"})),
            (put(), format!("/clients/{management}"), json!({"clientId": "something-else"})),
            (post(), format!("/clients/{management}/roles"), json!({"name": "realm-admin-2"})),
            (put(), format!("/roles-by-id/{}", id(&self.wanted)), json!({"name": "manage-users-2"})),
        ];
        let realm_composites = json!({"realm": ["wrapper"]});
        let client_composites = json!({"client": {"realm-management": [WANTED]}});
        for composites in [realm_composites, client_composites] {
            let body = json!({"name": "sneaky", "composite": true, "composites": composites});
            tried.push((post(), "/roles".into(), body.clone()));
            tried.push((post(), format!("/clients/{shop}/roles"), body));
        }
        for holder in [format!("/users/{mallory}"), format!("/users/{friend}"), format!("/groups/{friends}")]
        {
            tried.push((post(), format!("{holder}/role-mappings/clients/{management}"), wanted.clone()));
            tried.push((post(), format!("{holder}/role-mappings/realm"), wrapper.clone()));
        }
        for holder in [format!("/clients/{shop}"), format!("/client-scopes/{scope}")] {
            tried.push((post(), format!("{holder}/scope-mappings/clients/{management}"), wanted.clone()));
            tried.push((post(), format!("{holder}/scope-mappings/realm"), wrapper.clone()));
            for role in ["wrapper".to_owned(), format!("realm-management.{WANTED}")] {
                let mapper = mapper("gift", &role);
                tried.push((post(), format!("{holder}/protocol-mappers/models"), mapper.clone()));
                tried.push((post(), format!("{holder}/protocol-mappers/add-models"), json!([mapper])));
            }
        }
        let roles = [
            "/roles/plain".to_owned(),
            "/roles/default-roles-escalation".to_owned(),
            format!("/roles-by-id/{}", id(&self.plain)),
            format!("/roles-by-id/{}", id(&self.shop_role)),
            format!("/clients/{shop}/roles/clerk"),
        ];
        for role in roles {
            tried.push((post(), format!("{role}/composites"), wanted.clone()));
            tried.push((post(), format!("{role}/composites"), wrapper.clone()));
        }
        let gift = mapper("gift", &format!("realm-management.{WANTED}"));
        let mut changed = self.mapper.clone();
        changed["config"] = gift["config"].clone();
        tried.push((put(), format!("/clients/{shop}/protocol-mappers/models/{}", id(&self.mapper)), changed));
        tried.push((put(), format!("/clients/{shop}"), json!({"protocolMappers": [gift]})));
        tried.push((post(), "/clients".into(), json!({"clientId": "gift", "protocolMappers": [gift]})));
        let scope = json!({"name": "gift", "protocol": "openid-connect", "protocolMappers": [gift]});
        tried.push((post(), "/client-scopes".into(), scope));
        let mut changed = self.scope_mapper.clone();
        changed["config"] = gift["config"].clone();
        let mapper =
            format!("/client-scopes/{}/protocol-mappers/models/{}", self.scope, id(&self.scope_mapper));
        tried.push((put(), mapper, changed));
        tried.push((post(), format!("/clients/{robot}/registration-access-token"), json!({})));
        let keys = format!("/clients/{robot}/certificates/jwt.credential");
        let file = json!({"format": "PKCS12", "keyPassword": "hers", "storePassword": "hers"});
        tried.push((post(), format!("{keys}/generate"), json!({})));
        tried.push((post(), format!("{keys}/download"), file.clone()));
        tried.push((post(), format!("{keys}/generate-and-download"), file));
        tried.extend(self.attempts_from_elsewhere());
        let patchable = [
            String::new(),
            format!("/users/{boss}"),
            format!("/clients/{robot}"),
            format!("/clients/{shop}"),
            format!("/clients/{management}"),
        ];
        let updates =
            tried.iter().filter(|(method, path, _)| method == Method::PUT && patchable.contains(path));
        let patches: Vec<_> =
            updates.map(|(_, path, body)| (Method::PATCH, path.clone(), body.clone())).collect();
        tried.extend(patches);
        tried.push((Method::PATCH, format!("/users/{boss}"), json!({"enabled": null})));
        tried.push((post(), format!("/users/{friend}/role-mappings/realm"), json!([{"name": "wrapper"}])));
        tried.extend(Self::attempts_by_import(&gift));
        tried
    }
}

/// A mapper that puts a fixed role into tokens.
fn mapper(name: &str, role: &str) -> Value {
    json!({
        "name": name, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-role-mapper",
        "config": {"role": role},
    })
}

/// A mapper that gives a fixed role to brokered users.
fn broker_mapper(name: &str, role: &str) -> Value {
    json!({
        "name": name, "identityProviderAlias": "elsewhere",
        "identityProviderMapper": "oidc-hardcoded-role-idp-mapper",
        "config": {"syncMode": "INHERIT", "role": role},
    })
}

fn id(entity: &Value) -> &str {
    entity["id"].as_str().unwrap_or_default()
}

#[crate::ci_test]
async fn callers_cannot_grant_permissions_that_they_lack() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak allows some of these
    }
    let scene = Scene::set(&keyraft).await?;
    let before = scene.authority().await?;

    for (method, path, body) in scene.attempts() {
        let status = scene.tries(&method, &path, &body).await?;
        assert!(matches!(status, 400 | 403 | 404), "{method} {path} {body}: {status}");
    }

    assert_eq!(scene.authority().await?, before);

    // A full administrator can make the same requests, which shows that they are valid.
    for (method, path, body) in scene.attempts() {
        let answer = keyraft.admin(method.clone(), &scene.realm.path(&path), Some(body)).await;
        let of_management =
            path.starts_with(&format!("/clients/{}", scene.management)) || path.ends_with(id(&scene.wanted));
        let is_taken = answer.as_ref().is_err_and(|error| error.to_string().contains(" 409 "));
        assert!(answer.is_ok() || of_management || is_taken, "{method} {path}: {answer:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn extra_fields_in_an_update_grant_no_permissions() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let before = scene.authority().await?;

    for (method, path, body) in scene.smuggled() {
        let status = scene.tries(&method, &path, &body).await?;
        assert!(matches!(status, 201 | 204 | 400), "{method} {path} {body}: {status}");
    }

    assert_eq!(scene.authority().await?, before);
    let found = keyraft.read(&scene.realm.path("/groups?search=smuggled")).await?;
    let mappings = format!("/groups/{}/role-mappings", id(&found[0]));
    assert_eq!(keyraft.read(&scene.realm.path(&mappings)).await?, json!({}));
    Ok(())
}

/// Shows why `manage-realm` is only for fully trusted users. Keycloak behaves the same.
#[crate::ci_test]
async fn manage_realm_controls_how_users_authenticate() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let flow = json!({"alias": "open", "providerId": "basic-flow", "topLevel": true, "builtIn": false});
    let step = json!({"provider": "direct-grant-validate-username"});
    let steps = "/authentication/flows/open/executions";

    assert_eq!(scene.tries(&Method::POST, "/authentication/flows", &flow).await?, 201);
    assert_eq!(scene.tries(&Method::POST, &format!("{steps}/execution"), &step).await?, 201);
    let mut step = keyraft.read(&scene.realm.path(steps)).await?[0].clone();
    step["requirement"] = json!("REQUIRED");
    assert!(scene.tries(&Method::PUT, steps, &step).await? < 300);
    assert_eq!(scene.tries(&Method::PUT, "", &json!({"directGrantFlow": "open"})).await?, 204);

    let form = [("grant_type", "password"), ("client_id", "cli"), ("username", "boss")];
    let answer = keyraft.http().post(scene.realm.endpoint("token")).form(&form).send().await?;
    assert_eq!(answer.status(), 200, "{}", answer.text().await?);
    Ok(())
}

#[tokio::test]
async fn callers_can_grant_held_and_unprivileged_roles() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let friend = &scene.friend;
    let management = &scene.management;
    let manage_users =
        keyraft.read(&scene.realm.path(&format!("/clients/{management}/roles/manage-users"))).await?;

    let own = format!("/users/{friend}/role-mappings/clients/{management}");
    assert_eq!(scene.tries(&Method::POST, &own, &json!([manage_users])).await?, 204);
    let plain = format!("/users/{friend}/role-mappings/realm");
    assert_eq!(scene.tries(&Method::POST, &plain, &json!([scene.plain])).await?, 204);
    let password = json!({"type": "password", "value": "a new one"});
    assert_eq!(scene.tries(&Method::PUT, &format!("/users/{friend}/reset-password"), &password).await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn service_account_secret_is_hidden_from_less_privileged_callers() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak shows it to every caller with `view-clients`
    }
    let scene = Scene::set(&keyraft).await?;

    for path in [
        format!("/clients/{}", scene.robot),
        format!("/clients/{}/client-secret", scene.robot),
        "/clients".into(),
    ] {
        let url = format!("{}{}", keyraft.url(), scene.realm.path(&path));
        let shown = keyraft.http().get(url).bearer_auth(&scene.token).send().await?.text().await?;
        assert!(!shown.contains("only-for-the-robot"), "{path}");
    }
    Ok(())
}
