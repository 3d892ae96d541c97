//! Generates example claims, so that administrators can preview scopes and mappers. Nothing is signed, and no session
//! is started.

pub mod explain;
pub mod trial;

use std::sync::Arc;

use keyraft_cluster::{handle, session::Notes};
use keyraft_core::{ClientView, Error, RealmView, UserRecord, realm::limits};
use keyraft_crypto::random;
use serde_json::Value;

use crate::Oidc;
use crate::mappers::Mapper;
use crate::tokens::{
    AccessTokenType, GrantedScopes, Hashes, RequestValues, Subject, TokenBuilder, TokenContext,
};

/// The kind of example.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Example {
    /// The access token.
    AccessToken,
    /// The ID token.
    IdToken,
    /// The userinfo response.
    UserInfo,
}

/// The user and client of an example.
#[derive(Clone, Copy, Debug)]
pub struct ExampleRequest<'a> {
    /// The realm.
    pub realm: &'a Arc<RealmView>,
    /// The realm's issuer.
    pub issuer: &'a str,
    /// The server's base URL for this realm.
    pub base_url: &'a str,
    /// The client.
    pub client: &'a Arc<ClientView>,
    /// The user.
    pub user: &'a UserRecord,
    /// The requested `scope`.
    pub scope: Option<&'a str>,
}

/// Returns the example claims.
///
/// # Errors
///
/// [`Error::Unavailable`]; [`Error::Internal`] when claims do not serialise.
pub async fn example(oidc: &Oidc, case: ExampleRequest<'_>, kind: Example) -> Result<Value, Error> {
    with_builder(oidc, case, kind, |context, build| build(context.mappers)).await
}

/// Builds the claims of one example with any mappers. Ids and times are the same in every call.
type Build<'a> = &'a dyn Fn(&[Mapper]) -> Result<Value, Error>;

/// Gathers the data of an example and passes it to `run`.
async fn with_builder<T>(
    oidc: &Oidc,
    case: ExampleRequest<'_>,
    kind: Example,
    run: impl FnOnce(&TokenContext<'_>, Build<'_>) -> Result<T, Error>,
) -> Result<T, Error> {
    let ExampleRequest { realm, client, user, .. } = case;
    let scopes = GrantedScopes::of(realm, client, case.scope).permitted(realm, user);
    let is_offline = scopes.is_offline();
    let subject = Subject::gather(oidc.sources(), realm, client, user, scopes).await?;
    let now = oidc.core.sessions.view().await?.now();
    let (sid, notes) = (handle::new_sid(&realm.id, &user.user.id), Notes::new());
    let moment = RequestValues {
        issuer: case.issuer,
        base_url: case.base_url,
        sid: Some(&sid),
        session_notes: &notes,
        acr: Some("1"),
        nonce: None,
        requested_claims: None,
        now,
    };
    let context = subject.context(moment);
    let visible = subject.scopes().visible();
    let end = limits::access_token_end(&realm.settings, &client.client, None, now);
    let kind_of_token = AccessTokenType { session: if is_offline { "of" } else { "on" }, grant: "na" };
    let id = random::uuid();
    run(&context, &|mappers| {
        let builder = TokenBuilder::new(TokenContext { mappers, ..context });
        let claims = match kind {
            Example::AccessToken => {
                serde_json::to_value(builder.access_token(kind_of_token, &id, &visible, end))
            }
            Example::IdToken => serde_json::to_value(builder.id_token(id.clone(), Hashes::default(), end)),
            Example::UserInfo => serde_json::to_value(builder.userinfo()),
        };
        claims.map_err(|error| Error::Internal(error.to_string()))
    })
}
