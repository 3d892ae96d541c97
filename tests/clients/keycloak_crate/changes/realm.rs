//! Flows, required actions, texts, providers, events.

use anyhow::Result;
use keycloak::KeycloakAdmin;
use keyraft_harness::Realm;
use serde_json::json;

use super::super::{Entities, body, id};
use super::changes;

pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>) -> Result<()> {
    flows(admin, it).await?;
    actions(admin, it).await?;
    texts(admin, it).await?;
    providers(admin, it, realm).await?;
    let r = &*it.realm;
    let events = json!({ "adminEventsEnabled": true, "eventsEnabled": true });
    admin.realm_events_config_put(r, body(events)?).await?;
    admin.realm_put(r, body(json!({ "displayName": "The shop" }))?).await?;
    changes! { admin;
        realm_admin_events_delete(r) in realm_admin_events_get(r, None, None, None, None, None, None, None, None, None, None, None, None);
    }
    admin.realm_partial_export_post(r, Some(true), Some(true)).await?;
    Ok(())
}

async fn flows(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let config = json!({ "alias": "loose", "config": {} });
    let config = id(&admin.realm_authentication_config_post(r, body(config)?).await?)?;
    let step = json!({
        "authenticator": "auth-cookie", "parentFlow": it.flow, "requirement": "ALTERNATIVE", "priority": 7,
    });
    let steps = || admin.realm_authentication_flows_with_flow_alias_executions_get(r, "ours");
    let before = steps().await?.len();
    let step = id(&admin.realm_authentication_executions_post(r, body(step)?).await?)?;
    anyhow::ensure!(steps().await?.len() == before + 1, "no step more");
    let below = json!({ "alias": "below", "type": "basic-flow", "provider": "registration-page-form" });
    changes! { admin;
        realm_authentication_config_with_id_delete(r, &config) in realm_authentication_config_with_id_get(r, &config);
        realm_authentication_executions_with_execution_id_delete(r, &step) in realm_authentication_executions_with_execution_id_get(r, &step);
        realm_authentication_flows_with_flow_alias_copy_post(r, "browser", body(json!({ "newName": "a copy" }))?) in realm_authentication_flows_get(r);
        realm_authentication_flows_with_flow_alias_executions_execution_post(r, "ours", body(json!({ "provider": "auth-cookie" }))?) in realm_authentication_flows_with_flow_alias_executions_get(r, "ours");
        realm_authentication_flows_with_flow_alias_executions_flow_post(r, "ours", body(below)?) in realm_authentication_flows_with_flow_alias_executions_get(r, "ours");
        realm_authentication_flows_with_id_delete(r, &it.flow) in realm_authentication_flows_with_id_get(r, &it.flow);
    }
    Ok(())
}

async fn actions(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let totp = "CONFIGURE_TOTP";
    let password = "UPDATE_PASSWORD";
    let age = json!({ "config": { "max_auth_age": "60" } });
    changes! { admin;
        realm_authentication_required_actions_with_alias_config_put(r, password, body(age)?) in realm_authentication_required_actions_with_alias_config_get(r, password);
        realm_authentication_required_actions_with_alias_config_delete(r, password) in realm_authentication_required_actions_with_alias_config_get(r, password);
        realm_authentication_required_actions_with_alias_lower_priority_post(r, totp) in realm_authentication_required_actions_get(r);
        realm_authentication_required_actions_with_alias_raise_priority_post(r, totp) in realm_authentication_required_actions_get(r);
        realm_authentication_required_actions_with_alias_delete(r, totp) in realm_authentication_required_actions_get(r);
    }
    Ok(())
}

async fn texts(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    changes! { admin;
        realm_localization_with_locale_post(r, "no", body(json!({ "hello": "Hei", "bye": "Ha det" }))?) in realm_localization_with_locale_get(r, "no", None);
        realm_localization_with_locale_with_key_put(r, "hello", "no", "Heisann".to_owned()) in realm_localization_with_locale_with_key_get(r, "hello", "no");
        realm_localization_with_locale_with_key_delete(r, "hello", "no") in realm_localization_with_locale_get(r, "no", None);
        realm_localization_with_locale_delete(r, "no") in realm_localization_with_locale_get(r, "no", None);
    }
    Ok(())
}

async fn providers(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>) -> Result<()> {
    let r = &*it.realm;
    // The realm reads its own description.
    let published = format!("{}/.well-known/openid-configuration", realm.issuer());
    let published = json!({ "providerId": "oidc", "fromUrl": published });
    admin.realm_identity_provider_import_config_post(r, body(published)?).await?;
    changes! { admin;
        realm_identity_provider_instances_with_alias_delete(r, "elsewhere") in realm_identity_provider_instances_with_alias_get(r, "elsewhere");
    }
    Ok(())
}
