//! Describes the mapper types that run, for forms.
//!
//! The registry in `core` declares which types and keys run. This module adds their names, help and Keycloak's defaults.

use keyraft_core::{
    admin::mappers::{blocks_tokens, bounds, pairwise, saml},
    realm::{
        settings::{Provider, mappers::MAPPERS},
        support::Support,
    },
};
use keyraft_model::ProtocolMapper;
use serde_json::{Value, json};

use super::{Mapper, Source, compile};

/// The description of a mapper type.
#[derive(Clone, Copy, Debug)]
pub struct MapperType {
    /// Keycloak's provider id.
    pub id: &'static str,
    /// The name that the console shows.
    pub name: &'static str,
    /// A sentence on its effect.
    pub help: &'static str,
}

const fn described(id: &'static str, name: &'static str, help: &'static str) -> MapperType {
    MapperType { id, name, help }
}

/// The type that adds an audience.
pub const AUDIENCE: &str = "oidc-audience-mapper";

const ORGANIZATIONS: &str = "oidc-organization-membership-mapper";
const USER_ATTRIBUTE: &str = "oidc-usermodel-attribute-mapper";
const USER_PROPERTY: &str = "oidc-usermodel-property-mapper";

/// The types that run, the most used first.
pub const TYPES: &[MapperType] = &[
    described(USER_ATTRIBUTE, "User attribute", "Writes an attribute of the user, or of their groups."),
    described(USER_PROPERTY, "User property", "Writes a built-in field of the user, such as emailVerified."),
    described("oidc-group-membership-mapper", "Group membership", "Writes the user's direct groups."),
    described(AUDIENCE, "Audience", "Adds a client or another name to the aud claim."),
    described("oidc-usermodel-realm-role-mapper", "User realm role", "Writes the user's realm roles."),
    described("oidc-usermodel-client-role-mapper", "User client role", "Writes the user's client roles."),
    described("oidc-hardcoded-claim-mapper", "Hardcoded claim", "Writes the same value for every user."),
    described("oidc-hardcoded-role-mapper", "Hardcoded role", "Adds a role to the tokens of every user."),
    described("oidc-role-name-mapper", "Role name", "Gives a role another name in tokens."),
    described(
        "oidc-full-name-mapper",
        "User's full name",
        "Writes the first and last name as the name claim.",
    ),
    described("oidc-address-mapper", "User address", "Builds the address claim from attributes of the user."),
    described(ORGANIZATIONS, "Organization membership", "Writes the user's organizations."),
    described(
        "oidc-organization-group-membership-mapper",
        "Organization group membership",
        "Adds the user's groups to the claim of an organization membership mapper.",
    ),
    described(
        "oidc-usersessionmodel-note-mapper",
        "User session note",
        "Writes a note of the user's session.",
    ),
    described(
        "oidc-audience-resolve-mapper",
        "Audience resolve",
        "Adds each client whose roles the token has to the aud claim.",
    ),
    described("oidc-allowed-origins-mapper", "Allowed web origins", "Writes the client's web origins."),
    described(
        "oidc-acr-mapper",
        "Authentication context class reference",
        "Writes the level of authentication as the acr claim.",
    ),
    described(
        "oidc-amr-mapper",
        "Authentication method reference",
        "Writes the reference values of the steps that the user completed as the amr claim.",
    ),
    described(
        "oidc-claims-param-token-mapper",
        "Claims parameter",
        "Writes the names and email address that the claims parameter requests as essential.",
    ),
    described(
        "oidc-claims-param-value-idtoken-mapper",
        "Claims parameter with value",
        "Copies the value of one essential claim from the claims parameter into the ID token.",
    ),
    described(
        "oidc-parameterized-scope-mapper",
        "Parameterized scope parameter",
        "Writes the requested values of the parameterized scope that it belongs to.",
    ),
    described(
        "oidc-parameterized-scope-user-property-mapper",
        "Parameterized scope user property",
        "Writes an attribute of the users whom the values of its parameterized scope name.",
    ),
    described("oidc-sub-mapper", "Subject", "Writes the user's id as the sub claim."),
    described(
        pairwise::KIND,
        "Pairwise subject identifier",
        "Replaces the sub claim by a value that differs for each sector.",
    ),
    described(
        "oidc-session-state-mapper",
        "Session state",
        "Writes the session's id as session_state, for older adapters.",
    ),
    described(
        "oidc-nonce-backwards-compatible-mapper",
        "Nonce backwards compatible",
        "Writes the nonce claim into access tokens too, for older adapters.",
    ),
];

