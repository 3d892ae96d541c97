//! A SCIM server that enforces what one vendor documents. Nothing here was compared with a vendor's service.
//!
//! | Vendor | Source |
//! |---|---|
//! | AWS | IAM Identity Center SCIM implementation developer guide, and its client `awslabs/ssosync` |
//! | Databricks | The account API in `databricks-sdk`, and its Terraform provider |
//! | GitHub | The OpenAPI description of Enterprise Cloud |
//! | Grafana | "Configure SCIM provisioning" |
//! | Zoom | The SCIM2 API reference, and "Server-to-Server OAuth" |

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use axum::{
    Json, Router,
    extract::State,
    response::{IntoResponse as _, Response},
};
use http::{HeaderMap, Method, StatusCode, Uri, header};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinHandle};
use url::form_urlencoded;

const CORE_USER: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
/// `Basic` with `app:secret`.
const BASIC: &str = "Basic YXBwOnNlY3JldA==";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Vendor {
    /// Follows RFC 7644, and describes itself.
    #[default]
    Standard,
    Aws,
    Databricks,
    GitHub,
    Grafana,
    Zoom,
}

#[derive(Default)]
pub(super) struct Account {
    vendor: Vendor,
    pub(super) users: Vec<Value>,
    pub(super) groups: Vec<Value>,
    /// The attributes that `/Schemas` calls required for a user.
    pub(super) required: Vec<&'static str>,
    /// The number of further requests that are served. The others get 429.
    pub(super) quota: Option<usize>,
    /// The method and the endpoint of each request that was served, such as `POST Users`.
    pub(super) served: Vec<String>,
    /// The reason for each response with 400.
    pub(super) violations: Vec<String>,
    pub(super) throttled: usize,
}

pub(super) struct VendorServer {
    pub(super) url: String,
    account: Arc<Mutex<Account>>,
    task: JoinHandle<()>,
}

impl VendorServer {
    pub(super) async fn start(vendor: Vendor) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let account = Arc::new(Mutex::new(Account { vendor, ..Account::default() }));
        let router = Router::new().fallback(serve).with_state(Arc::clone(&account));
        let task = tokio::spawn(async move { drop(axum::serve(listener, router).await) });
        Ok(Self { url, account, task })
    }

    pub(super) fn account(&self) -> MutexGuard<'_, Account> {
        self.account.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Describes its contents, such as `ann (bob) staff=ann`, where `bob` is deactivated.
    pub(super) fn contents(&self) -> String {
        let account = self.account();
        let name = |user: &Value| text(&user["userName"]).to_owned();
        let mut users: Vec<_> = account.users.iter().collect();
        users.sort_by_key(|user| name(user));
        let groups = account.groups.iter().map(|group| {
            let members = users
                .iter()
                .filter(|user| elements(&group["members"]).iter().any(|it| it["value"] == user["id"]));
            format!(
                "{}={}",
                text(&group["displayName"]),
                members.map(|user| name(user)).collect::<Vec<_>>().join(",")
            )
        });
        let shown = users
            .iter()
            .map(|user| if user["active"] == true { name(user) } else { format!("({})", name(user)) });
        shown.chain(groups).collect::<Vec<_>>().join(" ")
    }
}

impl Drop for VendorServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or_default(Vec::as_slice)
}

fn require(is_met: bool, rule: &str) -> Result<(), String> {
    if is_met { Ok(()) } else { Err(rule.to_owned()) }
}

async fn serve(
    State(account): State<Arc<Mutex<Account>>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> Response {
    let mut account = account.lock().unwrap_or_else(PoisonError::into_inner);
    let authorization = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    if uri.path() == "/token" {
        let grant = match account.vendor {
            Vendor::Zoom => "grant_type=account_credentials&account_id=acme",
            _ => "grant_type=client_credentials",
        };
        let is_client = authorization == Some(BASIC) && body == grant;
        let token = Json(json!({"access_token": "token", "token_type": "bearer", "expires_in": 3600}));
        return if is_client { token.into_response() } else { StatusCode::UNAUTHORIZED.into_response() };
    }
    if authorization != Some("Bearer token") || !headers.contains_key(header::USER_AGENT) {
        return StatusCode::UNAUTHORIZED.into_response();
    }
    if account.quota == Some(0) {
        account.throttled += 1;
        return (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, "1")]).into_response();
    }
    account.quota = account.quota.map(|left| left - 1);
    account.answer(&method, &uri, serde_json::from_str(&body).unwrap_or_default()).unwrap_or_else(|rule| {
        account.violations.push(format!("{method} {uri}: {rule}"));
        let error = json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"], "detail": rule});
        (StatusCode::BAD_REQUEST, Json(error)).into_response()
    })
}

