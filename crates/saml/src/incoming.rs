//! The checks that every message from a client passes: its client, signature, destination and age.
//!
//! `Endpoint::accept` runs them in order. It finds the client that the message names as its issuer,
//! verifies the signature as that client's settings demand, and only then reads and checks the content. The
//! result is the `Step` that the caller takes next.

mod refusal;

use std::sync::Arc;

use keyraft_core::{ClientView, Core, RealmView};
use keyraft_login::realm_request::RealmRequest;
use keyraft_model::{
    Client, EventError, EventType, HasSettings as _, PageError, RefusalReason, UnixMs, saml_attribute,
};
use keyraft_realm::client_policies::{PolicyContext, PolicyEffects, PolicyEvent};
use keyraft_wire::saml::{
    Error, SamlDocument, TrustedElement,
    binding::{Binding, MAX_RELAY_STATE, ReceivedMessage},
    message::{ArtifactResolve, AuthnRequest, LogoutRequest, MessageHeader, ResponseKind, StatusResponse},
    xml::SAMLP,
};
use url::Url;

use crate::{
    client, descriptor, logout,
    sign_on::{self, Plan},
};

pub(crate) use self::refusal::quoted;
pub use self::refusal::{Refusal, SamlFailure};

/// The maximum distance between a message's `IssueInstant` and now.
///
/// It is this large to allow for a sender that writes the local time of any time zone instead of UTC.
pub(crate) const MAX_AGE_HOURS: i64 = 24;

/// The reason for refusing an `AuthnRequest` by SOAP.
const NO_ECP: &str = "the ECP profile is not part of this release";

/// A message from an enabled SAML client that has passed the common checks.
#[derive(Clone, Debug)]
pub(crate) struct Accepted {
    /// The sender.
    pub(crate) client: Arc<ClientView>,
    /// The message.
    pub(crate) message: TrustedElement,
    /// The binding by which it came, or by which the browser brought its artifact.
    pub(crate) binding: Binding,
    /// `RelayState`.
    pub(crate) relay_state: Option<String>,
    /// The cluster's time.
    pub(crate) now: UnixMs,
}

/// The kinds of messages that `/protocol/saml` takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    AuthnRequest,
    LogoutRequest,
    LogoutResponse,
}

impl Kind {
    pub(crate) fn of(document: &SamlDocument) -> Result<Self, Refusal> {
        if document.is(SAMLP, "AuthnRequest") {
            Ok(Self::AuthnRequest)
        } else if document.is(SAMLP, "LogoutRequest") {
            Ok(Self::LogoutRequest)
        } else if document.is(SAMLP, "LogoutResponse") {
            Ok(Self::LogoutResponse)
        } else {
            let reason = format!("Unhandled SAML document type: {}", quoted(document.name()));
            Err(Refusal::invalid(EventError::InvalidToken, reason))
        }
    }

    /// The type of the events about a message.
    pub(crate) const fn event(self) -> EventType {
        match self {
            Self::AuthnRequest => EventType::Login,
            Self::LogoutRequest | Self::LogoutResponse => EventType::Logout,
        }
    }

    /// The `error` of the event for a message with a wrong header.
    const fn error(self) -> EventError {
        match self {
            Self::AuthnRequest => EventError::InvalidAuthnRequest,
            Self::LogoutRequest => EventError::InvalidLogoutRequest,
            Self::LogoutResponse => EventError::InvalidLogoutResponse,
        }
    }
}

/// The next step for an accepted message.
#[derive(Debug)]
pub(crate) enum Step {
    SignOn(Plan),
    LogoutRequest,
    LogoutResponse,
}

/// The SAML endpoint of a realm. Its checks write nothing and emit no event.
#[derive(Clone, Copy)]
pub(crate) struct Endpoint<'a> {
    pub(crate) core: &'a Core,
    pub(crate) realm: &'a RealmView,
    pub(crate) issuer: &'a str,
}

impl<'a> Endpoint<'a> {
    /// Returns the endpoint that a request is for, if the realm is enabled and its `sslRequired` is met.
    pub(crate) fn open(core: &'a Core, req: &'a RealmRequest) -> Result<Self, Refusal> {
        if !req.is_secure_enough() {
            return Err(Refusal::new(
                PageError::HttpsRequired,
                EventError::SslRequired,
                "the realm requires HTTPS",
            ));
        }

        let endpoint = Self { core, realm: &req.realm, issuer: &req.issuer };
        endpoint.check_realm()?;
        Ok(endpoint)
    }

