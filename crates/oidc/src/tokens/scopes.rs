//! Which client scopes a request is granted.

use keyraft_core::{
    ClientView, RealmView, UserRecord, authz,
    organizations::{are_asked_by, are_on},
};
use keyraft_model::{ClientScope, Organization, ScopeId};
use keyraft_wire::oauth::scope::{self, OFFLINE_ACCESS, OPENID};

use super::organizations;

/// A scope parameter names something that the client may not ask for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Invalid scopes: {0}")]
pub struct InvalidScope(pub String);

/// Room for a scope's words, which seldom need more bytes.
const USUAL_LENGTH: usize = 128;

/// The client scopes of one token, the client's default scopes first.
#[derive(Clone, Debug)]
pub struct GrantedScopes<'a> {
    openid: bool,
    scopes: Vec<&'a ClientScope>,
    /// Words that ask for certain organizations, instead of the scope's own name.
    organizations: Vec<String>,
}

impl<'a> GrantedScopes<'a> {
    /// The client's default scopes and, of its optional ones, those that `requested` names.
    ///
    /// # Errors
    ///
    /// A word that is neither `openid` nor a scope of this client. The whole parameter is quoted, as
    /// Keycloak does.
    pub fn request(
        realm: &'a RealmView,
        client: &'a ClientView,
        requested: Option<&str>,
    ) -> Result<Self, InvalidScope> {
        if let Some(requested) = requested
            && !(scope::words(requested).all(|word| is_known(realm, client, word))
                && organizations::are_known(realm, scope::words(requested)))
        {
            // Control characters have no place in what the client is told (RFC 6749 section 5.2).
            return Err(InvalidScope(
                requested.chars().filter(|character| !character.is_control()).collect(),
            ));
        }
        Ok(Self::of(realm, client, requested))
    }

    /// The same without complaint: words that name nothing (any more) are left out.
    pub fn of(realm: &'a RealmView, client: &'a ClientView, requested: Option<&str>) -> Self {
        let requested = requested.unwrap_or_default();
        let client = &client.client;
        let words: Vec<&str> = scope::words(requested).filter(|word| !word.is_empty()).collect();
        // Most requests name nothing that is optional.
        let optional = if words.is_empty() { &[][..] } else { &client.optional_client_scopes[..] };
        let optional = realm.scopes_of(optional).filter(|scope| words.iter().any(|word| names(scope, word)));
        let mut scopes: Vec<&ClientScope> =
            Vec::with_capacity(client.default_client_scopes.len() + words.len());
        for scope in realm.scopes_of(&client.default_client_scopes).chain(optional) {
            let is_off = realm.organization_scopes.contains(&scope.id) && !are_on(realm);
            // All are of one realm, which has each once.
            let is_known = scopes.iter().any(|known| std::ptr::eq(*known, scope));
            if is_openid_connect(scope) && !is_off && !is_known {
                scopes.push(scope);
            }
        }
        let organizations = certain(&scopes, requested);
        Self { openid: words.contains(&OPENID), scopes, organizations }
    }

    /// Without those that name roles of which the user has none, and without organizations that he is not in.
    #[must_use]
    pub fn permitted(mut self, realm: &RealmView, user: &UserRecord) -> Self {
        self.scopes.retain(|scope| authz::may_have_scope(realm, user, scope));
        let is_member = |word: &&String| {
            !organizations::of_user(realm, &user.user, std::slice::from_ref(*word)).is_empty()
        };
        let his = self.organizations.iter().filter(is_member).cloned().collect();
        self.at(his)
    }

    /// Whether the user is (still) in every organization that is asked for.
    pub fn organizations_hold(&self, realm: &RealmView, user: &UserRecord) -> bool {
        self.organizations.len() == self.clone().permitted(realm, user).organizations.len()
    }

