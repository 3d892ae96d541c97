//! The user's applications and consents.

use std::{collections::BTreeSet, sync::Arc};

use http::StatusCode;
use keyraft_cluster::session::Kind;
use keyraft_core::{ClientView, Error};
use keyraft_model::{Client, ClientUuid, Consent, EventType, ScopeId, client_attribute, scope_attribute};
use serde_json::{Map, Value, json};

use super::{Call, MANAGES_CONSENT, READS_APPLICATIONS, READS_CONSENT, Refusal, Reply};
use crate::account::ALL_KINDS;

/// `GET /applications`: the clients with a session, offline token or consent of the user, and those that are always
/// listed.
pub(super) async fn list(call: &Call) -> Result<Reply, Refusal> {
    call.require(READS_APPLICATIONS)?;
    let (realm, user) = (&call.bearer.realm.realm.id, &call.bearer.user.user.id);
    let sessions = call.core.list_user_sessions(&call.actor, &call.bearer.realm, user, ALL_KINDS).await?;
    let of_kind = |kind| -> BTreeSet<ClientUuid> {
        let sessions = sessions.iter().filter(|session| session.kind == kind);
        sessions.flat_map(|session| session.clients.keys().cloned()).collect()
    };
    let (online, offline) = (of_kind(Kind::Online), of_kind(Kind::Offline));
    let given = call.core.list_consents(&call.actor, &call.bearer.realm, user).await?;
    let consented = given.iter().map(|consent| consent.client.clone());
    let mut all: BTreeSet<ClientUuid> = consented.chain(online.iter().chain(&offline).cloned()).collect();
    all.extend(call.core.always_shown_clients(realm).await?.into_iter().map(|client| client.id));
    let wanted = call.ask.query.filled("name").map(str::to_lowercase);
    let mut shown = Vec::new();
    for id in all {
        let Some(client) = call.core.client_by_id(&call.bearer.realm, &id).await? else { continue };
        let client = &client.client;
        // A client without a name matches no search.
        let is_named =
            |wanted: &String| client.name.as_ref().is_some_and(|name| name.to_lowercase().contains(wanted));
        if client.bearer_only || !wanted.as_ref().is_none_or(is_named) {
            continue;
        }
        let consent = given.iter().find(|consent| consent.client == id);
        shown.push(one(call, client, online.contains(&id), offline.contains(&id), consent));
    }
    Ok(Reply::Json(shown.into()))
}

fn one(call: &Call, client: &Client, in_use: bool, offline: bool, consent: Option<&Consent>) -> Value {
    let text = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    let mut shown = Map::new();
    shown.insert("clientId".into(), client.client_id.clone().into());
    let optional = |shown: &mut Map<String, Value>, name: &str, value: Option<String>| {
        shown.extend(value.map(|value| (name.to_owned(), Value::from(value))));
    };
    optional(&mut shown, "clientName", text(&client.name).map(|name| call.t.resolve(&name).into_owned()));
    optional(
        &mut shown,
        "description",
        text(&client.description).map(|text| call.t.resolve(&text).into_owned()),
    );
    shown.insert("userConsentRequired".into(), client.consent_required.into());
    shown.insert("inUse".into(), in_use.into());
    shown.insert("offlineAccess".into(), offline.into());
    optional(&mut shown, "rootUrl", text(&client.root_url));
    optional(&mut shown, "baseUrl", text(&client.base_url));
    optional(&mut shown, "effectiveUrl", effective_url(call, client));
    if let Some(consent) = consent {
        shown.insert("consent".into(), described(call, consent));
    }
    for name in [client_attribute::LOGO_URI, client_attribute::POLICY_URI, client_attribute::TOS_URI] {
        optional(&mut shown, name, client.attribute(name).map(str::to_owned));
    }
    shown.into()
}

/// Returns the client's base URL, resolved against its root URL if it is relative.
fn effective_url(call: &Call, client: &Client) -> Option<String> {
    let base = client.base_url.as_deref().filter(|url| !url.is_empty())?;
    if !base.starts_with('/') {
        return Some(base.to_owned());
    }
    let server = call.ask.origin.realm_base(&call.bearer.realm.realm);
    let root = client.root_url.as_deref().filter(|root| !root.is_empty()).unwrap_or(server);
    let root = root.replace("${authBaseUrl}", server).replace("${authAdminUrl}", server);
    Some(format!("{}{base}", root.trim_end_matches('/')))
}

