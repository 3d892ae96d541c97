//! The roles that a token carries, after mappers renamed and added some.

use std::collections::BTreeMap;

use keyraft_model::{ClientUuid, Role};
use keyraft_wire::oidc::claim_order;
use keyraft_wire::oidc::claims::{Claim, ClaimObject, ClaimText, Claims};
use serde_json::Value;

use super::{Draft, Mapper, Phase, Reserved, Rule, Target, added, claim_path::filled};

/// The roles of one token by their owner, in the order in which tokens list them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access<'a> {
    realm: Vec<ClaimText<'a>>,
    clients: Vec<(String, Vec<ClaimText<'a>>)>,
    /// The clients that the token must not name.
    withheld: Vec<String>,
}

impl<'a> Access<'a> {
    /// Resolves the roles of a token. `client_id` maps a client's UUID to its id; roles of unknown clients are omitted.
    pub fn resolve<'c>(
        granted: &[&'a Role],
        mappers: &[Mapper],
        client_id: impl Fn(&ClientUuid) -> Option<&'c str>,
    ) -> Self {
        let mut access = Self::default();
        // An administrator in `master` has roles of one client per realm: too many to search the list for each role.
        let mut indexes = BTreeMap::new();
        for role in granted {
            match &role.client {
                None => access.add(None, role.name.as_str().into()),
                Some(owner) => {
                    if let Some(owner) = client_id(owner) {
                        let place = *indexes.entry(owner).or_insert(access.clients.len());
                        if place == access.clients.len() {
                            access.clients.push((owner.to_owned(), Vec::new()));
                        }
                        add_once(&mut access.clients[place].1, role.name.as_str().into());
                    }
                }
            }
        }
        for mapper in mappers {
            mapper.rule.change_roles(&mut access);
        }
        access.sort();
        access
    }

    /// Keeps these clients out of the token's roles and audience.
    pub(crate) fn without(mut self, withheld: &[String]) -> Self {
        self.clients.retain(|(client, _)| !withheld.contains(client));
        Self { withheld: withheld.to_vec(), ..self }
    }

    pub(super) fn withholds(&self, client_id: &str) -> bool {
        self.withheld.iter().any(|withheld| withheld == client_id)
    }

    /// The clients with at least one role.
    pub(super) fn clients(&self) -> impl Iterator<Item = &str> {
        self.clients.iter().filter(|(_, roles)| !roles.is_empty()).map(|(client, _)| client.as_str())
    }

    /// Writes the roles into an object as an access token has them.
    pub(super) fn describe<'c>(&'c self, object: &mut ClaimObject<'c>) {
        let list = |roles: &'c [ClaimText<'_>]| Claim::List(prefixed(roles, "").map(Claim::Text).collect());
        if !self.realm.is_empty() {
            object.put_at(["realm_access", "roles"], list(&self.realm));
        }
        for (client, roles) in &self.clients {
            object.put_at(["resource_access", client, "roles"], list(roles));
        }
    }

    fn roles_mut(&mut self, owner: Option<&str>) -> &mut Vec<ClaimText<'a>> {
        let Some(owner) = owner else { return &mut self.realm };
        let at = self.clients.iter().position(|(client, _)| client == owner).unwrap_or_else(|| {
            self.clients.push((owner.to_owned(), Vec::new()));
            self.clients.len() - 1
        });
        &mut self.clients[at].1
    }

    fn add(&mut self, owner: Option<&str>, role: ClaimText<'a>) {
        add_once(self.roles_mut(owner), role);
    }

    fn sort(&mut self) {
        self.clients.retain(|(_, roles)| !roles.is_empty());
        claim_order::sort(&mut self.realm, |role| role);
        claim_order::sort(&mut self.clients, |(client, _)| client);
        self.clients.iter_mut().for_each(|(_, roles)| claim_order::sort(roles, |role| role));
    }
}

fn add_once<'a>(roles: &mut Vec<ClaimText<'a>>, role: ClaimText<'a>) {
    if !roles.contains(&role) {
        roles.push(role);
    }
}

/// A role as the settings name it: `client.role`, or a realm role without a dot before it.
pub(super) struct Name {
    client_id: Option<String>,
    role: String,
}

impl Name {
    pub(super) fn parse(text: &str) -> Self {
        let (client_id, role) = text.rsplit_once('.').unzip();
        Self { client_id: client_id.map(str::to_owned), role: role.unwrap_or(text).to_owned() }
    }
}

pub(super) struct Hardcoded(pub(super) Name);

impl Rule for Hardcoded {
    fn audience(&self) -> Option<&str> {
        self.0.client_id.as_deref()
    }

    fn change_roles(&self, access: &mut Access<'_>) {
        access.add(self.0.client_id.as_deref(), self.0.role.clone().into());
    }

    fn phase(&self) -> Phase {
        Phase::AddRoles
    }
}

pub(super) struct Rename {
    pub(super) from: Name,
    pub(super) to: Name,
}

impl Rule for Rename {
    fn audience(&self) -> Option<&str> {
        self.to.client_id.as_deref()
    }

    fn change_roles(&self, access: &mut Access<'_>) {
        let roles = access.roles_mut(self.from.client_id.as_deref());
        if let Some(at) = roles.iter().position(|known| *known == self.from.role) {
            roles.remove(at);
            access.add(self.to.client_id.as_deref(), self.to.role.clone().into());
        }
    }

