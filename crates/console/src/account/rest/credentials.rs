//! The user's credentials.

use http::StatusCode;
use keyraft_core::{Error, realm::required_actions::Action};
use keyraft_login::{
    flow::{Flows, levels},
    second_factor,
};
use keyraft_model::{Credential, CredentialId, EventType, credential_type};
use serde_json::{Map, Value, json};

use super::{ApiContext, ApiError, MANAGES, READS_PROFILE, Reply};

/// A credential type, as the account API describes it.
struct Kind {
    name: &'static str,
    category: &'static str,
    display: &'static str,
    help: &'static str,
    icon: &'static str,
    /// The required action that creates a credential of this type.
    create: Option<Action>,
    /// The required action that updates it.
    update: Option<Action>,
    removable: bool,
}

const KINDS: [Kind; 2] = [
    Kind {
        name: credential_type::PASSWORD,
        category: "basic-authentication",
        display: "password-display-name",
        help: "password-help-text",
        icon: "kcAuthenticatorPasswordClass",
        create: None,
        update: Some(Action::UpdatePassword),
        removable: false,
    },
    Kind {
        name: credential_type::OTP,
        category: "two-factor",
        display: "otp-display-name",
        help: "otp-help-text",
        icon: "kcAuthenticatorOTPClass",
        create: Some(Action::ConfigureTotp),
        update: None,
        removable: true,
    },
];

/// `GET /credentials`.
pub(super) async fn list(cx: &ApiContext) -> Result<Reply, ApiError> {
    cx.require(READS_PROFILE)?;
    let wanted = cx.request.query.filled("type");
    let with_own = cx.request.query.get("user-credentials") != Some("false");
    let held = cx.core.list_credentials(&cx.actor, &cx.bearer.realm, &cx.bearer.user.user.id).await?;
    let kinds = KINDS.iter().filter(|kind| wanted.is_none_or(|wanted| wanted == kind.name));
    let output = kinds.map(|kind| {
        let mut output = Map::new();
        output.insert("type".into(), kind.name.into());
        output.insert("category".into(), kind.category.into());
        output.insert("displayName".into(), kind.display.into());
        output.insert("helptext".into(), kind.help.into());
        output.insert("iconCssClass".into(), kind.icon.into());
        let of_kind: Vec<_> = held.iter().filter(|credential| credential.kind == kind.name).collect();
        // The update action also creates the first password.
        let (create, update) = match (kind.update, of_kind.is_empty()) {
            (Some(update), true) => (Some(update), None),
            (update, _) => (kind.create, update),
        };
        for (member, action) in [("createAction", create), ("updateAction", update)] {
            let action = action.filter(|action| is_enabled(cx, *action));
            output.extend(action.map(|action| (member.to_owned(), action.alias().into())));
        }
        output.insert("removeable".into(), kind.removable.into());
        if with_own {
            let own = of_kind.into_iter().map(|credential| json!({ "credential": represent(credential) }));
            output.insert("userCredentialMetadatas".into(), own.collect());
        }
        Value::from(output)
    });
    Ok(Reply::Json(output.collect()))
}

/// Whether a required action is enabled in the realm.
fn is_enabled(cx: &ApiContext, action: Action) -> bool {
    let known = &cx.bearer.realm.required_actions;
    known.iter().any(|known| known.enabled && known.alias == action.alias())
}

/// Returns a credential's metadata, never its secret.
fn represent(credential: &Credential) -> Value {
    let mut output = Map::new();
    output.insert("id".into(), credential.id.as_str().into());
    output.insert("type".into(), credential.kind.clone().into());
    if let Some(label) = credential.user_label.as_deref().filter(|label| !label.is_empty()) {
        output.insert("userLabel".into(), label.into());
    }
    output.insert("createdDate".into(), credential.created_date.into());
    output.insert("credentialData".into(), credential.credential_data.clone().into());
    output.into()
}

/// `PUT /credentials/{id}/label`: the body is the label, as JSON.
pub(super) async fn label(cx: &ApiContext, id: &str) -> Result<Reply, ApiError> {
    cx.require(MANAGES)?;
    let text = || ApiError::Plain(StatusCode::BAD_REQUEST, "The label is not text".to_owned());
    let label: String = serde_json::from_slice(&cx.request.body).map_err(|_| text())?;
    let user = &cx.bearer.user.user.id;
    let named =
        cx.core.label_credential(&cx.actor, &cx.bearer.realm, user, &CredentialId::from(id), &label).await;
    match named {
        Ok(()) => Ok(Reply::NoContent),
        Err(Error::NotFound(_)) => Err(missing()),
        Err(Error::Invalid { rule, .. }) => {
            Err(ApiError::Body(StatusCode::BAD_REQUEST, json!({ "errorMessage": rule })))
        }
        Err(error) => Err(error.into()),
    }
}

/// `DELETE /credentials/{id}`: removes a second factor. A password can only be replaced.
pub(super) async fn remove(cx: &ApiContext, id: &str) -> Result<Reply, ApiError> {
    cx.require(MANAGES)?;
    let held = cx.core.credentials(&cx.bearer.realm.id, &cx.bearer.user.user.id).await?;
    let found = held.into_iter().find(|credential| credential.id.as_str() == id).ok_or_else(missing)?;
    if !KINDS.iter().any(|kind| kind.name == found.kind && kind.removable) {
        let message = "Credential type cannot be removed".to_owned();
        return Err(ApiError::Plain(StatusCode::BAD_REQUEST, message));
    }
    if !is_level_enough(cx, &found.kind).await? {
        let message =
            format!("Insufficient level of authentication for removing credential of type '{}'.", found.kind);
        return Err(ApiError::Plain(StatusCode::FORBIDDEN, message));
    }
    cx.core.delete_credential(&cx.actor, &cx.bearer.realm, &cx.bearer.user.user.id, &found.id).await?;
    let mut details = vec![("credential_type", found.kind.as_str()), ("selected_credential_id", id)];
    details.extend(found.user_label.as_deref().map(|label| ("credential_user_label", label)));
    if found.kind == credential_type::OTP {
        cx.event(EventType::RemoveTotp, &details);
    }
    cx.event(EventType::RemoveCredential, &details);
    Ok(Reply::NoContent)
}

/// Whether the session's level of authentication allows removing the credential, according to the realm's and clients'
/// flows.
///
/// The level comes from the session, because a mapper can write any `acr`.
async fn is_level_enough(cx: &ApiContext, kind: &str) -> Result<bool, Error> {
    let realm = &cx.bearer.realm;
    let (session, now) = (cx.bearer.session.as_deref(), cx.core.sessions.view().await?.now());
    if second_factor::needs_step_up(&cx.core, realm, session, kind, now).await? {
        return Ok(false);
    }
    let (flows, ages) = (Flows::of(realm), levels::ages(session, now));
    let own = cx.bearer.client.client.authentication_flow_binding_overrides.get("browser");
    let own = own.and_then(|id| flows.find(&id.as_str().into()));
    let mut bound = flows.find_by_alias(&realm.browser_flow).into_iter().chain(own);
    let time_to_act = realm.access_code_lifespan_user_action;
    Ok(bound.all(|flow| levels::may_remove(flows, &flow.alias, kind, &ages, time_to_act)))
}

fn missing() -> ApiError {
    ApiError::Plain(StatusCode::NOT_FOUND, "Credential not found".to_owned())
}
