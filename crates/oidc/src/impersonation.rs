//! Signing an administrator's browser in as somebody else.

use std::sync::Arc;

use keyraft_cluster::{
    command::StartSession,
    handle,
    session::{Kind, Notes},
};
use keyraft_core::{
    Error, RealmView, UserRecord,
    actor::{Actor, Principal},
    eligibility,
    sessions::{self, Started},
};
use keyraft_login::identity;
use keyraft_model::Event;
use keyraft_web::{CookieJar, RequestOrigin};

use crate::{Oidc, backchannel};

/// Starts a session of `user` for this browser and sets its cookies. Whoever was signed in here in the same realm is
/// signed out first.
///
/// # Errors
///
/// [`Error::Denied`] when the user has more authority than the caller: he would give it to himself. Also
/// when the user or the realm is disabled.
/// [`Error::Unavailable`].
pub async fn sign_in(
    oidc: &Oidc,
    (realm, user): (&Arc<RealmView>, &UserRecord),
    by: (&Principal, &Actor),
    origin: &RequestOrigin,
    cookies: &mut CookieJar,
) -> Result<(), Error> {
    let (asker, authority) = by;
    authority.require_permissions_of_user(realm, user)?;
    eligibility::check_realm(realm)
        .and_then(|()| eligibility::check_user(realm, user))
        .map_err(|_| Error::Denied("the user may not have a session"))?;
    let issuer = origin.issuer(&realm.realm);
    if let Some(present) = identity::find(&oidc.core, realm, &issuer, cookies).await? {
        let of = (present.session.sid.as_str(), Kind::Online);
        backchannel::end(&oidc.core, (realm, &issuer), of).await?;
    }
    let impersonator = &asker.user.user;
    let mut notes = Notes::new();
    notes.insert("IMPERSONATOR_ID".into(), impersonator.id.to_string());
    notes.insert("IMPERSONATOR_USERNAME".into(), impersonator.username.clone());
    let start = StartSession {
        sid: handle::new_sid(&realm.realm.id, &user.user.id),
        realm: realm.realm.id.clone(),
        user: user.user.id.clone(),
        limits: sessions::new_limits(realm, Kind::Online, false),
        remember_me: false,
        ip_address: origin.client_ip.to_string(),
        notes,
        client: None,
        code: None,
        login: None,
    };
    let Started::Started { session, now } = oidc.core.sessions.start(start).await? else {
        return Err(Error::Internal("a session was not started".into()));
    };
    let signed = identity::sign(&oidc.core, realm, &issuer, &session, now).await?;
    identity::set(realm, &session, &signed, now, cookies);
    let details = [
        ("impersonator_realm", asker.realm.realm.realm.as_str()),
        ("impersonator", impersonator.username.as_str()),
    ];
    oidc.core.events.emit(&Event {
        time: now,
        kind: "IMPERSONATE".into(),
        realm_id: realm.realm.id.clone(),
        user_id: Some(user.user.id.to_string()),
        session_id: Some(session.sid.clone()),
        ip_address: Some(origin.client_ip.to_string()),
        details: details.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        ..Event::default()
    });
    Ok(())
}
