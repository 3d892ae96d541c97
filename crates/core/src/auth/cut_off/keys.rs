//! The cut-off of a single key that an administrator adds to an existing realm. Tokens of its other keys stay valid.

use keyraft_crypto::keys::KeyMaterial;
use keyraft_model::{Component, JsonObject, Realm, UnixMs, component::KEY_PROVIDER};
use keyraft_realm::keys::{JAVA_KEYSTORE, KeyRing};
use keyraft_store::{Error, Tx, realms};
use serde_json::Value;

use crate::RealmView;

/// The realm's field that maps each such key's id to its arrival, in Unix seconds.
const FIELD: &str = "_keyCutOffs";

/// Whether something was signed before the realm had the key, so that only another server knows if it is spent.
///
/// Without a `kid`, any key may have signed it.
pub fn predates_key(realm: &Realm, kid: Option<&str>, iat: i64) -> bool {
    let mut arrivals = realm.extra.get(FIELD).and_then(Value::as_object).into_iter().flatten();
    arrivals.any(|(key, at)| kid.is_none_or(|kid| kid == key) && at.as_i64().is_some_and(|at| iat < at))
}

/// Whether a component, as a caller sent it, brings a key instead of asking for a new one.
pub fn brings_key(component: &Component) -> bool {
    component.provider_type == KEY_PROVIDER
        && (component.provider_id == JAVA_KEYSTORE
            || !matches!(KeyMaterial::from_component(|name| component.config(name)), Ok(None)))
}

/// The arrival of a signing key that is new to its realm.
#[derive(Debug)]
pub struct KeyArrival {
    kid: String,
    at: UnixMs,
}

impl KeyArrival {
    /// Returns `None` if the component's key does not sign, or the realm has it already.
    pub fn of(realm: &RealmView, component: &Component, at: UnixMs) -> Option<Self> {
        let kid = KeyRing::new([component]).iter().find(|key| key.signing.is_some())?.kid.clone();
        (!has_key(realm, &kid)).then_some(Self { kid, at })
    }

    /// Stores it in the transaction that writes the key, and forgets the keys that were deleted.
    pub async fn store(&self, tx: &Tx, realm: &RealmView) -> Result<(), Error> {
        let Some(mut found) = realms::find(tx, &realm.id).await? else { return Ok(()) };
        let mut arrivals = match found.value.extra.shift_remove(FIELD) {
            Some(Value::Object(arrivals)) => arrivals,
            _ => JsonObject::new(),
        };
        // An outdated view may lack a key that was just added.
        arrivals.retain(|kid, _| found.ver != realm.ver || has_key(realm, kid));
        arrivals.insert(self.kid.clone(), self.at.secs().into());
        found.value.extra.insert(FIELD.to_owned(), arrivals.into());
        realms::update(tx, &found.value, found.ver).await.map(drop)
    }
}

fn has_key(realm: &RealmView, kid: &str) -> bool {
    realm.keys.iter().any(|key| key.kid == kid)
}
