//! Reads the provider factories and SPIs that a JAR registers in `META-INF/services`.

use std::{fs, path::Path};

use anyhow::Result;

use super::{
    artifacts::{file_name, files},
    inventory::{Inventory, Item},
};

/// Reads an unpacked artifact.
pub(super) fn read(folder: &Path) -> Result<Inventory> {
    let mut factories = Inventory::new();
    for file in files(&folder.join("META-INF/services"), |name| name.starts_with("org.keycloak."))? {
        factories.extend(parse(&file_name(&file), &fs::read_to_string(&file)?));
    }
    Ok(factories)
}

/// Parses the service file of `interface`: a class per line, and comments after `#`.
fn parse(interface: &str, text: &str) -> Inventory {
    let interface = interface.rsplit('.').next().unwrap_or_default();
    let classes = text.lines().filter_map(|line| line.split('#').next()?.split_whitespace().next());
    classes.map(|class| (format!("{interface} {class}"), Item::default())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_file_is_read_without_comments() {
        let factories = parse("org.keycloak.provider.Spi", "# Licence\n\na.One # why\r\n#a.Off\n  a.Two");

        assert_eq!(factories.keys().collect::<Vec<_>>(), ["Spi a.One", "Spi a.Two"]);
    }
}
