//! Reads Keycloak's features and their types from the bytecode of `Profile.Feature`.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::inventory::{Inventory, Item};
use crate::command::output;

/// Reads an unpacked `keycloak-common`.
pub(super) fn read(folder: &Path) -> Result<Inventory> {
    let class = folder.join("org/keycloak/common/Profile$Feature.class");
    Ok(parse(&output(Command::new("javap").args(["-p", "-c"]).arg(class))?))
}

/// Parses the static initializer, which loads a feature's type before it stores the constant.
fn parse(bytecode: &str) -> Inventory {
    let mut features = Inventory::new();
    let mut feature_type = None;
    for line in bytecode.lines().skip_while(|line| line.trim() != "static {};") {
        let Some((instruction, operand)) = line.split_once("// Field ") else { continue };
        let field = operand.split(':').next().unwrap_or_default();
        if let Some(name) = field.strip_prefix("org/keycloak/common/Profile$Feature$Type.") {
            feature_type = Some(name);
        } else if instruction.contains("putstatic")
            && let Some(name) = feature_type.take()
        {
            features.insert(field.to_owned(), Item::of_type(name));
        }
    }
    features
}

#[cfg(test)]
mod tests {
    use super::{super::inventory::compare, *};

    #[test]
    fn features_have_their_own_type_and_not_that_of_a_dependency() {
        let bytecode = "
  static {};
      11: getstatic     #409  // Field org/keycloak/common/Profile$Feature$Type.DEFAULT:Lorg/keycloak/common/Profile$Feature$Type;
      21: putstatic     #3    // Field AUTHORIZATION:Lorg/keycloak/common/Profile$Feature;
      28: ldc_w         #415  // String AUTHZEN
      35: getstatic     #418  // Field org/keycloak/common/Profile$Feature$Type.PREVIEW:Lorg/keycloak/common/Profile$Feature$Type;
      40: getstatic     #3    // Field AUTHORIZATION:Lorg/keycloak/common/Profile$Feature;
      45: putstatic     #7    // Field AUTHZEN:Lorg/keycloak/common/Profile$Feature;
      51: putstatic     #9    // Field $VALUES:[Lorg/keycloak/common/Profile$Feature;";

        assert_eq!(
            compare(&Inventory::new(), &parse(bytecode)),
            ["+ AUTHORIZATION: DEFAULT", "+ AUTHZEN: PREVIEW"]
        );
    }
}
