//! `POST /realms/{realm}/protocol/saml/resolve`: answers a client's `ArtifactResolve`.

use axum::{
    extract::{Request, State},
    response::Response,
};
use keyraft_cluster::session::SessionKind;
use keyraft_core::{
    ClientView, Core, Error, RealmView,
    auth::admission::{AdmissionEvidence, AdmissionPath},
};
use keyraft_login::realm_request::RealmRequest;
use keyraft_macros::boxed_future;
use keyraft_model::{EventError, EventType};
use keyraft_wire::saml::{
    artifact::Artifact,
    binding::ReceivedMessage,
    message::{ArtifactResolve, MessageHeader, ResponseKind, SamlStatus, StatusResponse},
    uri,
    xml::SAMLP,
};

use super::{Mailbox, Waiting};
use crate::{
    Saml,
    incoming::{Endpoint, Refusal, SamlFailure, unreadable},
    soap,
};

const GONE: &str =
    "the artifact is unknown, used, expired or another client's, or the access of its login has ended";

/// Handles an `ArtifactResolve`.
pub(crate) async fn post(State(saml): State<Saml>, req: RealmRequest, request: Request) -> Response {
    let received = match soap::read(&saml.core, &req, request).await {
        Ok(received) => received,
        Err(fault) => return *fault,
    };
    let answered = answer(&saml, &req, &received).await;
    answered.unwrap_or_else(|failure| soap::fault(&saml.core, &req, EventType::Login, failure))
}

#[boxed_future]
async fn answer(
    saml: &Saml,
    req: &RealmRequest,
    received: &ReceivedMessage,
) -> Result<Response, SamlFailure> {
    let endpoint = Endpoint::open(&saml.core, req)?;
    if !received.document.is(SAMLP, "ArtifactResolve") {
        return Ok(soap::wrong_message());
    }

    // Only the `ID` is used before the signature is verified, so that a refusal can name it too.
    let id =
        MessageHeader::read(&received.document.accept_unsigned()).map_err(|error| unreadable(&error))?.id;

    let header = MessageHeader::new(&req.issuer, None, endpoint.now().await?);
    let response = |status| {
        StatusResponse { header, in_response_to: Some(id), status }.to_element(ResponseKind::Artifact)
    };
    let emit = |refusal: Refusal| refusal.emit(&saml.core, req, EventType::Login);
    let denied = SamlStatus { code: uri::STATUS_REQUEST_DENIED.to_owned(), ..SamlStatus::default() };

    let view = match endpoint.sender(&received.document).await {
        Ok(view) => view,
        Err(SamlFailure::Refused(refusal)) => {
            emit(refusal);
            return Ok(soap::unsigned(response(denied)));
        }
        Err(failure) => return Err(failure),
    };
    let client = &view.settings;

    // A request that is understood gets `Success`, with or without the message (SAML Core, section 3.5.3). So
    // a request whose signature is refused gets `Success` without the message.
    let message = match endpoint.trust(client, received).await {
        Ok(message) => message,
        Err(refusal) => {
            emit(refusal);
            return soap::signed(&req.realm, client, response(SamlStatus::success()));
        }
    };

    let artifact =
        match ArtifactResolve::read(&message).and_then(|request| Artifact::parse(&request.artifact)) {
            Ok(artifact) => artifact,
            Err(error) => {
                emit(Refusal::invalid(EventError::InvalidArtifact, error.to_string()).of(client));
                return Ok(soap::unsigned(response(denied)));
            }
        };

    let mailbox = Mailbox { core: &saml.core, realm: &req.realm, client };
    if let Some(waiting) = mailbox.find(&artifact).await?
        && may_receive(&saml.core, &req.realm, &view, &waiting).await?
        && let Some(stored) = mailbox.take(waiting).await?
    {
        return soap::signed(&req.realm, client, response(SamlStatus::success()).with_child(stored));
    }

    emit(Refusal::invalid(EventError::InvalidArtifact, GONE).of(client));
    Ok(soap::unsigned(response(SamlStatus::success())))
}

/// Whether the client may still get a message.
///
/// An artifact that stands for a login is SAML's authorization code, and is refused in the same cases.
async fn may_receive(
    core: &Core,
    realm: &RealmView,
    client: &ClientView,
    waiting: &Waiting,
) -> Result<bool, Error> {
    let Some(sid) = &waiting.stored.sid else { return Ok(true) };
    let Some(session) = core.sessions.find_internal(realm, sid, SessionKind::Online).await? else {
        return Ok(false);
    };

    // A client session that is newer than the artifact comes from a later login. The one that the artifact
    // was issued for has then ended, for example with a revoked consent.
    let client_session = session.clients.get(&client.settings.id);
    if client_session.is_none_or(|client_session| client_session.started > waiting.issued) {
        return Ok(false);
    }

    let evidence = AdmissionEvidence::of_artifact(&session, waiting.issued);
    let admission =
        core.admit(AdmissionPath::CodeGrant, realm, Some(client), &session.user, evidence).await?;
    Ok(admission.is_ok())
}
