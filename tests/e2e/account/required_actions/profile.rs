//! `VERIFY_PROFILE` and the controls of the profile form.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Agent;
use serde_json::json;

use super::{events, status, stored, submit};
use crate::{
    keyraft,
    login::required_actions::enter,
    support::shop::{Shop, parameter},
};

#[tokio::test]
async fn profile_form_follows_annotations_and_keeps_several_values() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's markup differs
    }
    let realm = keyraft.realm("annotated", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let both = json!({ "view": ["admin", "user"], "edit": ["admin", "user"] });
    let options = json!({ "options": { "options": ["a", "b"] } });
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["groups"] = json!([{ "name": "work", "displayHeader": "At <work>" }]);
    profile["attributes"].as_array_mut().context("a list")?.extend([
        json!({ "name": "team", "group": "work", "permissions": both, "validations": options, "required": { "roles": ["user"] },
            "annotations": { "inputType": "select", "inputOptionLabels": { "a": "Alpha" }, "inputHelperTextAfter": "Ask" } }),
        json!({ "name": "topics", "permissions": both, "validations": options, "multivalued": true,
            "annotations": { "inputType": "multiselect-checkboxes" } }),
        json!({ "name": "phones", "permissions": both, "multivalued": true,
            "annotations": { "inputType": "html5-tel", "inputTypeMaxlength": 20 } }),
    ]);
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let attributes = json!({ "topics": ["a", "b"], "phones": ["1", "2"] });
    let alice = realm.person_with("alice", json!({ "attributes": attributes })).await?;
    let mut agent = Agent::new(&keyraft);

    let page = enter(&mut agent, &shop, &alice, &[]).await?;
    for markup in ["<h2>At &", "<option value=\"a\">Alpha<", "type=\"tel\"", "maxlength=\"20\"", ">Ask</p>"] {
        assert!(page.body.contains(markup), "{markup}: {}", page.body);
    }
    assert_eq!(events(&realm, "VERIFY_PROFILE").await?[0]["fields_to_update"], "team");
    parameter(&submit(&mut agent, &page, &[("team", "a")]).await?.url, "code")?;
    let saved = stored(&realm, &alice, "").await?["attributes"].clone();
    assert_eq!(saved, json!({ "team": ["a"], "topics": ["a", "b"], "phones": ["1", "2"] }));

    let page = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?;
    let mut form = page.form()?;
    form.fields.retain(|(name, value)| name != "cancel-aia" && (name != "topics" || value.is_empty()));
    assert_eq!(status(&agent.send(&form).await?)?, "success");
    assert!(stored(&realm, &alice, "").await?["attributes"]["topics"].is_null(), "unchecking all clears it");

    let valid = json!({ "requiredActions": ["VERIFY_PROFILE"], "attributes": { "team": ["b"] } });
    let bob = realm.person_with("bob", valid).await?;
    parameter(&enter(&mut Agent::new(&keyraft), &shop, &bob, &[]).await?.url, "code")?;
    assert_eq!(stored(&realm, &bob, "").await?["requiredActions"], json!([]));
    Ok(())
}
