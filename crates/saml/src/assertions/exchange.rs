//! Issues an assertion for version 1 of token exchange, as if the realm had started a login to the client.

use keyraft_cluster::{command::NewClientSession, session::Kind};
use keyraft_core::{Core, Error, realm::limits};
use keyraft_login::protocol::{AssertionRequest, Exchanged};
use keyraft_model::{UnixMs, saml_attribute as attribute};

use super::{
    Authentication, lifespan, name_id, name_id_notes, protected, requested_scopes, transient_session,
};

/// Returns the assertion, or the reason why there is none.
pub(crate) async fn assertion(core: &Core, request: AssertionRequest<'_>) -> Result<Exchanged, Error> {
    match issue(core, request).await {
        Err(Error::Invalid { rule, .. }) => Ok(Exchanged::Refused(rule)),
        other => other,
    }
}

async fn issue(core: &Core, request: AssertionRequest<'_>) -> Result<Exchanged, Error> {
    let AssertionRequest { realm, issuer, client, user, now, .. } = request;
    let settings = &client.client;
    let urls = [
        settings.attribute(attribute::CONSUMER_URL_POST),
        settings.admin_url.as_deref(),
        settings.attribute(attribute::CONSUMER_URL_REDIRECT),
    ];
    let Some(recipient) = urls.into_iter().flatten().map(str::trim).find(|url| !url.is_empty()) else {
        return Ok(Exchanged::NoRecipient);
    };
    let Some(name_id) = name_id(core, realm, client, user, None).await? else {
        return Ok(Exchanged::Refused("the user has no name in the client's NameID format".to_owned()));
    };
    let transient = transient_session(realm, user, now);
    let session = request.session.unwrap_or(&transient);
    let noted = session.notes.get("AUTH_TIME").and_then(|secs| secs.parse().ok());
    let authentication = Authentication {
        realm,
        issuer,
        client,
        user,
        session,
        scopes: &requested_scopes(realm, settings, None),
        name_id: &name_id,
        recipient,
        by_redirect: false,
        in_response_to: None,
        class_ref: None,
        level: None,
        auth_time: noted.map_or(session.started, UnixMs::from_secs),
        now,
    };
    Ok(Exchanged::Issued {
        xml: protected(core, authentication).await?.to_xml(),
        lifespan: lifespan(settings, realm.access_code_lifespan),
        client: NewClientSession {
            client: settings.id.clone(),
            limits: limits::of_client_session(&realm.settings, settings, Kind::Online),
            scope: String::new(),
            redirect_uri: Some(recipient.to_owned()),
            notes: name_id_notes(&name_id),
        },
    })
}
