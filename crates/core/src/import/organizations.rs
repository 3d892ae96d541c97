//! Organizations, whose members are named in them.

use std::collections::HashMap;

use keyraft_model::{Group, Membership, Organization};
use serde_json::Value;

use super::{
    groups,
    names::Names,
    shape::{entity, give_id, lists_in, members, take_list, text, wrong},
};
use crate::{
    Error,
    image::{Representation, UserImage},
};

/// Takes the organizations out of a representation, and makes its users their members and its identity providers theirs.
pub(super) fn build(
    given: &mut Representation,
    users: &mut [UserImage],
    all_groups: &mut Vec<Group>,
    names: &mut Names,
) -> Result<Vec<Organization>, Error> {
    let values = take_list(given, "organizations", "$")?;
    if values.is_empty() {
        return Ok(Vec::new());
    }
    let places: HashMap<String, usize> =
        users.iter().enumerate().map(|(place, image)| (image.user.username.clone(), place)).collect();
    let mut organizations: Vec<Organization> = Vec::with_capacity(values.len());
    for (place, value) in values.into_iter().enumerate() {
        let path = format!("$.organizations[{place}]");
        let mut one = members(value, &path)?;
        let of_users = take_list(&mut one, "members", &path)?;
        let of_brokers = take_list(&mut one, "identityProviders", &path)?;
        let top = take_list(&mut one, "groups", &path)?;
        let name = text(&one, "name", &path)?.to_owned();
        one.entry("alias").or_insert_with(|| name.clone().into());
        one.entry("enabled").or_insert(Value::Bool(true));
        give_id(&mut one);
        lists_in(&mut one, "attributes");
        let mut organization: Organization = entity(one, &path)?;
        organization.domains.sort_by(|a, b| a.name.cmp(&b.name));
        let is_same = |other: &Organization| other.name == name || other.alias == organization.alias;
        if organizations.iter().any(is_same) {
            return Err(wrong(&path, &format!("the organization {name:?} stands here twice")));
        }
        let own = groups::tree(top, &format!("{path}.groups"), Some(&organization.id), names)?;
        for member in &of_users {
            let username = member["username"].as_str().unwrap_or_default();
            let managed = member["membershipType"].as_str() == Some("MANAGED");
            match places.get(&username.to_lowercase()).and_then(|place| users.get_mut(*place)) {
                Some(image) => {
                    image.user.organizations.push(Membership { id: organization.id.clone(), managed });
                    join(image, member, &own, &path, names);
                }
                None => names.findings.dropped.push(format!("{path}.members: the user {username:?}")),
            }
        }
        for alias in of_brokers.iter().filter_map(|broker| broker["alias"].as_str()) {
            if !link(given, alias, &organization) {
                names.findings.dropped.push(format!("{path}.identityProviders: {alias:?}"));
            }
        }
        all_groups.extend(own);
        organizations.push(organization);
    }
    Ok(organizations)
}

/// Puts a member into the groups that he names by their ids, as far as they are the organization's own.
fn join(image: &mut UserImage, member: &Value, own: &[Group], path: &str, names: &mut Names) {
    for id in member["groups"].as_array().into_iter().flatten() {
        match own.iter().find(|group| *id == group.id.as_str()) {
            Some(group) => image.groups.push(group.id.clone()),
            None => names.findings.dropped.push(format!("{path}.members: the group {id}")),
        }
    }
}

/// Has an identity provider of the representation name its organization. Says whether it is there.
fn link(given: &mut Representation, alias: &str, organization: &Organization) -> bool {
    let brokers = given.get_mut("identityProviders").and_then(Value::as_array_mut);
    let found = brokers.into_iter().flatten().find(|broker| broker["alias"] == alias);
    let Some(Value::Object(broker)) = found else { return false };
    broker.insert("organizationId".into(), organization.id.as_str().into());
    true
}
