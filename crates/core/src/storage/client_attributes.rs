//! Looks up a SAML client by an attribute that names it, such as its URL name.

use std::sync::Arc;

use keyraft_model::Client;
use keyraft_store::clients;

use crate::{ClientView, Core, Error, RealmView, storage::read::is_unstorable};

/// The maximum length of a value that is looked up, in bytes.
const MAX_VALUE: usize = 1_024;

impl Core {
    /// Returns a client whose attribute `name` has this value: an enabled SAML client if there is one.
    ///
    /// Only the first lookup of such a client on each node searches the database.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn saml_client_with(
        &self,
        realm: &RealmView,
        name: &'static str,
        value: &str,
    ) -> Result<Option<Arc<ClientView>>, Error> {
        if value.len() > MAX_VALUE || is_unstorable(value) {
            return Ok(None);
        }
        let has_value = |client: &Client| client.attribute(name) == Some(value);
        let (hints, key) = (&self.caches.clients_by_attribute, (realm.id.clone(), name, value.to_owned()));
        if let Some(id) = hints.get(&key)
            && let Some(view) = self.client_by_id(realm, &id).await?
            && view.client.enabled
            && view.client.is_saml()
            && has_value(&view.client)
        {
            return Ok(Some(view));
        }
        let field = format!("\"{name}\":{}", serde_json::Value::from(value));
        let candidates = clients::containing(&self.store, &realm.id, &field).await?.into_iter();
        let best = candidates.filter(has_value).min_by_key(|client| (!client.is_saml(), !client.enabled));
        let Some(client) = best else { return Ok(None) };
        hints.insert(key, client.id.clone());
        self.client_by_id(realm, &client.id).await
    }
}
