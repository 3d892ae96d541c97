//! Reads which of Keycloak's classes and fields Keyraft accepts, from `shapes.txt`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use anyhow::{Context as _, Result};

use crate::command::root;

const PATH: &str = "crates/realm/src/representation/json/shapes.txt";

/// The names of the fields, by the simple name of their class.
pub(super) type Shapes = BTreeMap<String, BTreeSet<String>>;

/// Reads the file of this checkout.
pub(super) fn read() -> Result<Shapes> {
    Ok(parse(&fs::read_to_string(root().join(PATH)).with_context(|| format!("cannot read {PATH}"))?))
}

/// Parses lines of a class and its `field:type` pairs. An indented line continues the class.
pub(super) fn parse(text: &str) -> Shapes {
    let mut shapes = Shapes::new();
    let mut class = "";
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        if !line.starts_with(' ') {
            class = words.next().unwrap_or_default();
        }
        let fields = words.filter_map(|word| word.split_once(':')).map(|(name, _)| name.to_owned());
        shapes.entry(class.to_owned()).or_default().extend(fields);
    }
    shapes
}

/// Returns the name under which the file would list a class. That is its simple name, unless another class has it too.
pub(super) fn name_of(class: &str) -> Option<&str> {
    match class {
        "account.ClientRepresentation" => None,
        "idm.authorization.ClientPolicyRepresentation" => Some("ClientAuthzPolicyRepresentation"),
        _ => class.rsplit(['.', '$']).next(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shapes_of_this_checkout_are_read_with_their_continuation_lines() {
        let realm = &read().unwrap()["RealmRepresentation"];

        assert!(realm.contains("id") && realm.contains("organizations"));
    }
}
