//! `/realms/{realm}/clients-registrations`: applications that register themselves (RFC 7591, RFC 7592, OpenID Connect
//! Dynamic Client Registration 1.0), in OpenID Connect's words or in Keycloak's.
//!
//! Who registers is nobody, or whoever was given an initial access token, or an administrator; each is held to the
//! realm's policies for his kind. What he gets is a token for this one client, replaced whenever it changed something.

mod caller;
mod client_policies;
mod described;
mod policies;

use std::sync::Arc;

use axum::{
    body::to_bytes,
    extract::{Request, State},
    response::Response,
};
use http::{HeaderValue, Method, StatusCode, header};
use keyraft_core::{
    ClientView, Error as CoreError, actor::Actor, initial_access::Introduced, outbound::UrlSource,
};
use keyraft_model::{Client, Event, ProtocolMapper, Rest};
use keyraft_oidc::{Oidc, asked::Asked, bearer, client_auth};
use serde_json::{Value, json};

use crate::{
    client_descriptions,
    error::Error,
    installation,
    json::{self as body, Fault},
    reply::Reply,
    representation::{self, Reach},
};
use caller::{Caller, Step};
use client_policies::check_access;
use described::Moment;

/// The largest description.
const MAX_BODY: usize = 256 * 1024;

/// In whose words clients are described.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Words {
    OpenIdConnect,
    Keycloak,
}

/// What a request came with.
struct Desk {
    oidc: Oidc,
    asked: Asked,
    words: Words,
    /// Below which clients are found.
    address: String,
}

/// Answers a request below the prefix.
pub(crate) async fn serve(State(oidc): State<Oidc>, asked: Asked, request: Request) -> Response {
    if request.method() == Method::OPTIONS {
        return bearer::preflight(request.headers(), "DELETE, POST, GET, OPTIONS, PUT");
    }
    let foreign = bearer::foreign_origin(&asked.origin, request.headers()).cloned();
    match route(oidc, asked, request, foreign.as_ref()).await {
        Ok(reply) => open(reply.into_response(), foreign),
        Err(error) => error.into_response(),
    }
}

fn open(mut response: Response, origin: Option<HeaderValue>) -> Response {
    if let Some(origin) = origin {
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    }
    response
}

async fn route(
    oidc: Oidc,
    asked: Asked,
    request: Request,
    foreign: Option<&HeaderValue>,
) -> Result<Reply, Error> {
    if !asked.is_secure_enough() {
        return Err(Error::Described(StatusCode::FORBIDDEN, "invalid_request", "HTTPS required".to_owned()));
    }
    if keyraft_core::eligibility::check_realm(&asked.realm).is_err() {
        return Err(Error::Described(StatusCode::FORBIDDEN, "access_denied", "Realm not enabled".to_owned()));
    }
    let path = crate::dispatch::segments(request.uri().path()).ok_or_else(Error::no_path)?;
    let (provider, id) = (path.get(3).map(String::as_str), path.get(4).map(String::as_str));
    let method = request.method().clone();
    let words = match provider {
        Some("openid-connect") => Words::OpenIdConnect,
        Some("default") => Words::Keycloak,
        Some("install") => return install(&oidc, &asked, &method, id).await,
        Some("saml2-entity-descriptor") if id.is_none() && method == Method::POST => {
            let what = "SAML is not part of this release".to_owned();
            return Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what));
        }
        None | Some("saml2-entity-descriptor") => return Err(Error::wrong_method()),
        Some(_) => return Err(Error::not_found("Client registration provider not found")),
    };
    let address = format!("{}/clients-registrations/{}", asked.issuer, provider.unwrap_or_default());
    let desk = Desk { oidc, asked, words, address };
    match (method, id) {
        (Method::POST, None) => {
            let caller = desk.caller(foreign).await?;
            let given = desk.read(request).await?;
            desk.create(caller, given).await
        }
        (_, None) => Err(Error::no_path()),
        (Method::GET, Some(id)) => desk.show(id, foreign).await,
        (Method::PUT, Some(id)) => {
            let caller = desk.caller(foreign).await?;
            let given = desk.read(request).await?;
            desk.update(caller, id, given).await
        }
        (Method::DELETE, Some(id)) => desk.delete(id, foreign).await,
        _ => Err(Error::wrong_method()),
    }
}

