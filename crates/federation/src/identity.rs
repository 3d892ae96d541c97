//! The verified answer of an identity provider about a user.

use std::fmt;

use keyraft_model::JsonObject;
use serde::{Deserialize, Serialize};

/// A user as an identity provider describes them. Every check of the provider's answer has passed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokeredIdentity {
    /// The user's id at the provider. It is never empty.
    pub subject: String,
    /// The username at the provider, after Keycloak's fallbacks to the email address and the id.
    pub username: String,
    /// The email address.
    pub email: Option<String>,
    /// Whether the provider has verified the address; `None` if it does not say.
    pub email_verified: Option<bool>,
    /// The given name.
    pub first_name: Option<String>,
    /// The family name.
    pub last_name: Option<String>,
    /// The id of the user's session at the provider.
    pub session_id: Option<String>,
    /// The documents that mappers read.
    pub claims: Claims,
    /// The provider's tokens.
    pub tokens: Tokens,
}

/// The claims about a user, by their origin. A document that the provider did not send is empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Claims {
    /// The claims of the access token, if the provider's settings say that it is a JWT. It is verified like the ID token.
    pub access_token: JsonObject,
    /// The claims of the ID token.
    pub id_token: JsonObject,
    /// The userinfo response, or the profile of a social provider.
    pub user_info: JsonObject,
    /// The statements of a SAML provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub saml: Option<crate::saml::Statements>,
}

/// A token response. It never appears in logs.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Tokens(pub JsonObject);

impl Tokens {
    /// The text of a member, such as `id_token`.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tokens")
    }
}
