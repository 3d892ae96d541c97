//! The headers that tell an application who the user is.
//!
//! Every header is always sent, even if empty, so that the proxy overwrites a caller's own. Values are percent-encoded
//! UTF-8, so that no name can add a header, a list item or a level of a group's path.

use http::{HeaderMap, HeaderName, HeaderValue};
use keyraft_core::{Core, Error, RealmView};
use keyraft_realm::authz;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use crate::local_client::ActiveSession;

/// The names of the headers.
const NAMES: [&str; 7] = [
    "remote-user-id",
    "remote-user",
    "remote-email",
    "remote-email-verified",
    "remote-name",
    "remote-groups",
    "remote-roles",
];

/// The maximum size of all values together, in bytes. A shortened list could hide a group that an application denies.
const MAX_SIZE: usize = 16 * 1024;

/// The characters to escape in the full name.
const IN_TEXT: &AsciiSet = &CONTROLS.add(b'%');

/// The characters to escape in an identifier. HTTP drops the spaces around a value.
const IN_IDENTIFIER: &AsciiSet = &IN_TEXT.add(b' ').add(b',');

/// The characters to escape in the name of a group.
const IN_GROUP: &AsciiSet = &IN_IDENTIFIER.add(b'/');

/// The characters to escape in the name of a role and its client.
const IN_ROLE: &AsciiSet = &IN_IDENTIFIER.add(b':');

/// Returns the headers for a session's user; `None` if they are too large.
pub(super) async fn headers(
    core: &Core,
    realm: &RealmView,
    active: &ActiveSession,
) -> Result<Option<HeaderMap>, Error> {
    let roles = list(roles(core, realm, active).await?);
    let user = &active.user.user;
    let groups = active.user.groups.iter().map(|id| {
        let line = realm.groups.with_ancestors(id);
        line.iter().rev().fold(String::new(), |path, group| path + "/" + &encoded(&group.name, IN_GROUP))
    });
    let groups = list(groups.filter(|path| !path.is_empty()).collect());
    let values = [
        encoded(user.id.as_str(), IN_IDENTIFIER),
        encoded(&user.username, IN_IDENTIFIER),
        encoded(user.email.as_deref().unwrap_or_default(), IN_IDENTIFIER),
        (user.email.is_some() && user.email_verified).to_string(),
        encoded(user.full_name().unwrap_or_default().trim(), IN_TEXT),
        groups,
        roles,
    ];
    if values.iter().map(String::len).sum::<usize>() > MAX_SIZE {
        return Ok(None);
    }
    let mut headers = HeaderMap::with_capacity(2 * NAMES.len());
    for (name, value) in NAMES.into_iter().zip(values) {
        let value = HeaderValue::try_from(value).map_err(|error| Error::Internal(error.to_string()))?;
        headers.insert(HeaderName::from_static(name), value);
    }
    Ok(Some(headers))
}

/// Returns the empty headers for a request that passes without a user; `None` if it brings an identity of its own,
/// which some proxies would keep.
pub(super) fn anonymous(request: &HeaderMap) -> Option<HeaderMap> {
    let has_identity = is_imitated(request) || NAMES.into_iter().any(|name| request.contains_key(name));
    let empty = NAMES.into_iter().map(|name| (HeaderName::from_static(name), HeaderValue::from_static("")));
    (!has_identity).then(|| empty.collect())
}

/// Returns the user's roles that are in the client's scope: realm roles by name, and client roles as `clientId:name`.
async fn roles(core: &Core, realm: &RealmView, active: &ActiveSession) -> Result<Vec<String>, Error> {
    let scopes: Vec<_> = realm.scopes_of(&active.client.client.default_client_scopes).collect();
    let scopes: Vec<_> =
        scopes.into_iter().filter(|scope| authz::may_have_scope(realm, &active.user, scope)).collect();
    let granted = authz::granted_roles(realm, &active.client, &active.user, &scopes);
    let owners = core.role_owners(realm, &granted).await?;
    let second_factor = active.user.evidence().second_factor;
    let withheld = core.withheld_clients(realm, &active.user, second_factor, &owners, &[]).await?;
    let mut names = Vec::new();
    for role in granted {
        let name = encoded(&role.name, IN_ROLE);
        let Some(owner) = &role.client else {
            names.push(name);
            continue;
        };
        if let Some(owner) = owners.find(owner).filter(|owner| !withheld.contains(&owner.client_id)) {
            names.push(format!("{}:{name}", encoded(&owner.client_id, IN_ROLE)));
        }
    }
    Ok(names)
}

/// Whether a request has a header such as `Remote_User`. Proxies pass it on, and CGI, PHP and WSGI read it as
/// `Remote-User`.
pub(super) fn is_imitated(headers: &HeaderMap) -> bool {
    let odd = headers.keys().map(HeaderName::as_str).filter(|name| name.contains(['_', '.']));
    odd.map(|name| name.replace(['_', '.'], "-")).any(|name| NAMES.contains(&name.as_str()))
}

fn encoded(text: &str, escaped: &'static AsciiSet) -> String {
    utf8_percent_encode(text, escaped).to_string()
}

fn list(mut items: Vec<String>) -> String {
    items.sort_unstable();
    items.join(",")
}