    /// The organizations that tokens of these scopes speak of, by name.
    pub fn organizations<'r>(&self, realm: &'r RealmView, user: &UserRecord) -> Vec<&'r Organization> {
        let is_asked = self.scopes.iter().any(|scope| are_asked_by(scope));
        if is_asked { organizations::of_user(realm, &user.user, &self.organizations) } else { Vec::new() }
    }

    /// Narrowed to what `requested` names among the optional scopes; default scopes stay, and so does what an offline
    /// session is.
    #[must_use]
    pub fn narrowed(mut self, client: &ClientView, requested: &str) -> Self {
        let default = &client.client.default_client_scopes;
        self.openid &= scope::contains(requested, OPENID);
        self.scopes.retain(|scope| {
            default.contains(&scope.id)
                || scope.name == OFFLINE_ACCESS
                || scope::words(requested).any(|word| names(scope, word))
        });
        let has_all = self.organizations.iter().any(|word| organizations::value(word) == Some("*"));
        let mut narrowed = certain(&self.scopes, requested);
        narrowed.retain(|word| has_all || self.organizations.contains(word));
        self.at(narrowed)
    }

    /// Only the scopes that `allowed` names. Unlike [`Self::narrowed`], this removes default scopes too.
    #[must_use]
    pub fn restricted(self, allowed: &[String]) -> Self {
        let organizations: Vec<String> =
            self.organizations.iter().filter(|word| allowed.contains(word)).cloned().collect();
        let mut kept = self.at(organizations.clone());
        kept.openid &= allowed.iter().any(|word| word == OPENID);
        kept.scopes.retain(|scope| allowed.contains(&scope.name) || is_certain(scope, &organizations));
        kept
    }

    /// With these words for certain organizations instead of its own. A scope that was asked for by such words alone goes with
    /// the last of them.
    fn at(mut self, words: Vec<String>) -> Self {
        let before = std::mem::replace(&mut self.organizations, words);
        let is_left =
            |scope: &&ClientScope| !is_certain(scope, &before) || is_certain(scope, &self.organizations);
        self.scopes.retain(is_left);
        self
    }

    /// The client scopes.
    pub fn iter(&self) -> impl Iterator<Item = &'a ClientScope> {
        self.scopes.iter().copied()
    }

    /// The client scopes.
    pub fn as_slice(&self) -> &[&'a ClientScope] {
        &self.scopes
    }

    /// Their ids.
    pub fn ids(&self) -> Vec<ScopeId> {
        self.scopes.iter().map(|scope| scope.id.clone()).collect()
    }

    /// Whether an ID token is asked for.
    pub const fn is_openid(&self) -> bool {
        self.openid
    }

    /// Whether an offline session is asked for.
    pub fn is_offline(&self) -> bool {
        self.scopes.iter().any(|scope| scope.name == OFFLINE_ACCESS)
    }

    /// What `scope` in access tokens and answers says.
    pub fn visible(&self) -> String {
        self.join(ClientScope::is_in_token_scope)
    }

    /// Everything granted, hidden scopes included: `scope` of refresh tokens.
    pub fn all(&self) -> String {
        self.join(|_| true)
    }

    fn join(&self, shows: impl Fn(&ClientScope) -> bool) -> String {
        let mut words = String::with_capacity(USUAL_LENGTH);
        let shown = || self.scopes.iter().filter(|scope| shows(scope));
        let names = shown().filter(|scope| !is_certain(scope, &self.organizations));
        let names = names.map(|scope| scope.name.as_str());
        let is_shown = |word: &&String| shown().any(|scope| organizations::is_word_of(scope, word));
        let certain = self.organizations.iter().filter(is_shown).map(String::as_str);
        // A realm may have a client scope named `openid`.
        let names = names.filter(|name| !self.openid || *name != OPENID);
        for word in self.openid.then_some(OPENID).into_iter().chain(names).chain(certain) {
            if !words.is_empty() {
                words.push(' ');
            }
            words.push_str(word);
        }
        words
    }
}

fn is_known(realm: &RealmView, client: &ClientView, word: &str) -> bool {
    let client = &client.client;
    word == OPENID
        || realm
            .scopes_of(&client.default_client_scopes)
            .chain(realm.scopes_of(&client.optional_client_scopes))
            .any(|scope| is_openid_connect(scope) && names(scope, word))
}

/// Whether a word asks for a scope: by its name, or for certain organizations behind a colon.
fn names(scope: &ClientScope, word: &str) -> bool {
    word == scope.name || organizations::is_word_of(scope, word)
}

/// Whether one of the words asks for certain organizations by the name of that scope.
fn is_certain(scope: &ClientScope, words: &[String]) -> bool {
    words.iter().any(|word| organizations::is_word_of(scope, word))
}

/// The words that ask for certain organizations, each once.
fn certain(scopes: &[&ClientScope], requested: &str) -> Vec<String> {
    let mut certain: Vec<String> = Vec::new();
    let is_one =
        |word: &&str| word.contains(':') && scopes.iter().any(|scope| organizations::is_word_of(scope, word));
    for word in scope::words(requested).filter(is_one) {
        if certain.iter().all(|known| known != word) {
            certain.push(word.to_owned());
        }
    }
    certain
}

fn is_openid_connect(scope: &ClientScope) -> bool {
    scope.protocol.as_deref().is_none_or(|protocol| protocol == "openid-connect")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{alice, client, realm};

    #[test]
    fn default_scopes_come_unasked_and_optional_ones_by_name() {
        let (realm, client) = (realm(), client(vec![]));
        let granted = |requested| GrantedScopes::request(&realm, &client, requested);

        assert_eq!(granted(None).unwrap().visible(), "profile email");
        assert_eq!(granted(Some("openid")).unwrap().visible(), "openid profile email");
        assert!(granted(Some("openid offline_access")).unwrap().is_offline());
        for bad in ["", "openid nope", "phone"] {
            assert_eq!(granted(Some(bad)).unwrap_err().to_string(), format!("Invalid scopes: {bad}"));
        }
    }

    #[test]
    fn a_scope_that_names_roles_is_for_their_holders() {
        let (realm, client, mut user) = (realm(), client(vec![]), alice());
        let granted = GrantedScopes::of(&realm, &client, Some("offline_access"));
        assert!(granted.clone().permitted(&realm, &user).is_offline());

        user.roles.clear();

        assert!(!granted.permitted(&realm, &user).is_offline());
    }

    #[test]
    fn narrowing_takes_optional_scopes_only_and_gives_none() {
        let (realm, client) = (realm(), client(vec![]));
        let granted = GrantedScopes::of(&realm, &client, Some("openid offline_access"));

        let narrowed = granted.clone().narrowed(&client, "profile");

        assert_eq!(narrowed.visible(), "profile email offline_access");
        let plain = GrantedScopes::of(&realm, &client, Some("openid"));
        assert!(!plain.narrowed(&client, "openid offline_access").is_offline());
    }
}
