//! Finds the client settings that require token binding or encryption, which this release does not support.
//!
//! Issuing a bearer token instead of a bound one, or a readable token instead of an encrypted one, would weaken the
//! client's policy. Such a client gets no token, and the error names the setting.

use std::fmt;

use keyraft_model::{Client, client_attribute};

/// The token or response that a setting protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protected {
    /// Certificate-bound access tokens (RFC 8705).
    AccessToken,
    /// Encrypted ID tokens (OpenID Connect Core 10.2).
    IdToken,
    /// Encrypted userinfo responses (OpenID Connect Core 5.3.2).
    Userinfo,
    /// Encrypted authorization responses (JWT Secured Authorization Response Mode section 2.2).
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

/// Returns the client's settings that require an unsupported protection, with their names.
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
    fn enabled_unsupported_protections_are_named() {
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
