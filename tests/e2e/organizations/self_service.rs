//! Organizations that customers run, and the helpers for two rival ones.
//!
//! Ann administers `acme`, and Zed `zeta`; each is managed by their organization. Uma is an unmanaged member of `acme` in its
//! domain, and Sam one of both, in neither domain. Boss is a `realm-admin`, and a member of `acme` in its domain.

mod domains;
pub(crate) mod flows;
mod guard;
mod invitations;
mod link;
mod pages;
mod provider;
mod roles;
mod rules;
mod saml;
mod scim;
mod sessions;
mod transfer;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{
    Agent, Answer, DnsZone, Keyraft, Mailbox, Person, Realm,
    provider::{CLIENT_ID, CLIENT_SECRET, Provider, overridden},
};
use serde_json::{Value, json};

use crate::{
    in_process,
    login::flow_engine::{has_code, submit},
    support::shop::{Reply, SECRET, Shop, claims, parameter, reply},
    tokens::eligibility::{CHEAP_HASH, password_grant},
};

const PARTS: [&str; 8] = ["members", "invitations", "roles", "domains", "sso", "rules", "scim", "events"];

/// A server with its own DNS and mail servers.
pub(crate) struct Site {
    pub(crate) keyraft: Keyraft,
    pub(crate) dns: DnsZone,
    pub(crate) mail: Mailbox,
}

pub(crate) fn person(name: &str) -> Person {
    Person {
        id: name.to_owned(),
        name: name.to_owned(),
        password: SECRET.to_owned(),
        otp_secret: String::new(),
    }
}

/// Changes some attributes of a realm, and keeps the others.
async fn set_attributes(realm: &Realm<'_>, changes: Value) -> Result<()> {
    let stored = realm.keyraft().read(&realm.path("")).await?["attributes"].take();
    realm.change(json!({ "attributes": overridden(stored, &changes) })).await
}

fn switch(part: &str) -> String {
    format!("keyraft.organizations.self-service.{part}")
}

fn rivals(mail: &Mailbox) -> Value {
    let user = |name: &str, domain: &str, admin: &[&str]| {
        json!({
            "id": name, "username": name, "enabled": true, "email": format!("{name}@{domain}"), "emailVerified": true,
            "firstName": name, "lastName": "Example", "credentials": [{ "type": "password", "value": SECRET }],
            "clientRoles": { "account": ["manage-account"], "realm-management": admin },
        })
    };
    let member = |name: &str| json!({ "username": name, "membershipType": "UNMANAGED" });
    let admin = |name: &str| json!({ "username": name, "membershipType": "MANAGED", "attributes": { "keyraft.organization-roles": ["admin"] } });
    let mut attributes: Value = PARTS.iter().map(|part| (switch(part), "true")).collect();
    attributes["keyraft.organizations.roles"] = "billing, editor".into();
    json!({
        "passwordPolicy": CHEAP_HASH, "organizationsEnabled": true, "scimApiEnabled": true, "editUsernameAllowed": true,
        "smtpServer": mail.settings(), "attributes": attributes, "eventsEnabled": true, "adminEventsEnabled": true,
        "users": [
            user("ann", "acme.test", &[]), user("uma", "acme.test", &[]), user("boss", "acme.test", &["realm-admin"]),
            user("zed", "zeta.test", &[]), user("sam", "elsewhere.test", &[]),
        ],
        "organizations": [{
            "id": "acme", "name": "Acme", "alias": "acme", "domains": [{ "name": "acme.test" }],
            "members": [admin("ann"), member("uma"), member("sam"), member("boss")],
            "groups": [{ "id": "north", "name": "north" }],
        }, {
            "id": "zeta", "name": "Zeta", "alias": "zeta", "domains": [{ "name": "zeta.test" }, { "name": "*.zeta.example" }],
            "members": [admin("zed"), member("sam")], "groups": [{ "id": "south", "name": "south" }],
        }],
    })
}

impl Site {
    pub(crate) async fn start(options: &[&str]) -> Result<Self> {
        let dns = DnsZone::start().await?;
        let server = format!("--outbound-dns-server={}", dns.address());
        Ok(Self {
            keyraft: in_process(&[&[server.as_str()], options].concat()).await?,
            dns,
            mail: Mailbox::start().await?,
        })
    }

    /// Imports the two organizations, with every part of self-service on. `more` overrides fields of the realm.
    pub(crate) async fn realm(&self, more: Value) -> Result<Realm<'_>> {
        self.keyraft.realm("rivals", overridden(rivals(&self.mail), &more)).await
    }

    /// Returns the link in the newest email.
    fn last_link(&self) -> Result<String> {
        self.mail.all().pop().context("no email was sent")?.link()
    }
}

/// A signed-in user who calls the REST API of one organization.
pub(crate) struct Customer<'a> {
    pub(crate) shop: &'a Shop<'a>,
    pub(crate) alias: &'a str,
    pub(crate) token: String,
}

impl<'a> Customer<'a> {
    pub(crate) async fn of(shop: &'a Shop<'a>, name: &str, alias: &'a str) -> Result<Self> {
        let tokens = password_grant(shop, &person(name), "openid").await?;
        Ok(Self { shop, alias, token: tokens.text("access_token")?.to_owned() })
    }

