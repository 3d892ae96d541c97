//! Reads Keycloak's representation classes with `javap`, and marks what `shapes.txt` lacks.
//!
//! A field has the name that `@JsonProperty` gives it or its accessor. Properties that exist only as methods are not seen.

use std::{collections::BTreeMap, iter, path::Path, process::Command};

use anyhow::Result;

use super::{
    artifacts::files,
    inventory::{Inventory, Item},
    shapes::{self, Shapes},
};
use crate::command::output;

const PACKAGE: &str = "org.keycloak.representations.";

/// Classes by their qualified name, with slashes.
type Classes<'a> = BTreeMap<&'a str, Class<'a>>;

#[derive(Default)]
struct Class<'a> {
    parent: &'a str,
    /// The instance fields that the class itself declares.
    fields: Vec<Field<'a>>,
    /// The constants of an enum.
    constants: Vec<&'a str>,
}

struct Field<'a> {
    name: &'a str,
    java_type: String,
}

/// Reads an unpacked `keycloak-core`.
pub(super) fn read(folder: &Path) -> Result<Inventory> {
    let files =
        files(&folder.join(PACKAGE.replace('.', "/")), |name| name.rsplit('.').next() == Some("class"))?;
    // The constant pool has arbitrary strings, which javap would print in the locale's encoding.
    let encoding = ["-J-Dfile.encoding=UTF-8", "-J-Dstdout.encoding=UTF-8"];
    let listing = output(Command::new("javap").args(encoding).args(["-p", "-v"]).args(files))?;
    Ok(inventory(&parse(&listing), &shapes::read()?))
}

/// Parses the output of `javap -p -v`.
fn parse(listing: &str) -> Classes<'_> {
    listing.split("\nClassfile ").filter_map(parse_class).collect()
}

fn parse_class(listing: &str) -> Option<(&str, Class<'_>)> {
    let header = |key| listing.lines().find_map(|line| line.strip_prefix(key)?.split("// ").nth(1));
    let mut class = Class { parent: header("  super_class:")?, ..Class::default() };
    let body: Vec<_> = listing.lines().skip_while(|line| *line != "{").skip(1).map(str::trim).collect();
    // A member is a declaration and its attributes, up to an empty line.
    let members = body.split(|line| line.is_empty());
    let renames: Vec<_> =
        members.clone().filter_map(|member| Some((*member.first()?, json_property(member)?))).collect();
    for member in members {
        let declaration = member.first().filter(|line| !line.contains('('));
        let Some((before, name)) = declaration.and_then(|line| line.strip_suffix(';')?.rsplit_once(' '))
        else {
            continue;
        };
        let flags = member.iter().find(|line| line.starts_with("flags:")).unwrap_or(&"");
        if flags.contains("ACC_ENUM") {
            class.constants.push(name);
        } else if !["ACC_STATIC", "ACC_SYNTHETIC", "ACC_TRANSIENT"].iter().any(|flag| flags.contains(flag)) {
            let rename = renames.iter().find(|rename| is_field_or_accessor(rename.0, name));
            let name = rename.map_or(name, |rename| rename.1);
            class.fields.push(Field { name, java_type: simple_type(before) });
        }
    }
    Some((header("  this_class:")?, class))
}

/// Returns the name in a member's `@JsonProperty`. Those of its parameters are left out.
fn json_property<'a>(member: &[&'a str]) -> Option<&'a str> {
    let own = member.iter().take_while(|line| **line != "RuntimeVisibleParameterAnnotations:");
    own.skip_while(|line| !line.ends_with(".JsonProperty("))
        .take_while(|line| **line != ")")
        .find_map(|line| line.strip_prefix("value=\"")?.strip_suffix('"'))
}

fn is_field_or_accessor(declaration: &str, field: &str) -> bool {
    let name =
        declaration.split(['(', ';']).next().and_then(|head| head.rsplit(' ').next()).unwrap_or_default();
    let mut properties = ["", "get", "is", "set"].into_iter().filter_map(|prefix| name.strip_prefix(prefix));
    properties.any(|property| property.eq_ignore_ascii_case(field))
}