impl Account {
    fn answer(&mut self, method: &Method, uri: &Uri, mut body: Value) -> Result<Response, String> {
        let vendor = self.vendor;
        let (endpoint, id) = uri.path()[1..].split_once('/').unwrap_or((&uri.path()[1..], ""));
        let query: Vec<_> = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).collect();
        let parameter =
            |name: &str| query.iter().find(|(own, _)| own == name).map(|(_, value)| value.to_string());
        let takes_exclusion = vendor == Vendor::Standard
            || matches!(vendor, Vendor::GitHub | Vendor::Databricks) && method == Method::GET;
        require(
            takes_exclusion || parameter("excludedAttributes").is_none(),
            "excludedAttributes is not supported",
        )?;
        self.served.push(format!("{method} {endpoint}"));
        let (all, key) = match endpoint {
            "Users" => (&mut self.users, "userName"),
            "Groups" => (&mut self.groups, "displayName"),
            "Schemas" if vendor == Vendor::Standard => {
                let attributes: Vec<_> =
                    self.required.iter().map(|name| json!({"name": name, "required": true})).collect();
                return Ok(
                    Json(json!({"Resources": [{"id": CORE_USER, "attributes": attributes}]})).into_response()
                );
            }
            _ => return Ok(StatusCode::NOT_FOUND.into_response()),
        };
        if id.is_empty() && method == Method::GET {
            let found: Vec<_> = all
                .iter()
                .filter(|one| parameter("filter") == Some(format!("{key} eq {}", one[key])))
                .collect();
            return Ok(Json(json!({"totalResults": found.len(), "Resources": found})).into_response());
        }
        if id.is_empty() {
            if endpoint == "Users" {
                check_user(vendor, &body)?;
            } else {
                check_group(vendor, &body)?;
            }
            let address = |user: &Value| user["emails"][0]["value"].as_str().map(str::to_owned);
            // Grafana gives an existing user with that address to the new name.
            let taken = all.iter().position(|one| {
                vendor == Vendor::Grafana && address(one).is_some() && address(one) == address(&body)
            });
            body["id"] = taken.map_or_else(
                || keyraft_crypto::random::uuid().into(),
                |index| all.remove(index)["id"].take(),
            );
            all.push(body.clone());
            return Ok((StatusCode::CREATED, Json(body)).into_response());
        }
        let Some(index) = all.iter().position(|one| one["id"] == id) else {
            return Ok(StatusCode::NOT_FOUND.into_response());
        };
        let stored = &mut all[index];
        match (method.as_str(), endpoint) {
            ("GET", _) => {}
            ("PUT", "Users") => replace_user(vendor, stored, body)?,
            ("PATCH", "Users") => deactivate(vendor, stored, &body["Operations"][0])?,
            ("PATCH", _) => {
                change_group(vendor, stored, &body["Operations"][0])?;
                return Ok(match vendor {
                    // The whole group, as if it had thousands of members.
                    Vendor::GitHub => {
                        Json(json!({"id": id, "members": vec![json!({"value": id}); 8_000]})).into_response()
                    }
                    _ => StatusCode::NO_CONTENT.into_response(),
                });
            }
            ("DELETE", "Groups") => {
                all.remove(index);
                return Ok(StatusCode::NO_CONTENT.into_response());
            }
            _ => return Err("the operation is not supported".to_owned()),
        }
        Ok(Json(stored.clone()).into_response())
    }
}

