//! Imports organizations, which list their members.

use std::collections::HashSet;

use keyraft_core::Error;
use keyraft_model::{Group, IdentityProvider, JsonList, ListKey, Organization};
use serde_json::{Value, json};

use super::{
    groups,
    members::Members,
    names::Names,
    shape::{assign_id, coerce_to_lists, entity, invalid_at, members, take_list, text},
};
use crate::realm_data::Representation;

/// Takes the organizations out of a representation, collects their members, and links their identity providers.
pub(super) fn build(
    representation: &mut Representation,
    all_members: &mut Members,
    all_groups: &mut Vec<Group>,
    names: &mut Names,
) -> Result<Vec<Organization>, Error> {
    let values = take_list(representation, "organizations", "$")?;
    let mut organizations: Vec<Organization> = Vec::with_capacity(values.len());
    let listed = representation.get(IdentityProvider::LIST).filter(|_| !values.is_empty());
    let mut providers = JsonList::<IdentityProvider>::from(listed.cloned().unwrap_or_default());
    let mut seen_names = HashSet::new();
    let mut seen_aliases = HashSet::new();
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
        if !seen_names.insert(name.clone()) || !seen_aliases.insert(organization.alias.clone()) {
            return Err(invalid_at(&path, &format!("the organization {name:?} is duplicated")));
        }
        let own = groups::tree(top, &format!("{path}.groups"), Some(&organization.id), names)?;
        all_members
            .add_organization(organization.id.clone(), own.iter().map(|group| group.id.clone()).collect());
        for member in of_users.iter().filter_map(Value::as_object) {
            all_members.add(place, member, &mut names.findings);
        }
        for alias in linked_providers.iter().filter_map(|idp| idp["alias"].as_str()) {
            if !providers
                .edit_first(ListKey::Alias, alias, |idp| idp.organization_id = Some(organization.id.clone()))
            {
                names.findings.dropped.push(format!("{path}.identityProviders: {alias:?}"));
            }
        }
        all_groups.extend(own);
        organizations.push(organization);
    }
    if !providers.is_absent() {
        representation.insert(IdentityProvider::LIST.to_owned(), json!(providers));
    }
    Ok(organizations)
}
