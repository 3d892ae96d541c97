//! Finds the clients that keep out of a token, because it lacks the second factor that they require.
//!
//! Prevents a bypass of that requirement: an API that verifies tokens by itself would accept a weaker client's token.

use keyraft_core::{Core, Error, RealmView, UserRecord, storage::role_owners::RoleOwners};
use keyraft_model::{HasSettings as _, client_attribute::SECOND_FACTOR_GUARDS_TOKENS};

use crate::mappers::Mapper;

/// Returns the ids of such clients among the owners of the token's roles and those that its mappers name.
pub(super) async fn clients(
    core: &Core,
    realm: &RealmView,
    user: &UserRecord,
    owners: &RoleOwners,
    mappers: &[Mapper],
) -> Result<Vec<String>, Error> {
    let mut named = Vec::new();
    for mapper in mappers {
        if let Some(audience) = mapper.audience() {
            named.extend(Box::pin(core.client_of_audience(realm, audience)).await?);
        }
    }
    let mut withheld = Vec::new();
    for view in owners.clients().iter().chain(&named) {
        if view.client.setting(SECOND_FACTOR_GUARDS_TOKENS)
            && core.requires_second_factor(realm, Some(&view.client), user).await?
        {
            withheld.push(view.client.client_id.clone());
        }
    }
    Ok(withheld)
}
