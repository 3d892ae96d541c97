//! Finds the client that a mapper names as an audience, without a database read for each token.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use crate::{ClientView, Core, Error, RealmView};

/// The time for which a node remembers that an audience is no client.
const FOREIGN_FOR: Duration = Duration::from_mins(1);

impl Core {
    /// Returns the client that has an audience as its `client_id`.
    ///
    /// Many audiences are URLs, whose tokens must survive an outage of the database. During one, a name that neither
    /// the memory nor a disk cache knows therefore counts as no client.
    ///
    /// # Errors
    /// [`Error::Internal`] if the client cannot be read.
    pub async fn client_of_audience(
        &self,
        realm: &RealmView,
        audience: &str,
    ) -> Result<Option<Arc<ClientView>>, Error> {
        if let Some(client) = self.caches.client(&realm.id, audience) {
            return Ok(Some(client));
        }
        let (foreign, key) = (&self.caches.foreign_audiences, (realm.id.clone(), audience.to_owned()));
        match foreign.get(&key) {
            Some(checked) if checked.elapsed() < FOREIGN_FOR => return Ok(None),
            // Only this request waits for the new answer.
            Some(_) => foreign.insert(key.clone(), Instant::now()),
            None => {}
        }
        match self.client(realm, audience).await {
            Ok(None) | Err(Error::Unavailable(_)) => {
                foreign.insert(key, Instant::now());
                Ok(None)
            }
            found => {
                foreign.remove(&key);
                found
            }
        }
    }
}
