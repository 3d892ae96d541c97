//! The user's applications and consents.

use std::{collections::BTreeSet, sync::Arc};

use http::StatusCode;
use keyraft_cluster::session::Kind;
use keyraft_core::{ClientView, Error};
use keyraft_model::{Client, ClientUuid, Consent, EventType, ScopeId, client_attribute, scope_attribute};
use serde_json::{Map, Value, json};

use super::{ApiContext, ApiError, MANAGES_CONSENT, READS_APPLICATIONS, READS_CONSENT, Reply};
use crate::account::ALL_KINDS;

/// `GET /applications`: the clients with a session, offline token or consent of the user, and those that are always
/// listed.
pub(super) async fn list(cx: &ApiContext) -> Result<Reply, ApiError> {
    cx.require(READS_APPLICATIONS)?;
    let (realm, user) = (&cx.bearer.realm.id, &cx.bearer.user.user.id);
    let sessions = cx.core.list_user_sessions(&cx.actor, &cx.bearer.realm, user, ALL_KINDS).await?;
    let of_kind = |kind| -> BTreeSet<ClientUuid> {
        let sessions = sessions.iter().filter(|session| session.kind == kind);
        sessions.flat_map(|session| session.clients.keys().cloned()).collect()
    };
    let (online, offline) = (of_kind(Kind::Online), of_kind(Kind::Offline));
    let representation = cx.core.list_consents(&cx.actor, &cx.bearer.realm, user).await?;
    let consented = representation.iter().map(|consent| consent.client.clone());
    let mut all: BTreeSet<ClientUuid> = consented.chain(online.iter().chain(&offline).cloned()).collect();
    all.extend(cx.core.always_shown_clients(realm).await?.into_iter().map(|client| client.id));
    let wanted = cx.request.query.filled("name").map(str::to_lowercase);
    let mut output = Vec::new();
    for id in all {
        let Some(client) = cx.core.client_by_id(&cx.bearer.realm, &id).await? else { continue };
        let client = &client.client;
        // A client without a name matches no search.
        let is_named =
            |wanted: &String| client.name.as_ref().is_some_and(|name| name.to_lowercase().contains(wanted));
        if client.bearer_only || !wanted.as_ref().is_none_or(is_named) {
            continue;
        }
        let consent = representation.iter().find(|consent| consent.client == id);
        output.push(represent_application(cx, client, online.contains(&id), offline.contains(&id), consent));
    }
    Ok(Reply::Json(output.into()))
}

fn represent_application(
    cx: &ApiContext,
    client: &Client,
    in_use: bool,
    offline: bool,
    consent: Option<&Consent>,
) -> Value {
    let text = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    let mut output = Map::new();
    output.insert("clientId".into(), client.client_id.clone().into());
    let optional = |output: &mut Map<String, Value>, name: &str, value: Option<String>| {
        output.extend(value.map(|value| (name.to_owned(), Value::from(value))));
    };
    optional(&mut output, "clientName", text(&client.name).map(|name| cx.t.resolve(&name).into_owned()));
    optional(
        &mut output,
        "description",
        text(&client.description).map(|text| cx.t.resolve(&text).into_owned()),
    );
    output.insert("userConsentRequired".into(), client.consent_required.into());
    output.insert("inUse".into(), in_use.into());
    output.insert("offlineAccess".into(), offline.into());
    optional(&mut output, "rootUrl", text(&client.root_url));
    optional(&mut output, "baseUrl", text(&client.base_url));
    optional(&mut output, "effectiveUrl", effective_url(cx, client));
    if let Some(consent) = consent {
        output.insert("consent".into(), represent(cx, consent));
    }
    for name in [client_attribute::LOGO_URI, client_attribute::POLICY_URI, client_attribute::TOS_URI] {
        optional(&mut output, name, client.attribute(name).map(str::to_owned));
    }
    output.into()
}

/// Returns the client's base URL, resolved against its root URL if it is relative.
fn effective_url(cx: &ApiContext, client: &Client) -> Option<String> {
    let base = client.base_url.as_deref().filter(|url| !url.is_empty())?;
    if !base.starts_with('/') {
        return Some(base.to_owned());
    }
    let server = cx.request.origin.client_base(&cx.bearer.realm.settings, client);
    let root = client.root_url.as_deref().filter(|root| !root.is_empty()).unwrap_or(server);
    let root = root.replace("${authBaseUrl}", server).replace("${authAdminUrl}", server);
    Some(format!("{}{base}", root.trim_end_matches('/')))
}