    pub(crate) async fn call(&self, method: Method, path: &str, body: Value) -> Result<Reply> {
        let realm = self.shop.realm;
        let url = format!("{}/account/organizations/{}{path}", realm.issuer(), self.alias);
        let request = realm.keyraft().http().request(method, url).bearer_auth(&self.token);
        reply(if body.is_null() { request } else { request.json(&body) }).await
    }

    /// Like [`Self::call`], for a request that must succeed.
    pub(crate) async fn must(&self, method: Method, path: &str, body: Value) -> Result<Value> {
        let answer = self.call(method, path, body).await?;
        ensure!(answer.status < 300, "{path}: {answer:?}");
        Ok(answer.body)
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Value> {
        self.must(Method::GET, path, Value::Null).await
    }

    /// Returns one field of each item of a list.
    async fn list(&self, path: &str, field: &str) -> Result<Vec<String>> {
        let items = self.get(path).await?;
        Ok(items
            .as_array()
            .into_iter()
            .flatten()
            .map(|item| item[field].as_str().unwrap_or_default().to_owned())
            .collect())
    }

    /// Runs a test login with the saved settings, and returns its outcome.
    async fn test_login(&self, provider: &Provider) -> Result<Value> {
        let started = self.must(Method::POST, "/sso/test", Value::Null).await?;
        browser(self.shop, provider).open(started["url"].as_str().context("no URL")?).await?;
        Ok(self.get("/sso").await?["test"].take())
    }

    /// Sets up, tests and activates a new provider.
    pub(crate) async fn connect(&self) -> Result<Provider> {
        let provider = Provider::start().await?;
        self.must(Method::PUT, "/sso", settings(&provider)).await?;
        provider.sign_in_as(asserted(&format!("tester@{}.test", self.alias)));
        let outcome = self.test_login(&provider).await?;
        ensure!(outcome["passed"] == true, "{outcome}");
        self.must(Method::POST, "/sso/activate", Value::Null).await?;
        Ok(provider)
    }

    /// Issues a SCIM token.
    pub(crate) async fn directory(&self) -> Result<Directory<'a>> {
        let issued = self.must(Method::POST, "/scim-tokens", json!({ "name": "Entra" })).await?;
        Ok(Directory {
            realm: self.shop.realm,
            token: issued["token"].as_str().context("no token")?.to_owned(),
        })
    }
}

/// A customer's SCIM client.
pub(crate) struct Directory<'a> {
    pub(crate) realm: &'a Realm<'a>,
    pub(crate) token: String,
}

