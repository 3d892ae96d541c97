//! Protocol mappers: rules of clients and client scopes that put claims into tokens.
//!
//! A mapper is [compiled](Mapper::compile) once from its configuration and then [applied](apply) to every
//! token. It reads the [`TokenContext`] and writes [`Claims`]; it has no clock and no I/O. A value that does not
//! fit its type adds nothing. A mapper of an unknown type is not compiled; `protection` refuses the tokens that it would
//! apply to.

pub mod catalog;
mod claim_path;
mod compile;
mod convert;
pub(crate) mod organizations;
mod parameters;
mod requested;
mod roles;
pub(crate) mod subject;
mod user;

use keyraft_core::{UserRecord, admin::mappers::pairwise, realm::user_values};
use keyraft_login::flow::references;
use keyraft_wire::oidc::claims::{Claim, Claims, Object};

use crate::tokens::TokenContext;
use claim_path::{ClaimPath, Reserved};
use convert::JsonType;

/// The kind of token that is being built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A full access token.
    AccessToken,
    /// An access token with only the claims that are marked for it.
    LightweightAccessToken,
    /// An ID token.
    IdToken,
    /// The userinfo response.
    UserInfo,
    /// The introspection response.
    Introspection,
}

/// The tokens that a mapper applies to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each kind of token has its own option in the configuration"
)]
struct Targets {
    access: bool,
    lightweight: bool,
    id: bool,
    userinfo: bool,
    introspection: bool,
    /// The token response itself, outside the tokens.
    response: bool,
}

impl Targets {
    const fn has(self, target: Target) -> bool {
        match target {
            Target::AccessToken => self.access,
            Target::LightweightAccessToken => self.lightweight,
            Target::IdToken => self.id,
            Target::UserInfo => self.userinfo,
            Target::Introspection => self.introspection,
        }
    }
}

/// A compiled mapper.
#[derive(Clone, Debug)]
pub struct Mapper {
    source: Source,
    claim: ClaimPath,
    json_type: JsonType,
    multivalued: bool,
    targets: Targets,
    /// Lower values run first: roles are renamed, then added, then resolved to audiences, then written.
    priority: u8,
}

/// The source of a mapper's value.
#[derive(Clone, Debug)]
enum Source {
    Attribute { name: String, aggregate: bool },
    Property(user_values::Property),
    FullName,
    Address(user::AddressNames),
    Groups { full_path: bool },
    Organizations(organizations::Details),
    OrganizationGroups { roles: bool },
    HardcodedClaim(String),
    HardcodedRole { client_id: Option<String>, role: String },
    RoleName { from: (Option<String>, String), to: (Option<String>, String) },
    SessionNote(String),
    Audience(String),
    AudienceResolve,
    AllowedOrigins,
    Acr,
    Amr,
    RequestedProfile,
    RequestedValue(String),
    ScopeValues { mapper_id: String, attribute: Option<String> },
    Sub,
    PairwiseSub { salt: String, list: Option<String> },
    SessionState,
    Nonce,
    RealmRoles { prefix: String },
    ClientRoles { client_id: Option<String>, prefix: String },
}

pub use roles::Access;

/// Runs the mappers that take part in `target`, in their order.
pub fn apply<'a>(mappers: &'a [Mapper], context: &TokenContext<'a>, target: Target, claims: &mut Claims<'a>) {
    for mapper in mappers.iter().filter(|mapper| mapper.targets.has(target)) {
        mapper.apply(context, target, claims);
    }
    roles::adopt(claims);
}

/// Returns the fields that mappers add to the token response. Keycloak does not expand `${client_id}` there, and
/// mappers cannot overwrite standard fields.
pub fn response_fields<'a>(mappers: &'a [Mapper], context: &TokenContext<'a>) -> Object<'a> {
    const STANDARD_FIELDS: [&str; 9] = [
        "access_token",
        "expires_in",
        "refresh_expires_in",
        "refresh_token",
        "token_type",
        "id_token",
        "not-before-policy",
        "session_state",
        "scope",
    ];
    let mut beside = Object::default();
    for mapper in mappers.iter().filter(|mapper| mapper.targets.response) {
        let is_own =
            mapper.claim.segments().first().is_some_and(|name| STANDARD_FIELDS.contains(&name.as_str()));
        if let Some(claim) = mapper.own_value(context).filter(|_| !is_own) {
            beside.put_at(mapper.claim.segments().iter().map(String::as_str), claim);
        }
    }
    beside
}

impl Mapper {
    /// Whether it is configured to write to `target`.
    pub(crate) const fn writes_to(&self, target: Target) -> bool {
        self.targets.has(target)
    }

    /// Whether it adds or renames roles, which other mappers then write.
    pub(crate) const fn changes_roles(&self) -> bool {
        matches!(self.source, Source::HardcodedRole { .. } | Source::RoleName { .. })
    }

    /// The name of the user attribute that it reads.
    pub(crate) fn attribute(&self) -> Option<&str> {
        if let Source::Attribute { name, .. } = &self.source { Some(name) } else { None }
    }

    /// The name of the session note that it reads.
    pub(crate) fn session_note(&self) -> Option<&str> {
        if let Source::SessionNote(name) = &self.source { Some(name) } else { None }
    }

    /// Returns the value of a mapper that depends on neither the user nor the roles.
    fn own_value<'a>(&'a self, context: &TokenContext<'a>) -> Option<Claim<'a>> {
        match &self.source {
            Source::HardcodedClaim(text) => self.json_type.convert(text),
            Source::SessionNote(name) => self.json_type.convert(context.session_notes.get(name)?),
            _ => None,
        }
    }

