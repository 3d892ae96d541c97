//! Tokens by which clients are registered and changed: initial access tokens of a realm, and a client's own.
//!
//! A realm keeps what each initial token may still do; the token itself is signed, and only its id is stored.

use keyraft_crypto::{jose, keys::Algorithm, random};
use keyraft_model::{Realm, Rest};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    ClientView, Core, Error, RealmView,
    actor::Actor,
    overlay::{invalid, text, texts},
};

/// Where a realm keeps them. The underscore keeps it out of representations and exports.
const KEPT: &str = "_initialAccess";

/// Initial access tokens that a realm has at most.
const MOST: usize = 1_000;

#[derive(Serialize)]
struct Claims<'a> {
    exp: i64,
    iat: i64,
    jti: &'a str,
    iss: &'a str,
    aud: &'a str,
    typ: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    registration_auth: Option<&'static str>,
    #[serde(rename = "allowed-origins", skip_serializing_if = "Option::is_none")]
    allowed_origins: Option<Vec<String>>,
}

/// What a realm keeps of its initial access tokens, in the order in which they were made.
pub fn list(realm: &Realm) -> impl Iterator<Item = &Value> {
    realm.rest.get(KEPT).and_then(Value::as_array).into_iter().flatten()
}

fn list_mut(realm: &mut Realm) -> Result<&mut Vec<Value>, Error> {
    let kept = realm.rest.entry(KEPT).or_insert_with(|| json!([]));
    kept.as_array_mut().ok_or_else(|| Error::Internal("a realm's initial access tokens are no list".into()))
}

/// Whether a token is of no more use.
fn is_over(entry: &Value, now_secs: i64) -> bool {
    let number = |name: &str| entry[name].as_i64().unwrap_or(0);
    let (made, lifespan) = (number("timestamp"), number("expiration"));
    number("remainingCount") < 1 || (lifespan > 0 && made.saturating_add(lifespan) < now_secs)
}

/// How an application introduced itself when it registered: which policies hold for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Introduced {
    /// By nothing.
    Anonymous,
    /// By a token.
    Authenticated,
}

impl Introduced {
    /// The word in tokens, and in the `subType` of policies.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Anonymous => "anonymous",
            Self::Authenticated => "authenticated",
        }
    }
}

/// A token that was made here, found good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistrationToken {
    /// For new clients.
    Initial {
        /// Its id.
        id: String,
        /// Origins whose scripts may use it.
        web_origins: Vec<String>,
    },
    /// A client's own, if that still says so.
    Own {
        /// Its id.
        id: String,
        /// How the client introduced itself.
        introduced: Introduced,
    },
}