/// The keys that choose the tokens which a mapper writes to: key, label, default.
const TARGETS: [(&str, &str, bool); 6] = [
    ("access.token.claim", "Add to access token", true),
    ("id.token.claim", "Add to ID token", true),
    ("userinfo.token.claim", "Add to userinfo", true),
    ("introspection.token.claim", "Add to token introspection", true),
    ("lightweight.claim", "Add to lightweight access token", false),
    ("access.tokenResponse.claim", "Add to token response", false),
];

const ROLE_SYNTAX: &str = "Write a realm role's name, or a client ID, a dot and a client role's name.";

/// The other keys in the order of forms: key, label, type, help.
const SETTINGS: &[(&str, &str, &str, &str)] = &[
    ("user.attribute", "User attribute", "String", "The name of the attribute, such as department."),
    ("user.session.note", "Session note", "String", "The name of the note, such as AUTH_TIME."),
    (
        "usermodel.clientRoleMapping.clientId",
        "Client ID",
        "String",
        "Leave it empty for the roles of all clients.",
    ),
    ("usermodel.clientRoleMapping.rolePrefix", "Role prefix", "String", "Text in front of each role's name."),
    ("usermodel.realmRoleMapping.rolePrefix", "Role prefix", "String", "Text in front of each role's name."),
    (
        "claim.name",
        "Claim name",
        "String",
        r"A dot nests the claim, as in address.street. Write \. for a literal dot.",
    ),
    ("claim.value", "Claim value", "Text", ""),
    ("jsonType.label", "JSON type", "List", "A value that does not fit this type is left out."),
    ("multivalued", "Several values", "boolean", "Writes a list of all values instead of the first value."),
    (
        "aggregate.attrs",
        "Merge with groups",
        "boolean",
        "Combines the values of the user and of all their groups.",
    ),
    ("full.path", "Full group path", "boolean", "Writes /staff/sales instead of sales."),
    (
        "included.client.audience",
        "Client to add",
        "String",
        "The client ID of the API that accepts the token.",
    ),
    ("included.custom.audience", "Other audience", "String", "It applies only if no client is named."),
    ("role", "Qualified role name", "String", ROLE_SYNTAX),
    ("new.role.name", "New role name", "String", ROLE_SYNTAX),
    ("addOrganizationId", "Include ids", "boolean", ""),
    ("addOrganizationAttributes", "Include attributes", "boolean", ""),
    (
        "addOrganizationDomain",
        "Include the domain",
        "boolean",
        "The domain that matches the user's email address.",
    ),
    ("addGroupRoleMappings", "Include the groups' roles", "boolean", ""),
    ("user.attribute.street", "Street attribute", "String", ""),
    ("user.attribute.locality", "Locality attribute", "String", ""),
    ("user.attribute.region", "Region attribute", "String", ""),
    ("user.attribute.postal_code", "Postal code attribute", "String", ""),
    ("user.attribute.country", "Country attribute", "String", ""),
    ("user.attribute.formatted", "Formatted address attribute", "String", ""),
    (
        pairwise::SECTOR,
        "Sector identifier URI",
        "String",
        "Required if the client's redirect URIs have several hosts.",
    ),
    (
        pairwise::SALT,
        "Secret salt",
        "Password",
        "A new mapper gets a random one. Changing it changes every user's sub.",
    ),
];

/// The keys without which a mapper does not run.
const REQUIRED: [&str; 6] =
    ["user.attribute", "user.session.note", "claim.name", "claim.value", "role", "new.role.name"];