fn described(call: &Call, consent: &Consent) -> Value {
    let scopes = call.bearer.realm.scopes_of(&consent.scopes).map(|scope| {
        let text = scope.attribute(scope_attribute::CONSENT_SCREEN_TEXT).unwrap_or(&scope.name);
        let words = call.t.resolve(text);
        json!({ "id": scope.id.as_str(), "name": text, "displayText": words, "displayTest": words })
    });
    json!({
        "grantedScopes": scopes.collect::<Vec<_>>(),
        "createdDate": consent.created.0,
        "lastUpdatedDate": consent.updated.0,
    })
}

/// `GET /applications/{clientId}/consent`.
pub(super) async fn consent(call: &Call, client_id: &str) -> Result<Reply, Refusal> {
    call.require(READS_CONSENT)?;
    let client = named(call, client_id).await?;
    let (realm, user) = (&call.bearer.realm.realm.id, &call.bearer.user.user.id);
    Ok(match call.core.consent(realm, user, &client.client.id).await? {
        Some(consent) => Reply::UncachedJson(described(call, &consent)),
        None => Reply::UncachedNothing,
    })
}

/// `PUT` and `POST /applications/{clientId}/consent`: replaces the granted scopes.
pub(super) async fn grant(call: &Call, client_id: &str) -> Result<Reply, Refusal> {
    call.require(MANAGES_CONSENT)?;
    let client = named(call, client_id).await?;
    let broken = || {
        let body = json!({ "error": "invalid_request", "error_description": "Cannot parse the JSON" });
        Refusal::Body(StatusCode::BAD_REQUEST, body)
    };
    let given: Value = serde_json::from_slice(&call.ask.body).map_err(|_| broken())?;
    let listed = given.get("grantedScopes").and_then(Value::as_array).ok_or_else(broken)?;
    let id_of = |scope: &Value| ScopeId::from(scope.get("id").and_then(Value::as_str).unwrap_or_default());
    let scopes: Vec<_> = listed.iter().map(id_of).collect();
    let (realm, user) = (&call.bearer.realm.realm.id, &call.bearer.user.user.id);
    let kind =
        match call.core.set_own_consent(&call.actor, &call.bearer.realm, user, &client.client, &scopes).await
        {
            Ok(true) => EventType::UpdateConsent,
            Ok(false) => EventType::GrantConsent,
            Err(Error::Invalid { field, rule }) if field == "grantedScopes" => {
                return Err(Refusal::Body(StatusCode::BAD_REQUEST, json!({ "errorMessage": rule })));
            }
            Err(error) => return Err(error.into()),
        };
    let names: Vec<_> = call.bearer.realm.scopes_of(&scopes).map(|scope| scope.name.as_str()).collect();
    call.event(kind, &[("granted_client", client_id), ("scope", &names.join(" "))]);
    let consent = call.core.consent(realm, user, &client.client.id).await?;
    let consent = consent.ok_or_else(|| Error::Internal("consent not found after it was granted".into()))?;
    Ok(Reply::UncachedJson(described(call, &consent)))
}

/// `DELETE /applications/{clientId}/consent`: revokes the consent and the client's tokens.
pub(super) async fn revoke(call: &Call, client_id: &str) -> Result<Reply, Refusal> {
    call.require(MANAGES_CONSENT)?;
    let client = named(call, client_id).await?;
    let (realm, user) = (&call.bearer.realm, &call.bearer.user.user.id);
    Box::pin(call.core.revoke_consent(&call.actor, realm, user, &client.client)).await?;
    call.event(EventType::RevokeGrant, &[("revoked_client", client_id)]);
    Ok(Reply::UncachedNothing)
}

async fn named(call: &Call, client_id: &str) -> Result<Arc<ClientView>, Refusal> {
    let found = call.core.client(&call.bearer.realm, client_id).await?;
    let sentence = || format!("No client with clientId: {client_id} found.");
    found.ok_or_else(|| Refusal::Body(StatusCode::NOT_FOUND, json!({ "errorMessage": sentence() })))
}
