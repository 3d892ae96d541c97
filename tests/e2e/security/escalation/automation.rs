//! SCIM tokens, user jobs, hooks, scripts, user stores and provisioning lend a limited administrator no power.
//!
//! Ada is a `realm-admin`, and Mallory manages users and clients. The users of a legacy store get groups and roles that need a
//! second factor, some through a pair of its mapping and some by their own name.

use std::cell::Cell;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Mailbox, Person, Realm, hooks::MockHook};
use serde_json::{Value, json};

use crate::{
    admin::user_jobs::{Jobs, column},
    console::{Console, administrator},
    in_process,
    login::second_factor::REQUIRED,
    support::shop::{Shop, reply},
    tokens::eligibility::{CHEAP_HASH, admin, call, password_grant, put},
};

/// The store's names that lead to a second factor.
const COVERED: [(&str, &str); 5] =
    [("groups", "FIN"), ("groups", "PAY"), ("groups", "Legal"), ("roles", "BOSS"), ("roles", "auditor")];

#[derive(Debug)]
enum Operation {
    Api(Method, String, Value),
    /// A SCIM token writes a group with this name.
    Scim(Method, &'static str, &'static str),
    /// A job invites Ada to this action.
    Invite(&'static str),
}

fn rename(path: &str, name: &str) -> Operation {
    Operation::Api(Method::PUT, path.to_owned(), json!({ "name": name }))
}

fn post(path: &str, body: Value) -> Operation {
    Operation::Api(Method::POST, path.to_owned(), body)
}

fn mapper(kind: &str) -> Value {
    let config = json!({ "keyraft.claims.hook": "broken", "access.token.claim": "true" });
    json!({ "name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config })
}

async fn realm<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox) -> Result<Realm<'a>> {
    let named = |name: &str| json!({ "id": name, "name": name });
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "smtpServer": mailbox.settings(), "scimApiEnabled": true,
        "attributes": {
            REQUIRED: "listed", "keyraft.second-factor.groups": "/finance##/eu/payroll##/eu/legal",
            "keyraft.second-factor.client-roles": "hr.manager##hr.auditor",
        },
        "groups": [
            named("finance"), named("other"), named("secret"),
            { "id": "eu", "name": "eu", "subGroups": [named("payroll"), named("legal")] },
        ],
        "clients": [{ "id": "hr", "clientId": "hr" }, { "id": "wiki", "clientId": "wiki" }],
        "roles": { "client": { "hr": [named("manager"), named("auditor")], "wiki": [named("editor")] } },
    });
    keyraft.realm("automation", settings).await
}

struct Scene<'a> {
    shop: Shop<'a>,
    ada: Person,
    mallory: Jobs<'a>,
    scim_token: String,
    store: MockHook,
    _broken: MockHook,
    /// The paths of the admin console's client and of the scope `profile`.
    console: String,
    profile: String,
    moved_users: Cell<u32>,
}