/// `install/{clientId}`: the settings of an adapter, for the client itself.
async fn install(oidc: &Oidc, asked: &Asked, method: &Method, id: Option<&str>) -> Result<Reply, Error> {
    let Some(id) = id.filter(|_| method == Method::GET) else {
        return Err(if method == Method::GET { Error::no_path() } else { Error::wrong_method() });
    };
    let client = oidc.core.client(&asked.realm, id).await?;
    let caller = Caller::find(oidc, asked).await?;
    let client = client.filter(|_| !matches!(caller, Caller::Person(..)) || caller.may_view());
    let proven = match (&client, &caller) {
        (_, Caller::Person(..)) if !caller.may_view() => return Err(caller::forbidden()),
        (None, _) => return Err(caller::unauthorized(Step::View)),
        (Some(client), Caller::Own { .. }) if !client.client.enabled => {
            return Err(caller::unauthorized(Step::View));
        }
        (Some(client), Caller::Own { id, .. }) => {
            client.client.registration_access_token.as_deref() == Some(id) || !client.client.is_confidential()
        }
        (Some(client), _) if client.client.bearer_only => false,
        (Some(client), _) if client.client.public_client => true,
        (Some(client), _) => {
            let found = client_auth::by_header(oidc, asked).await;
            found.is_ok_and(|found| found.client.id == client.client.id)
        }
    };
    match client.filter(|_| proven) {
        Some(client) => {
            check_access(oidc, asked, Step::View, &client.client)?;
            let mut settings = installation::settings(&asked.realm, &asked.origin, &client, true);
            settings.shift_remove("verify-token-audience");
            Ok(Reply::Json(settings.into()))
        }
        None => Err(caller::invalid_token("Failed to authenticate client")),
    }
}

impl Desk {
    async fn caller(&self, foreign: Option<&HeaderValue>) -> Result<Caller, Error> {
        let caller = Caller::find(&self.oidc, &self.asked).await?;
        let allowed = policies::web_origins(&self.asked.realm, &caller);
        if let Some(origin) = foreign
            && !allowed.iter().any(|allowed| allowed == "*" || allowed.as_bytes() == origin.as_bytes())
        {
            return Err(Error::Plain(StatusCode::FORBIDDEN, "Invalid origin".to_owned()));
        }
        Ok(caller)
    }

    /// The description of a request, in Keycloak's words whichever it came in.
    async fn read(&self, request: Request) -> Result<Given, Error> {
        let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let kind = kind.unwrap_or("application/json").split(';').next().unwrap_or_default().trim();
        if !kind.is_empty() && !kind.eq_ignore_ascii_case("application/json") {
            return Err(Error::wrong_media_type());
        }
        let bytes = to_bytes(request.into_body(), MAX_BODY).await.map_err(|_| {
            Error::Plain(StatusCode::PAYLOAD_TOO_LARGE, "HTTP 413 Request Entity Too Large".to_owned())
        })?;
        let read = match self.words {
            // Unknown metadata must be ignored (RFC 7591 section 2).
            Words::OpenIdConnect => body::lenient_object(&bytes, "OIDCClientRepresentation"),
            Words::Keycloak => body::object(&bytes, "ClientRepresentation"),
        };
        let read = match read {
            Err(Fault::Empty) if !bytes.is_empty() => return Err(Error::confused()),
            Err(Fault::Empty) => Rest::new(),
            read => read?,
        };
        Ok(match self.words {
            Words::Keycloak => Given {
                client: read,
                secret: None,
                subject_type: None,
                sector: None,
                is_named: false,
                openid: false,
            },
            Words::OpenIdConnect => {
                described::check(&read)?;
                let subject_type = Some(body::text(&read, "subject_type").unwrap_or("public").to_owned());
                let Value::Object(mut client) = client_descriptions::client(&read) else {
                    return Err(Error::confused());
                };
                described::complete(&read, &mut client);
                let is_named = read.get("client_id").is_some_and(|id| !id.is_null());
                let sector = body::text(&read, "sector_identifier_uri").map(str::to_owned);
                let openid = described::take_openid(&self.asked.realm, &mut client);
                let secret = body::text(&read, "client_secret").filter(|secret| !secret.is_empty());
                Given { client, secret: secret.map(str::to_owned), subject_type, sector, is_named, openid }
            }
        })
    }

