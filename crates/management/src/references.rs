//! Shows administrators what refers to a role, group, client, client scope or flow.

use keyraft_core::{Error, RealmView, identity::actor::Actor};
use keyraft_macros::checked_operations;

use super::Administration;
pub use keyraft_core::references::{EntityNames, ReferenceOwner};

#[checked_operations]
impl Administration<'_> {
    /// Lists the settings that name an entity, as far as the actor may view them.
    pub async fn used_by(
        &self,
        actor: &Actor,
        realm: &RealmView,
        names: &EntityNames,
    ) -> Result<Vec<ReferenceOwner>, Error> {
        self.visible_referrers(actor, realm, names).await
    }
}
