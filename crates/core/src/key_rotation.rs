//! Replaces the keys that a realm signs with, once they have signed long enough.
//!
//! Keycloak has nothing like it, so a realm has to ask for it, with the attribute [`DAYS`]. A key that was replaced turns
//! passive: for as long again it verifies what it signed, and then it goes. Secrets stay, because offline tokens and sealed
//! links hang on them; so does a key that somebody brought, because others may know it by heart.

use keyraft_model::{Component, DurationMs, Realm, UnixMs, component::KEY_PROVIDER, realm_attribute};
use keyraft_store::{Error as StoreError, Versioned, components};

use crate::{Core, Error, components::keys, overlay::invalid};

/// The realm attribute that says after how many days a key is replaced. Without it none is.
pub(crate) const DAYS: &str = realm_attribute::ROTATE_SIGNING_KEYS_AFTER_DAYS;

/// Since when a key signs no more because another took its place, in Unix milliseconds: a member of its configuration.
const PASSIVE_SINCE: &str = "keyraft.passiveSince";

/// Providers whose keys are made here, and verify what they sign in public.
const SIGNERS: [&str; 3] = ["rsa-generated", "ecdsa-generated", "eddsa-generated"];

/// The longest period, in days: ten years, which is how long a key's certificate lasts.
const MOST_DAYS: i64 = 3_650;

/// For how long a key signs, and then verifies; `None` where the realm does not ask for it.
///
/// # Errors
/// [`Error::Invalid`] for what is no number of days.
pub(crate) fn period(realm: &Realm) -> Result<Option<DurationMs>, Error> {
    let Some(text) = realm.attributes.get(DAYS).map(|text| text.trim()).filter(|text| !text.is_empty())
    else {
        return Ok(None);
    };
    match text.parse::<i64>() {
        Ok(days @ 1..=MOST_DAYS) => Ok(Some(DurationMs::from_secs(days * 24 * 3_600))),
        _ => Err(invalid(DAYS, format!("{DAYS} must be a whole number of days from 1 to {MOST_DAYS}"))),
    }
}

/// What is due among the keys of a realm.
#[derive(Debug, Default)]
struct Due<'a> {
    /// Have signed for a whole period.
    to_replace: Vec<&'a Versioned<Component>>,
    /// Were replaced a whole period ago.
    to_delete: Vec<&'a Versioned<Component>>,
}

impl<'a> Due<'a> {
    fn among(keys: &'a [Versioned<Component>], period: DurationMs, now: UnixMs) -> Self {
        let mut due = Self::default();
        for key in keys {
            let is = |name: &str| key.value.config(name).is_none_or(|text| text == "true");
            let is_signer =
                key.value.provider_type == KEY_PROVIDER && SIGNERS.contains(&key.value.provider_id.as_str());
            if !is_signer || !is("enabled") {
                continue;
            }
            // The first version of a row is the time at which it came, in milliseconds, and each change adds one.
            let active_since = Some(UnixMs(key.ver)).filter(|_| is("active"));
            let passive_since =
                || key.value.config(PASSIVE_SINCE).and_then(|since| since.parse().ok()).map(UnixMs);
            let is_over = |since: UnixMs| now.since(since) >= period;
            if active_since.is_some_and(is_over) {
                due.to_replace.push(key);
            } else if active_since.is_none() && passive_since().is_some_and(is_over) {
                // One that an administrator made passive is his to delete.
                due.to_delete.push(key);
            }
        }
        due
    }

    fn is_nothing(&self) -> bool {
        self.to_replace.is_empty() && self.to_delete.is_empty()
    }
}

/// Replaces and deletes the keys of all realms that are due. What fails in one realm does not keep the others waiting.
pub(crate) async fn round(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    let mut done = Ok(());
    for realm in core.list_realms_mentioning(DAYS).await? {
        done = done.and(rotate(&core, &realm, now).await);
    }
    done
}

async fn rotate(core: &Core, realm: &Realm, now: UnixMs) -> Result<(), Error> {
    let Some(period) = period(realm)? else { return Ok(()) };
    let keys = components::list(&core.store, &realm.id).await?;
    let due = Due::among(&keys, period, now);
    if due.is_nothing() { Ok(()) } else { carry_out(core, realm, &due, now).await }
}

/// Does what is due in one transaction, unless one of these keys has changed since it was read: then another node did the
/// same a moment earlier, or an administrator was at work, and the next round looks again.
async fn carry_out(core: &Core, realm: &Realm, due: &Due<'_>, now: UnixMs) -> Result<(), Error> {
    let mut successors = Vec::with_capacity(due.to_replace.len());
    for key in &due.to_replace {
        successors.push(keys::successor(&key.value, &realm.realm, now).await?);
    }
    let (of, replaced) = (&realm.id, due.to_replace.iter().zip(&successors));
    let written = core
        .write(async |tx| {
            for (key, successor) in replaced.clone() {
                components::update(&tx, of, &passive(&key.value, now), key.ver).await?;
                components::insert(&tx, of, successor).await?;
            }
            for key in &due.to_delete {
                // Its version is compared as well: it may have been made active again.
                components::update(&tx, of, &key.value, key.ver).await?;
                components::delete(&tx, of, &key.value.id).await?;
            }
            Ok::<_, StoreError>(())
        })
        .await;
    match written {
        Err(StoreError::Conflict { stale: true, .. }) => return Ok(()),
        written => written?,
    }
    for (key, successor) in replaced {
        let (realm, key, successor) = (&realm.realm, &key.value.id, &successor.id);
        tracing::info!(%realm, %key, %successor, "a signing key was replaced; it goes on verifying");
    }
    for key in &due.to_delete {
        tracing::info!(realm = %realm.realm, key = %key.value.id, "a signing key that was replaced long ago is gone");
    }
    Ok(())
}

fn passive(key: &Component, now: UnixMs) -> Component {
    let mut key = key.clone();
    key.config.insert("active".to_owned(), vec!["false".to_owned()]);
    key.config.insert(PASSIVE_SINCE.to_owned(), vec![now.0.to_string()]);
    key
}

#[cfg(test)]
mod tests;
