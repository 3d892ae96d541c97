//! The links to a user's applications.

use anyhow::Result;
use serde_json::json;

use super::{Visitor, assert_page, own_keyraft};

#[tokio::test]
async fn applications_page_links_to_the_web_clients_that_admit_the_user() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("launcher", json!({ "groups": [{ "name": "staff" }] })).await?;
    for (name, field, value) in [
        ("wiki", "description", json!("<b>Notes")),
        ("rota", "attributes", json!({ "keyraft.access.groups": "/staff" })),
        ("payroll", "attributes", json!({ "keyraft.access.groups": "/finance" })),
        ("retired", "enabled", json!(false)),
        ("unlisted", "alwaysDisplayInConsole", json!(false)),
        ("native", "baseUrl", json!("ftp://native.example/")),
    ] {
        let mut client = json!({ "clientId": name, "baseUrl": format!("https://{name}.example/"), "alwaysDisplayInConsole": true });
        client[field] = value;
        realm.create("/clients", client).await?;
    }
    let saml = json!({
        "clientId": "crm", "protocol": "saml", "alwaysDisplayInConsole": true,
        "attributes": { "saml_idp_initiated_sso_url_name": "crm" },
    });
    realm.create("/clients", saml).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;

    assert_page(
        &Visitor::sign_in(&realm, &alice).await?.open("/applications").await?,
        200,
        &[
            "href=\"https://wiki.example/",
            "href=\"https://rota.example/",
            "/protocol/saml/clients/crm",
            "Notes",
        ],
        &["payroll", "retired", "unlisted", "ftp:", "<b>"],
    );
    Ok(())
}
