//! Emails that an administrator triggers: action links for a user, and a test of the realm's SMTP settings.

use http::StatusCode;
use keyraft_core::{
    admin::emails::{EmailContent, EmailContext, EmailLink, LinkAction, LinkOptions},
    services::mail::{MailError, Message},
};
use keyraft_model::{Attributes, Client, User, user_attribute};
use keyraft_oidc::authorize::checks;
use keyraft_web::{
    Fields, Locales, Messages,
    mail::{MailedLink, RenderedEmail},
};

use crate::{context::Context, error::Error, json::Fault, reply::Reply};

/// `PUT users/{id}/execute-actions-email`: emails the user a link to perform required actions.
pub(crate) async fn execute_actions(cx: Context) -> Result<Reply, Error> {
    let (record, options) = (cx.user().await?, link_options(&cx)?);
    let listed = match cx.list("t") {
        Ok(listed) => listed,
        Err(Error::Body(Fault::Empty)) => Vec::new(),
        Err(error) => {
            // Errors about the user and the query come before those about the body.
            cx.core.check_action_email(&cx.actor, &cx.realm, &record, &options, &cx).await?;
            return Err(error);
        }
    };
    let actions = listed.iter().filter_map(|action| action.as_str().map(str::to_owned)).collect();
    let link = (LinkAction::Execute(actions), &options);
    actions_reply(cx.core.send_action_email(&cx.actor, &cx.realm, &record, link, &cx).await?)
}

/// `PUT users/{id}/reset-password-email`: emails the user a link to set a new password.
pub(crate) async fn reset_password(cx: Context) -> Result<Reply, Error> {
    let (record, options) = (cx.user().await?, link_options(&cx)?);
    let link = (LinkAction::ResetPassword, &options);
    actions_reply(cx.core.send_action_email(&cx.actor, &cx.realm, &record, link, &cx).await?)
}

/// `PUT users/{id}/send-verify-email`: emails the user a link to verify their email address.
pub(crate) async fn verify(cx: Context) -> Result<Reply, Error> {
    let (record, options) = (cx.user().await?, link_options(&cx)?);
    let link = (LinkAction::VerifyEmail, &options);
    let sent = cx.core.send_action_email(&cx.actor, &cx.realm, &record, link, &cx).await?;
    sent.map(|()| Reply::NoContent).map_err(|_| failed("Failed to send verify email".to_owned()))
}

/// `POST testSMTPConnection`: emails the administrator using the SMTP settings in the body.
pub(crate) async fn test_connection(cx: Context) -> Result<Reply, Error> {
    let input = cx.object("{t}")?;
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let settings: Attributes = input.iter().map(|(name, value)| (name.clone(), text(value))).collect();
    let sent = cx.core.send_test_email(&cx.actor, &cx.realm, settings, &cx.principal.user.user, &cx).await?;
    sent.map(|()| Reply::NoContent).map_err(|_| failed("Failed to send email".to_owned()))
}

fn link_options(cx: &Context) -> Result<LinkOptions, Error> {
    Ok(LinkOptions {
        client_id: cx.query.get("client_id").map(str::to_owned),
        redirect_uri: cx.query.get("redirect_uri").map(str::to_owned),
        lifespan: cx.query.number("lifespan")?,
    })
}

fn actions_reply(sent: Result<(), MailError>) -> Result<Reply, Error> {
    sent.map(|()| Reply::NoContent)
        .map_err(|error| failed(format!("Failed to send execute actions email: {error}")))
}

impl EmailContext for Context {
    fn base_url(&self) -> &str {
        self.origin.realm_base(&self.realm.settings)
    }

    fn is_redirect_uri(&self, client: &Client, uri: &str) -> bool {
        checks::is_redirect_uri(client, self.origin.client_base(&self.realm.settings, client), uri)
    }

    fn render(&self, to: &str, recipient: &User, content: EmailContent<'_>) -> Message {
        let mut locales = Locales::read(&self.headers, &Fields::default());
        locales.cookie = None;
        locales.user = recipient.attribute(user_attribute::LOCALE).map(str::to_owned);
        let (t, title) = (&Messages::for_locale(&self.realm.settings, &locales), self.realm.title());
        let mailed = |EmailLink { href, lifespan }| MailedLink { href, lifespan };
        let rendered = match content {
            EmailContent::VerifyEmail(link) => RenderedEmail::verify_email(t, title, mailed(link)),
            EmailContent::ExecuteActions(link, actions) => {
                RenderedEmail::execute_actions(t, title, actions, mailed(link))
            }
            EmailContent::Invitation(link, organization) => {
                RenderedEmail::invitation(t, &organization.name, mailed(link))
            }
            EmailContent::Test => RenderedEmail::test(t),
        };
        Message { to: to.to_owned(), subject: rendered.subject, text: rendered.text, html: rendered.html }
    }
}

/// Returns a 500 with Keycloak's message for an email that was not sent.
pub(crate) fn failed(message: String) -> Error {
    Error::Message(StatusCode::INTERNAL_SERVER_ERROR, message)
}
