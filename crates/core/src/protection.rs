//! What a client's settings demand of its tokens and this release does not do.
//!
//! A bearer token where a bound one was configured, or a readable one where an encrypted one was, is a policy made
//! weaker: such a client gets none, and hears which setting it is.

use std::fmt;

use keyraft_model::{Client, client_attribute};

/// What a setting protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protected {
    /// Access tokens, bound to a key of whoever presents them (RFC 8705).
    AccessToken,
    /// ID tokens, encrypted (OpenID Connect Core 10.2).
    IdToken,
    /// Answers of the userinfo endpoint, encrypted (OpenID Connect Core 5.3.2).
    Userinfo,
    /// Signed answers to authorization requests, encrypted (JWT Secured Authorization Response Mode section 2.2).
    AuthorizationResponse,
}

impl fmt::Display for Protected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AccessToken => "tokens",
            Self::IdToken => "ID tokens",
            Self::Userinfo => "userinfo",
            Self::AuthorizationResponse => "signed authorization responses",
        })
    }
}

const SETTINGS: [(Protected, &str); 4] = [
    (Protected::AccessToken, client_attribute::TLS_CLIENT_CERTIFICATE_BOUND_ACCESS_TOKENS),
    (Protected::IdToken, client_attribute::ID_TOKEN_ENCRYPTED_RESPONSE_ALG),
    (Protected::Userinfo, client_attribute::USER_INFO_ENCRYPTED_RESPONSE_ALG),
    (Protected::AuthorizationResponse, client_attribute::AUTHORIZATION_ENCRYPTED_RESPONSE_ALG),
];

/// The client's settings that ask for a protection which is not built, by name.
pub fn unbuilt(client: &Client) -> impl Iterator<Item = (Protected, &'static str)> {
    SETTINGS.into_iter().filter(|(what, name)| match what {
        Protected::AccessToken => client.is_attribute(name),
        Protected::IdToken | Protected::Userinfo | Protected::AuthorizationResponse => {
            client.attribute(name).is_some_and(is_named)
        }
    })
}

fn is_named(algorithm: &str) -> bool {
    !algorithm.is_empty() && algorithm != "none"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_switched_on_and_not_built_is_named() {
        let mut client = Client::default();
        for (name, value) in [
            ("tls.client.certificate.bound.access.tokens", "true"),
            ("id.token.encrypted.response.alg", ""),
            ("user.info.encrypted.response.alg", "RSA-OAEP"),
        ] {
            client.attributes.insert(name.to_owned(), value.to_owned());
        }

        let found: Vec<_> = unbuilt(&client).collect();

        assert_eq!(
            found,
            [
                (Protected::AccessToken, "tls.client.certificate.bound.access.tokens"),
                (Protected::Userinfo, "user.info.encrypted.response.alg")
            ]
        );
    }
}
