//! Applies a JSON Merge Patch to a client.

use keyraft_model::{Client, ClientUuid, Rest, UnixMs};
use serde_json::json;

use super::{changed_client, fresh};
use crate::{
    ClientView, Core, Error, RealmView,
    actor::Actor,
    client_policies::{Updater, Violation},
    merge_patch::{difference, fields, merge, removed, require_kept, without},
    overlay::invalid,
};

const NODES: &str = "registeredNodes";

/// The fields that a client can lack. Any other field that a patch removes gets the value of a new client.
const OPTIONAL: [&str; 9] = [
    "name",
    "description",
    "type",
    "rootUrl",
    "adminUrl",
    "baseUrl",
    "secret",
    "authorizationServicesEnabled",
    NODES,
];

impl Core {
    /// Applies a JSON Merge Patch (RFC 7396) to a client as stored when the transaction runs.
    ///
    /// With an `updater`, client policies run on the whole patched client; the inner error is their refusal.
    ///
    /// # Errors
    /// As [`Core::update_client`].
    pub async fn patch_client(
        &self,
        realm: &RealmView,
        view: &ClientView,
        patch: &Rest,
        actor: &Actor,
        updater: Option<&Updater>,
    ) -> Result<Result<(), Violation>, Error> {
        require_kept(patch, "clientId")?;
        if let Err(violation) = as_update(realm, &view.client, patch, updater)? {
            return Ok(Err(violation));
        }
        let change = |stored: &Client, now: UnixMs| {
            // The policies run again, because the client may have changed since they passed.
            let (base, update) = as_update(realm, stored, patch, updater)?
                .map_err(|violation| invalid("client", violation.description))?;
            changed_client(realm, &base, &update, now)
        };
        self.update_client_with(realm, view, patch.contains_key("protocolMappers"), &change, actor)
            .await
            .map(Ok)
    }
}

/// The stored client without the optional fields that the patch removes, and the update that does the rest.
fn as_update(
    realm: &RealmView,
    stored: &Client,
    patch: &Rest,
    updater: Option<&Updater>,
) -> Result<Result<(Client, Rest), Violation>, Error> {
    let gone: Vec<&str> = removed(patch).filter(|name| OPTIONAL.contains(name)).collect();
    let base = without(stored, &gone)?;
    let before = fields(&base)?;
    let mut wanted = before.clone();
    merge(&mut wanted, patch);
    let mut defaults = fields(&fresh("", ClientUuid::default()))?;
    defaults.insert("protocolMappers".to_owned(), json!([]));
    wanted.extend(removed(patch).filter_map(|name| defaults.shift_remove_entry(name)));
    if let Some(Err(violation)) = updater.map(|actor| actor.check_proposal(realm, Some(&base), &mut wanted)) {
        return Ok(Err(violation));
    }
    let mut update = difference(&before, &wanted);
    // An update merges the other maps and replaces this one.
    update.extend(wanted.shift_remove_entry(NODES));
    // Otherwise an update of the redirect URIs would derive web origins from them.
    update.entry("webOrigins").or_insert_with(|| json!(base.web_origins));
    let checked = updater.map_or(Ok(()), |actor| actor.check_result(realm, Some(&base), &update));
    Ok(checked.map(|()| (base, update)))
}
