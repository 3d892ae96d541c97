//! Verifies the tokens that a realm signs for itself, also in the forms of older Keycloak releases.

use keyraft_cluster::session::ClientSession;
use keyraft_crypto::{
    jose::{self, VerifiedJws},
    keys::Algorithm,
};
use keyraft_model::{Client, ClientScope, User};

use crate::{RealmView, auth::cut_off::CutOff};

/// A verified refresh token, cookie or registration access token.
#[derive(Debug)]
pub struct InternalToken {
    /// Its header and claims, in today's form.
    pub verified: VerifiedJws,
    /// Whether it had a form that Keyraft never issues. A session that it names must then be a migrated one.
    pub is_outdated: bool,
}

/// Verifies a token that is signed with HS512.
///
/// A migrated realm also accepts what Keycloak still does: HS256, which it used before version 24; `session_state` in
/// place of `sid`; and an `exp` of 0 for no expiry.
///
/// # Errors
/// As [`jose::verify`].
pub fn verify_internal(realm: &RealmView, token: &str) -> Result<InternalToken, keyraft_crypto::Error> {
    let verify = |algorithm| jose::verify(realm.keys.verifying(algorithm), &[algorithm], token);
    let mut verified = match verify(Algorithm::HS512) {
        result if !realm.is_migrated() => return Ok(InternalToken { verified: result?, is_outdated: false }),
        Err(keyraft_crypto::Error::AlgorithmNotAllowed(_)) => verify(Algorithm::HS256)?,
        result => result?,
    };
    let mut is_outdated = verified.algorithm != Algorithm::HS512;
    let claims = &mut verified.claims;
    if let (None, Some(sid)) = (claims.get("sid"), claims.get("session_state")) {
        claims.insert("sid".to_owned(), sid.clone());
        is_outdated = true;
    }
    if claims.get("typ").is_some_and(|typ| typ == "Offline") && claims.get("exp").is_some_and(|exp| exp == 0)
    {
        claims.shift_remove("exp");
        is_outdated = true;
    }
    Ok(InternalToken { verified, is_outdated })
}

/// Whether a token with this `iat` predates the realm's migration.
pub fn is_from_keycloak(realm: &RealmView, issued_secs: i64) -> bool {
    realm.is_migrated() && CutOff::of(realm).is_some_and(|cut_off| issued_secs < cut_off.at.secs())
}

/// Returns the scope of a token from Keycloak with the organization that its user chose at login.
///
/// Keycloak keeps that choice out of its tokens. The migration has written it into the client session's scope.
pub fn scope_with_organization(realm: &RealmView, scope: &str, held: &ClientSession) -> String {
    let chosen = |word: &str| {
        realm.scopes_of(&realm.organization_scopes).find(|scope| scope.name == word)?;
        let is_choice =
            |held: &&str| held.split_once(':').is_some_and(|(name, alias)| name == word && alias != "*");
        held.scope.split(' ').find(is_choice)
    };
    scope.split(' ').map(|word| chosen(word).unwrap_or(word)).collect::<Vec<_>>().join(" ")
}

/// Returns the scopes with which a client lets a member of several organizations choose one.
///
/// A default scope is none of them, because the user is asked only for a scope that the request names.
pub fn organization_choices<'a>(
    realm: &'a RealmView,
    client: &'a Client,
) -> impl Iterator<Item = &'a ClientScope> {
    realm.scopes_of(&realm.organization_scopes).filter(move |scope| {
        realm.organizations_enabled()
            && client.optional_client_scopes.contains(&scope.id)
            && !client.default_client_scopes.contains(&scope.id)
    })
}

/// Whether a token from Keycloak with this scope may be for an organization that its client session does not name.
///
/// Keycloak's admin API does not show the user's choice. Claims that are computed again would then lack the organization.
pub fn has_lost_organization(
    realm: &RealmView,
    client: &Client,
    user: &User,
    scope: &str,
    held: &ClientSession,
) -> bool {
    let scope = scope_with_organization(realm, scope, held);
    let is_lost = |choice: &ClientScope| {
        let name = choice.name.as_str();
        let is_requested = scope.split(' ').any(|word| word == name);
        let is_selected = scope.split(' ').filter_map(|word| word.split_once(':')).any(|(of, _)| of == name);
        // Keycloak's database had the request and no choice, as after a password grant. Keycloak sent no claim either.
        let is_known_to_be_open = held.scope.split(' ').any(|word| word == name);
        is_requested && !is_selected && !is_known_to_be_open
    };
    if !organization_choices(realm, client).any(is_lost) {
        return false;
    }

    let memberships = realm.organizations.of_user(user);
    memberships.iter().filter(|organization| organization.enabled).count() > 1
}
