//! The SCIM client: the requests that provision an application (RFC 7644 section 3), without I/O.

mod response;

use http::{Method, Request, header};
use keyraft_core::{
    RealmView,
    provisioning::{
        ProvisioningAnswer, ProvisioningCall, ProvisioningDocument, ProvisioningProtocol, ProvisioningSubject,
    },
};
use keyraft_model::{GroupId, User};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::{MEDIA_TYPE, mapping::ScimMapping, urn};

/// Everything but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// SCIM 2.0 as the protocol of provisioning.
#[derive(Clone, Copy, Debug)]
pub struct ScimClient;

impl ProvisioningProtocol for ScimClient {
    fn user(&self, realm: &RealmView, user: &User) -> ProvisioningDocument {
        let mut body = ScimMapping::of_users(realm).without_custom_schemas().render_user(user);
        // These have a meaning only in the system that provisioned the realm.
        body.retain(|name, _| !matches!(name.as_str(), "roles" | "entitlements" | "emails"));
        if let Some(Value::Object(enterprise)) = body.get_mut(urn::ENTERPRISE_USER) {
            enterprise.retain(|name, _| name != "manager");
        }
        // Prevents impersonation: applications link accounts by address, and SCIM cannot call one unverified. Further
        // addresses are neither unique nor bound to an organization's domains.
        let is_trusted = user.email_verified || !(realm.verify_email || user.has_unproven_email());
        if let Some(email) = user.email.as_ref().filter(|_| is_trusted) {
            body.insert("emails".to_owned(), json!([{"value": email, "type": "work", "primary": true}]));
        }
        body.insert("externalId".to_owned(), user.id.as_str().into());
        let name = body.get("userName").and_then(Value::as_str).unwrap_or(&user.username).to_owned();
        ProvisioningDocument { name, body: body.into() }
    }

    fn group(&self, id: &GroupId, name: &str) -> ProvisioningDocument {
        ProvisioningDocument {
            name: name.to_owned(),
            body: json!({"schemas": [urn::GROUP], "displayName": name, "externalId": id}),
        }
    }

    fn request(
        &self,
        base_url: &str,
        subject: &ProvisioningSubject,
        call: ProvisioningCall<'_>,
    ) -> http::Result<Request<Vec<u8>>> {
        let is_user = matches!(subject, ProvisioningSubject::User(_));
        // A response with all members of a large group would exceed the size limit.
        let (endpoint, name, excluded) = if is_user {
            ("Users", "userName", "")
        } else {
            ("Groups", "displayName", "excludedAttributes=members")
        };
        let with_excluded = |start: String, separator: &str| {
            if is_user { start } else { [&start, separator, excluded].concat() }
        };
        let path = |id: &str| format!("/{}", utf8_percent_encode(id, RESERVED));
        let patch = |id: &str, operation: Value| {
            let body = json!({"schemas": [urn::PATCH], "Operations": [operation]});
            (Method::PATCH, with_excluded(path(id), "?"), Some(body))
        };
        let (method, rest, body) = match call {
            ProvisioningCall::Find(value) => {
                let query = format!("?filter={}", utf8_percent_encode(&equals(name, value), RESERVED));
                (Method::GET, with_excluded(query, "&"), None)
            }
            ProvisioningCall::Create(document) => (Method::POST, String::new(), Some(document.body.clone())),
            ProvisioningCall::Update(id, document) if is_user => {
                (Method::PUT, path(id), Some(replacement(id, document)))
            }
            ProvisioningCall::Update(id, document) => {
                patch(id, json!({"op": "replace", "path": name, "value": document.name}))
            }
            ProvisioningCall::Remove(id) if is_user => {
                patch(id, json!({"op": "replace", "path": "active", "value": false}))
            }
            ProvisioningCall::Remove(id) => (Method::DELETE, path(id), None),
            ProvisioningCall::AddMember(id, user) => {
                patch(id, json!({"op": "add", "path": "members", "value": [{"value": user}]}))
            }
            ProvisioningCall::RemoveMember(id, user) => {
                patch(id, json!({"op": "remove", "path": format!("members[{}]", equals("value", user))}))
            }
        };
        let request = Request::builder()
            .method(method)
            .uri(format!("{}/{endpoint}{rest}", base_url.trim_end_matches('/')))
            .header(header::ACCEPT, format!("{MEDIA_TYPE}, application/json"));
        match body {
            Some(body) => {
                request.header(header::CONTENT_TYPE, MEDIA_TYPE).body(body.to_string().into_bytes())
            }
            None => request.body(Vec::new()),
        }
    }

    fn answer(
        &self,
        subject: &ProvisioningSubject,
        call: ProvisioningCall<'_>,
        status: u16,
        body: &[u8],
    ) -> Result<ProvisioningAnswer, String> {
        response::read(subject, call, status, body)
    }
}

/// Returns a filter. The value is a JSON string, which prevents filter injection through a name.
fn equals(attribute: &str, value: &str) -> String {
    format!("{attribute} eq {}", Value::from(value))
}

/// Returns the body of a user's `PUT`. A server may keep what is omitted (RFC 7644 section 3.5.1), so a missing name
/// or email address is cleared explicitly.
fn replacement(id: &str, document: &ProvisioningDocument) -> Value {
    let mut body = document.body.clone();
    body["id"] = id.into();
    for part in ["givenName", "familyName"] {
        body["name"][part] = document.body["name"][part].clone();
    }
    if body["emails"].is_null() {
        body["emails"] = json!([]);
    }
    body
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_request_keeps_names_and_ids_inside_their_place() {
        let user = ProvisioningSubject::User("u".into());
        let group = ProvisioningSubject::Group("g".into());
        for (subject, call, expected) in [
            (
                &user,
                ProvisioningCall::Find("a\" or b&c"),
                "Users?filter=userName%20eq%20%22a%5C%22%20or%20b%26c%22",
            ),
            (&group, ProvisioningCall::Remove("../Users/1?x"), "Groups/..%2FUsers%2F1%3Fx"),
            (&group, ProvisioningCall::AddMember("1", "2"), "Groups/1?excludedAttributes=members"),
        ] {
            let request = ScimClient.request("https://app.example/v2/", subject, call).unwrap();

            assert_eq!(request.uri().to_string(), format!("https://app.example/v2/{expected}"));
        }
    }
}
