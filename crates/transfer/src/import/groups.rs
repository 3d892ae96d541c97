//! Imports the group tree.

use keyraft_core::Error;
use keyraft_model::{Group, GroupId, OrganizationId};
use keyraft_realm::representation::group::{DERIVED, GroupRepresentation};
use serde_json::Value;

use super::{
    names::Names,
    roles::role_mappings,
    shape::{coerce_to_lists, id_or_random, invalid_at, members, parse, read, required, take_list},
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
    let mut groups = Vec::<Group>::new();
    let root = organization_id.map(|id| (GroupId::from(id.as_str()), String::new()));
    let mut open = numbered(top, path, root.as_ref(), 0);
    open.reverse();
    while let Some((value, path, parent, depth)) = open.pop() {
        if depth > MAX_DEPTH {
            return Err(invalid_at(&path, "groups are nested too deep"));
        }
        let mut fields = members(value, &path)?;
        let children = take_list(&mut fields, "subGroups", &path)?;
        let declared_path = fields.get("path").and_then(Value::as_str).map(str::to_owned);
        coerce_to_lists(&mut fields, "attributes");
        let representation = read::<GroupRepresentation, Group>(fields, DERIVED, &path)?;
        let (parent_id, parent_path) = parent.unzip();
        let group = Group {
            roles: role_mappings(representation.role_lists(), names, &path)?,
            id: id_or_random(representation.id),
            name: required(representation.name.as_deref(), "name", &path)?.to_owned(),
            description: representation.description,
            parent: parent_id,
            attributes: representation.attributes.unwrap_or_default().into_entries(),
            ..parse(representation.extra, &path)?
        };
        let place = format!("{}/{}", parent_path.unwrap_or_default(), group.name);
        // If a file escapes the slashes in a group's name, its members do so too.
        let known_as = declared_path
            .filter(|declared_path| declared_path.replace("~/", "/") == place)
            .unwrap_or_else(|| place.clone());
        if organization_id.is_none()
            && let Some(other) = names.groups.insert(known_as.clone(), group.id.clone())
        {
            // `a/b` has the path of `b` below `a`.
            let is_twin = |one: &Group| one.parent == group.parent && one.name == group.name;
            if groups.iter().any(is_twin) || groups.iter().all(|one| one.id != other) {
                return Err(invalid_at(&path, &format!("the group {place:?} is duplicated")));
            }
            names.ambiguous_groups.insert(known_as);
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
