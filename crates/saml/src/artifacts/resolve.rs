//! `POST /realms/{realm}/protocol/saml/resolve`: answers a client's `ArtifactResolve`.

use axum::{
    extract::{Request, State},
    response::Response,
};
use keyraft_login::realm_request::RealmRequest;
use keyraft_model::{Client, EventType};
use keyraft_wire::saml::{
    artifact::Artifact,
    binding::Received,
    message::{ArtifactResolve, Header, ResponseKind, Status, StatusResponse},
    uri,
    xml::Element,
};

use super::Mailbox;
use crate::{
    Saml,
    incoming::{Endpoint, Failure, Refusal, unreadable},
    soap,
};

/// Handles an `ArtifactResolve`.
pub(crate) async fn post(State(saml): State<Saml>, req: RealmRequest, request: Request) -> Response {
    let received = match soap::read(&saml.core, &req, request).await {
        Ok(received) => received,
        Err(fault) => return *fault,
    };
    let answered = Box::pin(answer(&saml, &req, &received)).await;
    answered.unwrap_or_else(|failure| soap::fault(&saml.core, &req, EventType::Login, failure))
}

async fn answer(saml: &Saml, req: &RealmRequest, received: &Received) -> Result<Response, Failure> {
    let endpoint = Endpoint::open(&saml.core, req)?;
    // Only the `ID` is read before the signature is verified, so that a refusal can name it too.
    let id = ArtifactResolve::read(&received.document.accept_unsigned())
        .map_err(|error| unreadable(&error))?
        .header
        .id;
    let header = Header::new(&req.issuer, None, endpoint.now().await?);
    let response = |status| {
        let response = StatusResponse { header, in_response_to: Some(id), status };
        response.to_element(ResponseKind::Artifact)
    };
    let (is_client, refusal) = match endpoint.sender(&received.document).await {
        Ok(view) => match take(endpoint, &view.client, received).await {
            Ok(message) => {
                let response = response(Status::success()).with_child(message);
                return soap::signed(&req.realm, &view.client, response);
            }
            Err(Failure::Refused(refusal)) => (true, refusal.of(&view.client)),
            Err(failure) => return Err(failure),
        },
        Err(Failure::Refused(refusal)) => (false, refusal),
        Err(failure) => return Err(failure),
    };
    refusal.emit(&saml.core, req, EventType::Login);
    // An understood request gets `Success` without a message, whatever the cause (SAML Core, section 3.5.3).
    let status = if is_client && refusal.error != MALFORMED {
        Status::success()
    } else {
        Status { code: uri::STATUS_REQUEST_DENIED.to_owned(), ..Status::default() }
    };
    Ok(soap::unsigned(response(status)))
}

/// The `error` of the event for a request that is not understood.
const MALFORMED: &str = "invalid_token";

async fn take(endpoint: Endpoint<'_>, client: &Client, received: &Received) -> Result<Element, Failure> {
    let message = endpoint.trust(client, received).await?;
    let artifact = ArtifactResolve::read(&message).and_then(|request| Artifact::parse(&request.artifact));
    let artifact = artifact.map_err(|error| Refusal::invalid(MALFORMED, error.to_string()))?;
    let mailbox = Mailbox { core: endpoint.core, realm: endpoint.realm, client };
    let reason = "the artifact is unknown, used, expired or another client's, or its session has ended";
    Ok(mailbox.take(&artifact).await?.ok_or_else(|| Refusal::invalid("invalid_artifact", reason))?)
}
