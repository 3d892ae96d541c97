//! Exchanges a user's token and an actor's token for one that names both (RFC 8693 sections 4.1 and 4.4).
//!
//! The first actor is the one to whom the user consented. A client that is in the audience of a delegated token can
//! continue the chain. Each exchange adds a `Hop` to the chain, and checks every party of the chain again.
//!
//! The result is only an access token. It has at most the subject token's scope and lifespan, and names the
//! actors in `act`.

use std::sync::Arc;

use keyraft_core::auth::{admission::AdmissionPath, delegation::DelegationActor};
use keyraft_macros::boxed_future;
use keyraft_model::{Attributes, UnixMs};
use keyraft_realm::delegation::MAX_DEPTH;
use keyraft_wire::oauth::{scope, token_request::GrantType};
use serde_json::Value;

use super::{
    ExchangeError, Presented, audience, check_consent, check_holder, check_key_binding, require_access_token,
    with_guest,
};
use crate::{
    agents::{self, AgentGrant, Hop, delegation},
    grants::{GrantContext, GrantError},
    live::Inactive,
    tokens::{
        Restrictions,
        issue::{Authorization, Exchange},
        verify::Token,
    },
};

/// A refusal of a delegation. The messages are sent to the client.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages document the variants")]
pub enum Refusal {
    #[error("The subject_token has no may_act claim that the user consented to")]
    NoConsent,
    #[error("Actor user is not allowed by the may_act claim inside the subject_token")]
    OtherActor,
    #[error("The actor_token of a service account must come from the requesting client itself")]
    ForeignServiceAccount,
    #[error(
        "The actor_token must be the actor's own, and not one from an impersonation, a delegation or an API key"
    )]
    BorrowedActor,
    #[error("An impersonated session cannot delegate")]
    Impersonated,
    #[error("Only a client can take over a delegation, and only from another client")]
    NotClients,
    #[error("Actor is already part of the delegation chain in the subject_token")]
    Loop,
    #[error("A delegation chain has at most {MAX_DEPTH} actors")]
    TooDeep,
    #[error("Actor is not allowed to delegate as the subject user")]
    NotPermitted,
}

impl From<Refusal> for GrantError {
    fn from(refusal: Refusal) -> Self {
        ExchangeError::from(refusal).into()
    }
}

/// Issues an access token for the subject token's user, in which the actor acts for that user.
#[boxed_future]
pub(super) async fn redeem(
    cx: GrantContext<'_>,
    subject: Presented,
    actor: Presented,
    now: UnixMs,
) -> Result<Authorization, GrantError> {
    let GrantContext { oidc, req, client, params, .. } = cx;
    let Presented { token, live } = &subject;
    // A delegation yields only an access token, for which the requester does not join the user's session.
    let exchange = Exchange { is_guest: true, ..require_access_token(params)? };

    check_key_binding(&cx, token)?;
    check_holder(&client.settings, token)?;
    check_actor_token(&cx, &actor)?;
    if is_impersonated(&subject) {
        return Err(Refusal::Impersonated.into());
    }

    // An actor who is a person must be let in by the requesting client too. Otherwise they could act at a
    // client whose second factor or access rules would keep them out.
    let actor_user = &actor.live.user;
    if actor_user.account.service_account_client.is_none() {
        cx.admit(AdmissionPath::Delegation, &actor_user.account.id, actor_user.evidence()).await?;
    }

    // Add this exchange to the chain, and check every party of the chain as of now.
    let grant = next_grant(&cx, &subject, &actor).await?;
    let chain = delegation::follow(oidc, &req.realm, &grant, live, now, now).await;
    let chain = chain.map_err(|inactive| match inactive {
        Inactive::Failure(error) => GrantError::from(error),
        _ => Refusal::NotPermitted.into(),
    })?;
    // Only clients can pass a delegation on, so a chain of several actors must have no person in it.
    if chain.actors.len() > 1 && chain.actors.iter().any(|actor| actor.client.is_none()) {
        return Err(Refusal::NotClients.into());
    }

    let inherited = Restrictions::inherited(&oidc.core, &req.realm, token, live, client);
    let subject_roles = delegation::stated_roles(oidc, &req.realm, token).await?;
    // The new token must not have a higher level of authentication than the subject token. The inherited
    // limit is never below 1, so it would not keep the `acr` 0 of a single sign-on.
    let level = if token.text("acr") == Some("0") { Some(0) } else { inherited.level };
    let narrowed = inherited.narrowed_to(audience(&cx).await?).map_err(ExchangeError::Audience)?;
    let restrictions = Restrictions {
        has_fixed_scope: true,
        expires_by: token.number("exp").map(UnixMs::from_secs),
        actor: chain.actors.last().map(|actor| act_claim(token, actor)),
        roles: delegation::common(chain.roles, subject_roles),
        level,
        agent: Some(grant),
        ..narrowed
    };

    let user = cx.admit(AdmissionPath::Delegation, &live.user.account.id, live.user.evidence()).await?;
    cx.admit_audiences(&restrictions, &user).await?;
    let scope = cx.scopes_within(&delegable_scope(&cx, token))?.all();
    check_consent(&cx, &user, &scope).await?;

    let session = subject.live.session.ok_or(ExchangeError::Subject)?;
    let session = with_guest(Arc::unwrap_or_clone(session), &client.settings, scope.clone(), now);
    Ok(Authorization {
        acr: Some("1".to_owned()),
        restrictions,
        exchange: Some(exchange),
        details: event_details(&chain.actors),
        ..Authorization::new(GrantType::TokenExchange, user, scope, Some(session), now)
    })
}