fn check_user(vendor: Vendor, user: &Value) -> Result<(), String> {
    let required: &[&str] = match vendor {
        Vendor::Standard | Vendor::Zoom => &["/userName"],
        Vendor::Aws => &["/userName", "/displayName", "/name/givenName", "/name/familyName"],
        Vendor::Databricks => &["/userName", "/displayName"],
        Vendor::GitHub | Vendor::Grafana => {
            &["/userName", "/externalId", "/active", "/displayName", "/emails/0/value", "/emails/0/type"]
        }
    };
    for pointer in required {
        require(
            user.pointer(pointer).is_some_and(|value| !value.is_null()),
            &format!("{pointer} is required"),
        )?;
    }
    let address = &user["emails"][0];
    match vendor {
        Vendor::Standard => Ok(()),
        Vendor::Aws => {
            require(
                ["password", "ims", "photos", "entitlements", "groups"]
                    .iter()
                    .all(|name| user.get(name).is_none()),
                "an attribute is not supported",
            )?;
            let lists = ["emails", "addresses", "phoneNumbers", "roles"].map(|name| elements(&user[name]));
            require(
                lists.iter().all(|list| list.len() < 2 && list.iter().all(|it| it.get("display").is_none())),
                "one value without display",
            )?;
            require(address.is_null() || address["primary"] == true, "the address must be primary")
        }
        Vendor::GitHub => {
            require(
                user["schemas"] == json!([CORE_USER]) && address["primary"].is_boolean(),
                "only the core schema, and primary",
            )?;
            let name = &user["name"];
            require(
                name.is_null() || name["givenName"].is_string() && name["familyName"].is_string(),
                "a name has both parts",
            )
        }
        Vendor::Grafana => require(address["type"] == "work", "only work addresses are supported"),
        Vendor::Databricks | Vendor::Zoom => {
            require(text(&user["userName"]).contains('@'), "userName must be an address")?;
            require(
                vendor == Vendor::Zoom || address.is_null() || address["value"] == user["userName"],
                "userName and emails must match",
            )?;
            require(
                user["userType"].is_null() || ["Basic", "Licensed"].contains(&text(&user["userType"])),
                "userType is a licence",
            )
        }
    }
}

fn check_group(vendor: Vendor, group: &Value) -> Result<(), String> {
    let has_all = group["externalId"].is_string() && group["members"].is_array();
    require(
        group["displayName"].is_string() && (has_all || !matches!(vendor, Vendor::GitHub | Vendor::Grafana)),
        "an attribute is required",
    )
}

fn replace_user(vendor: Vendor, stored: &mut Value, mut body: Value) -> Result<(), String> {
    check_user(vendor, &body)?;
    for (name, value) in stored.as_object().into_iter().flatten() {
        let is_immutable =
            name == "id" || vendor == Vendor::Databricks && ["userName", "emails"].contains(&name.as_str());
        if is_immutable || vendor == Vendor::Zoom && body.get(name).is_none() {
            body[name] = value.clone();
        }
    }
    *stored = body;
    Ok(())
}

fn deactivate(vendor: Vendor, stored: &mut Value, operation: &Value) -> Result<(), String> {
    let with_path = operation["path"] == "active" && operation["value"] == false && vendor != Vendor::Zoom;
    require(with_path || operation["value"] == json!({"active": false}), "only a deactivation is expected")?;
    stored["active"] = false.into();
    Ok(())
}

fn change_group(vendor: Vendor, stored: &mut Value, operation: &Value) -> Result<(), String> {
    let mut members = elements(&stored["members"]).to_vec();
    match (text(&operation["op"]), text(&operation["path"])) {
        ("replace", "displayName") => stored["displayName"] = operation["value"].clone(),
        ("add", "members") => members.extend_from_slice(elements(&operation["value"])),
        ("remove", "members") => {
            require(
                vendor != Vendor::Databricks && operation["value"].is_array(),
                "this removal is not supported",
            )?;
            members.retain(|member| !elements(&operation["value"]).contains(member));
        }
        // GitHub ignores a path with a filter.
        ("remove", _) if vendor == Vendor::GitHub => {}
        ("remove", path) => {
            require(
                vendor != Vendor::Aws && operation.get("value").is_none(),
                "this removal is not supported",
            )?;
            members.retain(|member| path != format!("members[value eq {}]", member["value"]));
        }
        _ => return Err("the operation is not supported".to_owned()),
    }
    stored["members"] = members.into();
    Ok(())
}
