//! `client-policies`, their checks of client operations, and the list of client registration policies.

use http::StatusCode;
use keyraft_core::{
    Error as CoreError,
    client_policies::{self, Effects, Event, Source, Updater, Violation},
    components,
};
use keyraft_model::Client;
use serde_json::{Value, json};

use crate::{
    components::property,
    context::{Context, told},
    error::Error,
    json::{Fault, Object},
    reply::Reply,
    server_info,
};

/// `providerType` of policies of client registration.
const REGISTRATION: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

impl From<Violation> for Error {
    fn from(violation: Violation) -> Self {
        Self::Described(StatusCode::BAD_REQUEST, violation.error, violation.description)
    }
}

/// The caller of a client creation or update, as conditions see it.
pub(crate) async fn updater(cx: &Context) -> Result<Updater, Error> {
    let (source, server_url) = (Source::AdminApi(&cx.principal), cx.origin.realm_base(&cx.realm.realm));
    Ok(cx.core.client_updater(&cx.realm, source, cx.origin.client_ip, server_url).await?)
}

/// Runs the policies on a representation that creates a client or updates `stored`, and lets them change it.
pub(crate) async fn check_change(
    cx: &Context,
    stored: Option<&Client>,
    given: &mut Object,
) -> Result<(), Error> {
    if cx.realm.client_policies().is_empty() {
        return Ok(());
    }
    let updater = updater(cx).await?;
    updater.check_proposal(&cx.realm, stored, given)?;
    // The admin event records what was stored, including what executors configured.
    told("ClientRepresentation", || Value::Object(given.clone()));
    Ok(updater.check_result(&cx.realm, stored, given)?)
}

/// Runs the policies before a client is read or deleted.
pub(crate) fn check_access(cx: &Context, event: Event<'_>, client: &Client) -> Result<(), Error> {
    let context = client_policies::Context::new(&cx.realm, event, Some(client));
    Ok(cx.realm.client_policies().run(&context, &mut Effects::default())?)
}

/// `GET client-policies/policies`.
pub(crate) async fn policies(cx: Context) -> Result<Reply, Error> {
    kept(&cx, "clientPolicies", "policies", "include-global-policies", "globalPolicies")
}

/// `GET client-policies/profiles`.
pub(crate) async fn profiles(cx: Context) -> Result<Reply, Error> {
    kept(&cx, "clientProfiles", "profiles", "include-global-profiles", "globalProfiles")
}

fn kept(cx: &Context, member: &str, list: &str, flag: &str, global: &str) -> Result<Reply, Error> {
    let stored = cx.realm.realm.rest.get(member).and_then(|kept| kept.get(list)).cloned();
    let mut shown = json!({});
    shown[list] = stored.unwrap_or_else(|| json!([]));
    if cx.query.flag(flag) == Some(true) {
        shown[global] = json!([]);
    }
    if shown[list].is_array() {
        return Ok(Reply::Json(shown));
    }
    let damaged = format!("the realm's {member} is no list");
    Err(Error::Described(StatusCode::INTERNAL_SERVER_ERROR, "unknown_error", damaged))
}

fn given(cx: &Context, class: &str, nothing: &str) -> Result<Object, Error> {
    match cx.object(class) {
        Err(Error::Body(Fault::Empty)) => Err(Error::message(nothing)),
        read => read,
    }
}

fn refused(error: CoreError) -> Error {
    match error {
        CoreError::Internal(_) => Error::confused(),
        other => other.into(),
    }
}

/// `PUT client-policies/policies`.
pub(crate) async fn set_policies(cx: Context) -> Result<Reply, Error> {
    let given = given(&cx, "ClientPoliciesRepresentation", "Passing null clientPolicies not allowed")?;
    cx.core.set_client_policies(&cx.realm, &given).await.map_err(refused)?;
    Ok(Reply::Nothing)
}

/// `PUT client-policies/profiles`.
pub(crate) async fn set_profiles(cx: Context) -> Result<Reply, Error> {
    let given = given(&cx, "ClientProfilesRepresentation", "Passing null clientProfiles not allowed")?;
    cx.core.set_client_profiles(&cx.realm, &given).await.map_err(refused)?;
    Ok(Reply::Nothing)
}

/// Policies of client registration in Keycloak's order, and what each does.
const PROVIDERS: [(&str, &str); 8] = [
    ("allowed-client-templates", "A client may only have client scopes that are allowed"),
    ("registration-web-origins", "Scripts of these origins may register clients"),
    ("client-disabled", "A new client is disabled until an administrator enables it"),
    ("scope", "A new client gets no full scope"),
    ("max-clients", "No client is registered where the realm has that many"),
    ("allowed-protocol-mappers", "A client may only have kinds of protocol mappers that are allowed"),
    ("trusted-hosts", "Clients are registered from trusted hosts, and lead to trusted hosts"),
    ("consent-required", "A new client asks people for their consent"),
];

/// `GET client-registration-policy/providers`.
pub(crate) async fn registration_providers(cx: Context) -> Result<Reply, Error> {
    let known = components::of_type(REGISTRATION).unwrap_or_default();
    let shown = PROVIDERS.iter().filter_map(|(id, help)| {
        let provider = known.iter().find(|provider| provider.id == *id)?;
        let properties = provider.properties.iter().map(|of| registration_property(&cx, property(of)));
        let properties = properties.collect::<Value>();
        Some(json!({"id": id, "helpText": help, "properties": properties, "metadata": provider.metadata}))
    });
    Ok(Reply::Json(shown.collect()))
}

/// A property with what can be chosen for it.
fn registration_property(cx: &Context, mut property: Value) -> Value {
    let name = property["name"].as_str().unwrap_or_default().to_owned();
    let label = property["label"].as_str().unwrap_or_default();
    property["helpText"] = json!(format!("{}.tooltip", label.trim_end_matches(".label")));
    match name.as_str() {
        "allowed-client-scopes" => {
            let scopes = cx.realm.scopes.values().map(|scope| scope.name.as_str());
            property["options"] = scopes.chain(["openid"]).collect();
        }
        "allowed-protocol-mapper-types" => property["options"] = server_info::mapper_kinds(),
        _ => {}
    }
    property
}