    pub(crate) fn check_realm(self) -> Result<(), Refusal> {
        if self.realm.enabled {
            return Ok(());
        }
        Err(Refusal::new(
            PageError::RealmNotEnabled,
            EventError::RealmDisabled,
            RefusalReason::RealmDisabled.as_str(),
        ))
    }

    /// Runs all checks on a message.
    pub(crate) async fn accept(self, received: &ReceivedMessage) -> Result<(Accepted, Step), SamlFailure> {
        let kind = Kind::of(&received.document)?;
        let client = self.sender(&received.document).await?;
        let message = self.trust(&client.settings, received).await?;

        let binding = received.binding;
        let relay_state = received.relay_state.clone();
        let accepted = Accepted { client, message, binding, relay_state, now: self.now().await? };

        // A signature without `Destination` could be forwarded to another recipient (SAML Bindings, section 3.4.5.2).
        let needs_destination = has_signature(received) && binding != Binding::Soap;
        let step = self.check(kind, &accepted, needs_destination)?;
        Ok((accepted, step))
    }

    pub(crate) async fn now(self) -> Result<UnixMs, keyraft_core::Error> {
        self.core.now().await
    }

    /// Returns the client that a message names as its issuer, if it may use this endpoint.
    pub(crate) async fn sender(self, document: &SamlDocument) -> Result<Arc<ClientView>, SamlFailure> {
        // The error page for an unknown sender depends on the kind of message.
        let is_response = document.is(SAMLP, "LogoutResponse");
        let key = if is_response { PageError::ClientNotFound } else { PageError::InvalidRequest };
        let unknown = |reason: String| Refusal::new(key, EventError::ClientNotFound, reason);
        let issuer = document.claimed_issuer().ok_or_else(|| unknown("the message has no Issuer".into()))?;

        let view = self.core.client(self.realm, &issuer).await?;
        let view = view.ok_or_else(|| unknown(format!("no client has the id {}", quoted(&issuer))))?;
        check_client(&view.settings)?;
        Ok(view)
    }

    /// Makes a message readable, after verifying its signature if the client's settings ask for that.
    ///
    /// The result's `is_signed` is true only if a signature was verified.
    pub(crate) async fn trust(
        self,
        client: &Client,
        received: &ReceivedMessage,
    ) -> Result<TrustedElement, Refusal> {
        let document = &received.document;
        let is_signed = has_signature(received);

        // Many service providers sign their requests but not their `LogoutResponse`. Refusing it would strand
        // the browser before the remaining clients are logged out, so it is accepted as unsigned, whatever
        // the client's settings. Keycloak makes no such exception from 26.8 on, and neither does a realm that
        // is set to follow that release.
        if document.is(SAMLP, "LogoutResponse") && !is_signed && !self.realm.follows_keycloak_26_8() {
            return Ok(document.accept_unsigned());
        }

        // `CLIENT_SIGNATURE` requires a valid signature on every message. `VERIFY_SIGNATURES` is weaker: it
        // verifies a signature if the message has one, and demands one only of an `ArtifactResolve`. If that
        // could be unsigned, anyone who obtained an artifact could exchange it for the assertion.
        let needs_proof = is_signed || document.is(SAMLP, "ArtifactResolve");
        let must_verify = (client.setting(saml_attribute::VERIFY_SIGNATURES) && needs_proof)
            || client.setting(saml_attribute::CLIENT_SIGNATURE);
        if !must_verify {
            // The client's settings need no signature. But a `LogoutRequest` can end a session without that
            // session's cookie only if it is signed, so its signature is still tried. If that fails, the
            // request is not refused, and counts as unsigned.
            if is_signed
                && document.is(SAMLP, "LogoutRequest")
                && let Ok(message) = client::verify(self.core, self.realm, client, received).await
            {
                return Ok(message);
            }
            return Ok(document.accept_unsigned());
        }

        client::verify(self.core, self.realm, client, received).await.map_err(|error| {
            Refusal::new(PageError::InvalidRequester, EventError::InvalidSignature, error.to_string())
                .of(client)
        })
    }

