//! Deletes a client, and ends the access that depended on it.

use keyraft_cluster::{command::FenceScope, session::SessionKind};
use keyraft_core::{
    ClientView, Error, RealmView,
    identity::{
        actor::Actor,
        audit::Audit,
        fine_grained::{DeletedEntities, schema},
    },
    references::EntityNames,
};
use keyraft_macros::checked_operations;
use keyraft_model::{Client, EntityKind, OperationType, UnixMs};
use keyraft_realm::{
    client_policies::{PolicyEvent, check_access},
    representation::{client::ClientRepresentation, input::Input as _, merge::invalid},
};
use keyraft_store::{clients, dependents::DependentsOwner};
use serde_json::json;

use super::{client_audit, is_built_in};
use crate::Administration;

#[checked_operations]
impl Administration<'_> {
    /// Deletes a client with its roles, consents and service account; its sessions end. A copy is
    /// kept.
    ///
    /// # Errors
    /// [`Error::Invalid`] for a built-in client, [`Error::ClientPolicy`]; [`Error::Denied`], also if its
    /// service account or one of its roles has permissions that the caller lacks.
    pub async fn delete_client(
        &self,
        actor: &Actor,
        realm: &RealmView,
        view: &ClientView,
    ) -> Result<(), Error> {
        let client = &view.settings;
        self.require_manage_client(actor, realm, &client.id).await?;
        check_access(realm, PolicyEvent::Unregister, client)?;
        let audit = client_audit(actor, realm, OperationType::Delete, client, "").representation(
            ClientRepresentation::CLASS,
            || json!({"id": client.id, "clientId": client.client_id}),
        );
        let keeps_copy = true;
        self.remove_client(actor, realm, view, &audit, keeps_copy).await
    }

    /// Deletes a client. The caller has checked the permission and the policies.
    ///
    /// With `keeps_copy`, a copy is stored from which the client can be restored. The registration endpoint
    /// keeps none, because anonymous registrations could fill the database with copies.
    pub(crate) async fn remove_client(
        &self,
        actor: &Actor,
        realm: &RealmView,
        view: &ClientView,
        audit: &Audit,
        keeps_copy: bool,
    ) -> Result<(), Error> {
        let client = &view.settings;
        let id = &client.id;
        self.require_deletable_client(actor, realm, client).await?;

        let account = self.service_account(realm, id).await?.map(|account| account.account.id.clone());
        let copy = if keeps_copy { Some(self.copy_of(realm, view).await?) } else { None };
        let copy = copy.as_ref();
        // Lists the client and its roles, so that the admin permissions on them can be removed at the end.
        let deleted = DeletedEntities::client(realm, id);

        let realm_id = &realm.id;
        let existed = self
            .delete_in_batches(audit, realm_id, DependentsOwner::Client(id), async |tx| {
                let existed = clients::delete(&tx, realm_id, id).await?;
                keyraft_store::users::agent_access::delete_of_client(&tx, realm_id, id).await?;

                // Only a caller with every permission may replace an earlier copy with this id, however old.
                // Any other caller could destroy a copy by creating and deleting a client with its id.
                let keeps_earlier_copy = !actor.has_every_permission()
                    && clients::deleted::find(&tx, realm_id, id, UnixMs::default()).await?.is_some();
                if existed
                    && !keeps_earlier_copy
                    && let Some(copy) = copy
                {
                    clients::deleted::put(&tx, realm_id, copy).await?;
                }
                Ok(existed)
            })
            .await?;
        if !existed {
            return Err(Error::NotFound(EntityKind::Client));
        }

        // A fence is one entry in the Raft log that ends all of the client's sessions that started before it.
        let scope = FenceScope::Client(realm_id.clone(), id.clone());
        self.sessions.end_before(scope, &[SessionKind::Online, SessionKind::Offline]).await?;
        self.finish_removal(actor, realm, account.as_slice()).await?;
        self.remove_admin_permissions(realm, &deleted).await
    }

    /// Checks that the realm can do without a client, and that the actor may take its roles from their
    /// holders.
    async fn require_deletable_client(
        &self,
        actor: &Actor,
        realm: &RealmView,
        client: &Client,
    ) -> Result<(), Error> {
        let id = &client.id;
        self.require_changeable(realm, id).await?;
        if is_built_in(&client.client_id) || schema::is_admin_permissions_client(realm, id) {
            return Err(invalid("clientId", "Could not delete client"));
        }
        // The caller needs every permission of the client's service account.
        self.may_change(realm, client, actor).await?;

        // Prevents privilege escalation: deleting a role takes its permissions from its holders. A caller who
        // lacks those permissions could then take over the accounts of holders who were more privileged.
        if !actor.has_all_permissions_of(realm, realm.roles.of(Some(id)).map(|role| &role.id)) {
            return Err(Error::Denied("a role of the client grants permissions that the caller lacks"));
        }
        let roles: Vec<_> = realm.roles.of(Some(id)).map(|role| role.id.clone()).collect();
        self.require_control_of_roles(actor, realm, &roles).await?;

        // An access rule elsewhere that names the client or one of its roles blocks the deletion.
        let names = EntityNames::of_client(realm, client);
        self.require_deletable(actor, realm, &names, std::slice::from_ref(id)).await
    }
}