/// Removes modifiers and packages: `private java.util.List<java.lang.String>` becomes `List<String>`.
fn simple_type(declared: &str) -> String {
    let parts = declared.split_inclusive([' ', '<']);
    let parts =
        parts.filter(|part| !["public ", "protected ", "private ", "final ", "volatile "].contains(part));
    parts.filter_map(|part| part.rsplit('.').next()).collect()
}

/// Lists the classes that hold data. Like `shapes.txt`, it gives each its inherited fields too.
fn inventory(classes: &Classes, shapes: &Shapes) -> Inventory {
    let mut items = Inventory::new();
    for (path, class) in classes {
        let name = path.replace('/', ".").replace(PACKAGE, "");
        if !class.constants.is_empty() {
            items.extend(
                class
                    .constants
                    .iter()
                    .map(|constant| (format!("{name}.{constant}"), Item::of_type("enum constant"))),
            );
            continue;
        }
        let shape = shapes::name_of(&name).and_then(|name| shapes.get(name));
        let class_remark = shape.is_none().then_some("class not in shapes.txt");
        let ancestry = iter::successors(Some(class), |class| classes.get(class.parent));
        for field in ancestry.flat_map(|class| &class.fields) {
            let remark = shape
                .map_or(class_remark, |known| (!known.contains(field.name)).then_some("not in shapes.txt"));
            items.entry(name.clone()).or_insert(Item { remark: class_remark, ..Item::default() });
            items
                .entry(format!("{name}.{}", field.name))
                .or_insert(Item { remark, ..Item::of_type(&field.java_type) });
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::{super::inventory::compare, *};

    const LISTING: &str = r#"Classfile Base.class
  this_class: #8                          // org/keycloak/representations/Base
  super_class: #2                         // java/lang/Object
{
  public static final java.lang.String ID;
    flags: (0x0019) ACC_PUBLIC, ACC_STATIC, ACC_FINAL

  protected java.lang.String id;
    flags: (0x0004) ACC_PROTECTED
    RuntimeVisibleAnnotations:
      0: #12(#13=s#14)
        com.fasterxml.jackson.annotation.JsonProperty(
          value="_id"
        )

  private long scheduledAt;
    flags: (0x0002) ACC_PRIVATE

  public long getScheduledAt();
    flags: (0x0001) ACC_PUBLIC
    RuntimeVisibleAnnotations:
      0: #12(#13=s#15)
        com.fasterxml.jackson.annotation.JsonProperty(
          value="scheduled-at"
        )
}
Classfile Role$Inner.class
  this_class: #8                          // org/keycloak/representations/idm/Role$Inner
  super_class: #2                         // org/keycloak/representations/Base
{
  private final java.util.Map<java.lang.String, java.util.List<java.lang.String>> attributes;
    flags: (0x0012) ACC_PRIVATE, ACC_FINAL

  final org.keycloak.representations.idm.Role this$0;
    flags: (0x1010) ACC_FINAL, ACC_SYNTHETIC
}
Classfile Logic.class
  this_class: #1                          // org/keycloak/representations/idm/Logic
  super_class: #2                         // java/lang/Enum
{
  public static final org.keycloak.representations.idm.Logic POSITIVE;
    flags: (0x4019) ACC_PUBLIC, ACC_STATIC, ACC_FINAL, ACC_ENUM

  static {};
    flags: (0x0008) ACC_STATIC
}
Classfile Deserializer.class
  this_class: #1                          // org/keycloak/representations/idm/Deserializer
  super_class: #2                         // java/lang/Object
{
}
"#;

    #[test]
    fn representations_have_json_names_inherited_fields_and_a_mark_if_shapes_lacks_them() {
        let items =
            inventory(&parse(LISTING), &shapes::parse("# Base _id:t\nInner scheduled-at:l\n  _id:t\n"));

        assert_eq!(
            compare(&Inventory::new(), &items),
            [
                "+ Base  [class not in shapes.txt]",
                "+ Base._id: String  [class not in shapes.txt]",
                "+ Base.scheduled-at: long  [class not in shapes.txt]",
                "+ idm.Logic.POSITIVE: enum constant",
                "+ idm.Role$Inner",
                "+ idm.Role$Inner._id: String",
                "+ idm.Role$Inner.attributes: Map<String, List<String>>  [not in shapes.txt]",
                "+ idm.Role$Inner.scheduled-at: long",
            ]
        );
    }
}