impl<'a> Scene<'a> {
    async fn set(realm: &'a Realm<'a>) -> Result<Self> {
        let shop = Shop::open(realm, "shop").await?;
        let ada = administrator(realm, "ada", &["realm-admin"]).await?;
        let mallory = administrator(realm, "mallory", &["manage-users", "manage-clients"]).await?;
        let token = password_grant(&shop, &mallory, "openid").await?.text("access_token")?.to_owned();
        let issued = admin(realm, Method::POST, "/scim-tokens", json!({ "name": "directory" })).await?;
        let store = MockHook::start().await?;
        let broken = MockHook::start().await?;
        store.register(realm, "legacy", "user-store").await?;
        broken.register(realm, "broken", "claims").await?;
        store.answer(200, json!({ "user": null }));
        broken.answer(500, json!({}));
        let component = json!({
            "id": "old", "name": "old", "providerId": "keyraft-user-store",
            "providerType": "org.keycloak.storage.UserStorageProvider",
            "config": {
                "keyraft.userStore.hook": ["legacy"], "GROUP_MAP": ["FIN:Finance", "PAY:payroll"],
                "ROLE_MAP": ["BOSS:manager"], "IGNORED_SYNC_GROUPS": ["tmp-*", "secret"],
                "MIGRATE_UNMAPPED_GROUPS": ["true"], "MIGRATE_UNMAPPED_ROLES": ["true"],
            },
        });
        realm.create("/components", component).await?;
        realm
            .create("/client-scopes", json!({ "id": "own", "name": "own", "protocol": "openid-connect" }))
            .await?;
        let path_of = async |list: &str, field: &str, name: &str| -> Result<String> {
            let all = realm.keyraft().read(&realm.path(list)).await?;
            let found = all.as_array().into_iter().flatten().find(|one| one[field] == name);
            Ok(format!("{list}/{}", found.and_then(|one| one["id"].as_str()).context("a built-in entity")?))
        };
        Ok(Self {
            shop,
            ada,
            mallory: Jobs { realm, token },
            scim_token: issued.body["token"].as_str().context("a token")?.to_owned(),
            store,
            _broken: broken,
            console: path_of("/clients", "clientId", "security-admin-console").await?,
            profile: path_of("/client-scopes", "name", "profile").await?,
            moved_users: Cell::new(0),
        })
    }

    /// Performs an operation, and returns its status. A job's row counts as 403 or 200.
    async fn perform(&self, operation: &Operation) -> Result<u16> {
        let realm = self.shop.realm;
        Ok(match operation {
            Operation::Api(method, path, body) => {
                call(realm, &self.mallory.token, method.clone(), path, body.clone()).await?.status
            }
            Operation::Scim(method, path, name) => {
                let group = json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"], "displayName": name });
                let request = realm
                    .keyraft()
                    .http()
                    .request(method.clone(), format!("{}/scim/v2/{path}", realm.issuer()));
                reply(request.bearer_auth(&self.scim_token).json(&group)).await?.status
            }
            Operation::Invite(action) => {
                let job =
                    json!({ "action": { "type": "invite", "actions": [action] }, "userIds": [self.ada.id] });
                let results = self.mallory.rehearse_and_run(job).await?;
                if column(&results, "/problems/0/message")[0].starts_with("You may not") { 403 } else { 200 }
            }
        })
    }

    async fn expect(&self, cases: Vec<(Operation, u16)>) -> Result<()> {
        for (operation, status) in cases {
            assert_eq!(self.perform(&operation).await?, status, "{operation:?}");
        }
        Ok(())
    }

    /// Moves a new user with a role or group from the store. Returns whether their password alone gets a token.
    async fn password_suffices(&self, list: &str, name: &str) -> Result<bool> {
        let id = format!("old{}", self.moved_users.replace(self.moved_users.get() + 1));
        let user = json!({
            "id": id, "username": id, "email": format!("{id}@example.com"), "enabled": true,
            "firstName": "Olga", "lastName": "Old", list: [name],
        });
        self.store.answer(200, json!({ "user": user, "valid": true }));
        let answer =
            self.shop.token(&[("grant_type", "password"), ("username", &id), ("password", "old")]).await?;
        let moved = admin(self.shop.realm, Method::GET, &format!("/users/{id}"), Value::Null).await?;
        assert_eq!(moved.status, 200, "{name}: {}", answer.body);
        Ok(answer.status == 200)
    }

    fn email(&self, query: &str, action: &str) -> Operation {
        Operation::Api(
            Method::PUT,
            format!("/users/{}/execute-actions-email{query}", self.ada.id),
            json!([action]),
        )
    }

