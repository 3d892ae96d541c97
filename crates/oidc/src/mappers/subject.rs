//! What a client knows a person by (OpenID Connect Core 1.0 section 8).

use keyraft_core::{ClientView, RealmView, mappers::pairwise};
use keyraft_model::{Client, UserId};
use keyraft_wire::oauth::redirect_uri;

use crate::tokens::GrantedScopes;

/// The sector that the client is of, for pairwise subjects; of `base_url`, the server's own, the host counts. One that its
/// redirect URIs no longer tell is a sector of the client's own: nobody else's subjects are the same.
pub(super) fn sector(client: &Client, base_url: &str, list: Option<&str>) -> String {
    let root = redirect_uri::resolve_root_url(client.root_url.as_deref(), base_url);
    pairwise::sector(list, client, &root).unwrap_or_else(|_| client.client_id.clone())
}

/// The `sub` of a user where there is no session any more: by the mappers of the client and of its default scopes.
pub(crate) fn at_client(realm: &RealmView, issuer: &str, client: &ClientView, user: &UserId) -> String {
    let scopes = GrantedScopes::of(realm, client, None);
    let of_scopes = scopes.iter().flat_map(|scope| &scope.protocol_mappers);
    let mut mappers = client.client.protocol_mappers.iter().chain(of_scopes);
    let Some(mapper) = mappers.find(|mapper| mapper.protocol_mapper == pairwise::KIND) else {
        return user.to_string();
    };
    let text = |name: &str| mapper.config.get(name).map(String::as_str).filter(|text| !text.is_empty());
    let sector = sector(&client.client, issuer, text(pairwise::SECTOR));
    pairwise::subject(&sector, user.as_str(), text(pairwise::SALT).unwrap_or_default())
}
