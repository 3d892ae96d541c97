//! Further writes through the crate. Each is made between two reads of its resource, so that the recording proxy can
//! see its effect.

mod authorization;
mod clients;
mod people;
mod realm;
mod workflows;

use anyhow::Result;
use keycloak::KeycloakAdmin;
use keyraft_harness::Realm;
use serde_json::Value;

use super::Entities;

/// Calls methods of the crate, each as `change(…) in look(…);`.
macro_rules! changes {
    ($admin:ident; $($change:ident($($given:expr),*) in $look:ident($($at:expr),*);)*) => {$(
        // The read fails before a creation and after a deletion.
        let _ = $admin.$look($($at),*).await;
        anyhow::Context::context($admin.$change($($given),*).await, stringify!($change))?;
        let _ = $admin.$look($($at),*).await;
    )*};
}
use changes;

/// Runs all writes, which end by deleting the entities.
pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>, smtp: &Value) -> Result<()> {
    authorization::all(admin, it).await?;
    workflows::all(admin, it, realm).await?;
    people::all(admin, it, realm, smtp).await?;
    clients::all(admin, it).await?;
    realm::all(admin, it, realm).await
}
