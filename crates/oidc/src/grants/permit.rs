//! What a client may have for whom a person signed in with a browser, whether it comes with a code or a device code.

use std::sync::Arc;

use keyraft_cluster::command::OfflineGrant;
use keyraft_cluster::session::{Kind, Notes, UserSession};
use keyraft_core::{UserRecord, consent_screen, limits, sessions::Started};
use keyraft_model::{UnixMs, UserId};
use keyraft_wire::oauth::token_request::GrantType;

use super::{GrantError, Redemption};
use crate::tokens::{
    GrantedScopes,
    issue::{Authorization, uses_refresh_tokens},
};

/// A user who is enabled, and a scope that he may give.
pub(super) struct Permit {
    user: Arc<UserRecord>,
    scope: String,
    /// Where the scope has `offline_access`, and a token will stand for it.
    pub(super) offline: Option<OfflineGrant>,
}

impl Permit {
    /// Judges by the user as he is now; writes nothing.
    pub(super) async fn of(
        request: &Redemption<'_>,
        user: &UserId,
        scope: String,
    ) -> Result<Self, GrantError> {
        let (realm, user) = (&request.asked.realm, request.enabled_user(user).await?);
        let granted = GrantedScopes::of(realm, request.client, Some(&scope));
        check_consent(request, &user, &granted).await?;
        let offline = (granted.is_offline() && uses_refresh_tokens(request.client)).then(|| OfflineGrant {
            session_limits: limits::of_session(&realm.realm, Kind::Offline, false),
            client_limits: limits::of_client_session(&realm.realm, &request.client.client, Kind::Offline),
            scope: scope.clone(),
        });
        if offline.is_some() && !granted.permitted(realm, &user).is_offline() {
            return Err(GrantError::OfflineNotAllowed);
        }
        Ok(Self { user, scope, offline })
    }

    /// In that session and at that time by the log's clock; starts the offline session, unless it is the one given.
    pub(super) async fn authorize(
        self,
        request: &Redemption<'_>,
        grant: GrantType,
        (mut session, mut now): (UserSession, UnixMs),
        nonce: Option<String>,
    ) -> Result<Authorization, GrantError> {
        if let Some(offline) = self.offline.filter(|_| session.kind == Kind::Online) {
            let (sessions, client) = (&request.oidc.core.sessions, &request.client.client.id);
            (session, now) = match sessions.start_offline(&session.sid, client, offline).await? {
                Started::Started { session, now } => (*session, now),
                // Signed out between two commands.
                Started::NoSession | Started::LoginTaken | Started::OtherUser => {
                    return Err(GrantError::NoSession);
                }
            };
        }
        Ok(Authorization {
            grant,
            user: self.user,
            scope: self.scope,
            narrowed: None,
            session: Some(session),
            notes: Notes::new(),
            nonce,
            acr: None,
            rotation: None,
            audience: Vec::new(),
            key: None,
            exchange: None,
            now,
        })
    }
}

/// What a person allowed can be taken back before a code is redeemed, and between two refreshes.
pub(super) async fn check_consent(
    request: &Redemption<'_>,
    user: &UserRecord,
    granted: &GrantedScopes<'_>,
) -> Result<(), GrantError> {
    let (realm, client) = (&request.asked.realm, &request.client.client);
    if !client.consent_required {
        return Ok(());
    }
    let asked = consent_screen::asked_for(realm, client, user, granted.iter());
    if asked.is_empty() {
        return Ok(());
    }
    let given = request.oidc.core.consent(&realm.realm.id, &user.user.id, &client.id).await?;
    if consent_screen::is_missing(&asked, given.as_ref()) { Err(GrantError::ConsentGone) } else { Ok(()) }
}
