//! Lists the classes with which Keycloak migrates a stored or imported realm to a release.

use std::path::Path;

use anyhow::Result;

use super::{
    artifacts::{file_name, files},
    inventory::{Inventory, Item},
};

/// Reads an unpacked `keycloak-model-storage-private`.
pub(super) fn read(folder: &Path) -> Result<Inventory> {
    let classes = files(&folder.join("org/keycloak/migration/migrators"), is_migrator)?;
    Ok(classes.iter().map(|class| (file_name(&class.with_extension("")), Item::default())).collect())
}

fn is_migrator(file: &str) -> bool {
    file.starts_with("MigrateTo") && !file.contains('$')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn helpers_and_inner_classes_are_not_migrators() {
        assert!(is_migrator("MigrateTo26_7_0.class"));
        assert!(!is_migrator("MigrateTo26_7_0$1.class") && !is_migrator("RealmMigration.class"));
    }
}
