//! A partial import with `OVERWRITE` takes nobody out of a restricting rule.

use anyhow::Result;
use http::Method;
use serde_json::json;

use crate::{
    in_process,
    login::second_factor::REQUIRED,
    support::shop::Shop,
    tokens::eligibility::{CHEAP_HASH, admin, with},
};

#[tokio::test]
async fn overwrite_keeps_the_holders_of_what_a_rule_depends_on() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let including = |name: &str| json!({ "name": name, "composites": { "realm": ["guarded"] } });
    let entities = json!({
        "clients": [{ "clientId": "hr", "serviceAccountsEnabled": true }],
        "roles": {
            "realm": [{ "name": "guarded" }, { "name": "plain" }, including("outer")],
            "client": { "hr": [{ "name": "staff" }, including("chief")] },
        },
        "groups": [
            { "name": "finance", "path": "/finance", "subGroups": [{ "name": "night" }] },
            { "name": "eu", "path": "/eu", "subGroups": [{ "name": "audit", "realmRoles": ["outer"] }] },
        ],
    });
    let holders = [
        ("direct", json!({ "realmRoles": ["guarded"] })),
        ("composite", json!({ "realmRoles": ["outer"] })),
        ("client", json!({ "clientRoles": { "hr": ["staff"] } })),
        ("member", json!({ "groups": ["/finance"] })),
        ("below", json!({ "groups": ["/finance/night"] })),
        ("inheriting", json!({ "groups": ["/eu/audit"] })),
        ("free", json!({ "realmRoles": ["plain"], "groups": ["/eu"] })),
    ];
    let user = |name: &str| {
        json!({
            "id": name, "username": name, "enabled": true, "email": format!("{name}@example.com"),
            "firstName": "A", "lastName": "B", "credentials": [{ "type": "password", "value": "walks" }],
        })
    };
    let mut users: Vec<_> = holders.iter().map(|(name, held)| with(user(name), held.clone())).collect();
    users.push(json!({ "username": "service-account-hr", "serviceAccountClientId": "hr", "realmRoles": ["guarded"] }));
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "users": users,
        "attributes": {
            REQUIRED: "listed", "keyraft.second-factor.realm-roles": "guarded", "keyraft.second-factor.groups": "/finance",
        },
    });
    let realm = keyraft.realm("overwritten", with(settings, entities.clone())).await?;
    let requirement = json!({ REQUIRED: "listed", "keyraft.second-factor.client-roles": "hr.staff" });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": requirement })).await?;

    for (import, status) in [
        (json!({ "roles": { "realm": [{ "id": "elsewhere", "name": "guarded" }] } }), 200),
        (entities, 200),
        (json!({ "groups": [{ "name": "finance", "path": "/finance" }] }), 400),
        (
            json!({ "clients": [{ "clientId": "hr" }], "roles": { "client": { "hr": [{ "name": "staff" }] } } }),
            400,
        ),
    ] {
        let import = with(import, json!({ "ifResourceExists": "OVERWRITE" }));
        let answer = admin(&realm, Method::POST, "/partialImport", import.clone()).await?;
        assert_eq!(answer.status, status, "{import}: {}", answer.body);
        for (name, _) in &holders {
            let answer =
                shop.token(&[("grant_type", "password"), ("username", name), ("password", "walks")]).await?;
            assert_eq!(answer.status == 200, *name == "free", "{name} after {import}");
        }
    }

    assert!(
        keyraft.read(&realm.path("/roles/guarded/users")).await?.to_string().contains("service-account-hr")
    );
    // As in Keycloak, other roles and groups lose their users.
    for path in ["/roles/plain/users", "/users/free/groups"] {
        assert_eq!(keyraft.read(&realm.path(path)).await?, json!([]), "{path}");
    }
    Ok(())
}
