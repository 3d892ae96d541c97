//! Describes the types of SAML mapper, for forms.

use keyraft_oidc::mappers::catalog::MapperType;

use crate::admin::{pages::saml::NAME_ID_FORMATS, prelude::*};

/// The type that adds an audience.
pub(super) const AUDIENCE: &str = "saml-audience-mapper";

const USER_ATTRIBUTE: &str = "saml-user-attribute-mapper";
const USER_PROPERTY: &str = "saml-user-property-mapper";
const GROUPS: &str = "saml-group-membership-mapper";
const ROLES: &str = "saml-role-list-mapper";
const HARDCODED_ATTRIBUTE: &str = "saml-hardcode-attribute-mapper";
const HARDCODED_ROLE: &str = "saml-hardcode-role-mapper";
const ROLE_NAME: &str = "saml-role-name-mapper";
const NOTE: &str = "saml-user-session-note-mapper";
const NAME_ID: &str = "saml-user-attribute-nameid-mapper";
const ORGANIZATION_GROUPS: &str = "saml-organization-group-membership-mapper";

const fn described(id: &'static str, name: &'static str, help: &'static str) -> MapperType {
    MapperType { id, name, help }
}

/// The types that run, the most used first.
pub(super) const TYPES: &[MapperType] = &[
    described(USER_ATTRIBUTE, "User attribute", "Writes an attribute of the user, or of their groups."),
    described(USER_PROPERTY, "User property", "Writes a built-in field of the user, such as email."),
    described(GROUPS, "Group list", "Writes the user's direct groups."),
    described(ROLES, "Role list", "Writes the user's roles. Only one role list applies to a client."),
    described(NAME_ID, "User attribute as name ID", "Takes the name ID of one format from an attribute."),
    described(HARDCODED_ATTRIBUTE, "Hardcoded attribute", "Writes the same value for every user."),
    described(HARDCODED_ROLE, "Hardcoded role", "Adds a role to the role list of every user."),
    described(ROLE_NAME, "Role name", "Gives a role another name in the role list."),
    described(NOTE, "User session note", "Writes a note of the user's session."),
    described(AUDIENCE, "Audience", "Adds a client or another URI to the audiences."),
    described(
        "saml-audience-resolve-mapper",
        "Audience resolve",
        "Adds the SAML clients of the user's roles as audiences.",
    ),
    described(
        "saml-organization-membership-mapper",
        "Organization membership",
        "Writes the user's organizations.",
    ),
    described(
        ORGANIZATION_GROUPS,
        "Organization group membership",
        "Writes the user's groups in organizations.",
    ),
    described(
        "saml-authn-context-class-ref-mapper",
        "Authentication context class reference",
        "Names the level of authentication in AuthnContextClassRef.",
    ),
];

pub(super) fn find(id: &str) -> Option<&'static MapperType> {
    TYPES.iter().find(|kind| kind.id == id)
}

/// The fields of a type. In a stored mapper an unset boolean is off, whatever the default of a new one.
pub(super) fn fields(id: &str, is_stored: bool) -> Vec<Field> {
    let text = |name: &str, label: &str| Field::text(Field::key_in("config", name), label);
    let toggle = |name: &str, label: &str| Field::toggle(Field::key_in("config", name), label);
    let initially = |value: &'static str| if is_stored { "" } else { value };
    let single = || {
        toggle("single", "Single attribute")
            .hint("Writes all values into one Attribute element, as most clients expect.")
            .default(initially("true"))
    };
    let user_attribute = || text("user.attribute", "User attribute").required();
    let mut fields = match id {
        USER_ATTRIBUTE => vec![
            user_attribute(),
            toggle("aggregate.attrs", "Combine the values of the user and their groups"),
        ],
        USER_PROPERTY => {
            vec![
                text("user.attribute", "User property")
                    .hint("Such as username, email or firstName.")
                    .required(),
            ]
        }
        GROUPS => vec![toggle("full.path", "Full group path").default(initially("true")), single()],
        ROLES => vec![single()],
        HARDCODED_ATTRIBUTE => vec![text("attribute.value", "Attribute value")],
        NOTE => vec![text("note", "Name of the note").required()],
        HARDCODED_ROLE => vec![text("role", "Role").required()],
        ROLE_NAME => vec![
            text("role", "Role").hint("A realm role's name, or client-id.role-name.").required(),
            text("new.role.name", "New name").required(),
        ],
        NAME_ID => vec![
            Field::select("config/mapper.nameid.format", "Name ID format", NAME_ID_FORMATS)
                .default(initially(NAME_ID_FORMATS[0].0)),
            user_attribute()
                .hint("Choose one that users cannot edit, because the client identifies them by it."),
        ],
        AUDIENCE => vec![
            text("included.client.audience", "Client").hint("A client ID. It takes precedence."),
            text("included.custom.audience", "Another audience").hint("It must be a URI."),
        ],
        ORGANIZATION_GROUPS => vec![toggle("addGroupRoleMappings", "Add the roles of the groups")],
        _ => Vec::new(),
    };
    if [USER_ATTRIBUTE, USER_PROPERTY, GROUPS, ROLES, HARDCODED_ATTRIBUTE, NOTE].contains(&id) {
        let formats = ["Basic", "URI Reference", "Unspecified"];
        fields.extend([
            text("attribute.name", "SAML attribute name").required(),
            text("friendly.name", "Friendly name"),
            Field::select("config/attribute.nameformat", "Name format", formats).default("Basic"),
        ]);
    }
    fields
}

#[cfg(test)]
mod tests {
    use keyraft_core::realm::{settings::mappers::MAPPERS, support::Support};

    use super::*;

    #[test]
    fn exactly_the_types_that_run_are_offered() {
        let running =
            MAPPERS.iter().filter(|kind| kind.id.starts_with("saml-") && kind.support == Support::Run);
        let mut running: Vec<_> = running.map(|kind| kind.id).collect();
        let mut offered: Vec<_> = TYPES.iter().map(|kind| kind.id).collect();
        running.sort_unstable();
        offered.sort_unstable();
        assert_eq!(offered, running);
    }
}
