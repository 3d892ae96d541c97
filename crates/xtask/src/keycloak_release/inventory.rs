//! Compares the named items of two releases.

use std::collections::BTreeMap;

/// The items of one kind in a release, by name.
pub(super) type Inventory = BTreeMap<String, Item>;

/// A class, field, feature, schema change, migrator or provider factory.
#[derive(Default)]
pub(super) struct Item {
    /// The type of a field, feature or column; otherwise empty.
    pub(super) type_name: String,
    /// A note that is shown if the item is added or changed.
    pub(super) remark: Option<&'static str>,
}

impl Item {
    pub(super) fn of_type(type_name: &str) -> Self {
        Self { type_name: type_name.to_owned(), remark: None }
    }
}

/// Returns a line for each added, changed and removed item, in that order.
pub(super) fn compare(old: &Inventory, new: &Inventory) -> Vec<String> {
    let mut added = Vec::new();
    let mut changed = Vec::new();
    for (name, item) in new {
        let remark = item.remark.map_or_default(|remark| format!("  [{remark}]"));
        match old.get(name) {
            None => added.push(format!("+ {}{remark}", shown(name, item))),
            Some(before) if before.type_name != item.type_name => {
                changed.push(format!("~ {} -> {}{remark}", shown(name, before), item.type_name));
            }
            Some(_) => {}
        }
    }
    let removed = old.iter().filter(|(name, _)| !new.contains_key(*name));
    added
        .into_iter()
        .chain(changed)
        .chain(removed.map(|(name, item)| format!("- {}", shown(name, item))))
        .collect()
}

fn shown(name: &str, item: &Item) -> String {
    if item.type_name.is_empty() { name.to_owned() } else { format!("{name}: {}", item.type_name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inventory(items: &[(&str, &str)]) -> Inventory {
        let item = |type_name| Item { remark: Some("note"), ..Item::of_type(type_name) };
        items.iter().map(|&(name, type_name)| (name.to_owned(), item(type_name))).collect()
    }

    #[test]
    fn comparison_lists_added_changed_and_removed_items() {
        let old = inventory(&[("a", "int"), ("b", "int"), ("same", "int")]);
        let new = inventory(&[("b", "long"), ("c", ""), ("same", "int")]);

        assert_eq!(compare(&old, &new), ["+ c  [note]", "~ b: int -> long  [note]", "- a: int"]);
        assert!(compare(&new, &new).is_empty());
    }
}