impl Core {
    /// Reads a token by which clients are registered and changed; nothing for one that is not good.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn read_registration_token(
        &self,
        view: &RealmView,
        issuer: &str,
        token: &str,
    ) -> Result<Option<RegistrationToken>, Error> {
        let now = self.sessions.view().await?.now().secs();
        let keys = view.keys.verifying(Algorithm::HS512);
        let Ok(verified) = jose::verify(keys, &[Algorithm::HS512], token) else { return Ok(None) };
        let text = |name: &str| verified.claims.get(name).and_then(Value::as_str).unwrap_or_default();
        let end = verified.claims.get("exp").and_then(jose::numeric_date).unwrap_or(0);
        if text("iss") != issuer || (end != 0 && end <= now) {
            return Ok(None);
        }
        let id = text("jti").to_owned();
        Ok(match text("typ") {
            "InitialAccessToken" => {
                let web_origins = texts(&verified.claims, "allowed-origins").unwrap_or_default();
                Some(RegistrationToken::Initial { id, web_origins })
            }
            "RegistrationAccessToken" => {
                let introduced = match text("registration_auth") {
                    "authenticated" => Introduced::Authenticated,
                    _ => Introduced::Anonymous,
                };
                Some(RegistrationToken::Own { id, introduced })
            }
            _ => None,
        })
    }

    /// Uses an initial access token for one client; says whether it had a use left.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn take_initial_access(&self, view: &RealmView, id: &str) -> Result<bool, Error> {
        self.count_initial_access(view, id, -1).await
    }

    /// Gives back a use that came to nothing.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn give_initial_access_back(&self, view: &RealmView, id: &str) -> Result<(), Error> {
        self.count_initial_access(view, id, 1).await.map(drop)
    }

    async fn count_initial_access(&self, view: &RealmView, id: &str, actor: i64) -> Result<bool, Error> {
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let entry = list_mut(realm)?.iter_mut().find(|entry| entry["id"] == id);
            let Some(entry) = entry else { return Ok(false) };
            let left = entry["remainingCount"].as_i64().unwrap_or(0).saturating_add(actor);
            if left >= 0 {
                entry["remainingCount"] = left.into();
            }
            Ok(left >= 0)
        })
        .await
    }

    /// Makes an initial access token, and returns it with what is kept of it.
    ///
    /// # Errors
    /// [`Error::Invalid`] of the field `count` or `expiration` for a number below 0.
    pub async fn create_initial_access(
        &self,
        view: &RealmView,
        issuer: &str,
        given: &Rest,
    ) -> Result<(Rest, String), Error> {
        let number = |name: &str| given.get(name).and_then(Value::as_i64);
        let (count, expiration) = (number("count").unwrap_or(1), number("expiration").unwrap_or(0));
        if expiration < 0 {
            return Err(invalid("expiration", "The expiration time interval cannot be less than 0"));
        }
        if count < 0 {
            return Err(invalid("count", "The count cannot be less than 0"));
        }
        let now = self.sessions.view().await?.now().secs();
        let id = random::uuid();
        let mut entry = Rest::new();
        for (name, value) in [
            ("id", json!(id)),
            ("timestamp", json!(now)),
            ("expiration", json!(expiration)),
            ("count", json!(count)),
            ("remainingCount", json!(count)),
        ] {
            entry.insert(name.to_owned(), value);
        }
        let claims = Claims {
            exp: if expiration > 0 { now.saturating_add(expiration) } else { 0 },
            iat: now,
            jti: &id,
            iss: issuer,
            aud: issuer,
            typ: "InitialAccessToken",
            registration_auth: None,
            allowed_origins: texts(given, "webOrigins"),
        };
        let token = self.sign_for_itself(view, &claims).await?;
        // TODO-AUDIT audit::made(&id);
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let kept = list_mut(realm)?;
            kept.retain(|entry| !is_over(entry, now));
            if kept.len() >= MOST {
                return Err(invalid("count", "The realm has too many initial access tokens: delete some"));
            }
            kept.push(entry.clone().into());
            Ok(())
        })
        .await?;
        Ok((entry, token))
    }

    /// Deletes an initial access token; one that is not there stays so.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn delete_initial_access(&self, view: &RealmView, id: &str) -> Result<(), Error> {
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            list_mut(realm)?.retain(|entry| entry["id"] != id);
            Ok(())
        })
        .await
    }

    /// Gives a client a new registration access token, and returns it; the one before counts no more.
    ///
    /// # Errors
    /// [`Error::Denied`] when the client's service account has more authority than the caller.
    pub async fn renew_registration_token(
        &self,
        view: &RealmView,
        client: &ClientView,
        issuer: &str,
        introduced: Introduced,
        actor: &Actor,
    ) -> Result<String, Error> {
        if !self.has_all_permissions_of_client(view, &client.client, actor).await? {
            return Err(Error::Denied("the client's service account has more authority than the caller"));
        }
        let (id, now) = (random::uuid(), self.sessions.view().await?.now().secs());
        let claims = Claims {
            exp: 0,
            iat: now,
            jti: &id,
            iss: issuer,
            aud: issuer,
            typ: "RegistrationAccessToken",
            registration_auth: Some(introduced.as_str()),
            allowed_origins: None,
        };
        let token = self.sign_for_itself(view, &claims).await?;
        self.change_client(view, &client.client.id, |client| {
            client.registration_access_token = Some(id.clone());
            Ok(())
        })
        .await?;
        Ok(token)
    }

    /// Notes that a node of a client reported itself (Keycloak's `registeredNodes`).
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn add_client_node(
        &self,
        view: &RealmView,
        client: &ClientView,
        node: &str,
    ) -> Result<(), Error> {
        crate::overlay::fits("node", node, 255)?;
        let now = self.sessions.view().await?.now().secs();
        // TODO-AUDIT audit::named(node);
        self.change_client(view, &client.client.id, |client| {
            let nodes = client.rest.entry(NODES).or_insert_with(|| json!({}));
            if let Some(nodes) = nodes.as_object_mut() {
                nodes.insert(node.to_owned(), json!(now));
            }
            Ok(())
        })
        .await
    }

    /// Forgets a node of a client; says whether it was there.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn remove_client_node(
        &self,
        view: &RealmView,
        client: &ClientView,
        node: &str,
    ) -> Result<bool, Error> {
        let nodes = client.client.rest.get(NODES).and_then(Value::as_object);
        if !nodes.is_some_and(|nodes| nodes.contains_key(node)) {
            return Ok(false);
        }
        self.change_client(view, &client.client.id, |client| {
            if let Some(nodes) = client.rest.get_mut(NODES).and_then(Value::as_object_mut) {
                nodes.shift_remove(node);
                if nodes.is_empty() {
                    client.rest.shift_remove(NODES);
                }
            }
            Ok(())
        })
        .await?;
        Ok(true)
    }
}

const NODES: &str = "registeredNodes";

/// What an initial access token is called in a list.
pub fn id(entry: &Rest) -> &str {
    text(entry, "id").unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_over_when_it_is_used_up_or_old() {
        let entry = |left: i64, lifespan: i64| json!({"timestamp": 100, "expiration": lifespan, "remainingCount": left});

        assert!(!is_over(&entry(1, 0), 1_000));
        assert!(is_over(&entry(0, 0), 100));
        assert!(!is_over(&entry(1, 50), 150));
        assert!(is_over(&entry(1, 50), 151));
    }
}
