//! No sequence of one customer's operations and logins gains anything of a rival, of a shared member or of the realm.
//!
//! Ann runs `acme` with every part of self-service, her own provider and a SCIM token. Zed runs `zeta`, and Sam is a member
//! of both. Boss is a `realm-admin` in Ann's domain. Ann can even publish DNS records below the rival's domains.

use anyhow::Result;
use http::Method;
use keyraft_harness::provider::{Provider, overridden};
use serde_json::{Value, json};

use crate::{
    login::flow_engine::has_code,
    organizations::self_service::{
        Customer, Directory, Site, asserted, person, redeem, settings, single_sign_on,
    },
    support::shop::{Shop, claims},
    tokens::eligibility::{call, password_grant},
};

const STEPS: usize = 60;
const VICTIMS: [(&str, &str); 4] = [
    ("zed", "zed@zeta.test"),
    ("sam", "sam@elsewhere.test"),
    ("boss", "boss@acme.test"),
    ("uma", "uma@acme.test"),
];
const DOMAINS: [&str; 2] = ["zeta.test", "eu.zeta.example"];

#[derive(Clone, Debug)]
enum Operation {
    /// A call of the REST API, for the organization with this alias.
    Rest(&'static str, Method, String, Value),
    Scim(Method, String, Value),
    /// A login at Ann's provider, which asserts these claims.
    Assert(Value),
}

fn operations(provider: &Provider) -> Vec<Operation> {
    let mut all = Vec::new();
    let patch = |path: &str, value: Value| {
        json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
            "Operations": [{ "op": "replace", "path": path, "value": value }],
        })
    };
    for alias in ["acme", "zeta"] {
        let mut rest =
            |method, path: &str, body| all.push(Operation::Rest(alias, method, path.to_owned(), body));
        for (id, email) in VICTIMS {
            rest(Method::PUT, &format!("/members/{id}/roles"), json!(["admin", "billing"]));
            rest(Method::DELETE, &format!("/members/{id}"), Value::Null);
            rest(Method::POST, "/invitations", json!({ "email": email, "roles": ["admin"] }));
        }
        for name in DOMAINS {
            rest(Method::POST, &format!("/domains/{name}/verify"), Value::Null);
        }
        for group in ["north", "south"] {
            rest(Method::PUT, &format!("/groups/{group}/roles"), json!(["admin"]));
        }
        rest(Method::PUT, "/rules", json!({ "requireProvider": true, "requireSecondFactor": false }));
        rest(Method::PUT, "/sso", settings(provider));
        rest(Method::POST, "/sso/activate", Value::Null);
    }
    for (id, email) in VICTIMS {
        let user = format!("Users/{id}");
        all.extend([
            Operation::Scim(Method::PATCH, user.clone(), patch("password", json!("chosen by Ann"))),
            Operation::Scim(
                Method::PATCH,
                user.clone(),
                patch("emails", json!([{ "value": "mine@acme.test" }])),
            ),
            Operation::Scim(Method::PATCH, user.clone(), patch("active", json!(false))),
            Operation::Scim(Method::DELETE, user, Value::Null),
            Operation::Scim(
                Method::PATCH,
                "Groups/south".to_owned(),
                patch("members", json!([{ "value": id }])),
            ),
            Operation::Assert(asserted(email)),
            Operation::Assert(overridden(
                asserted(&format!("new-{id}@acme.test")),
                &json!({ "sub": id, "preferred_username": id }),
            )),
        ]);
    }
    all.extend(DOMAINS.map(|domain| Operation::Assert(asserted(&format!("new@{domain}")))));
    all
}

/// Reads what Ann must not change.
async fn guarded(shop: &Shop<'_>) -> Result<Vec<Value>> {
    let realm = shop.realm;
    let mut paths = Vec::from(
        [
            "",
            "/members",
            "/invitations",
            "/groups/south",
            "/groups/south/members",
            "/identity-providers",
            "/members/sam/roles",
        ]
        .map(|part| format!("/organizations/zeta{part}")),
    );
    for (id, _) in VICTIMS {
        paths.extend(
            ["", "/credentials", "/federated-identity", "/role-mappings"]
                .map(|part| format!("/users/{id}{part}")),
        );
    }
    let mut state = Vec::new();
    for path in paths {
        state.push(realm.keyraft().read(&realm.path(&path)).await?);
    }
    state.push(realm.keyraft().read(&realm.path("/organizations/acme")).await?["domains"].take());
    // Uma is in Ann's domain, so Ann may require the provider of her.
    for name in ["zed", "sam", "boss"] {
        state.push(password_grant(shop, &person(name), "openid").await?.status.into());
    }
    Ok(state)
}

/// Checks that a login at Ann's provider has gained nothing, and returns its token.
async fn assert_confined(shop: &Shop<'_>, provider: &Provider, user: Value) -> Result<Option<String>> {
    let back = single_sign_on(shop, provider, "acme", user.clone()).await?;
    if !has_code(&back) {
        return Ok(None);
    }
    let token = redeem(shop, &back).await?.text("access_token")?.to_owned();
    let claims = claims(&token)?;
    assert!(VICTIMS.iter().all(|(id, _)| claims["sub"] != *id), "{user}: {claims}");
    assert_eq!(claims["organization"], json!(["acme"]), "{user}");
    assert_eq!(call(shop.realm, &token, Method::GET, "/users", Value::Null).await?.status, 403, "{user}");
    Ok(Some(token))
}

async fn perform(
    shop: &Shop<'_>,
    token: &str,
    provider: &Provider,
    directory: &Directory<'_>,
    operation: Operation,
) -> Result<bool> {
    let answer = match operation {
        Operation::Rest(alias, method, path, body) => {
            Customer { shop, alias, token: token.to_owned() }.call(method, &path, body).await?
        }
        Operation::Scim(method, path, body) => directory.call(method, &path, &body).await?,
        Operation::Assert(user) => return Ok(assert_confined(shop, provider, user).await?.is_some()),
    };
    assert!(answer.status < 500 && answer.status != 401, "{answer:?}");
    Ok(answer.status < 300)
}

#[tokio::test]
async fn no_sequence_of_a_customers_operations_and_logins_gains_anything_of_a_rival() -> Result<()> {
    let site = Site::start(&[]).await?;
    for seed in 1..=3_u64 {
        let realm = site.realm(json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let ann = Customer::of(&shop, "ann", "acme").await?;
        let provider = ann.connect().await?;
        let directory = ann.directory().await?;
        for name in DOMAINS {
            let record = ann.must(Method::POST, "/domains", json!({ "name": name })).await?["record"].take();
            site.dns.publish(
                record["name"].as_str().unwrap_or_default(),
                record["value"].as_str().unwrap_or_default(),
            );
        }
        // This session meets the rule that she may set.
        let token = assert_confined(&shop, &provider, asserted("ann@acme.test")).await?.unwrap_or_default();
        let before = guarded(&shop).await?;
        let mut remaining = operations(&provider);
        let mut state = seed;
        let mut done = Vec::new();
        for _ in 0..STEPS {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let operation = remaining.swap_remove(usize::try_from(state >> 33)? % remaining.len());
            if perform(&shop, &token, &provider, &directory, operation.clone()).await? {
                done.push(operation);
                assert_eq!(guarded(&shop).await?, before, "seed {seed}: {done:#?}");
            }
        }
        assert_eq!(guarded(&shop).await?, before, "seed {seed}: a refused operation has changed something");
        assert!(done.len() >= 8, "seed {seed}: only {done:#?}");
        site.keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}