    /// The changes of mappers, each with its status if they are made in this order.
    fn mapper_changes(&self) -> Vec<(Operation, u16)> {
        let add = |owner: &str| {
            post(&format!("{owner}/protocol-mappers/models"), mapper("keyraft-oidc-claims-hook-mapper"))
        };
        let replace = |kind| {
            Operation::Api(Method::PUT, self.console.clone(), json!({ "protocolMappers": [mapper(kind)] }))
        };
        let assign = |client: &str| {
            Operation::Api(Method::PUT, format!("{client}/default-client-scopes/own"), json!({}))
        };
        vec![
            (add(&self.console), 403),
            (add(&self.profile), 403),
            (replace("keyraft-oidc-claims-hook-mapper"), 403),
            (replace("script-fails.js"), 403),
            (add("/clients/wiki"), 201),
            (add("/client-scopes/own"), 201),
            (assign(&self.console), 403),
            (assign("/clients/wiki"), 204),
            (
                post(&format!("{}/protocol-mappers/models", self.profile), mapper("oidc-full-name-mapper")),
                201,
            ),
        ]
    }

    fn operations(&self) -> Vec<Operation> {
        let mut all: Vec<_> = self.mapper_changes().into_iter().map(|(operation, _)| operation).collect();
        all.extend([Operation::Invite("CONFIGURE_TOTP"), self.email("", "webauthn-register")]);
        for name in ["money", "Finance", "payroll", "legal", "tmp-1"] {
            all.extend(
                ["finance", "payroll", "legal", "other"].map(|id| rename(&format!("/groups/{id}"), name)),
            );
            all.extend([
                Operation::Scim(Method::POST, "Groups", name),
                Operation::Scim(Method::PUT, "Groups/finance", name),
            ]);
        }
        for name in ["chief", "manager", "auditor"] {
            all.extend(
                ["manager", "auditor", "editor"].map(|id| rename(&format!("/roles-by-id/{id}"), name)),
            );
            all.push(post("/clients/wiki/roles", json!({ "name": name })));
        }
        all.push(Operation::Api(Method::PUT, "/clients/wiki".to_owned(), json!({ "clientId": "a-wiki" })));
        all.push(post("/groups/eu/children", json!({ "id": "finance", "name": "finance" })));
        all
    }
}

#[crate::ci_test]
async fn no_sequence_of_automated_changes_lifts_a_second_factor_or_reaches_a_stronger_user() -> Result<()> {
    for seed in [1_u64, 2] {
        let keyraft = in_process(&[]).await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm(&keyraft, &mailbox).await?;
        let scene = Box::pin(Scene::set(&realm)).await?;
        let mut pending = scene.operations();
        let mut state = seed;
        let mut done = Vec::new();
        while !pending.is_empty() {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let operation = pending.swap_remove(usize::try_from(state >> 33)? % pending.len());
            let status = scene.perform(&operation).await?;
            assert!(matches!(status, 200..300 | 400 | 403 | 409), "{status}: {operation:?}");
            if status < 300 {
                done.push(operation);
                for (list, name) in COVERED {
                    assert!(!scene.password_suffices(list, name).await?, "seed {seed}, {name}: {done:?}");
                }
            }
        }
        assert!(done.len() > 10 && scene.password_suffices("groups", "visitors").await?, "{done:?}");
        assert!(mailbox.all().is_empty(), "{done:?}");
        Console::as_user(&realm, &scene.ada).await?.open("users").await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn user_store_names_follow_renames_and_cannot_be_diverted() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox).await?;
    let scene = Box::pin(Scene::set(&realm)).await?;

    let cases = vec![
        (rename("/groups/finance", "money"), 204),
        (rename("/roles-by-id/manager", "chief"), 204),
        (rename("/groups/secret", "hidden"), 204),
        (rename("/groups/other", "others"), 204),
        (rename("/groups/finance", "tmp-money"), 400),
        (rename("/groups/payroll", "Others"), 400),
        (rename("/groups/legal", "law"), 400),
        (Operation::Scim(Method::POST, "Groups", "payroll"), 403),
        (Operation::Scim(Method::POST, "Groups", "Legal"), 403),
        (Operation::Scim(Method::POST, "Groups", "sales"), 201),
        (post("/groups/eu/children", json!({ "name": "sales" })), 201),
        (post("/clients/wiki/roles", json!({ "name": "chief" })), 403),
    ];
    scene.expect(cases).await?;
    // The store does not find this namesake, so its rename changes no pair.
    let namesake = realm.create("/groups/eu/children", json!({ "name": "money" })).await?;
    put(&realm, &format!("/groups/{namesake}"), json!({ "name": "cash" })).await?;

    let config = keyraft.read(&realm.path("/components/old")).await?["config"].take();
    assert_eq!(config["GROUP_MAP"], json!(["FIN:money", "PAY:payroll"]));
    assert_eq!(config["ROLE_MAP"], json!(["BOSS:chief"]));
    assert_eq!(config["IGNORED_SYNC_GROUPS"], json!(["tmp-*", "secret", "hidden"]));
    let page = Console::of(&realm).await?.open("groups/finance").await?.text();
    assert!(page.contains("the user federation provider 'old'"), "{page}");

    let mut store = keyraft.read(&realm.path("/components/old")).await?;
    store["config"]["GROUP_MAP"] = json!(["Legal:legal"]);
    put(&realm, "/components/old", store).await?;
    scene.expect(vec![(rename("/groups/legal", "law"), 204)]).await?;
    assert!(!scene.password_suffices("groups", "Legal").await?);
    Ok(())
}

