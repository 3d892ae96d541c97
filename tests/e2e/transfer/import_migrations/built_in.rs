//! Merging of the built-in roles, clients and flows with a file's own.

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;
use serde_json::{Value, json};

use super::{client, read, sorted};
use crate::{keyraft, support::shop::Shop};

const STOCK: [&str; 4] = ["manage-account", "offline_access", "uma_authorization", "view-profile"];

#[tokio::test]
async fn a_built_in_role_joins_the_default_role_only_if_the_import_creates_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let with = |more: &'static str| STOCK.into_iter().chain([more]).collect::<Vec<_>>();
    let cases: [(Value, Vec<&str>); 5] = [
        (
            json!({"roles": {"realm": [{"name": "member"}]}, "defaultRole": {"name": "member"}}),
            STOCK.to_vec(),
        ),
        (json!({"clients": [{"clientId": "app", "defaultRoles": ["writer"]}]}), with("writer")),
        (json!({"defaultRoles": [" worker "]}), with("worker")),
        (json!({"defaultRole": {"name": "member"}, "defaultRoles": ["ignored"]}), STOCK.to_vec()),
        (
            json!({
                "roles": {"realm": [{"name": "offline_access"}, {"name": "uma_authorization"}]},
                "clientScopes": [{"name": "offline_access", "protocol": "openid-connect"}],
                "clients": [{"clientId": "account", "defaultRoles": ["view-profile"]}],
            }),
            vec!["view-profile"],
        ),
    ];
    for (index, (file, expected)) in cases.into_iter().enumerate() {
        let realm = keyraft.realm(&format!("defaults-{index}"), file).await?;

        let settings = read(&realm, "").await?;
        let id = settings["defaultRole"]["id"].as_str().context("no default role")?;
        let composites = read(&realm, &format!("/roles-by-id/{id}/composites")).await?;
        assert_eq!(sorted(&composites, "name"), expected, "case {index}");
    }
    Ok(())
}

#[crate::ci_test]
async fn built_in_clients_keep_their_roles_beside_those_of_the_file() -> Result<()> {
    let keyraft = keyraft().await?;
    let file = json!({
        "clients": [
            {"clientId": "realm-management", "bearerOnly": true},
            {"clientId": "server", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true},
        ],
        "roles": {"client": {"account": [{"name": "extra"}], "realm-management": [{"name": "realm-admin"}]}},
    });

    let realm = keyraft.realm("merged", file).await?;

    let roles = async |id: &str, path: &str| {
        let uuid = client(&realm, id).await?["id"].as_str().context("no client")?.to_owned();
        read(&realm, &format!("/clients/{uuid}/roles{path}")).await
    };
    let account = roles("account", "").await?;
    assert!(
        ["extra", "manage-account"].iter().all(|role| sorted(&account, "name").contains(role)),
        "{account}"
    );
    let admin = roles("realm-management", "/realm-admin/composites").await?;
    assert!(["manage-users", "view-organizations"].iter().all(|role| sorted(&admin, "name").contains(role)));
    assert_eq!(sorted(&roles("server", "").await?, "name"), ["uma_protection"]);
    Ok(())
}

#[crate::ci_test]
async fn otp_in_required_credentials_requires_otp_of_every_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("required", json!({"requiredCredentials": ["password", "otp"]})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ada = realm.person("ada").await?;

    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "ada");
    form.fill("password", &ada.password);
    let in_browser = agent.send(&form).await?;
    let direct =
        shop.token(&[("grant_type", "password"), ("username", "ada"), ("password", &ada.password)]).await?;

    assert!(in_browser.form()?.has("totpSecret"));
    assert_eq!(direct.refusal().1, "invalid_grant");
    Ok(())
}
