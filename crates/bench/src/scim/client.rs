//! Prepares a realm for SCIM, and sends the requests of a provisioning client.

use std::{cell::Cell, ops::Range, rc::Rc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use hyper::Method;
use serde_json::{Value, json};
use url::Url;

use crate::{
    http::{Http, HttpRequest, HttpResponse},
    peer::Peer,
    setup::{AdminClient, numbered_username},
    user_search,
};

/// The id and name of the group.
pub(super) const GROUP: &str = "bench-scim-staff";
/// The id and secret of the client.
const CLIENT: &str = "provisioner";
/// The lifespan of its token, which lasts for the whole run.
const TOKEN_SECONDS: u32 = 86_400;
const USERS_PER_IMPORT: u16 = 500;
/// The number of times that a request is repeated after the status 503, and the pause before each.
const MAX_RETRIES: u32 = 20;
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// One connection of the client.
pub(super) struct Client {
    http: Http,
    base: String,
    import: Url,
    authorization: String,
    /// The number of repeated requests on all connections.
    pub(super) retries: Rc<Cell<u32>>,
}

pub(super) fn external_id(number: u64) -> String {
    format!("E-{number}")
}

impl Client {
    /// Replaces the realm by one with SCIM, the client and the group, and obtains a token.
    pub(super) async fn in_new_realm(peer: &Peer, admin: (&str, &str), realm: &str) -> Result<Self> {
        let issuer = format!("{}/realms/{realm}", peer.url);
        let base = format!("{issuer}/scim/v2");
        let mut api = AdminClient::open(&peer.url, admin).await?;
        api.create_realm(realm, representation(realm, &base)).await?;
        let path = format!("realms/{realm}/users/profile");
        let mut profile = api.get(&path).await?.ok()?.json()?;
        profile["attributes"].as_array_mut().context("the user profile has no attributes")?.push(json!({
            "name": "externalId", "permissions": { "view": ["admin"], "edit": ["admin"] },
            "annotations": { "kc.scim.schema.attribute": "externalId" },
        }));
        api.put(&path, profile).await?;

        let mut http = Http::default();
        let url = Url::parse(&format!("{issuer}/protocol/openid-connect/token"))?;
        let form = [("grant_type", "client_credentials"), ("client_id", CLIENT), ("client_secret", CLIENT)];
        let tokens = http.post(&url, HttpRequest::form(&form)).await?.ok()?.json()?;
        let authorization = format!("Bearer {}", tokens["access_token"].as_str().context("no access token")?);
        let import = Url::parse(&format!("{}/admin/realms/{realm}/partialImport", peer.url))?;
        Ok(Self { http, base, import, authorization, retries: Rc::default() })
    }

    pub(super) fn with_own_connection(&self) -> Self {
        let base = self.base.clone();
        let import = self.import.clone();
        let authorization = self.authorization.clone();
        Self { http: Http::default(), base, import, authorization, retries: Rc::clone(&self.retries) }
    }

    pub(super) async fn create_user(&mut self, number: u64) -> Result<()> {
        let name = numbered_username(number);
        let (first, last) = user_search::names(usize::try_from(number)?);
        let user = json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"],
            "userName": name, "externalId": external_id(number), "active": true,
            "name": { "givenName": first, "familyName": last },
            "emails": [{ "value": format!("{name}@example.com"), "type": "work", "primary": true }],
        });
        self.send(Method::POST, "Users", Some(user)).await.map(drop)
    }

    /// Adds users by partial imports. Those with odd numbers are members of the group, so that it grows too.
    pub(super) async fn import(&mut self, numbers: Range<u64>) -> Result<()> {
        let user = |number: u64| {
            let name = numbered_username(number);
            let (first, last) = user_search::names(usize::try_from(number)?);
            let groups = if number % 2 == 1 { vec![format!("/{GROUP}")] } else { Vec::new() };
            anyhow::Ok(json!({
                "username": name, "email": format!("{name}@example.com"), "firstName": first, "lastName": last,
                "enabled": true, "attributes": { "externalId": [external_id(number)] }, "groups": groups,
            }))
        };
        for first in numbers.clone().step_by(USERS_PER_IMPORT.into()) {
            let users =
                (first..numbers.end).take(USERS_PER_IMPORT.into()).map(user).collect::<Result<Vec<_>>>()?;
            let request = HttpRequest::json(&json!({ "ifResourceExists": "FAIL", "users": users }));
            self.http.post(&self.import, request.authorized(&self.authorization)).await?.ok()?;
        }
        Ok(())
    }

    pub(super) async fn count_users(&mut self) -> Result<u64> {
        let list = self.send(Method::GET, "Users?count=1", None).await?.json()?;
        list["totalResults"].as_u64().context("the list has no total")
    }

    /// Returns the id of the only user who matches a filter.
    pub(super) async fn find(&mut self, filter: &str) -> Result<Option<String>> {
        let list = self.send(Method::GET, &format!("Users?filter={filter}"), None).await?.json()?;
        ensure!(list["Resources"][1].is_null(), "several users have {filter}");
        Ok(list["Resources"][0]["id"].as_str().map(str::to_owned))
    }

    pub(super) async fn set_member(&mut self, user: &str, is_member: bool) -> Result<()> {
        let operation = if is_member {
            json!({ "op": "add", "path": "members", "value": [{ "value": user }] })
        } else {
            json!({ "op": "remove", "path": format!("members[value eq \"{user}\"]") })
        };
        let patch = json!({ "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [operation] });
        self.send(Method::PATCH, &format!("Groups/{GROUP}"), Some(patch)).await.map(drop)
    }

    async fn send(&mut self, method: Method, path: &str, body: Option<Value>) -> Result<HttpResponse> {
        let url = Url::parse(&format!("{}/{path}", self.base))?;
        let body = body.map(|body| ("application/scim+json", body.to_string()));
        let mut retries = 0;
        loop {
            let request =
                HttpRequest { body: body.clone(), ..HttpRequest::plain() }.authorized(&self.authorization);
            let response = self.http.send(method.clone(), &url, request).await?;
            if response.status != 503 || retries == MAX_RETRIES {
                self.retries.set(self.retries.get() + retries);
                return response.ok().with_context(|| path.to_owned());
            }
            retries += 1;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

fn representation(realm: &str, audience: &str) -> Value {
    let mapper = json!({
        "name": "scim", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.custom.audience": audience, "access.token.claim": "true" },
    });
    json!({
        "realm": realm, "enabled": true, "scimApiEnabled": true,
        "accessTokenLifespan": TOKEN_SECONDS, "ssoSessionMaxLifespan": TOKEN_SECONDS,
        "groups": [{ "id": GROUP, "name": GROUP }],
        "clients": [{ "clientId": CLIENT, "secret": CLIENT, "serviceAccountsEnabled": true, "protocolMappers": [mapper] }],
        "users": [{
            "username": format!("service-account-{CLIENT}"), "enabled": true, "serviceAccountClientId": CLIENT,
            "clientRoles": { "realm-management": ["manage-users", "manage-realm"] },
        }],
    })
}
