//! The page that lists the applications with access to an account, and revokes it.

use askama::Template;
use axum::response::Response;
use keyraft_core::{Error, auth::consent_screen};
use keyraft_web::{Fields, Frame, Html, Messages, Notice, Page, time};

use super::{
    authenticate::CLIENT,
    outcome::Outcome,
    pages::NavBar,
    service::{
        MANAGES_CONSENT,
        applications::{Application, display_name, effective_url, web_host},
    },
    signed_in::SignedInUser,
};

#[derive(Template)]
#[template(path = "account/applications.html")]
struct ApplicationsPage<'a> {
    t: &'a Messages,
    frame: &'a Frame<'a>,
    bar: &'a NavBar,
    notice: Option<Notice<'a>>,
    entries: &'a [Entry],
    /// The URL of the forms; `None` if the user may not revoke access.
    action: Option<String>,
    token: String,
}

struct Entry {
    client_id: String,
    name: String,
    /// The home page, if it is a web address.
    home: Option<String>,
    facts: Vec<Html>,
    sentences: Vec<Html>,
    /// Whether there is a consent or an offline token to revoke.
    is_revocable: bool,
}

/// `GET /realms/{realm}/account/applications`.
pub(super) async fn show(signed_in: &SignedInUser<'_>) -> Result<Response, Error> {
    let mut applications = signed_in.account.applications().await?;
    applications
        .retain(|application| application.client.client.client_id != CLIENT || is_revocable(application));
    applications.sort_by_key(|application| std::cmp::Reverse(application.last_use));
    let entries: Vec<_> = applications.iter().map(|application| entry(signed_in, application)).collect();
    let action = signed_in.account.may(MANAGES_CONSENT).then(|| signed_in.url("/revoke"));
    let (t, notice, token) = (&signed_in.t, signed_in.notice(), signed_in.token());
    Ok(signed_in.respond(|frame, bar| {
        Page::new(&ApplicationsPage { t, frame, bar, notice, entries: &entries, action, token }, t)
    }))
}

/// `POST /realms/{realm}/account/revoke`: revokes a client's consent and tokens.
pub(super) async fn revoke(signed_in: &SignedInUser<'_>, form: &Fields) -> Result<Response, Error> {
    signed_in.account.revoke(form.get("client").unwrap_or_default()).await?;
    Ok(signed_in.redirect(Some(Outcome::ACCESS_REMOVED)))
}

fn is_revocable(application: &Application) -> bool {
    application.consent.is_some() || application.offline
}

fn entry(signed_in: &SignedInUser<'_>, application: &Application) -> Entry {
    let (t, account, client) = (&signed_in.t, &signed_in.account, &application.client.client);
    let home =
        effective_url(&account.origin, &account.realm.settings, client).filter(|url| web_host(url).is_some());
    let host = home.as_deref().and_then(web_host).map(Html::escaped);
    let used = application.last_use.map(|at| t.html("lastUsed", &[&time::minute(at)]));
    // Without consent, a client gets its default scopes and the optional ones that it has asked for.
    let mut scopes = match &application.consent {
        _ if !client.consent_required => client.default_client_scopes.clone(),
        Some(consent) => consent.scopes.clone(),
        None => Vec::new(),
    };
    let optional = account.realm.scopes_of(&client.optional_client_scopes);
    let requested =
        optional.filter(|scope| !client.consent_required && application.scopes.contains(&scope.name));
    scopes.extend(requested.map(|scope| scope.id.clone()));
    let items =
        consent_screen::items(&account.realm, client, &account.user, account.realm.scopes_of(&scopes));
    let items = items.iter().filter(|item| item.id != client.id.as_str());
    let mut granted: Vec<_> = items.map(|item| t.resolve(item.text).into_owned()).collect();
    if let Some(consent) = &application.consent {
        granted.extend(consent_screen::granted_values(&account.realm, consent));
    }
    let granted = granted.join(", ");
    let sentences = [
        (!granted.is_empty()).then(|| t.html("accountHasAccess", &[&granted])),
        application.offline.then(|| t.html("consentOffline", &[])),
        (!client.consent_required).then(|| t.html("accountAllowedForYou", &[])),
    ];
    Entry {
        client_id: client.client_id.clone(),
        name: display_name(t, client),
        home,
        facts: [host, used].into_iter().flatten().collect(),
        sentences: sentences.into_iter().flatten().collect(),
        is_revocable: is_revocable(application),
    }
}
