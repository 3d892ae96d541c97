//! Runs the realm's client policies on dynamic client registration.

use http::StatusCode;
use keyraft_core::client_policies::{Context, Effects, Event, Source, Updater, Violation};
use keyraft_model::{Client, Rest};
use keyraft_oidc::{Oidc, asked::Asked};

use super::{
    Desk, Given,
    caller::{Caller, Step},
};
use crate::error::Error;

const SECTOR: &str = "sectorIdentifierUri";

fn attributes(client: &mut Rest) -> Option<&mut Rest> {
    client.get_mut("attributes")?.as_object_mut()
}

impl Desk {
    /// Runs the policies on a proposed client and lets them change it; `stored` is the client that is updated.
    pub(super) async fn check_proposal(
        &self,
        caller: &Caller,
        stored: Option<&Client>,
        given: &mut Given,
    ) -> Result<(Updater, Effects), Error> {
        let source = match caller {
            Caller::Person(_, principal) => Source::AccessToken(principal),
            Caller::Initial { .. } => Source::InitialAccessToken,
            Caller::Own { .. } if stored.is_some() => Source::RegistrationAccessToken,
            // Another client's token authorizes no registration, so it must not evade the policies for anonymous ones.
            Caller::Own { .. } | Caller::Nobody => Source::Anonymous,
        };
        let (realm, ip) = (&self.asked.realm, self.asked.origin.client_ip);
        let updater = self.oidc.core.client_updater(realm, source, ip, self.asked.base_url()).await?;
        // Executors expect the sector URI as an attribute, although it is stored in a mapper.
        if let (Some(uri), Some(attributes)) = (&given.sector, attributes(&mut given.client)) {
            attributes.insert(SECTOR.to_owned(), uri.as_str().into());
        }
        let checked = updater.check_proposal(realm, stored, &mut given.client);
        if let (Some(_), Some(attributes)) = (&given.sector, attributes(&mut given.client)) {
            attributes.shift_remove(SECTOR);
        }
        let effects = checked.map_err(|violation| {
            emit_violation(&self.oidc, &self.asked, step_of(stored), stored, &violation);
            forbidden(&violation)
        })?;
        Ok((updater, effects))
    }

    /// Runs the policies on the client as it will be stored.
    pub(super) fn check_result(
        &self,
        updater: &Updater,
        stored: Option<&Client>,
        representation: &Rest,
    ) -> Result<(), Error> {
        updater.check_result(&self.asked.realm, stored, representation).map_err(|violation| {
            emit_violation(&self.oidc, &self.asked, step_of(stored), stored, &violation);
            violation.into()
        })
    }
}

/// Runs the policies before a client is read or deleted.
pub(super) fn check_access(oidc: &Oidc, asked: &Asked, step: Step, client: &Client) -> Result<(), Error> {
    let realm = &asked.realm;
    let event = if step == Step::Delete { Event::Unregister } else { Event::View };
    let checked =
        realm.client_policies().run(&Context::new(realm, event, Some(client)), &mut Effects::default());
    checked.map_err(|violation| {
        emit_violation(oidc, asked, step, Some(client), &violation);
        forbidden(&violation)
    })
}

fn emit_violation(oidc: &Oidc, asked: &Asked, step: Step, client: Option<&Client>, violation: &Violation) {
    let kind = match step {
        Step::Create => "CLIENT_REGISTER_ERROR",
        Step::View => "CLIENT_INFO_ERROR",
        Step::Update => "CLIENT_UPDATE_ERROR",
        Step::Delete => "CLIENT_DELETE_ERROR",
    };
    oidc.core.events.emit(&keyraft_model::Event {
        kind: kind.to_owned(),
        realm_id: asked.realm.realm.id.clone(),
        client_id: client.map(|client| client.client_id.clone()),
        ip_address: Some(asked.ip()),
        error: Some(violation.error.to_owned()),
        details: violation.details().collect(),
        ..keyraft_model::Event::default()
    });
}

fn step_of(stored: Option<&Client>) -> Step {
    if stored.is_some() { Step::Update } else { Step::Create }
}

/// Keycloak gives the caller only the error code; the event has the description.
fn forbidden(violation: &Violation) -> Error {
    Error::Described(StatusCode::FORBIDDEN, "insufficient_scope", violation.error.to_owned())
}
