//! `organizations/{org-id}/invitations`, and the two operations that send them.
//!
//! An invitation is kept once its mail is on the way. The specification knows a `client_id` that the original takes no
//! notice of, and neither does this.

use http::StatusCode;
use keyraft_core::{
    action_tokens::ActionToken,
    actor::Permission,
    organizations::{Asking, Invitations},
};
use keyraft_model::{Invitation, InvitationId, Organization, UserId};
use keyraft_web::{
    extract::query_value,
    mail::{Letter, MailedLink},
};
use serde_json::{Value, json};

use super::found;
use crate::{
    context::{Context, told},
    emails::{ACCOUNT, failed, message, texts},
    error::Error,
    form::Form,
    query::Query,
    reply::Reply,
    representation::{Members, put, put_some},
};

/// The organization of the path, if it takes members now.
fn open(cx: &Context) -> Result<&Organization, Error> {
    let organization = found(cx)?;
    if organization.enabled { Ok(organization) } else { Err(Error::message("Organization is disabled")) }
}

/// The invitation of the path: to that organization alone.
async fn invitation(cx: &Context, organization: &Organization) -> Result<Invitation, Error> {
    let found = cx.core.invitation(&cx.realm, &InvitationId::from(cx.parameter("id"))).await?;
    found
        .filter(|found| found.organization == organization.id)
        .ok_or_else(|| Error::Message(StatusCode::NOT_FOUND, "Invitation not found".to_owned()))
}

/// A field of the form that came: scripts send it as a query is written, Keycloak's own client as one with files.
fn field(cx: &Context, name: &str) -> Option<String> {
    if let Some(form) = Form::of(cx) {
        return form.text(name).map(str::to_owned);
    }
    let is_form = cx.takes("application/x-www-form-urlencoded").is_ok();
    let form = Query::read(std::str::from_utf8(&cx.body).ok().filter(|_| is_form));
    form.get(name).map(str::to_owned)
}

/// As Keycloak's `OrganizationInvitationRepresentation`, with times in seconds.
fn shown(invitation: &Invitation, is_expired: bool) -> Value {
    let mut shown = Members::new();
    put(&mut shown, "id", invitation.id.as_str());
    put(&mut shown, "organizationId", invitation.organization.as_str());
    put(&mut shown, "email", invitation.email.as_str());
    put_some(&mut shown, "firstName", invitation.first_name.clone());
    put_some(&mut shown, "lastName", invitation.last_name.clone());
    put(&mut shown, "sentDate", invitation.sent.secs());
    put(&mut shown, "expiresAt", invitation.expires.secs());
    put(&mut shown, "status", if is_expired { "EXPIRED" } else { "PENDING" });
    Value::Object(shown)
}

/// What an event about an invitation keeps.
fn told_of(invitation: &Invitation) {
    let Invitation { id, organization, email, .. } = invitation;
    let kept =
        || json!({"id": id, "organizationId": organization, "email": email, "sentDate": 0, "expiresAt": 0});
    told("OrganizationInvitationRepresentation", kept);
}

/// `GET …`: by id.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let page = cx.query.page(None)?;
    let organization = found(&cx)?;
    let now = cx.core.sessions.view().await?.now();
    let text = |name: &str| cx.query.filled(name).unwrap_or_default().to_owned();
    let query = Invitations {
        search: text("search"),
        email: text("email"),
        first_name: text("firstName"),
        last_name: text("lastName"),
        expired: match text("status").as_str() {
            "" => None,
            "PENDING" => Some((false, now)),
            "EXPIRED" => Some((true, now)),
            _ => return Err(Error::confused()),
        },
    };
    let page = (page.offset(), page.limit());
    let listed = cx.core.list_invitations(&cx.realm, &organization.id, &query, page).await?;
    Ok(Reply::Json(listed.iter().map(|one| shown(one, one.is_expired(now))).collect()))
}

/// `GET …/{id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let invitation = invitation(&cx, found(&cx)?).await?;
    let now = cx.core.sessions.view().await?.now();
    Ok(Reply::Json(shown(&invitation, invitation.is_expired(now))))
}

/// `DELETE …/{id}`: its link is void.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    let invitation = invitation(&cx, found(&cx)?).await?;
    told_of(&invitation);
    cx.core.delete_invitation(&cx.realm, &invitation).await?;
    Ok(Reply::Nothing)
}

/// `POST …/{id}/resend`: another one in its place, with a link of its own.
pub(crate) async fn resend(cx: Context) -> Result<Reply, Error> {
    let organization = open(&cx)?;
    let former = invitation(&cx, organization).await?;
    let names = (former.first_name.as_deref(), former.last_name.as_deref());
    let asking = cx.core.invite(&cx.realm, organization, &former.email, names, Some(&former.id)).await?;
    send(&cx, organization, asking, Some(&former.id)).await
}

/// `POST members/invite-user`: whoever has the address, or will have an account with it.
pub(crate) async fn invite(cx: Context) -> Result<Reply, Error> {
    let organization = open(&cx)?;
    let (first, last) = (field(&cx, "firstName"), field(&cx, "lastName"));
    let email = field(&cx, "email").unwrap_or_default();
    let asking =
        cx.core.invite(&cx.realm, organization, &email, (first.as_deref(), last.as_deref()), None).await?;
    send(&cx, organization, asking, None).await
}

/// `POST members/invite-existing-user`.
pub(crate) async fn invite_user(cx: Context) -> Result<Reply, Error> {
    let organization = open(&cx)?;
    let id = field(&cx, "id").filter(|id| !id.trim().is_empty());
    let id = id.ok_or_else(|| Error::plain("To invite a member you need to provide the user id"))?;
    let Some(record) = cx.core.user(&cx.realm, &UserId::from(id.as_str())).await? else {
        // Who may not look for users is not told who is none.
        cx.require(Permission::QueryUsers)?;
        return Err(Error::message("User does not exist"));
    };
    let asking = cx.core.invite_user(&cx.realm, organization, &record.user).await?;
    send(&cx, organization, asking, None).await
}

async fn send(
    cx: &Context,
    organization: &Organization,
    asking: Asking,
    former: Option<&InvitationId>,
) -> Result<Reply, Error> {
    let Asking { invitation, user } = asking;
    let issuer = cx.origin.issuer(&cx.realm.realm);
    let account = format!("{issuer}/account/");
    let target = organization.redirect_url.as_deref().filter(|url| !url.is_empty()).unwrap_or(&account);
    let token = ActionToken::invitation(&issuer, &invitation, user.as_ref(), ACCOUNT, target);
    let key = token.sign(&cx.core, &cx.realm).await?;
    let key = query_value(&key);
    let href = if user.is_some() {
        format!("{issuer}/login-actions/action-token?key={key}")
    } else {
        let registrations = format!("{issuer}/protocol/openid-connect/registrations");
        format!("{registrations}?response_type=code&client_id={ACCOUNT}&token={key}")
    };
    let t = texts(cx, &user.unwrap_or_default());
    let link = MailedLink { href: &href, lifespan: invitation.expires.since(invitation.sent) };
    let letter = Letter::invitation(&t, &organization.name, link);
    told_of(&invitation);
    let sent = cx
        .core
        .send_mail(&cx.realm, cx.origin.realm_base(&cx.realm.realm), &message(&invitation.email, letter))
        .await;
    sent.map_err(|_| failed("Failed to send invite email".to_owned()))?;
    cx.core.keep_invitation(&cx.realm, &invitation, former).await?;
    Ok(Reply::Nothing)
}
