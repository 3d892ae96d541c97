//! Who asked, and by which name: settled once per request by the layers, read by handlers.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::response::Response;
use http::StatusCode;
use http::request::Parts;
use keyraft_model::{Realm, UnixMs};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};

/// The address of the caller: the peer, or what trusted proxies say of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientIp(pub IpAddr);

/// The names that hold in one request, shared by all that handle it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestOrigin(Arc<Names>);

impl Deref for RequestOrigin {
    type Target = Names;

    fn deref(&self) -> &Names {
        &self.0
    }
}

impl From<Names> for RequestOrigin {
    fn from(names: Names) -> Self {
        Self(Arc::new(names))
    }
}

/// Who asked, and by which names. No text ends with a slash.
#[derive(Debug, PartialEq, Eq)]
pub struct Names {
    /// Who asked.
    pub client_ip: IpAddr,
    /// Whether people reach us by https: decides cookie names and their `Secure`.
    pub https: bool,
    /// What people and the issuer use, such as `https://id.example.com`.
    pub base: String,
    /// What servers use in discovery, where it may follow the request: another than `base`.
    pub backchannel: Option<String>,
    /// Where the admin console and the admin API are named, if not at `base`.
    pub admin: Option<String>,
    /// The path of `base`, which links put before `/realms` and `/resources`: usually empty.
    pub root: String,
    /// When the request came by this node's clock: for pages. Sessions live by the log's clock.
    pub at: UnixMs,
    /// What the caller's browser calls itself ([`crate::device`]).
    pub user_agent: Option<http::HeaderValue>,
}

/// What a path segment may hold unescaped (RFC 3986 section 3.3).
const SEGMENT: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'/')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}')
    .add(b';');

/// A name as a path segment of a URL.
pub fn segment(name: &str) -> String {
    utf8_percent_encode(name, SEGMENT).collect()
}

/// A text as the value of a query's parameter: everything but letters, digits and `-._~` is escaped.
pub fn query_value(text: &str) -> String {
    utf8_percent_encode(text, VALUE).to_string()
}

/// RFC 3986 section 2.3: what never needs an escape.
const VALUE: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

impl Names {
    /// Where the admin console and the admin API are named.
    pub fn admin(&self) -> &str {
        self.admin.as_deref().unwrap_or(&self.base)
    }

    /// The base URL of a realm for people: its own `frontendUrl` before the server's.
    pub fn realm_base<'a>(&'a self, realm: &'a Realm) -> &'a str {
        realm.frontend_url().map_or(&self.base, |url| url.trim_end_matches('/'))
    }

    /// Whether the realm's `sslRequired` is content with how the request came: over https, or from where it need not.
    pub fn is_secure_enough(&self, realm: &Realm) -> bool {
        let required = |what| realm.ssl_required.eq_ignore_ascii_case(what);
        self.https || required("none") || !required("all") && is_local(self.client_ip)
    }

    /// The issuer of a realm: `{base}/realms/{realm}`.
    pub fn issuer(&self, realm: &Realm) -> String {
        [self.realm_base(realm), "/realms/", &segment(&realm.realm)].concat()
    }

    /// Where servers reach a realm: the issuer, unless back-channel names follow the request.
    pub fn backchannel_issuer(&self, realm: &Realm) -> String {
        match self.backchannel.as_deref() {
            Some(backchannel) if backchannel != self.base => {
                format!("{backchannel}/realms/{}", segment(&realm.realm))
            }
            Some(_) | None => self.issuer(realm),
        }
    }

    /// The path of a realm on this server, for cookies and relative links: `/realms/{realm}`.
    pub fn realm_path(&self, realm: &Realm) -> String {
        format!("{}/realms/{}", self.root, segment(&realm.realm))
    }
}

/// Addresses from which `external` does not ask for https: the machine itself and private networks.
fn is_local(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_loopback() || ip.is_private() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

impl<S: Send + Sync> FromRequestParts<S> for RequestOrigin {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Response> {
        settled(parts).cloned().map_err(|response| *response)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for ClientIp {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Response> {
        settled(parts).map(|origin| Self(origin.client_ip)).map_err(|response| *response)
    }
}

fn settled(parts: &Parts) -> Result<&RequestOrigin, Box<Response>> {
    parts.extensions.get::<RequestOrigin>().ok_or_else(|| {
        tracing::error!("a route is served without the layers that settle the origin");
        let mut response = Response::default();
        *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
        Box::new(response)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_realms_own_address_is_its_issuer() {
        let origin = RequestOrigin::from(Names {
            client_ip: IpAddr::from([127, 0, 0, 1]),
            https: true,
            base: "https://id.example".into(),
            backchannel: Some("http://inner:8080".into()),
            admin: None,
            root: String::new(),
            at: UnixMs(0),
            user_agent: None,
        });
        let mut realm = Realm { realm: "a b/ü".into(), ..Realm::default() };
        assert_eq!(origin.issuer(&realm), "https://id.example/realms/a%20b%2F%C3%BC");
        realm.attributes.insert("frontendUrl".into(), "https://shop.example/".into());
        assert_eq!(origin.issuer(&realm), "https://shop.example/realms/a%20b%2F%C3%BC");
        assert_eq!(origin.backchannel_issuer(&realm), "http://inner:8080/realms/a%20b%2F%C3%BC");
    }
}