    async fn create(&self, caller: Caller, mut given: Given) -> Result<Reply, Error> {
        let (oidc, realm) = (&self.oidc, &self.asked.realm);
        let id = body::text(&given.client, "clientId").filter(|id| !id.is_empty()).map(str::to_owned);
        if given.is_named {
            return Err(refused("Client Identifier included"));
        }
        if let Some(id) = &id
            && oidc.core.client(realm, id).await?.is_some()
        {
            return Err(refused("Client Identifier in use"));
        }
        let introduced = caller.introduced(Step::Create)?;
        let (updater, _) = self.check_proposal(&caller, None, &mut given).await?;
        policies::check(oidc, &self.asked, introduced, &mut given.client, None).await?;
        if id.is_none() {
            given.client.insert("clientId".to_owned(), json!(keyraft_crypto::random::uuid()));
        }
        given.prepare(&[]);
        self.check_result(&updater, None, &given.client)?;
        let initial = match &caller {
            Caller::Initial { id, .. } => {
                if !oidc.core.take_initial_access(realm, id).await? {
                    return Err(caller::invalid_token("No remaining count on initial access token"));
                }
                Some(id)
            }
            _ => None,
        };
        let made = oidc
            .core
            .create_client(
                realm,
                &given.client,
                &Actor::registrant(&self.asked.realm.realm.id),
                UrlSource::Registration,
            )
            .await;
        let made = match made {
            Ok(made) => made,
            Err(error) => {
                if let Some(id) = initial {
                    oidc.core.give_initial_access_back(realm, id).await?;
                }
                return Err(invalid(error));
            }
        };
        self.told("CLIENT_REGISTER", &made);
        let (client, token) = self.with_new_token(&made, introduced).await?;
        let address = format!("{}/{}", self.address, encoded(&made.client_id));
        let issued_at = Some(oidc.core.sessions.view().await?.now().secs());
        let moment = Moment { issued_at, token: Some(&token), openid: given.openid };
        let shown = self.shown(&caller, &client, moment).await?;
        Ok(Reply::CreatedJson(address, shown))
    }

    async fn show(&self, id: &str, foreign: Option<&HeaderValue>) -> Result<Reply, Error> {
        let caller = self.caller(foreign).await?;
        let client = self.client_of(&caller, id, Step::View).await?;
        check_access(&self.oidc, &self.asked, Step::View, &client.client)?;
        let token = match &caller {
            // The same token once more, as whoever asks has it.
            Caller::Own { presented, .. } => Some(presented.as_str()),
            _ => None,
        };
        self.told("CLIENT_INFO", &client.client);
        Ok(Reply::Json(self.shown(&caller, &client, Moment { issued_at: None, token, openid: false }).await?))
    }

