//! `/broker/{alias}/endpoint` of a SAML provider: decodes a message and passes it to the login or the logout.

use axum::{
    extract::Request,
    response::{IntoResponse as _, Response},
};
use http::{StatusCode, header};
use keyraft_core::broker::links::display_name;
use keyraft_federation::saml::{Check, Refusal, is_saml};
use keyraft_model::{Event, EventType, IdentityProvider};
use keyraft_web::{
    Fields, Form, Frame, Messages, Page,
    extract::{Locales, segment},
    pages::FormPostPage,
};
use keyraft_wire::saml::{binding::Received, xml::SAMLP};

use super::{providers, saml_logout};
use crate::{
    browser_request::BrowserRequest,
    login::{BROWSER, Login},
    view,
};

/// The maximum size of a form, in bytes. An assertion with a thousand groups fits.
const MAX_FORM: usize = 1024 * 1024;
/// The fields of a form that are read.
const FIELDS: [&str; 4] = ["SAMLRequest", "SAMLResponse", "SAMLart", "RelayState"];
/// The field that marks a form which this server's own page has posted.
const REPOSTED: &str = "reposted";

/// Returns the provider with that alias, if it speaks SAML and can be used.
pub(super) fn provider(req: &BrowserRequest, alias: &str) -> Option<IdentityProvider> {
    providers::find(&req.realm, alias).filter(is_saml)
}

/// Receives a message in the query. `url_name` names the client of an IdP-initiated login.
pub(super) async fn by_query(
    login: &Login,
    req: BrowserRequest,
    provider: &IdentityProvider,
    url_name: Option<&str>,
    raw_query: Option<String>,
) -> Response {
    let decoded = Received::from_query(raw_query.as_deref().unwrap_or_default()).map_err(Refusal::from);
    dispatch(login, req, provider, url_name, decoded).await
}

/// Receives a message in a form.
pub(super) async fn by_form(
    login: &Login,
    req: BrowserRequest,
    provider: &IdentityProvider,
    url_name: Option<&str>,
    request: Request,
) -> Response {
    let form = match Form::read_up_to(request, MAX_FORM).await {
        Ok(Form(form)) => form,
        Err(response) => return response,
    };
    if may_lack_cookies(&req, &form) {
        return repost(&req, &endpoint(&req, &provider.alias, url_name), &form);
    }
    let decoded = Received::from_form(form.iter()).map_err(Refusal::from);
    dispatch(login, req, provider, url_name, decoded).await
}

async fn dispatch(
    login: &Login,
    req: BrowserRequest,
    provider: &IdentityProvider,
    url_name: Option<&str>,
    decoded: Result<Option<Received>, Refusal>,
) -> Response {
    let received = match decoded {
        Ok(Some(received)) => received,
        Ok(None) => return view::error_at(&req, StatusCode::BAD_REQUEST, "invalidRequestMessage"),
        Err(refusal) => return refuse(login, &req, provider, &refusal),
    };
    if ["LogoutRequest", "LogoutResponse"].iter().any(|name| received.document.is(SAMLP, name)) {
        let endpoint = endpoint(&req, &provider.alias, url_name);
        return Box::pin(saml_logout::receive(login, req, provider, received, &endpoint)).await;
    }
    refuse(login, &req, provider, &Check::Document.failed("the message is not expected here"))
}

/// Returns the URL at which a provider's messages arrive.
fn endpoint(req: &BrowserRequest, alias: &str, url_name: Option<&str>) -> String {
    let client = url_name.map(|name| format!("/clients/{}", segment(name))).unwrap_or_default();
    format!("{}/broker/{}/endpoint{client}", req.origin.issuer(&req.realm.settings), segment(alias))
}

/// Whether a browser may have withheld its cookies, as it does from a cross-site POST over plain HTTP. Only browsers
/// send `Origin`.
fn may_lack_cookies(req: &BrowserRequest, form: &Fields) -> bool {
    req.headers.contains_key(header::ORIGIN) && req.cookies().get(BROWSER).is_none() && !form.has(REPOSTED)
}

/// Posts a form again from this server's origin. A redirect would not do: the message is too long for a URL, and
/// nothing is stored for an unauthenticated caller.
fn repost(req: &BrowserRequest, action: &str, form: &Fields) -> Response {
    let known = form.iter().filter(|(name, _)| FIELDS.contains(name));
    let fields: Vec<_> = known.chain([(REPOSTED, "true")]).collect();
    let t = Messages::for_locale(&req.realm.settings, &Locales::read(&req.headers, &req.query));
    let frame = Frame::new(&t, req.realm.title(), &req.origin.root);
    Page::new(&FormPostPage { t: &t, frame: &frame, action, fields: &fields }, &t).into_response()
}

/// Emits the event and renders the page of a refused message that belongs to no login.
pub(super) fn refuse(
    login: &Login,
    req: &BrowserRequest,
    provider: &IdentityProvider,
    refusal: &Refusal,
) -> Response {
    let details = details(&provider.alias, refusal);
    login.services().core.events.emit(&Event {
        kind: EventType::IdentityProviderResponseError.to_string(),
        realm_id: req.realm.id.clone(),
        ip_address: Some(req.origin.client_ip.to_string()),
        error: Some(refusal.check.event_error().to_owned()),
        details: details.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
        ..Event::default()
    });
    tracing::warn!(%refusal, realm = req.realm.name, provider = display_name(provider), "refused a SAML message");
    if matches!(refusal.check, Check::Settings | Check::Connection) {
        return view::error_at(req, StatusCode::BAD_GATEWAY, super::failure::UNEXPECTED);
    }
    view::error_at(req, StatusCode::BAD_REQUEST, refusal.check.message_key())
}

/// Returns the details of a refusal's event. `reason` is Keycloak's where it has one, and the precise one otherwise.
fn details<'a>(alias: &'a str, refusal: &'a Refusal) -> [(&'static str, &'a str); 2] {
    [("identity_provider", alias), ("reason", refusal.check.event_reason().unwrap_or(&refusal.reason))]
}
