//! Persistent SAML names, which the first login to a client stores.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::{
    Agent, Nodes,
    saml::{Message, ServiceProvider},
};
use serde_json::json;

/// A user submits their first login to a client at all nodes at once.
pub(crate) async fn first_logins_get_one_persistent_name(nodes: &Nodes) -> Result<()> {
    let server = nodes.server(0)?;
    let realm = server.realm("persistent", json!({})).await?;
    let attributes =
        json!({ "saml_name_id_format": "persistent", "saml_idp_initiated_sso_url_name": "shop" });
    let shop = ServiceProvider::create(&realm, "shop", attributes, json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut logins = Vec::new();
    for place in 0..3 {
        let node = nodes.server(place)?;
        let mut browser = Agent::new(&node);
        let start = format!("{}/realms/{}/protocol/saml/clients/shop", node.url(), realm.name());
        let mut form = browser.open(&start).await?.form()?;
        form.fill("username", &alice.name);
        form.fill("password", &alice.password);
        logins.push(async move { Message::of(&browser.send(&form).await?) });
    }

    let names: BTreeSet<_> =
        try_join_all(logins).await?.iter().map(|response| response.text("NameID")).collect();

    let user = server.read(&realm.path(&format!("/users/{}", alice.id))).await?;
    let stored = user["attributes"][format!("saml.persistent.name.id.for.{}", shop.entity_id)][0].as_str();
    ensure!(stored.is_some() && names == BTreeSet::from([stored.map(str::to_owned)]), "{names:?} {user}");
    Ok(())
}
