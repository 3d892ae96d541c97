//! Imports the group tree.

use keyraft_core::Error;
use keyraft_model::{Group, GroupId, OrganizationId};
use keyraft_realm::representation::group::DERIVED;
use serde_json::Value;

use super::{
    names::Names,
    roles::take_role_mappings,
    shape::{assign_id, coerce_to_lists, entity, invalid_at, members, take_list, text},
};
use crate::realm_data::Representation;

/// Deeper trees are rejected, because readers of the tree would truncate them.
const MAX_DEPTH: usize = 60;

/// Takes the groups out of a representation, parents before their children.
pub(super) fn build(representation: &mut Representation, names: &mut Names) -> Result<Vec<Group>, Error> {
    tree(take_list(representation, "groups", "$")?, "$.groups", None, names)
}

/// Reads the groups of an organization, or of the realm. Only the realm's are known by their paths.
pub(super) fn tree(
    top: Vec<Value>,
    path: &str,
    organization_id: Option<&OrganizationId>,
    names: &mut Names,
) -> Result<Vec<Group>, Error> {
    let mut groups = Vec::new();
    let root = organization_id.map(|id| (GroupId::from(id.as_str()), String::new()));
    let mut open = numbered(top, path, root.as_ref(), 0);
    open.reverse();
    while let Some((value, path, parent, depth)) = open.pop() {
        if depth > MAX_DEPTH {
            return Err(invalid_at(&path, "groups are nested too deep"));
        }
        let mut representation = members(value, &path)?;
        let children = take_list(&mut representation, "subGroups", &path)?;
        let roles = take_role_mappings(&mut representation, names, &path)?;
        let name = text(&representation, "name", &path)?.to_owned();
        let declared_path = representation.get("path").and_then(Value::as_str).map(str::to_owned);
        assign_id(&mut representation);
        coerce_to_lists(&mut representation, "attributes");
        representation.retain(|name, _| !DERIVED.contains(&name.as_str()));
        let mut group: Group = entity(representation, &path)?;
        group.roles = roles;
        let place = match &parent {
            Some((id, place)) => {
                group.parent = Some(GroupId::clone(id));
                format!("{place}/{name}")
            }
            None => format!("/{name}"),
        };
        // If a file escapes the slashes in a group's name, its members do so too.
        let known_as = declared_path
            .filter(|declared_path| declared_path.replace("~/", "/") == place)
            .unwrap_or_else(|| place.clone());
        if organization_id.is_none() && names.groups.insert(known_as, group.id.clone()).is_some() {
            return Err(invalid_at(&path, &format!("the group {place:?} is duplicated")));
        }
        let below = (group.id.clone(), place);
        open.extend(
            numbered(children, &format!("{path}.subGroups"), Some(&below), depth + 1).into_iter().rev(),
        );
        groups.push(group);
    }
    Ok(groups)
}

/// A group that waits to be read: its JSON and JSON path, its parent's id and path, and its depth.
type PendingGroup = (Value, String, Option<(GroupId, String)>, usize);

fn numbered(
    items: Vec<Value>,
    path: &str,
    parent: Option<&(GroupId, String)>,
    depth: usize,
) -> Vec<PendingGroup> {
    let open = |(place, item)| (item, format!("{path}[{place}]"), parent.cloned(), depth);
    items.into_iter().enumerate().map(open).collect()
}