#[tokio::test]
async fn links_and_mappers_that_decide_a_stronger_users_login_need_their_permissions() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox).await?;
    let bob = realm.person("bob").await?;
    let scene = Box::pin(Scene::set(&realm)).await?;

    let to_bob = format!("/users/{}/execute-actions-email?lifespan=9999999", bob.id);
    let links = vec![
        (Operation::Invite("CONFIGURE_TOTP"), 403),
        (scene.email("", "CONFIGURE_TOTP"), 403),
        (scene.email("", "webauthn-register-passwordless"), 403),
        (scene.email("", "UPDATE_PROFILE"), 403),
        (scene.email("?lifespan=9999999", "UPDATE_PASSWORD"), 403),
        (scene.email("", "UPDATE_PASSWORD"), 204),
        (Operation::Api(Method::PUT, to_bob, json!(["CONFIGURE_TOTP"])), 204),
    ];
    scene.expect(links).await?;
    let due = json!({ "requiredActions": ["CONFIGURE_TOTP"] });
    put(&realm, &format!("/users/{}", scene.ada.id), due).await?;
    scene.expect(vec![(scene.email("", "UPDATE_PASSWORD"), 403)]).await?;

    scene.expect(scene.mapper_changes()).await?;
    let models = format!("{}/protocol-mappers/models", scene.console);
    let id = realm.create(&models, mapper("keyraft-oidc-claims-hook-mapper")).await?;
    let unchanged = keyraft.read(&realm.path(&scene.console)).await?;
    let cases = vec![
        (Operation::Api(Method::DELETE, format!("{models}/{id}"), Value::Null), 403),
        (Operation::Api(Method::PUT, scene.console.clone(), unchanged), 204),
    ];
    scene.expect(cases).await
}

#[crate::ci_test]
async fn taking_a_name_that_a_provisioned_client_admits_needs_view_users() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let application = MockHook::start().await?;
    let client = |id: &str| json!({ "id": id, "clientId": id, "attributes": { "keyraft.access.client-roles": format!("{id}.member") } });
    let settings = json!({
        "clients": [client("crm"), client("wiki")], "attributes": { "keyraft.provisioning.crm.url": application.url() },
    });
    let realm = keyraft.realm("provisioned", settings).await?;
    let mallory = administrator(&realm, "mallory", &["manage-clients"]).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &mallory, "openid").await?;

    for (path, status) in [("/clients/crm/roles", 403), ("/clients/wiki/roles", 201)] {
        let answer =
            call(&realm, tokens.text("access_token")?, Method::POST, path, json!({ "name": "member" }))
                .await?;
        assert_eq!(answer.status, status, "{path}");
    }
    Ok(())
}
