//! Notifies clients that run a Keycloak adapter at their admin URLs.
//!
//! A notification is a signed token, valid for thirty seconds, sent to the client's URL or instead to each of its
//! registered nodes. Setting such a URL makes this server send requests, so they pass the outbound guard against SSRF.

use keyraft_crypto::{
    jose::{self, HeaderFields},
    keys::Algorithm,
    random,
};
use keyraft_model::{Client, UnixMs};
use serde_json::{Map, Value, json};
use tokio::task::JoinSet;
use url::Url;

use super::outbound::UrlSource;
use crate::{Core, Error, RealmView, runtime::spans};

/// The lifetime of a notification token, in seconds.
const LIFETIME: i64 = 30;

/// The maximum number of concurrent notifications.
const MAX_CONCURRENT: usize = 16;

/// A notification to a client adapter.
#[derive(Clone, Copy, Debug)]
pub enum AdminAction {
    /// Tokens issued before this second are revoked.
    NotBefore(i64),
    /// All sessions ended at this second.
    Logout(i64),
    /// An availability test.
    Test,
}

impl AdminAction {
    fn action(self) -> (&'static str, &'static str) {
        match self {
            Self::NotBefore(_) => ("k_push_not_before", "PUSH_NOT_BEFORE"),
            Self::Logout(_) => ("k_logout", "LOGOUT"),
            Self::Test => ("k_test_available", "TEST_AVAILABILITY"),
        }
    }

    fn signed(self, realm: &RealmView, client: &Client, now: UnixMs) -> Result<String, Error> {
        let algorithm = realm.default_signature_algorithm.parse().unwrap_or(Algorithm::RS256);
        let key = realm.keys.active(algorithm);
        let key = key.ok_or_else(|| Error::Internal(format!("no active key for {algorithm}")))?;
        let mut claims = json!({
            "id": format!("{}-{}", random::uuid(), now.0),
            "expiration": now.secs() + LIFETIME,
            "resource": client.client_id,
            "action": self.action().1,
        });
        if let Self::NotBefore(at) | Self::Logout(at) = self {
            claims["notBefore"] = at.into();
        }
        jose::sign(key, HeaderFields::typ("JWT"), &claims).map_err(|error| Error::Internal(error.to_string()))
    }
}

/// Sends each client the action from `action_for` and returns Keycloak's `GlobalRequestResult`, which lists the
/// successful and the failed requests.
///
/// It checks no permission: it is the `push` of operations such as `push_realm_revocation`.
///
/// # Errors
/// [`Error::Unavailable`]; [`Error::Internal`] if the realm has no signing key.
pub async fn notify_clients(
    core: &Core,
    realm: &RealmView,
    clients: impl IntoIterator<Item = &Client>,
    action_for: impl Fn(&Client) -> AdminAction,
) -> Result<Value, Error> {
    let now = core.now().await?;
    let mut due = Vec::new();
    let mut results = Vec::new();
    for client in clients {
        for address in target_urls(client) {
            let action_for = action_for(client);
            due.push((
                format!("{}/{}", address.trim_end_matches('/'), action_for.action().0),
                UrlSource::of_client(client),
                action_for.signed(realm, client, now)?,
            ));
            results.push((address, false));
        }
    }
    for (first, some) in due.chunks(MAX_CONCURRENT).enumerate() {
        let mut deliveries = JoinSet::new();
        for (index, (url, source, payload)) in some.iter().cloned().enumerate() {
            let core = core.clone();
            let post = async move { (index, core.outbound.post_text(&url, source, payload).await.is_ok()) };
            deliveries.spawn(spans::in_current_trace(post));
        }
        while let Some(done) = deliveries.join_next().await {
            if let Ok((index, heard)) = done {
                results[first * MAX_CONCURRENT + index].1 = heard;
            }
        }
    }
    let mut shown = Map::new();
    for (name, wanted) in [("successRequests", true), ("failedRequests", false)] {
        let some: Vec<&str> =
            results.iter().filter(|(_, heard)| *heard == wanted).map(|(url, _)| url.as_str()).collect();
        if !some.is_empty() {
            shown.insert(name.to_owned(), json!(some));
        }
    }
    Ok(shown.into())
}

/// Returns the URLs to notify: the client's admin URL, or that URL on each registered node.
fn target_urls(client: &Client) -> Vec<String> {
    let Some(url) = client.admin_url.as_deref().filter(|url| !url.is_empty()) else { return Vec::new() };
    let url = if url.starts_with('/') {
        format!("{}{url}", client.root_url.as_deref().unwrap_or_default())
    } else {
        url.to_owned()
    };
    let nodes: Vec<&str> = client.registered_nodes().collect();
    if nodes.is_empty() {
        return vec![url];
    }
    // Keycloak's placeholder for the host of a node.
    let plain = url.replace("${application.session.host}", "node");
    let at = |node: &&str| {
        let mut url = Url::parse(&plain).ok()?;
        url.set_host(Some(node)).ok()?;
        Some(url.to_string())
    };
    nodes.iter().filter_map(at).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(url: &str, nodes: &[&str]) -> Client {
        let nodes: Map<String, Value> = nodes.iter().map(|node| ((*node).to_owned(), json!(1))).collect();
        let extra = [("registeredNodes".to_owned(), nodes.into())].into_iter().collect();
        Client {
            admin_url: Some(url.into()),
            root_url: Some("https://shop.test".into()),
            extra,
            ..Client::default()
        }
    }

    #[test]
    fn each_registered_node_is_notified_at_its_own_host() {
        assert_eq!(target_urls(&client("", &["a"])), [""; 0]);
        assert_eq!(target_urls(&client("https://shop.test/app", &[])), ["https://shop.test/app"]);
        assert_eq!(target_urls(&client("/app", &[])), ["https://shop.test/app"]);
        let both = ["http://10.0.0.1:8080/app", "http://10.0.0.2:8080/app"];
        assert_eq!(target_urls(&client("http://shop.test:8080/app", &["10.0.0.1", "10.0.0.2"])), both);
        let named = client("http://${application.session.host}:8080/app", &["10.0.0.1"]);
        assert_eq!(target_urls(&named), both[..1]);
    }
}
