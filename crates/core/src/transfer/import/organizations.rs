//! Imports organizations, which list their members.

use keyraft_model::{Group, IdentityProvider, Organization};
use serde_json::Value;

use super::{
    groups,
    members::Members,
    names::Names,
    shape::{assign_id, coerce_to_lists, entity, invalid_at, members, take_list, text},
};
use crate::{Error, transfer::realm_data::Representation};

/// Takes the organizations out of a representation, collects their members, and links their identity providers.
pub(super) fn build(
    representation: &mut Representation,
    all_members: &mut Members,
    all_groups: &mut Vec<Group>,
    names: &mut Names,
) -> Result<Vec<Organization>, Error> {
    let values = take_list(representation, "organizations", "$")?;
    let mut organizations: Vec<Organization> = Vec::with_capacity(values.len());
    for (place, value) in values.into_iter().enumerate() {
        let path = format!("$.organizations[{place}]");
        let mut one = members(value, &path)?;
        let of_users = take_list(&mut one, "members", &path)?;
        let linked_providers = take_list(&mut one, "identityProviders", &path)?;
        let top = take_list(&mut one, "groups", &path)?;
        let name = text(&one, "name", &path)?.to_owned();
        one.entry("alias").or_insert_with(|| name.clone().into());
        one.entry("enabled").or_insert(Value::Bool(true));
        assign_id(&mut one);
        coerce_to_lists(&mut one, "attributes");
        let mut organization: Organization = entity(one, &path)?;
        organization.domains.sort_by(|a, b| a.name.cmp(&b.name));
        let is_same = |other: &Organization| other.name == name || other.alias == organization.alias;
        if organizations.iter().any(is_same) {
            return Err(invalid_at(&path, &format!("the organization {name:?} stands here twice")));
        }
        let own = groups::tree(top, &format!("{path}.groups"), Some(&organization.id), names)?;
        all_members
            .add_organization(organization.id.clone(), own.iter().map(|group| group.id.clone()).collect());
        for member in of_users.iter().filter_map(Value::as_object) {
            all_members.add(place, member, &mut names.findings);
        }
        for alias in linked_providers.iter().filter_map(|idp| idp["alias"].as_str()) {
            if !link(representation, alias, &organization) {
                names.findings.dropped.push(format!("{path}.identityProviders: {alias:?}"));
            }
        }
        all_groups.extend(own);
        organizations.push(organization);
    }
    Ok(organizations)
}

/// Links an identity provider of the representation to an organization. Returns whether the provider exists.
fn link(representation: &mut Representation, alias: &str, organization: &Organization) -> bool {
    let mut is_found = false;
    IdentityProvider::list_in(representation).edit(|idp| {
        if !is_found && idp.alias == alias {
            idp.organization_id = Some(organization.id.clone());
            is_found = true;
        }
    });
    is_found
}
