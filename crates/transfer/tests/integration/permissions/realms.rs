//! Operations on realms, their events, texts, components and identity providers.

use std::sync::Arc;

use keyraft_core::{Error, RealmView, identity::actor::Actor, services::events::EventFilter};
use keyraft_management::{
    AdministrationExt as _,
    client_lookups::ClientRisk,
    components::ComponentInput,
    endpoints::RotationInput,
    events::{AdminFilter, settings::EventSettingsInput},
    hooks::HookInput,
    identity_providers::{IdentityProviderInput, IdentityProviderMapperInput},
    provisioning::{ProvisioningInput, ReconciliationInput},
    realms::{CacheKind, RealmDocument, RealmInput, RealmPatch},
    scim_tokens::ScimTokenInput,
    webhooks::{MessageState, Outbox, WebhookInput},
};
use keyraft_realm::representation::input::AttributesInput;
use keyraft_store::{RolesOf, role_lists};
use keyraft_transfer::{
    Transfer,
    export::PartialExport,
    import::partial::{IfExists, PartialImport},
};
use serde_json::json;

use super::{Lab, denied};
use crate::support::administrator;

async fn current(lab: &Lab) -> Arc<RealmView> {
    lab.core.realm("lab").await.expect("reads").expect("exists")
}

/// Grants an admin role to `alice`, and returns her actor.
async fn alice_with(lab: &Lab, role: &str) -> Actor {
    let role = lab.realm.roles.iter().find(|other| other.name == role).expect("exists");
    let realm = &lab.realm.id;
    let alice = &"alice".into();
    let roles = std::slice::from_ref(&role.id);
    let granted =
        lab.core.store.write(async |tx| role_lists::add(&tx, realm, RolesOf::User(alice), roles).await);
    granted.await.expect("grants");
    administrator(&lab.core, &current(lab).await, "alice").await
}