    /// Checks the content of a message whose sender is known.
    pub(crate) fn check(
        self,
        kind: Kind,
        accepted: &Accepted,
        needs_destination: bool,
    ) -> Result<Step, Refusal> {
        self.check_content(kind, accepted, needs_destination)
            .map_err(|refusal| refusal.of(&accepted.client.settings))
    }

    /// Does the work of [`Self::check`]. Its refusals do not name the client yet.
    fn check_content(
        self,
        kind: Kind,
        accepted: &Accepted,
        needs_destination: bool,
    ) -> Result<Step, Refusal> {
        let client = &accepted.client.settings;
        let message = &accepted.message;

        match kind {
            Kind::AuthnRequest if accepted.binding == Binding::Soap => {
                // This is the ECP profile, which is always refused. The sender is told the reason only if its
                // client is set to allow ECP.
                let is_allowed = client.setting(saml_attribute::ALLOW_ECP_FLOW);
                let reason = if is_allowed { NO_ECP } else { "the client does not allow ECP" };
                Err(Refusal {
                    is_reason_public: is_allowed,
                    ..Refusal::invalid(EventError::NotAllowed, reason)
                })
            }
            Kind::AuthnRequest => {
                let request = AuthnRequest::read(message).map_err(|error| unreadable(&error))?;
                self.check_header(kind, &request.header, accepted, needs_destination)?;
                sign_on::plan(self, accepted, &request).map(Step::SignOn)
            }
            Kind::LogoutRequest => {
                let keys = keyraft_core::saml::decryption_keys(self.realm, None);
                let request = LogoutRequest::read(message, &keys).map_err(|error| unreadable(&error))?;
                self.check_header(kind, &request.header, accepted, needs_destination)?;
                logout::check_expiry(&request, accepted.now)?;

                let by_redirect = accepted.binding == Binding::Redirect;
                self.run_policies(client, PolicyEvent::SamlLogoutRequest { by_redirect })?;
                Ok(Step::LogoutRequest)
            }
            Kind::LogoutResponse => {
                let response = StatusResponse::read(message, ResponseKind::Logout)
                    .map_err(|error| Refusal::invalid(EventError::InvalidSamlResponse, error.to_string()))?;
                self.check_header(kind, &response.header, accepted, needs_destination)?;
                Ok(Step::LogoutResponse)
            }
        }
    }

    /// Checks the `RelayState`, `Destination`, `Issuer` and `IssueInstant`, which every kind of message has.
    fn check_header(
        self,
        kind: Kind,
        header: &MessageHeader,
        accepted: &Accepted,
        needs_destination: bool,
    ) -> Result<(), Refusal> {
        check_relay_state(accepted.relay_state.as_deref())?;
        self.check_destination(kind, header, needs_destination)?;
        check_origin(kind, header, accepted)
    }

    /// Runs the realm's client policies.
    pub(crate) fn run_policies(self, client: &Client, event: PolicyEvent<'_>) -> Result<(), Refusal> {
        let cx = PolicyContext { issuer: self.issuer, ..PolicyContext::new(self.realm, event, Some(client)) };
        self.realm.client_policies().run(&cx, &mut PolicyEffects::default()).map_err(|violation| {
            Refusal::invalid(
                violation.error,
                format!("{}: {}", RefusalReason::ClientPolicy, violation.description),
            )
        })
    }

    fn check_destination(self, kind: Kind, header: &MessageHeader, is_needed: bool) -> Result<(), Refusal> {
        let own = descriptor::endpoint(self.issuer);
        match header.destination.as_deref() {
            None if is_needed => {
                let error =
                    if kind == Kind::LogoutResponse { kind.error() } else { EventError::InvalidRequest };
                Err(Refusal::invalid(
                    error,
                    "missing_required_destination: a signed message needs a Destination",
                ))
            }
            Some(url) if !is_same_url(url, &own) => {
                let reason = format!("invalid_destination: the Destination is {}, not {own}", quoted(url));
                Err(Refusal::invalid(kind.error(), reason))
            }
            _ => Ok(()),
        }
    }
}