    async fn update(&self, caller: Caller, id: &str, mut given: Given) -> Result<Reply, Error> {
        let client = self.client_of(&caller, id, Step::Update).await?;
        let introduced = caller.introduced(Step::Update)?;
        let is_named = self.words == Words::Keycloak || given.is_named;
        if !is_named || body::text(&given.client, "clientId").is_some_and(|id| id != client.client.client_id)
        {
            return Err(refused("Client Identifier modified"));
        }
        // A client may not choose its secret (RFC 7592 section 2.2). A caller who may not read it is denied below.
        if given.secret.is_some()
            && self.may_read_secret(&caller, &client.client).await?
            && given.secret != client.client.secret
        {
            return Err(refused("client_secret is not the client's current secret"));
        }
        let (oidc, realm) = (&self.oidc, &self.asked.realm);
        let (updater, effects) = self.check_proposal(&caller, Some(&client.client), &mut given).await?;
        policies::check(oidc, &self.asked, introduced, &mut given.client, Some(&client.client)).await?;
        given.prepare(&client.client.protocol_mappers);
        if self.words == Words::OpenIdConnect {
            described::delete_omitted(&mut given.client);
        }
        self.check_result(&updater, Some(&client.client), &given.client)?;
        let by = caller.actor(&self.asked.realm.realm.id);
        if self.words == Words::OpenIdConnect {
            oidc.core.replace_client_metadata(realm, &client, &given.client, &by).await.map_err(invalid)?;
            self.rescope(&client.client, &given.client).await?;
        } else {
            oidc.core.update_client(realm, &client, &given.client, &by).await.map_err(invalid)?;
        }
        self.told("CLIENT_UPDATE", &client.client);
        let (client, token) = match &caller {
            Caller::Own { presented, .. } if effects.keep_registration_token => {
                (self.again(&client.client).await?, Some(presented.clone()))
            }
            Caller::Own { .. } => {
                let (client, token) = self.with_new_token(&client.client, introduced).await?;
                (client, Some(token))
            }
            _ => (self.again(&client.client).await?, None),
        };
        let moment = Moment { issued_at: None, token: token.as_deref(), openid: given.openid };
        Ok(Reply::Json(self.shown(&caller, &client, moment).await?))
    }

    /// Gives the client the scopes that its new description names, and takes the others away (RFC 7592 section 2.2).
    async fn rescope(&self, client: &Client, given: &Rest) -> Result<(), Error> {
        let Some(named) = given.get("optionalClientScopes").and_then(Value::as_array) else { return Ok(()) };
        let (core, realm) = (&self.oidc.core, &self.asked.realm);
        let named = named.iter().filter_map(Value::as_str).filter_map(|name| realm.scope_by_name(name));
        let named: Vec<_> = named.map(|scope| scope.id.clone()).collect();
        for gone in client.optional_client_scopes.iter().filter(|scope| !named.contains(scope)) {
            core.remove_client_scope(realm, &client.id, gone).await?;
        }
        for scope in &named {
            core.add_client_scope(realm, &client.id, scope, false).await?;
        }
        Ok(())
    }

    async fn delete(&self, id: &str, foreign: Option<&HeaderValue>) -> Result<Reply, Error> {
        let caller = self.caller(foreign).await?;
        let client = self.client_of(&caller, id, Step::Delete).await?;
        check_access(&self.oidc, &self.asked, Step::Delete, &client.client)?;
        self.oidc
            .core
            .delete_client(&self.asked.realm, &client, &caller.actor(&self.asked.realm.realm.id))
            .await
            .map_err(invalid)?;
        self.told("CLIENT_DELETE", &client.client);
        Ok(Reply::Nothing)
    }

    /// The client of that name, if the caller may do that with it; he does not learn whether there is one otherwise.
    async fn client_of(&self, caller: &Caller, id: &str, step: Step) -> Result<Arc<ClientView>, Error> {
        let client = self.oidc.core.client(&self.asked.realm, id).await?;
        caller.check(client.as_deref(), step)?;
        client.ok_or_else(|| caller::unauthorized(step))
    }

    /// The client as it stands now, with a token that replaces the one before.
    async fn with_new_token(
        &self,
        client: &Client,
        introduced: Introduced,
    ) -> Result<(Arc<ClientView>, String), Error> {
        let view = self.again(client).await?;
        let (core, asked) = (&self.oidc.core, &self.asked);
        let by = Actor::registrant(&self.asked.realm.realm.id);
        let token =
            core.renew_registration_token(&asked.realm, &view, &asked.issuer, introduced, &by).await?;
        Ok((self.again(client).await?, token))
    }

    async fn again(&self, client: &Client) -> Result<Arc<ClientView>, Error> {
        let found = self.oidc.core.client(&self.asked.realm, &client.client_id).await?;
        found.ok_or_else(|| CoreError::NotFound("client").into())
    }