fn represent(cx: &ApiContext, consent: &Consent) -> Value {
    let scopes = cx.bearer.realm.scopes_of(&consent.scopes).map(|scope| {
        let text = scope.attribute(scope_attribute::CONSENT_SCREEN_TEXT).unwrap_or(&scope.name);
        let words = cx.t.resolve(text);
        json!({ "id": scope.id.as_str(), "name": text, "displayText": words, "displayTest": words })
    });
    json!({
        "grantedScopes": scopes.collect::<Vec<_>>(),
        "createdDate": consent.created.0,
        "lastUpdatedDate": consent.updated.0,
    })
}

/// `GET /applications/{clientId}/consent`.
pub(super) async fn consent(cx: &ApiContext, client_id: &str) -> Result<Reply, ApiError> {
    cx.require(READS_CONSENT)?;
    let client = find_client(cx, client_id).await?;
    let (realm, user) = (&cx.bearer.realm.id, &cx.bearer.user.user.id);
    Ok(match cx.core.consent(realm, user, &client.client.id).await? {
        Some(consent) => Reply::UncachedJson(represent(cx, &consent)),
        None => Reply::UncachedNothing,
    })
}

/// `PUT` and `POST /applications/{clientId}/consent`: replaces the granted scopes.
pub(super) async fn grant(cx: &ApiContext, client_id: &str) -> Result<Reply, ApiError> {
    cx.require(MANAGES_CONSENT)?;
    let client = find_client(cx, client_id).await?;
    let broken = || {
        let body = json!({ "error": "invalid_request", "error_description": "Cannot parse the JSON" });
        ApiError::Body(StatusCode::BAD_REQUEST, body)
    };
    let representation: Value = serde_json::from_slice(&cx.request.body).map_err(|_| broken())?;
    let listed = representation.get("grantedScopes").and_then(Value::as_array).ok_or_else(broken)?;
    let id_of = |scope: &Value| ScopeId::from(scope.get("id").and_then(Value::as_str).unwrap_or_default());
    let scopes: Vec<_> = listed.iter().map(id_of).collect();
    let (realm, user) = (&cx.bearer.realm.id, &cx.bearer.user.user.id);
    let kind = match cx.core.set_own_consent(&cx.actor, &cx.bearer.realm, user, &client.client, &scopes).await
    {
        Ok(true) => EventType::UpdateConsent,
        Ok(false) => EventType::GrantConsent,
        Err(Error::Invalid { field, rule }) if field == "grantedScopes" => {
            return Err(ApiError::Body(StatusCode::BAD_REQUEST, json!({ "errorMessage": rule })));
        }
        Err(error) => return Err(error.into()),
    };
    let names: Vec<_> = cx.bearer.realm.scopes_of(&scopes).map(|scope| scope.name.as_str()).collect();
    cx.event(kind, &[("granted_client", client_id), ("scope", &names.join(" "))]);
    let consent = cx.core.consent(realm, user, &client.client.id).await?;
    let consent = consent.ok_or_else(|| Error::Internal("consent not found after it was granted".into()))?;
    Ok(Reply::UncachedJson(represent(cx, &consent)))
}

/// `DELETE /applications/{clientId}/consent`: revokes the consent and the client's tokens.
pub(super) async fn revoke(cx: &ApiContext, client_id: &str) -> Result<Reply, ApiError> {
    cx.require(MANAGES_CONSENT)?;
    let client = find_client(cx, client_id).await?;
    let (realm, user) = (&cx.bearer.realm, &cx.bearer.user.user.id);
    Box::pin(cx.core.revoke_consent(&cx.actor, realm, user, &client.client)).await?;
    cx.event(EventType::RevokeGrant, &[("revoked_client", client_id)]);
    Ok(Reply::UncachedNothing)
}

async fn find_client(cx: &ApiContext, client_id: &str) -> Result<Arc<ClientView>, ApiError> {
    let found = cx.core.client(&cx.bearer.realm, client_id).await?;
    let message = || format!("No client with clientId: {client_id} found.");
    found.ok_or_else(|| ApiError::Body(StatusCode::NOT_FOUND, json!({ "errorMessage": message() })))
}