#[tokio::test(flavor = "multi_thread")]
async fn realm_operations_deny_unprivileged_actors() {
    let lab = Lab::with(json!({})).await;
    let realm = &*lab.realm;
    let document = RealmDocument([("realm".to_owned(), json!("new"))].into_iter().collect());
    let component = &realm.components[0].id;

    denied! { lab;
        write create_realm(document.clone());
        write update_realm(realm, &RealmInput::default());
        write patch_realm(realm, &RealmPatch::default());
        write delete_realm(realm);
        read find_migration(realm);
        write clear_cache(realm, CacheKind::Realm);
        write export_partially(realm, PartialExport::default());
        write import_partially(realm, &PartialImport::default(), IfExists::Fail);
        write put_localization_texts(realm, "en", &AttributesInput::default());
        write remove_localization_text(realm, "en", "key");
        write remove_localization_texts(realm, "en");
        write upload_branding_image(realm, "Logo", b"<svg/>");
        read list_branding_images(realm);
        write delete_branding_image(realm, "id");
        write create_component(realm, &ComponentInput::default());
        write update_component(realm, component, &ComponentInput::default());
        write delete_component(realm, component);
        write create_scim_token(realm, &ScimTokenInput::default());
        read list_scim_tokens(realm);
        read scim_token(realm, "id");
        write revoke_scim_token(realm, "id");
        write cluster_status(realm);
        read list_risky_clients(realm, ClientRisk::ImplicitFlow);
        read find_client_mapper(realm, "id");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn event_and_identity_provider_operations_deny_unprivileged_actors() {
    let lab = Lab::with(json!({})).await;
    let realm = &*lab.realm;
    let provider = IdentityProviderInput::default();
    let mapper = IdentityProviderMapperInput::default();

    denied! { lab;
        read list_events(realm, EventFilter::default(), &[], 0, 1);
        read list_admin_events(realm, &AdminFilter::default(), 0, 1);
        read list_resource_events(realm, &[], keyraft_model::UnixMs(0), 1);
        read list_revisions(realm, "", keyraft_model::UnixMs(0), 1);
        read revision(realm, "id");
        read last_edit(realm, "settings");
        read record_revision(realm, keyraft_management::revisions::Revision::default());
        read find_refusals(realm, keyraft_management::events::refusals::RefusalSearch::default());
        read find_event(realm, "id");
        read find_admin_event(realm, "id");
        read sign_in_activity(realm, 1);
        write clear_events(realm);
        write clear_admin_events(realm);
        write create_hook(realm, &HookInput::default());
        write update_hook(realm, "name", &HookInput::default());
        write rotate_hook_secret(realm, "name", &RotationInput::default());
        write delete_hook(realm, "name");
        write test_hook(realm, "name");
        write configure_provisioning(realm, &"id".into(), &ProvisioningInput::default());
        write delete_provisioning(realm, &"id".into());
        write test_provisioning(realm, &"id".into(), &ProvisioningInput::default());
        write reconcile_provisioning(realm, &"id".into(), &ReconciliationInput::default());
        read preview_provisioning(realm, &"id".into());
        read provisioning_status(realm, &"id".into());
        write create_webhook(realm, &WebhookInput::default());
        write update_webhook(realm, "id", &WebhookInput::default());
        write rotate_webhook_secret(realm, "id", &RotationInput::default());
        write delete_webhook(realm, "id");
        write test_webhook(realm, "id");
        read list_webhook_messages(realm, &Outbox::Webhook("id".into()), None, 0, 1);
        read count_webhook_messages(realm, &Outbox::Webhook("id".into()), MessageState::Pending);
        read webhook_message(realm, &Outbox::Webhook("id".into()), "message");
        write resend_webhook_message(realm, &Outbox::Webhook("id".into()), "message");
        write resend_failed_webhook_messages(realm, &Outbox::Webhook("id".into()));
        write update_event_settings(realm, &EventSettingsInput::default());
        write create_identity_provider(realm, &provider);
        write update_identity_provider(realm, "up", &provider);
        write test_identity_provider(realm, "up", "https://id.test/endpoint");
        write examine_saml_response(realm, "up", "https://id.test", "https://id.test/endpoint", "<a/>");
        read reload_identity_provider_keys(realm, "up");
        write delete_identity_provider(realm, "up");
        write test_unsaved_identity_provider(realm, None, &provider, "");
        write test_unsaved_identity_provider(realm, Some("up"), &provider, "");
        write propose_provider_config(realm, "oidc", "not a URL");
        write discover_provider_config(realm, "oidc", "not a URL");
        write add_identity_provider_mapper(realm, &mapper);
        write update_identity_provider_mapper(realm, "id", &mapper);
        write remove_identity_provider_mapper(realm, "id");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn realm_lists_contain_only_the_realms_that_the_actor_administers() {
    let lab = Lab::with(json!({})).await;
    let all = lab.core.admin().list_realms(&lab.core.system_actor()).await.expect("lists").concat();
    let visible = async |actor: &Actor| {
        let listed = lab.core.admin().list_realms(actor).await.expect("lists").concat();
        let views = lab.core.admin().list_realm_settings(actor, &all).await.expect("lists");
        let listed: Vec<_> = listed.into_iter().map(|realm| realm.realm).collect();
        (listed.join(","), views.iter().map(|view| view.name.clone()).collect::<Vec<_>>().join(","))
    };

    assert_eq!(all.len(), 3);
    assert_eq!(visible(&lab.viewer).await, ("lab".into(), "lab".into()));
    assert_eq!(visible(&alice_with(&lab, "query-users").await).await, ("lab".into(), String::new()));
    for (description, actor) in &lab.outsiders {
        let (listed, viewed) = visible(actor).await;
        assert!(
            ["", "other"].contains(&listed.as_str()) && viewed == listed,
            "{description}: {listed} {viewed}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn client_export_and_cluster_status_need_more_than_managing_the_realm() {
    let lab = Lab::with(json!({})).await;
    let manager = alice_with(&lab, "manage-realm").await;
    let export = async |clients| {
        Transfer::new(&lab.core)
            .export_partially(&manager, &lab.realm, PartialExport { clients, roles_and_groups: true })
            .await
    };

    assert!(export(false).await.is_ok());
    assert!(matches!(export(true).await, Err(Error::Denied(_))));
    let owner = alice_with(&lab, "realm-admin").await;
    assert!(matches!(lab.core.admin().cluster_status(&owner, &lab.realm).await, Err(Error::Denied(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn event_settings_refuse_unknown_listeners_and_record_turning_admin_events_on_and_off() {
    let lab = Lab::with(json!({})).await;
    let actor = alice_with(&lab, "manage-events").await;
    let update =
        async |input| lab.core.admin().update_event_settings(&actor, &*current(&lab).await, &input).await;

    let listeners = Some(vec![Some("unknown".to_owned())]);
    let refused = update(EventSettingsInput { events_listeners: listeners, ..Default::default() }).await;
    assert!(matches!(refused, Err(Error::Invalid { field: keyraft_core::Field::EventsListeners, .. })));

    for enabled in [false, true, false, false] {
        let input = EventSettingsInput { admin_events_enabled: Some(enabled), ..Default::default() };
        update(input).await.expect("updates");
    }
    let events = lab.core.admin().list_admin_events(&actor, &lab.realm, &AdminFilter::default(), 0, 9).await;
    let paths: Vec<_> = events.expect("lists").into_iter().filter_map(|event| event.resource_path).collect();
    assert_eq!(paths, ["events/config"; 2]);
}
