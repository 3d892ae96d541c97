//! Who registers, reads or changes a client.

use http::{StatusCode, header};
use keyraft_core::{
    ClientView,
    actor::{Actor, AdminRole, Permission, Principal},
    initial_access::{self, Introduced, RegistrationToken},
};
use keyraft_oidc::{
    Oidc,
    asked::Asked,
    bearer::{self, BearerError},
};

use crate::error::Error;

/// What is to be done with a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Create,
    View,
    Update,
    Delete,
}

/// The caller, as his token says.
pub(super) enum Caller {
    /// None, or none of ours.
    Nobody,
    /// Whoever was given an initial access token.
    Initial { id: String, web_origins: Vec<String> },
    /// A client, by its own registration access token.
    Own { id: String, introduced: Introduced, presented: String },
    /// A person with an access token of this realm.
    Person(Box<Actor>, Principal),
}

impl Caller {
    /// Reads the `Authorization` header.
    ///
    /// # Errors
    /// 401 for a token that is none of this realm's, or not good any more.
    pub(super) async fn find(oidc: &Oidc, asked: &Asked) -> Result<Self, Error> {
        let undecoded = || invalid_token("Failed decode token");
        let line = asked.header(header::AUTHORIZATION).map_err(|_| undecoded())?;
        let Some((scheme, token)) = line.and_then(|line| line.split_once(' ')) else {
            return Ok(Self::Nobody);
        };
        if !scheme.eq_ignore_ascii_case("bearer") {
            return Ok(Self::Nobody);
        }
        let token = token.trim();
        match oidc.core.read_registration_token(&asked.realm, &asked.issuer, token).await? {
            Some(RegistrationToken::Initial { id, web_origins }) => {
                let is_known = initial_access::list(&asked.realm.realm).any(|entry| entry["id"] == *id);
                if is_known {
                    Ok(Self::Initial { id, web_origins })
                } else {
                    Err(invalid_token("No initial access token"))
                }
            }
            Some(RegistrationToken::Own { id, introduced }) => {
                Ok(Self::Own { id, introduced, presented: token.to_owned() })
            }
            None => {
                let found = bearer::bearer(oidc, &asked.origin, &asked.headers).await;
                let found = found.map_err(|error| match error {
                    BearerError::Failure(error) => error.into(),
                    BearerError::Unauthorized | BearerError::ForeignOrigin => undecoded(),
                })?;
                if found.realm.realm.id != asked.realm.realm.id {
                    return Err(undecoded());
                }
                let principal = Principal {
                    realm: found.realm,
                    user: found.user,
                    client: found.client,
                    scopes: found.scopes,
                };
                Ok(Self::Person(
                    Box::new(oidc.core.administrator(&principal, &asked.realm).await?),
                    principal,
                ))
            }
        }
    }

    /// What he may do besides.
    pub(super) fn actor(&self, realm: &keyraft_model::RealmId) -> Actor {
        match self {
            Self::Person(actor, _) => (**actor).clone(),
            _ => Actor::registrant(realm),
        }
    }

    /// Whether he may read clients that are not his.
    pub(super) fn may_view(&self) -> bool {
        matches!(self, Self::Person(actor, _) if actor.has(Permission::ViewClients))
    }

    /// Which policies hold for him.
    ///
    /// # Errors
    /// 403 for a person who may not do that.
    pub(super) fn introduced(&self, step: Step) -> Result<Introduced, Error> {
        match self {
            Self::Person(actor, _) => {
                let creates = step == Step::Create && actor.roles().has(AdminRole::CreateClient);
                if creates || actor.has(Permission::ManageClients) {
                    Ok(Introduced::Authenticated)
                } else {
                    Err(forbidden())
                }
            }
            Self::Initial { .. } => Ok(Introduced::Authenticated),
            Self::Own { introduced, .. } if step != Step::Create => Ok(*introduced),
            Self::Own { .. } | Self::Nobody => Ok(Introduced::Anonymous),
        }
    }

    /// Whether he may do that with a client: by its own token, or by his roles.
    ///
    /// # Errors
    /// 401, or 403 for a person; the same whether there is such a client.
    pub(super) fn check(&self, client: Option<&ClientView>, step: Step) -> Result<(), Error> {
        match self {
            Self::Person(..) if step == Step::View && self.may_view() => Ok(()),
            Self::Person(actor, _) if step != Step::View && actor.has(Permission::ManageClients) => Ok(()),
            Self::Person(..) => Err(forbidden()),
            Self::Initial { .. } if step == Step::View => {
                Err(invalid_token("Not initial access token allowed"))
            }
            Self::Own { id, .. } => {
                // A client that was shut out would otherwise let itself in again, or read its new secret.
                let client = client.filter(|client| client.client.enabled);
                let kept = client.and_then(|client| client.client.registration_access_token.as_deref());
                if kept == Some(id) { Ok(()) } else { Err(unauthorized(step)) }
            }
            Self::Initial { .. } | Self::Nobody => Err(unauthorized(step)),
        }
    }
}

/// 401 with a sentence.
pub(super) fn invalid_token(sentence: &str) -> Error {
    Error::Described(StatusCode::UNAUTHORIZED, "invalid_token", sentence.to_owned())
}

/// 401 for whoever has no token for that client.
pub(super) fn unauthorized(step: Step) -> Error {
    invalid_token(match step {
        Step::View | Step::Create => {
            "Not authorized to view client. Not valid token or client credentials provided."
        }
        Step::Update | Step::Delete => {
            "Not authorized to update client. Maybe missing token or bad token type."
        }
    })
}

/// 403 for a person without the role.
pub(super) fn forbidden() -> Error {
    Error::Described(StatusCode::FORBIDDEN, "insufficient_scope", "Forbidden".to_owned())
}