    fn phase(&self) -> Phase {
        Phase::RenameRoles
    }
}

pub(super) struct OfRealm {
    pub(super) prefix: String,
}

impl Rule for OfRealm {
    fn write<'a>(&'a self, token: &mut Draft<'a, '_>) {
        let mapper = token.mapper;
        let roles = &token.context.access.realm;
        if !(has_access_claims(token) && mapper.put_access(token.claims, None, roles, &self.prefix)) {
            mapper.put_roles(token.claims, mapper.claim.segments().to_vec(), roles, &self.prefix);
        }
    }

    fn phase(&self) -> Phase {
        Phase::WriteRoles
    }
}

pub(super) struct OfClients {
    pub(super) only: Option<String>,
    pub(super) prefix: String,
}

impl Rule for OfClients {
    fn write<'a>(&'a self, token: &mut Draft<'a, '_>) {
        let mapper = token.mapper;
        let only = self.only.as_deref();
        let all = &token.context.access.clients;
        for (client, roles) in all.iter().filter(|(client, _)| only.is_none_or(|only| only == client)) {
            // If the mapper names one client, `${client_id}` in the prefix is not expanded.
            let prefix = if only.is_none() { filled(&self.prefix, client) } else { (&self.prefix).into() };
            if !(has_access_claims(token) && mapper.put_access(token.claims, Some(client), roles, &prefix)) {
                mapper.put_roles(token.claims, mapper.claim.for_client(client), roles, &prefix);
            }
        }
    }

    fn phase(&self) -> Phase {
        Phase::WriteRoles
    }
}

impl Mapper {
    /// Adds role names to `realm_access` or `resource_access` if this mapper writes there; `client` owns the roles.
    fn put_access<'a>(
        &'a self,
        claims: &mut Claims<'a>,
        client: Option<&'a str>,
        roles: &'a [ClaimText<'_>],
        prefix: &str,
    ) -> bool {
        let roles = prefixed(roles, prefix);
        if self.claim.is(&["realm_access", "roles"]) {
            merge(&mut claims.realm_roles, roles);
        } else if self.claim.is_client_roles() {
            let owner = self.claim.owner(client);
            match claims.client_roles.iter_mut().find(|(known, _)| *known == owner) {
                Some((_, known)) => merge(known, roles),
                None => claims.client_roles.push((owner, roles.collect())),
            }
        } else {
            return false;
        }
        true
    }

    /// Adds role names to a custom claim; several clients may write to the same one.
    fn put_roles<'a>(
        &self,
        claims: &mut Claims<'a>,
        path: Vec<String>,
        roles: &'a [ClaimText<'_>],
        prefix: &str,
    ) {
        let mut names = prefixed(roles, prefix);
        match Reserved::of(&path) {
            Some(Reserved::Aud) => {
                return merge(&mut claims.aud, names.take(if self.multivalued { usize::MAX } else { 1 }));
            }
            // Permission to name a role or a client must not allow setting the token's identity claims.
            Some(_) => return,
            None => {}
        }
        if !self.multivalued {
            if let Some(claim) = names.next().and_then(|name| self.json_type.convert_text(name)) {
                claims.other.put_at(path, claim);
            }
            return;
        }
        let names = self.json_type.list(names);
        if names.is_empty() {
            return;
        }
        let list = added(claims.other.get_at(&path), Claim::List(names));
        claims.other.put_at(path, list);
    }
}

/// Merges roles that other mappers wrote into those of the role mappers, which would otherwise replace them.
pub(super) fn adopt(claims: &mut Claims<'_>) {
    let written = |name| claims.other.get(name).and_then(|claim| serde_json::to_value(claim).ok());
    let roles = |of: &Value| {
        let names = of["roles"].as_array().into_iter().flatten().filter_map(Value::as_str);
        names.map(|name| ClaimText::from(name.to_owned())).collect::<Vec<_>>().into_iter()
    };
    if !claims.realm_roles.is_empty()
        && let Some(realm) = written("realm_access")
    {
        merge(&mut claims.realm_roles, roles(&realm));
    }
    if !claims.client_roles.is_empty()
        && let Some(Value::Object(clients)) = written("resource_access")
    {
        for (owner, of) in clients {
            match claims.client_roles.iter_mut().find(|(known, _)| *known == owner) {
                Some((_, known)) => merge(known, roles(&of)),
                None => claims.client_roles.push((owner.into(), roles(&of).collect())),
            }
        }
    }
}

/// Whether the mapper may write to the typed `realm_access` and `resource_access`.
const fn has_access_claims(token: &Draft<'_, '_>) -> bool {
    token.mapper.multivalued && !matches!(token.target, Target::IdToken | Target::UserInfo)
}

fn prefixed<'a>(roles: &'a [ClaimText<'_>], prefix: &str) -> impl Iterator<Item = ClaimText<'a>> {
    roles.iter().map(move |role| {
        if prefix.is_empty() { ClaimText::Borrowed(&**role) } else { format!("{prefix}{role}").into() }
    })
}

fn merge<'a>(known: &mut Vec<ClaimText<'a>>, roles: impl Iterator<Item = ClaimText<'a>>) {
    for role in roles {
        if !known.contains(&role) {
            known.push(role);
        }
    }
}