impl Directory<'_> {
    pub(crate) async fn call(&self, method: Method, path: &str, body: &Value) -> Result<Reply> {
        let url = format!("{}/scim/v2/{path}", self.realm.issuer());
        let request = self.realm.keyraft().http().request(method, url).bearer_auth(&self.token);
        reply(if body.is_null() { request } else { request.json(body) }).await
    }

    pub(crate) async fn create(&self, username: &str, email: &str) -> Result<Reply> {
        let user = json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": username, "active": true,
            "emails": [{ "value": email, "primary": true }], "name": { "givenName": "New", "familyName": "Hire" },
        });
        self.call(Method::POST, "Users", &user).await
    }

    pub(crate) async fn patch(&self, resource: &str, op: &str, path: &str, value: Value) -> Result<Reply> {
        let operations = json!([{ "op": op, "path": path, "value": value }]);
        let body =
            json!({ "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations });
        self.call(Method::PATCH, resource, &body).await
    }
}

pub(crate) fn settings(provider: &Provider) -> Value {
    json!({ "protocol": "oidc", "url": provider.issuer(), "clientId": CLIENT_ID, "clientSecret": CLIENT_SECRET })
}

/// The claims of a provider's user with this address.
pub(crate) fn asserted(email: &str) -> Value {
    json!({
        "sub": format!("id of {email}"), "preferred_username": "boss", "email": email, "email_verified": true,
        "given_name": "Upstream", "family_name": "Example",
    })
}

pub(crate) fn browser(shop: &Shop<'_>, provider: &Provider) -> Agent {
    let keyraft = shop.realm.keyraft();
    Agent::new(keyraft).following_to(keyraft, provider.issuer())
}

/// Signs in at an organization's own provider, which asserts `user`. Returns the first page, or the redirect to the client.
pub(crate) async fn single_sign_on(
    shop: &Shop<'_>,
    provider: &Provider,
    organization: &str,
    user: Value,
) -> Result<Answer> {
    provider.sign_in_as(user);
    let alias = format!("org-{organization}");
    browser(shop, provider)
        .open(&shop.authorize(&[("kc_idp_hint", &alias), ("scope", "openid organization:*")])?)
        .await
}

/// Redeems the code of a finished login.
pub(crate) async fn redeem(shop: &Shop<'_>, back: &Answer) -> Result<Reply> {
    ensure!(has_code(back), "no code: {} {} {}", back.status, back.url, back.body);
    shop.redeem(&parameter(&back.url, "code")?).await
}

async fn access_claims(shop: &Shop<'_>, back: &Answer) -> Result<Value> {
    claims(redeem(shop, back).await?.text("access_token")?)
}

/// Answers the username page and the password page.
async fn log_in(agent: &mut Agent, url: &str, name: &str) -> Result<Answer> {
    let page = agent.open(url).await?;
    let page = submit(agent, &page, &[("username", name)]).await?;
    submit(agent, &page, &[("password", SECRET)]).await
}

#[crate::ci_test]
async fn self_service_is_off_until_the_realm_switches_each_part_on() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "attributes": {} })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let reads =
        ["/members", "/invitations", "/groups", "/domains", "/sso", "/rules", "/scim-tokens", "/events"];
    let writes = [
        (Method::DELETE, "/members/nobody", Value::Null),
        (Method::POST, "/invitations", json!({ "email": "" })),
        (Method::PUT, "/members/nobody/roles", json!([])),
        (Method::POST, "/domains", json!({ "name": "" })),
        (Method::POST, "/sso/activate", Value::Null),
        (Method::PUT, "/rules", json!({ "requireProvider": true, "requireSecondFactor": false })),
        (Method::POST, "/scim-tokens", json!({ "name": "" })),
    ];
    assert_eq!(ann.call(Method::GET, "", Value::Null).await?.status, 403);

    for on in PARTS {
        let attributes: Value = PARTS.iter().map(|part| (switch(part), (*part == on).to_string())).collect();
        realm.change(json!({ "attributes": attributes })).await?;

        assert_eq!(ann.get("").await?["parts"], json!([on]));
        for (part, path) in PARTS.into_iter().zip(reads) {
            let is_open = part == on || (part, on) == ("members", "roles");
            assert_eq!(
                ann.call(Method::GET, path, Value::Null).await?.status == 200,
                is_open,
                "{path} with {on}"
            );
        }
        for (part, (method, path, body)) in PARTS.into_iter().zip(writes.clone()) {
            assert_eq!(ann.call(method, path, body).await?.status != 403, part == on, "{path} with {on}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn self_service_needs_the_role_an_enabled_organization_and_the_users_own_session() -> Result<()> {
    let site = Site::start(&["--features=token-exchange,admin-fine-grained-authz:v1"]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let status = async |customer: &Customer<'_>| {
        anyhow::Ok(customer.call(Method::GET, "/members", Value::Null).await?.status)
    };
    let ann = Customer::of(&shop, "ann", "acme").await?;
    assert_eq!(ann.list("/members", "username").await?, ["ann", "boss", "sam", "uma"]);
    assert_eq!(ann.list("/members?search=UM", "username").await?, ["uma"]);

    for (name, alias) in [("uma", "acme"), ("boss", "acme"), ("ann", "zeta"), ("ann", "unknown")] {
        assert_eq!(status(&Customer::of(&shop, name, alias).await?).await?, 403, "{name} in {alias}");
    }
    let admin_api =
        crate::tokens::eligibility::call(&realm, &ann.token, Method::GET, "/organizations/acme", Value::Null)
            .await?;
    assert_eq!(admin_api.status, 403);
    let boss = Customer::of(&shop, "boss", "acme").await?;
    let exchange = [("subject_token", boss.token.as_str()), ("requested_subject", "ann")];
    let borrowed = crate::oidc::legacy_exchange::exchange(&shop, &exchange).await?;
    let impersonator = Customer { token: borrowed.text("access_token")?.to_owned(), ..boss };
    assert_eq!(status(&impersonator).await?, 403);

    crate::tokens::eligibility::put(&realm, "/organizations/acme/members/uma/roles", json!(["admin"]))
        .await?;
    let uma = Customer::of(&shop, "uma", "acme").await?;
    assert_eq!(status(&uma).await?, 200);
    crate::tokens::eligibility::put(
        &realm,
        "/organizations/acme",
        json!({ "name": "Acme", "enabled": false }),
    )
    .await?;
    assert_eq!(status(&uma).await?, 403);
    Ok(())
}

#[tokio::test]
async fn self_service_changes_are_limited_for_each_organization() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let limits = json!({ "keyraft.abuseLimits.changesPerOrganization": "2/1h", "keyraft.abuseLimits.invitationsPerOrganization": "1/1h" });
    set_attributes(&realm, limits).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for (name, alias) in [("ann", "acme"), ("zed", "zeta")] {
        let customer = Customer::of(&shop, name, alias).await?;
        let mut statuses = Vec::new();
        for number in 0..3 {
            statuses.push(
                customer
                    .call(Method::POST, "/domains", json!({ "name": format!("d{number}.test") }))
                    .await?
                    .status,
            );
            statuses.push(
                customer
                    .call(Method::POST, "/invitations", json!({ "email": format!("{number}@x.test") }))
                    .await?
                    .status,
            );
        }
        assert_eq!(statuses, [200, 204, 200, 429, 429, 429], "{alias}");
    }
    assert_eq!(site.mail.all().len(), 2);
    Ok(())
}
