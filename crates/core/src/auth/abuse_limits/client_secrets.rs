//! Limits wrong secrets per client and IP address.
//!
//! An address at its limit is refused whatever it presents, or the answer would confirm a guess. So that a neighbour behind
//! the same address cannot lock the client out, the right secret still works from where it has worked before.

use std::net::IpAddr;

use keyraft_model::ClientUuid;
use quick_cache::sync::Cache;

use super::{Action, Request, counters::Counter, note_refusal, settings::Limit};
use crate::{Core, Error, RealmView};

/// The most pairs of client and address that a node remembers.
const REMEMBERED: usize = 10_000;

/// The names of the counters under which this node has accepted a secret.
pub(crate) struct ClientAddresses(Cache<String, ()>);

impl Default for ClientAddresses {
    fn default() -> Self {
        Self(Cache::new(REMEMBERED))
    }
}

impl Core {
    /// Counts a wrong secret, and decides whether the result of the comparison may be disclosed.
    pub async fn count_client_secret(
        &self,
        realm: &RealmView,
        client: &ClientUuid,
        ip: IpAddr,
        is_right: bool,
    ) -> Result<(), Error> {
        let request = Request { action: Action::ClientLogin, realm, ip, user: None };
        let Some(mut counter) = Counter::of(request, Limit::WrongClientSecrets) else { return Ok(()) };
        counter.name.push_str(client.as_str());
        if is_right && self.client_addresses.0.get(&counter.name).is_some() {
            return Ok(());
        }
        Box::pin(async {
            let view = self.sessions.view().await?;
            let is_within = if is_right {
                !self.abuse_counters.is_full_in_turn(&view, &counter).await
            } else {
                self.abuse_counters.count(&self.sessions, &view, &counter).await?
            };
            if !is_within {
                note_refusal(counter.limit);
                return Err(Error::RateLimited);
            }
            if is_right {
                self.client_addresses.0.insert(counter.name, ());
            }
            Ok(())
        })
        .await
    }
}