/// Compares two URLs, ignoring a default port and the case of the host, which parsing removes.
fn is_same_url(left: &str, right: &str) -> bool {
    left == right || Url::parse(left).is_ok_and(|left| Url::parse(right) == Ok(left))
}

/// Runs the checks of the endpoint on a message, without consuming it or emitting an event.
///
/// Returns the client ID of the sender.
///
/// # Errors
/// The reason for which the endpoint would refuse the message.
pub async fn examine(
    core: &Core,
    realm: &RealmView,
    issuer: &str,
    received: &ReceivedMessage,
) -> Result<String, SamlFailure> {
    let endpoint = Endpoint { core, realm, issuer };
    endpoint.check_realm()?;

    // `accept` takes only the messages that a browser can bring, so an `ArtifactResolve` is checked here.
    if received.document.is(SAMLP, "ArtifactResolve") {
        let view = endpoint.sender(&received.document).await?;
        let message = endpoint.trust(&view.settings, received).await?;
        ArtifactResolve::read(&message).map_err(|error| unreadable(&error).of(&view.settings))?;
        return Ok(view.settings.client_id.clone());
    }

    match endpoint.accept(received).await? {
        (_, Step::SignOn(Plan::NoContext(_, refusal))) => Err(refusal.into()),
        (accepted, _) => Ok(accepted.client.settings.client_id.clone()),
    }
}

/// Checks that a client may use SAML, in Keycloak's order.
pub(crate) fn check_client(client: &Client) -> Result<(), Refusal> {
    let (message_key, error, reason) = if !client.enabled {
        (
            PageError::LoginRequesterNotEnabled,
            EventError::ClientDisabled,
            RefusalReason::ClientDisabled.as_str(),
        )
    } else if client.bearer_only {
        (PageError::BearerOnly, EventError::NotAllowed, "the client is bearer-only")
    } else if !client.standard_flow_enabled {
        (PageError::StandardFlowDisabled, EventError::NotAllowed, "the client's standard flow is disabled")
    } else if !client.is_saml() {
        (PageError::WrongClientProtocol, EventError::InvalidClient, "the client's protocol is not SAML")
    } else {
        return Ok(());
    };
    Err(Refusal::new(message_key, error, reason).of(client))
}

pub(crate) fn check_relay_state(relay_state: Option<&str>) -> Result<(), Refusal> {
    if relay_state.is_none_or(|text| text.len() <= MAX_RELAY_STATE) {
        return Ok(());
    }
    let reason = format!("RelayState is longer than {MAX_RELAY_STATE} bytes");
    Err(Refusal::invalid(EventError::InvalidToken, reason))
}

/// Returns the refusal of a message that cannot be decoded or read.
pub(crate) fn unreadable(error: &Error) -> Refusal {
    Refusal::invalid(EventError::InvalidToken, error.to_string())
}

/// Checks the `Issuer` and `IssueInstant`.
fn check_origin(kind: Kind, header: &MessageHeader, accepted: &Accepted) -> Result<(), Refusal> {
    if header.issuer.as_deref().map(str::trim) != Some(&accepted.client.settings.client_id) {
        return Err(Refusal::invalid(kind.error(), "the Issuer is not the client that sent the message"));
    }

    // The age of an unsigned `AuthnRequest` is not checked. Anyone could write such a request with a new
    // time, so the check would protect nothing, and it would break a bookmark of the login page, which has an
    // old request.
    if kind == Kind::AuthnRequest && !accepted.message.is_signed() {
        return Ok(());
    }

    let age_secs = accepted.now.secs().saturating_sub(header.issue_instant.secs());
    if age_secs.saturating_abs() > MAX_AGE_HOURS * 3_600 {
        let direction = if age_secs > 0 { "past" } else { "future" };
        let reason = format!("the IssueInstant is more than {MAX_AGE_HOURS} hours in the {direction}");
        return Err(Refusal::invalid(kind.error(), reason));
    }
    Ok(())
}

fn has_signature(received: &ReceivedMessage) -> bool {
    match received.binding {
        Binding::Redirect => received.has_query_signature(),
        Binding::Post | Binding::Artifact | Binding::Soap => received.document.has_signature(),
    }
}
