//! Self-service in exports and imports.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Mailbox, provider::overridden};
use serde_json::{Value, json};

use super::{Customer, asserted, person, rivals, settings, single_sign_on};
use crate::{
    in_process,
    login::flow_engine::has_code,
    operations::start_and_stop::{Folder, binary, ended},
    support::{server::in_process_on, shop::Shop},
    tokens::eligibility::{admin, password_grant},
};

#[tokio::test]
async fn roles_rules_claims_and_the_customers_provider_survive_an_export() -> Result<()> {
    let folder = Folder::new()?;
    let data = folder.path().join("data");
    let file = folder.path().join("export.json");
    let mail = Mailbox::start().await?;
    let source = in_process_on(&data, &[]).await?;
    let realm = source.realm("rivals", rivals(&mail)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    ann.must(Method::PUT, "/sso", settings(&provider)).await?;
    ann.test_login(&provider).await?;
    ann.must(Method::PUT, "/members/sam/roles", json!(["admin", "billing"])).await?;
    ann.must(Method::PUT, "/groups/north/roles", json!(["editor"])).await?;
    ann.must(Method::POST, "/domains", json!({ "name": "acme.example" })).await?;
    ann.directory().await?;
    ann.must(Method::PUT, "/rules", json!({ "requireProvider": true, "requireSecondFactor": false })).await?;
    admin(&realm, Method::POST, "/organizations/acme/set-up-link", json!({ "email": "it@acme.test" }))
        .await?;
    let mut export = binary();
    export.args(["export", "--realm", realm.name(), "--file"]).arg(&file);
    let (code, said) = ended(export.env("KEYRAFT_DATA_DIR", &data))?;
    ensure!(code == Some(0), "{said}");
    let backup: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    assert!(said.contains("keyraft.required-provider") && said.contains("keyraft.customer"), "{said}");
    assert!(!["_testLogin", "_setUpLink"].iter().any(|field| backup.to_string().contains(field)));

    let target = in_process(&[]).await?;
    let moved = target.realm_to_be("rivals");
    target
        .admin(Method::POST, "/admin/realms", Some(overridden(backup, &json!({ "realm": moved.name() }))))
        .await?;

    let there = Shop { realm: &moved, client_id: shop.client_id.clone(), uuid: shop.uuid.clone() };
    let [before, after] =
        [Customer::of(&shop, "sam", "acme").await?, Customer::of(&there, "sam", "acme").await?];
    for path in ["/members", "/groups", "/domains", "/rules", "/scim-tokens"] {
        assert_eq!(after.get(path).await?, before.get(path).await?, "{path}");
    }
    assert_eq!(password_grant(&there, &person("uma"), "openid").await?.status, 400);
    for (email, signs_in) in [("kim@acme.test", true), ("kim@zeta.test", false)] {
        assert_eq!(
            has_code(&single_sign_on(&there, &provider, "acme", asserted(email)).await?),
            signs_in,
            "{email}"
        );
    }
    Ok(())
}
