//! Converts client sessions. Only the notes that Keyraft reads are kept, because no mapper can read the others.
//!
//! A binding to a `DPoP` key or a certificate is in the tokens themselves, and needs no note.

use keyraft_cluster::{
    SmallMap,
    session::{ClientSession, RefreshChain, SessionKind, SessionNotes, UserSession},
};
use keyraft_core::{
    RealmView,
    auth::{migrated, notes},
};
use keyraft_model::{Client, UnixMs, client_attribute};
use keyraft_realm::{level_names::LevelNames, limits};
use keyraft_store::keycloak::sessions as keycloak;
use keyraft_wire::oidc::claims_request::RequestedClaims;
use serde::Deserialize;
use serde_json::Value;

use super::{MigrationContext, notes::KeycloakNotes};

/// Keycloak's note with the level that the client's last login reached; -1 if the flow has no levels.
pub(super) const LEVEL: &str = "level-of-authentication";
/// The prefix of Keycloak's notes that name the clients whose tokens this one has exchanged.
const SUBJECT_CLIENT: &str = "token_exchange_subject_client";
/// Keycloak's note of a login by artifact, whose `saml_binding` is the one that carried the artifact.
const BY_ARTIFACT: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact";

/// The `data` of a client session.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ClientData {
    action: Option<String>,
    redirect_uri: Option<String>,
    notes: KeycloakNotes,
}

/// Adds the live client sessions to `session`, and returns the number of unreadable ones.
pub(super) fn attach(
    cx: &MigrationContext<'_>,
    sources: &[keycloak::ClientSession],
    session: &mut UserSession,
) -> usize {
    let mut unreadable = 0;
    for source in sources {
        let Some(client) = cx.clients.get(&source.client) else { continue };
        let data = serde_json::from_str::<ClientData>(&source.data.0).ok();
        let held = data.as_ref().and_then(|data| convert(&cx.realm, client, session, source.last_use, data));
        let (Some(data), Some(held)) = (data, held) else {
            unreadable += 1;
            continue;
        };
        let is_logged_out = matches!(data.action.as_deref(), Some("LOGGING_OUT" | "LOGGED_OUT"));
        // An online one stays, so that its application hears of the logout. Its tokens are refused by their age.
        let is_revoked = session.kind == SessionKind::Offline && held.last_use.secs() < client.not_before;
        if is_logged_out || is_revoked || held.expires <= cx.now {
            continue;
        }
        session.clients.insert(client.id.clone(), held);
        for name in data.notes.iter().filter_map(|(name, _)| name.strip_prefix(SUBJECT_CLIENT)) {
            let subject = cx.clients.values().find(|subject| subject.client_id == name);
            let link = subject.and_then(|subject| session.exchange_note(&subject.id, &client.id));
            session.notes.extend(link);
        }
    }
    unreadable
}

/// Returns `None` if a note is malformed. A default in its place could revive revoked or spent tokens.
fn convert(
    realm: &RealmView,
    client: &Client,
    session: &UserSession,
    last_use: UnixMs,
    data: &ClientData,
) -> Option<ClientSession> {
    let started = match data.notes.get("startedAt").or_else(|| data.notes.get("userSessionStartedAt")) {
        Some(secs) => UnixMs::from_secs(secs.parse().ok()?),
        None => session.started,
    };
    let limits = limits::of_client_session(realm, client, session.kind);
    let last_use = last_use.max(started);
    Some(ClientSession {
        started,
        last_use,
        expires: limits.end(started, last_use).min(session.expires),
        limits,
        scope: scope(realm, &data.notes),
        redirect_uri: data.redirect_uri.clone(),
        notes: if client.is_saml() {
            saml_notes(&data.notes)
        } else {
            oidc_notes(realm, client, &data.notes)?
        },
        chains: chains(&data.notes, last_use)?,
    })
}

/// Returns the requested scope. Keycloak notes the organization that the user chose; Keyraft names it in the scope.
fn scope(realm: &RealmView, source: &KeycloakNotes) -> String {
    let requested = source.get("scope").unwrap_or_default();
    let Some(chosen) = source.get("kc.org").and_then(|id| realm.organizations.find(&id.into())) else {
        return requested.to_owned();
    };
    let named = |word: &str| {
        let is_choice = realm.scopes_of(&realm.organization_scopes).any(|scope| scope.name == word);
        if is_choice { format!("{word}:{}", chosen.alias) } else { word.to_owned() }
    };
    requested.split(' ').map(named).collect::<Vec<_>>().join(" ")
}

fn saml_notes(source: &KeycloakNotes) -> SessionNotes {
    let shared = source
        .iter()
        .filter(|(name, _)| ["SAML_NAME_ID", "SAML_NAME_ID_FORMAT", "saml_binding"].contains(name));
    let binding = (source.get(BY_ARTIFACT) == Some("true")).then_some(("saml_binding", "artifact"));
    shared.chain(binding).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn oidc_notes(realm: &RealmView, client: &Client, source: &KeycloakNotes) -> Option<SessionNotes> {
    let level = match source.get(LEVEL).unwrap_or("-1").parse::<i64>().ok()? {
        ..0 => i64::from(source.get("SSO_AUTH") != Some("true")),
        level => level,
    };
    let acr = LevelNames::of(realm, client).name_of(level, &requested_acr(client, source));
    let claims = source
        .get("claims")
        .and_then(|text| RequestedClaims { subjects: None, ..RequestedClaims::parse(text) }.to_note());
    let claims = claims.map(|claims| (notes::REQUESTED_CLAIMS.to_owned(), claims));
    Some([(notes::ACR.to_owned(), acr)].into_iter().chain(claims).collect())
}

/// Returns the names among which Keycloak chooses `acr`: the essential ones, or the requested ones, or the client's.
fn requested_acr(client: &Client, source: &KeycloakNotes) -> Vec<String> {
    let claims: Value =
        source.get("claims").and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let claim = &claims["id_token"]["acr"];
    let claimed =
        claim["values"].as_array().into_iter().flatten().chain([&claim["value"]]).filter_map(Value::as_str);
    let voluntary = source.get("acr_values").filter(|_| claim["essential"] != true);
    let mut names: Vec<_> = voluntary.unwrap_or_default().split_whitespace().chain(claimed).collect();
    if names.is_empty() {
        names.extend(client.attribute(client_attribute::DEFAULT_ACR_VALUES).unwrap_or_default().split("##"));
    }
    names.extend(client.attribute(client_attribute::MINIMUM_ACR_VALUE));
    names.into_iter().map(str::to_owned).collect()
}

/// Reads the three notes of each chain of rotating refresh tokens.
fn chains(source: &KeycloakNotes, last_use: UnixMs) -> Option<SmallMap<String, RefreshChain>> {
    let chain = |(id, jti): (&str, &str)| {
        let uses = source.get(&format!("refreshTokenUsePrefix{id}")).unwrap_or("1").parse().ok()?;
        let refreshed = match source.get(&format!("refreshTokenLastRefreshPrefix{id}")) {
            Some(secs) => UnixMs::from_secs(secs.parse().ok()?),
            None => last_use,
        };
        // The expiry of its tokens is stored nowhere, so it lasts as long as its client session.
        Some((id.to_owned(), migrated::chain(jti, uses, refreshed, UnixMs(i64::MAX))))
    };
    source
        .iter()
        .filter_map(|(name, jti)| Some((name.strip_prefix("refreshTokenPrefix")?, jti)))
        .map(chain)
        .collect()
}