fn is_impersonated(presented: &Presented) -> bool {
    presented.live.session.as_ref().is_some_and(|session| session.notes.get("IMPERSONATOR_ID").is_some())
}

/// Checks that the actor token is the actor's own, and is meant for the requesting client. This prevents
/// acting in another party's name.
fn check_actor_token(cx: &GrantContext<'_>, actor: &Presented) -> Result<(), GrantError> {
    let Presented { token, live } = actor;
    if is_impersonated(actor) || agents::holds(&cx.req.realm, token) {
        return Err(Refusal::BorrowedActor.into());
    }

    // A service account must be the requester's own, and so must its token.
    if let Some(owner) = &live.user.account.service_account_client {
        let requester = &cx.client.settings.id;
        if owner != requester || live.client.settings.id != *requester {
            return Err(Refusal::ForeignServiceAccount.into());
        }
    }

    Ok(check_holder(&cx.client.settings, token)?)
}

/// Returns the subject token's chain with this exchange added.
async fn next_grant(
    cx: &GrantContext<'_>,
    subject: &Presented,
    actor: &Presented,
) -> Result<AgentGrant, GrantError> {
    let Presented { token, live } = subject;
    let realm = &cx.req.realm;
    let actor_id = &actor.live.user.account.id;

    // A subject token that came from a delegation has a chain already. The grant of an API key is not one.
    let mut grant = if let Some(earlier) = AgentGrant::of(token).filter(|grant| !grant.is_of_key()) {
        earlier
    } else {
        // This exchange starts the chain, so the user must have consented to this actor.
        let value = delegation::value_of(realm, token).ok_or(Refusal::NoConsent)?;
        let consent = cx.oidc.core.usable_delegation(realm, &live.client, &live.user, value).await?;
        let (access, _) = consent.ok_or(Refusal::NoConsent)?;
        if access.actor() != Some(actor_id) {
            return Err(Refusal::OtherActor.into());
        }
        AgentGrant { id: access.id.clone(), hops: Vec::new() }
    };

    if grant.hops.iter().any(|hop| hop.actor == *actor_id) {
        return Err(Refusal::Loop.into());
    }
    if grant.hops.len() >= MAX_DEPTH {
        return Err(Refusal::TooDeep.into());
    }

    grant.hops.push(Hop {
        client: live.client.settings.id.clone(),
        scope: delegable_scope(cx, token),
        actor: actor_id.clone(),
        actor_client: actor.live.client.settings.id.clone(),
    });
    Ok(grant)
}

/// Returns the scope of a subject token without `offline_access` and the value that offers the delegation.
fn delegable_scope(cx: &GrantContext<'_>, token: &Token) -> String {
    let offer = delegation::value_of(&cx.req.realm, token);
    scope::words(token.text("scope").unwrap_or_default())
        .filter(|word| Some(*word) != offer && *word != scope::OFFLINE_ACCESS)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the `act` claim (RFC 8693 section 4.1): the actor, with the claims that mappers put into the
/// subject token's `may_act`. The earlier actors are nested in it as another `act`.
fn act_claim(subject: &Token, actor: &DelegationActor) -> Value {
    let mut act = subject.claims.get("may_act").and_then(Value::as_object).cloned().unwrap_or_default();
    // The server alone sets `client_id` and the nested `act`, so a mapper's values for them are dropped.
    act.retain(|name, _| !["client_id", "act"].contains(&name.as_str()));
    act.insert("sub".to_owned(), actor.user.account.id.as_str().into());

    if actor.client.is_some() {
        act.insert("client_id".to_owned(), actor.name().into());
    }

    // An `act` claim is carried over only from a token that really came from a delegation.
    if let Some(earlier) = subject.claims.get("act")
        && AgentGrant::of(subject).is_some()
    {
        act.insert("act".to_owned(), earlier.clone());
    }
    act.into()
}

/// Returns the event's details: the last actor, and the whole chain if it has several actors.
fn event_details(actors: &[DelegationActor]) -> Attributes {
    let mut details = actors.last().map_or_default(DelegationActor::details);
    details.insert("delegation_chain_depth".to_owned(), actors.len().to_string());
    if actors.len() > 1 {
        let names: Vec<_> = actors.iter().map(DelegationActor::name).collect();
        details.insert("delegation_chain".to_owned(), names.join(","));
    }
    details
}