impl MapperType {
    /// Returns the description of a type that runs.
    pub fn find(id: &str) -> Option<&'static Self> {
        TYPES.iter().find(|kind| kind.id == id)
    }

    fn has_key(&self, key: &str) -> bool {
        Provider::find(MAPPERS, self.id).is_some_and(|provider| provider.key(key) == Some(Support::Run))
    }

    /// The keys that determine the value, as `ConfigPropertyRepresentation`s with the defaults of a new mapper.
    pub fn settings(&self) -> Vec<Value> {
        let property = |&(key, label, kind, help): &(&str, &str, &str, &str)| {
            let (label, help) = match (self.id, key) {
                (USER_PROPERTY, "user.attribute") => {
                    ("User property", "Such as username, email or emailVerified.")
                }
                ("oidc-usermodel-client-role-mapper", "claim.name") => {
                    (label, "A dot nests the claim, and ${client_id} stands for the role's client.")
                }
                _ => (label, help),
            };
            let default = match key {
                "jsonType.label" => Some("String"),
                "full.path" => Some("true"),
                "multivalued" if self.id != USER_ATTRIBUTE => Some("true"),
                "claim.name" if self.id == ORGANIZATIONS => Some("organization"),
                _ => key.strip_prefix("user.attribute."),
            };
            let options: &[&str] = match kind {
                "List" if self.id == ORGANIZATIONS => &["String", "JSON"],
                "List" => &["String", "long", "int", "boolean", "JSON"],
                _ => &[],
            };
            json!({
                "name": key, "label": label, "type": kind, "helpText": help,
                "defaultValue": default, "options": options, "required": REQUIRED.contains(&key),
            })
        };
        SETTINGS.iter().filter(|(key, ..)| self.has_key(key)).map(property).collect()
    }

    /// Like [`Self::settings`], for the keys that choose the tokens.
    pub fn targets(&self) -> Vec<Value> {
        let property = |&(key, label, is_on): &(&str, &str, bool)| {
            let is_on = is_on && (self.id, key) != (AUDIENCE, "id.token.claim");
            json!({"name": key, "label": label, "type": "boolean", "defaultValue": is_on})
        };
        TARGETS.iter().filter(|(key, ..)| self.has_key(key)).map(property).collect()
    }

    /// Sets the unset targets of a mapper to the values that apply. They follow other keys, and would change with them.
    pub fn pin_targets(&self, mapper: &mut ProtocolMapper) {
        let targets = compile::targets(mapper, &compile::source(mapper).unwrap_or(Source::FullName));
        for (key, is_on) in [
            ("access.token.claim", targets.access),
            ("userinfo.token.claim", targets.userinfo),
            ("introspection.token.claim", targets.introspection),
        ] {
            if self.has_key(key) && mapper.config(key).is_none() {
                mapper.config.insert(key.to_owned(), is_on.to_string());
            }
        }
    }
}

/// Explains in a sentence why a stored mapper does not have the effect that it has in Keycloak; `None` if it runs.
pub fn idle_reason(mapper: &ProtocolMapper) -> Option<String> {
    let support = Provider::find(MAPPERS, &mapper.protocol_mapper).map(|provider| provider.support);
    let reason = match support {
        None => "Keyraft has no mapper of this type".to_owned(),
        Some(Support::Harmless(reason)) => format!("Keyraft does not run this type: {reason}"),
        Some(Support::Run) if mapper.protocol == "openid-connect" => {
            if Mapper::compile(mapper).is_some() {
                return None;
            }
            if matches!(compile::source(mapper), Some(Source::RequestedValue(_) | Source::ScopeValues { .. }))
                && bounds::excess(mapper).is_none()
            {
                return Some("A request cannot choose the value of this claim.".to_owned());
            }
            bounds::excess(mapper).unwrap_or_else(|| "A required setting is empty".to_owned())
        }
        Some(Support::Run) if mapper.protocol == "saml" && mapper.protocol_mapper.starts_with("saml-") => {
            let defect = saml::defect(mapper)?;
            let effect =
                if saml::blocks_assertions(mapper) { ", so its clients get no assertions" } else { "" };
            return Some(format!("{defect}{effect}."));
        }
        Some(Support::Run | Support::Refuses) => {
            "Keyraft does not run this type for this protocol".to_owned()
        }
    };
    let effect = if blocks_tokens(mapper) { ", so the tokens that it applies to are refused" } else { "" };
    Some(format!("{reason}{effect}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_and_key_that_runs_is_described() {
        let running: Vec<_> = MAPPERS
            .iter()
            .filter(|provider| provider.support == Support::Run && provider.id.starts_with("oidc-"))
            .collect();
        assert_eq!(running.len(), TYPES.len());
        for provider in running {
            let kind = MapperType::find(provider.id).unwrap();
            let keys = provider.keys.iter().copied().flatten().count();
            assert_eq!(kind.settings().len() + kind.targets().len(), keys, "{}", provider.id);
        }
    }
}