    fn apply<'a>(&'a self, context: &TokenContext<'a>, target: Target, claims: &mut Claims<'a>) {
        let record: &'a UserRecord = context.user;
        match &self.source {
            Source::Attribute { name, aggregate } => {
                let values = user_values::attribute(context.realm, record, name, *aggregate);
                self.put(claims, self.values(values));
            }
            Source::Property(property) => {
                self.put(
                    claims,
                    property.read(&record.user).and_then(|value| user::property(value, self.json_type)),
                );
            }
            Source::FullName => {
                if let Some(name) = record.user.full_name() {
                    claims.other.put("name", Claim::Text(name.into()));
                }
            }
            Source::Address(names) => {
                if let Some(address) = names.read(context.realm, record) {
                    claims.other.put("address", Claim::Object(address));
                }
            }
            Source::Groups { full_path } => {
                self.put(
                    claims,
                    list(user_values::group_names(context.realm, record, *full_path).map(Claim::Text)),
                );
            }
            Source::Organizations(details) => {
                let memberships = context.scopes.organizations(context.realm, record);
                let claim = if details.as_objects {
                    organizations::described(&memberships, *details, record.user.email.as_deref())
                } else {
                    let mut aliases = memberships.iter().map(|one| Claim::Text(one.alias.as_str().into()));
                    if self.multivalued { list(aliases) } else { aliases.next() }
                };
                self.put(claims, claim);
            }
            Source::OrganizationGroups { roles } => self.put_organization_groups(claims, context, *roles),
            Source::HardcodedClaim(_) | Source::SessionNote(_) => self.put(claims, self.own_value(context)),
            Source::Audience(audience) => add_audience(claims, audience),
            Source::AudienceResolve => {
                // The token's own client is not added to the audience.
                let others =
                    context.access.clients().filter(|client| *client != context.client.client.client_id);
                others.for_each(|client| add_audience(claims, client));
            }
            Source::AllowedOrigins => {
                // The claim is an empty list if the configured origins resolve to none, and absent if none are
                // configured.
                let has_some =
                    context.client.client.web_origins.iter().any(|origin| !origin.trim().is_empty());
                claims.allowed_origins = has_some.then(|| context.web_origins());
            }
            Source::Acr => claims.acr = context.acr.map(Into::into),
            Source::Amr => claims.other.put("amr", method_references(context)),
            Source::RequestedProfile => requested::put_profile(context, target, claims),
            Source::RequestedValue(name) => self.put(claims, requested::value(context, name)),
            Source::ScopeValues { mapper_id, attribute } => {
                self.put(claims, parameters::claim(context, mapper_id, attribute.as_deref(), self.json_type));
            }
            Source::Sub => claims.sub = Some(record.user.id.as_str().into()),
            Source::PairwiseSub { salt, list } => {
                let sector = subject::sector(&context.client.client, context.base_url, list.as_deref());
                let sub = pairwise::subject(&sector, record.user.id.as_str(), salt);
                claims.sub = Some(sub.into());
            }
            Source::SessionState => {
                if let Some(sid) = context.sid {
                    claims.other.put("session_state", Claim::Text(sid.into()));
                }
            }
            Source::Nonce => claims.nonce = context.nonce.map(Into::into),
            Source::RealmRoles { prefix } => self.put_realm_roles(claims, context.access, prefix, target),
            Source::ClientRoles { client_id, prefix } => {
                self.put_client_roles(claims, context.access, client_id.as_deref(), prefix, target);
            }
            // These modify the roles before any token is written.
            Source::HardcodedRole { .. } | Source::RoleName { .. } => {}
        }
    }

    /// Returns the first value, or all values if the mapper is multivalued.
    fn values<'a>(&self, mut values: impl Iterator<Item = &'a str>) -> Option<Claim<'a>> {
        if !self.multivalued {
            return self.json_type.convert(values.next()?);
        }
        let list = self.json_type.list(values.map(Into::into));
        (!list.is_empty()).then_some(Claim::List(list))
    }

    /// Writes a value to the mapper's claim. A reserved name is written to its typed claim, or ignored if mappers may
    /// not set it.
    fn put<'a>(&'a self, claims: &mut Claims<'a>, claim: Option<Claim<'a>>) {
        let Some(claim) = claim else { return };
        match Reserved::of(self.claim.segments()) {
            None => {
                let path = self.claim.segments();
                let claim = if self.multivalued { added(claims.other.get_at(path), claim) } else { claim };
                claims.other.put_at(path.iter().map(String::as_str), claim);
            }
            Some(reserved) => reserved.put(claims, claim),
        }
    }
}

/// Appends a list to the one that another mapper wrote to the same claim.
fn added<'a>(known: Option<&Claim<'a>>, claim: Claim<'a>) -> Claim<'a> {
    match (known, claim) {
        (Some(Claim::List(known)), Claim::List(more)) => {
            let new = more.into_iter().filter(|one| !known.contains(one));
            Claim::List(known.iter().cloned().chain(new).collect())
        }
        (_, claim) => claim,
    }
}

/// Returns the `amr` claim, which may be an empty list.
fn method_references<'a>(context: &TokenContext<'a>) -> Claim<'a> {
    let values = references::current(context.realm, context.session_notes, context.now);
    Claim::List(values.into_iter().map(|value| Claim::Text(value.into())).collect())
}

/// Returns a list claim, or `None` if it is empty.
fn list<'a>(claims: impl Iterator<Item = Claim<'a>>) -> Option<Claim<'a>> {
    let list: Vec<_> = claims.collect();
    (!list.is_empty()).then_some(Claim::List(list))
}

fn add_audience<'a>(claims: &mut Claims<'a>, audience: &'a str) {
    if !claims.aud.iter().any(|known| known == audience) {
        claims.aud.push(audience.into());
    }
}

#[cfg(test)]
mod tests;