    /// Prevents privilege escalation: the secret grants the permissions of the client's service account.
    async fn may_read_secret(&self, caller: &Caller, client: &Client) -> Result<bool, Error> {
        let Caller::Person(actor, _) = caller else { return Ok(true) };
        Ok(self.oidc.core.has_all_permissions_of_client(&self.asked.realm, client, actor).await?)
    }

    async fn shown(&self, caller: &Caller, client: &ClientView, moment: Moment<'_>) -> Result<Value, Error> {
        let realm = &self.asked.realm;
        if self.words == Words::OpenIdConnect {
            let address = format!("{}/{}", self.address, encoded(&client.client.client_id));
            let mut shown = described::client(realm, &client.client, &address, moment);
            // The creator of a client always gets its secret.
            if moment.issued_at.is_none() && !self.may_read_secret(caller, &client.client).await? {
                shown.retain(|name, _| !name.starts_with("client_secret"));
            }
            return Ok(shown.into());
        }
        let by = Actor::registrant(&self.asked.realm.realm.id);
        let covers = self.oidc.core.has_all_permissions_of_client(realm, &client.client, &by).await?;
        let reach = Reach { covers, is_management: false };
        let mut shown = representation::client(realm, &client.client, &by, reach);
        shown.shift_remove("access");
        shown.insert("defaultRoles".to_owned(), json!([]));
        shown.extend(moment.token.map(|token| ("registrationAccessToken".to_owned(), json!(token))));
        Ok(body::ordered(&shown.into(), "ClientRepresentation", &mut |_, _| {}))
    }

    fn told(&self, kind: &str, client: &Client) {
        self.oidc.core.events.emit(&Event {
            kind: kind.to_owned(),
            realm_id: self.asked.realm.realm.id.clone(),
            client_id: Some(client.client_id.clone()),
            ip_address: Some(self.asked.ip()),
            ..Event::default()
        });
    }
}

/// A client about to be, or to be changed, as `ClientRepresentation`.
struct Given {
    client: Rest,
    /// The `client_secret` of OpenID Connect metadata, which is compared but never stored.
    secret: Option<String>,
    /// None in Keycloak's words, which name the mappers themselves.
    subject_type: Option<String>,
    /// Where the redirect URIs of a client stand whose subjects are those of a whole sector.
    sector: Option<String>,
    /// Whether the description names the client, which in OpenID Connect is the server's to do.
    is_named: bool,
    /// Whether `scope` named `openid`, which is not stored.
    openid: bool,
}

impl Given {
    /// Leaves out what is the server's to set, and gives or takes the mapper for subjects of its own.
    /// `mappers` are those that it has.
    fn prepare(&mut self, mappers: &[ProtocolMapper]) {
        for name in ["id", "registrationAccessToken", "access", "defaultRoles"] {
            self.client.shift_remove(name);
        }
        let changed = match self.subject_type.as_deref() {
            Some("pairwise") => described::pairwise_mappers(mappers, self.sector.as_deref()),
            Some(_) => described::public_mappers(mappers),
            None => None,
        };
        if let Some(mappers) = changed {
            self.client.insert("protocolMappers".to_owned(), json!(mappers));
        }
    }
}

fn encoded(id: &str) -> String {
    percent_encoding::utf8_percent_encode(id, percent_encoding::NON_ALPHANUMERIC)
        .to_string()
        .replace("%2D", "-")
        .replace("%2E", ".")
        .replace("%5F", "_")
}

fn refused(sentence: &str) -> Error {
    Error::Described(StatusCode::BAD_REQUEST, "invalid_client_metadata", sentence.to_owned())
}

/// What is wrong with a description (RFC 7591 section 3.2.2).
fn invalid(error: CoreError) -> Error {
    match error {
        CoreError::Invalid { field, rule } if field == "redirectUris" => {
            Error::Described(StatusCode::BAD_REQUEST, "invalid_redirect_uri", rule)
        }
        CoreError::Invalid { rule, .. } => refused(&rule),
        CoreError::Conflict { .. } => refused("Client Identifier in use"),
        other => other.into(),
    }
}
