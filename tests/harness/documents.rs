//! Hosts client ID metadata documents, and makes the realm settings that accept them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use serde_json::{Value, json};

use crate::provider::overridden;
use crate::saml::Listener;

/// A web server on loopback. It stops when dropped.
#[derive(Debug)]
pub struct Documents {
    listener: Listener,
    bodies: Arc<Mutex<HashMap<String, String>>>,
}

impl Documents {
    /// Starts the server.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start() -> Result<Self> {
        let bodies = Arc::new(Mutex::new(HashMap::<String, String>::new()));
        let served = Arc::clone(&bodies);
        let listener = Listener::start(move |call| {
            served.lock().unwrap_or_else(PoisonError::into_inner).get(&call.path).cloned().unwrap_or_default()
        })
        .await?;
        Ok(Self { listener, bodies })
    }

    /// Serves the document of a public client with a loopback redirect URI and further fields. Returns its client ID.
    pub fn publish(&self, name: &str, more: &Value) -> String {
        let url = format!("{}/{name}", self.listener.url);
        let document =
            json!({ "client_id": url, "client_name": name, "redirect_uris": ["http://127.0.0.1/callback"] });
        let body = overridden(document, more).to_string();
        self.bodies.lock().unwrap_or_else(PoisonError::into_inner).insert(format!("/{name}"), body);
        url
    }

    /// The number of requests so far.
    pub fn fetches(&self) -> usize {
        self.listener.calls().len()
    }

    /// The settings of a realm that trusts documents on `127.0.0.1`, with further settings of the executor.
    pub fn realm_settings(more: &Value) -> Value {
        let executor =
            json!({ "cimd-allow-http-scheme": true, "cimd-allow-permitted-domains": ["127.0.0.1"] });
        let executor =
            json!({ "executor": "client-id-metadata-document", "configuration": overridden(executor, more) });
        let condition = json!({
            "condition": "client-id-uri",
            "configuration": {
                "client-id-uri-scheme": ["http", "https"], "client-id-uri-allow-permitted-domains": ["127.0.0.1"],
            },
        });
        let policy =
            json!({ "name": "cimd", "enabled": true, "conditions": [condition], "profiles": ["cimd"] });
        json!({
            "clientProfiles": { "profiles": [{ "name": "cimd", "executors": [executor] }] },
            "clientPolicies": { "policies": [policy] },
        })
    }
}
