//! Reads and changes resource servers. Callers check permissions.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use std::sync::Arc;

use keyraft_authz::{Edit, EditError, PolicySet};
use keyraft_model::{ClientUuid, UserId};

use crate::{ClientView, Core, Error, RealmView, admin::audit::Audit};

impl From<EditError> for Error {
    fn from(error: EditError) -> Self {
        match error {
            EditError::Duplicate { what, name } => Self::Conflict { what, name },
            EditError::Invalid { field, rule } => Self::Invalid { field: field.to_owned(), rule },
        }
    }
}

impl Core {
    /// Returns a client's resource server; `None` if it has none, or if authorization services are switched off.
    pub async fn resource_server(
        &self,
        realm: &RealmView,
        client: &ClientView,
    ) -> Result<Option<Arc<PolicySet>>, Error> {
        todo!()
    }

    /// Changes a client's resource server in one transaction with the admin event that `change` returns.
    ///
    /// `change` sees the current state, and runs again if another writer came first. The change is visible on every node
    /// when this returns. Fails with [`Error::NotFound`] if the client has no resource server.
    pub(crate) async fn edit_resource_server<T: Send>(
        &self,
        realm: &RealmView,
        client: &ClientUuid,
        change: impl Fn(&mut Edit) -> Result<(T, Audit), Error> + Send + Sync,
    ) -> Result<T, Error> {
        todo!()
    }

    /// Gives a client an empty resource server unless it has one, without a service account or default entities.
    pub(crate) async fn ensure_resource_server(
        &self,
        realm: &RealmView,
        client: &ClientUuid,
    ) -> Result<(), Error> {
        todo!()
    }

    /// Returns the realm's resource servers, each with its client.
    pub async fn resource_servers(
        &self,
        realm: &RealmView,
    ) -> Result<Vec<(Arc<ClientView>, Arc<PolicySet>)>, Error> {
        todo!()
    }
}
