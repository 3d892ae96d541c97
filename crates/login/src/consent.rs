//! Asks the user to consent to a client's requested scopes.

use axum::response::Response;
use keyraft_core::{
    Error, UserRecord,
    consent_screen::{self, Asked},
};
use keyraft_model::ScopeId;
use keyraft_web::Fields;

use crate::{
    extract::Submitted,
    journey::Journey,
    protocol::Refused,
    required_action::{begin_anew, is_late},
    view,
};

/// Keycloak's `execution` value for the consent page.
pub(crate) const EXECUTION: &str = "OAUTH_GRANT";

/// Whether the client requests something that the user has not consented to yet.
pub(crate) async fn is_due(journey: &Journey, user: &UserRecord) -> Result<bool, Error> {
    let demands = journey.request.demands_consent;
    if !journey.browser.client.client.consent_required && !demands {
        return Ok(false);
    }
    let asked = asked_for(journey, user);
    if asked.is_empty() || journey.request.force_consent {
        return Ok(!asked.is_empty() || demands && journey.request.force_consent);
    }
    let realm = &journey.browser.realm.realm.id;
    let given = journey.core().consent(realm, &user.user.id, &journey.browser.client.client.id).await?;
    Ok(consent_screen::is_missing(&asked, given.as_ref()))
}

/// Returns the items that the consent page lists.
pub(crate) fn asked_for<'a>(journey: &'a Journey, user: &UserRecord) -> Vec<Asked<'a>> {
    let (realm, client) = (&journey.browser.realm, &journey.browser.client.client);
    consent_screen::asked_for(realm, client, user, realm.scopes_of(&journey.request.scopes))
}

/// Shows the consent page, which expires like the page of a required action.
pub(crate) fn page(journey: &mut Journey, user: &UserRecord) -> Response {
    journey.tab.shown = Some(journey.now);
    journey.keep_tab();
    view::consent(journey, user, asked_for(journey, user))
}

/// `POST /login-actions/consent`: handles the user's decision.
pub(crate) async fn submit(Submitted { mut arrived, form }: Submitted) -> Response {
    let taken = handle_form(&mut arrived.journey, &form).await;
    arrived.answer(taken).await
}

async fn handle_form(journey: &mut Journey, form: &Fields) -> Result<Option<Response>, Error> {
    if is_late(journey) {
        return begin_anew(journey).await;
    }
    // The age of a page that outlived its authentication session is unknown.
    let is_ours = journey.tab.shown.is_some() && journey.is_session_code(form.get("code"));
    if !is_ours || !journey.is_done().await? {
        return Ok(None);
    }
    let Some(user) = journey.user.clone() else { return Ok(None) };
    if form.has("cancel") {
        return Ok(Some(journey.tell(Refused::AccessDenied).await));
    }
    if form.has("accept") {
        let scopes: Vec<ScopeId> =
            asked_for(journey, &user).into_iter().map(|asked| asked.id.into()).collect();
        let client = journey.browser.client.client.id.clone();
        let realm = journey.browser.realm.realm.id.clone();
        journey.core().give_consent(&realm, &user.user.id, &client, &scopes, journey.now).await?;
        journey.request.force_consent = false;
    }
    Ok(None)
}
