//! The desired state of a realm: the parts that a file mentions, in the form that an import migrates them to.
//!
//! An import also adds defaults and built-in objects. Those must not overwrite an existing realm, so a value counts only
//! if the file has the field or a migration has changed it.

use std::collections::HashMap;

use keyraft_core::transfer::{import::complete, realm_data::Representation};
use keyraft_model::component::USER_PROFILE_PROVIDER;
use serde_json::{Map, Value, json};

use super::{
    components::PROFILE_DOCUMENT,
    schema::{self, REALM},
};

/// Returns the elements of an array; none for any other value.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the fields of an object; none for any other value.
pub(super) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the strings of an array.
pub(super) fn strings(value: &Value) -> Vec<&str> {
    list(value).iter().filter_map(Value::as_str).collect()
}

/// Returns a string field, or an empty string.
pub(super) fn text<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}

/// Finds the first object that has the given value in a field.
pub(super) fn find<'a>(objects: &'a [Value], key: &str, name: &str) -> Option<&'a Value> {
    objects.iter().find(|object| object[key] == name)
}

/// Keeps the fields of an object whose names pass a test.
pub(super) fn retain(object: Option<&mut Value>, mut keep: impl FnMut(&str) -> bool) {
    if let Some(fields) = object.and_then(Value::as_object_mut) {
        fields.retain(|name, _| keep(name));
    }
}

/// Returns a copy of an object without the named fields.
pub(super) fn without(object: &Value, names: &[&str]) -> Value {
    let kept = fields(object).filter(|(name, _)| !names.contains(&name.as_str()));
    kept.map(|(name, value)| (name.clone(), value.clone())).collect::<Map<_, _>>().into()
}

/// One realm of a file.
pub(super) struct Desired {
    /// The file without masked secrets and unknown fields.
    file: Value,
    /// The file after migration and completion.
    full: Value,
    /// The same without migration, and without users.
    unmigrated: Value,
    /// The completion of an empty file.
    stock: Value,
    /// The parts of the file that were dropped.
    pub(super) warnings: Vec<String>,
}

impl Desired {
    pub(super) fn of(file: Representation) -> anyhow::Result<Self> {
        let mut file = Value::Object(file);
        move_user_profile(&mut file);
        let unknown = schema::conform(&mut file, REALM).into_iter();
        let mut warnings: Vec<_> =
            unknown.map(|path| format!("{path} is skipped: the admin API has no such field")).collect();
        let masks = schema::remove_masks(&mut file);
        if masks > 0 {
            warnings.push(format!(
                "{masks} masked secrets are skipped: stored secrets stay, and a new client gets a random one"
            ));
        }
        let mut full = completed(&file)?;
        let users = full.get_mut("users").and_then(Value::as_array_mut).into_iter().flatten();
        users.filter_map(Value::as_object_mut).for_each(complete::user);
        let unmigrated = without(&file, &["users", "keycloakVersion"]);
        let stock = completed(&json!({ "realm": file["realm"] }))?;
        Ok(Self { unmigrated: completed(&unmigrated)?, file, full, stock, warnings })
    }

    pub(super) fn name(&self) -> &str {
        text(&self.file, "realm")
    }

    pub(super) fn realm(&self) -> Node<'_> {
        Node { file: &self.file, full: &self.full, unmigrated: &self.unmigrated, stock: &self.stock }
    }
}

fn completed(file: &Value) -> anyhow::Result<Value> {
    let mut realm = file.as_object().cloned().unwrap_or_default();
    complete::realm(&mut realm)?;
    let mut realm = Value::Object(realm);
    schema::conform(&mut realm, REALM);
    Ok(realm)
}

/// Turns the top-level `userProfile` of keycloak-config-cli into the component that exports have.
fn move_user_profile(file: &mut Value) {
    let Some(profile) = file.as_object_mut().and_then(|file| file.shift_remove("userProfile")) else {
        return;
    };
    if profile.is_object() && (file["components"].is_object() || file["components"].is_null()) {
        let config = json!({ PROFILE_DOCUMENT: [profile.to_string()] });
        file["components"][USER_PROFILE_PROVIDER] =
            json!([{ "providerId": "declarative-user-profile", "config": config }]);
    }
}

/// The same JSON path in each form of a realm. A form that lacks the path has `null`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node<'a> {
    pub(super) file: &'a Value,
    pub(super) full: &'a Value,
    pub(super) unmigrated: &'a Value,
    pub(super) stock: &'a Value,
}

impl<'a> Node<'a> {
    pub(super) fn at(self, name: &str) -> Self {
        let Self { file, full, unmigrated, stock } = self;
        Self { file: &file[name], full: &full[name], unmigrated: &unmigrated[name], stock: &stock[name] }
    }

    /// Whether the file has this path.
    pub(super) fn is_mentioned(self) -> bool {
        !self.file.is_null()
    }

    /// Returns a string field of the migrated object.
    pub(super) fn text(self, name: &str) -> &'a str {
        text(self.full, name)
    }

    /// Returns the objects of this list that the file has, or that a migration derived from other parts of the file.
    pub(super) fn objects(self, key: &str) -> Vec<Self> {
        let index = |objects: &'a Value| -> HashMap<&str, &'a Value> {
            list(objects).iter().map(|object| (text(object, key), object)).collect()
        };
        let (in_file, in_unmigrated, in_stock) =
            (index(self.file), index(self.unmigrated), index(self.stock));
        let node = |full: &'a Value| {
            let name = text(full, key);
            let (file, stock) = (in_file.get(name).copied(), in_stock.get(name).copied());
            Some(Self {
                file: file.or(stock.is_none().then_some(full))?,
                full,
                unmigrated: in_unmigrated.get(name).copied().unwrap_or(full),
                stock: stock.unwrap_or(&Value::Null),
            })
        };
        list(self.full).iter().filter_map(node).collect()
    }

    /// Returns the fields that the file sets, other than `except`.
    pub(super) fn wanted(self, except: &[&str]) -> Value {
        let mut wanted = Map::new();
        for (name, value) in fields(self.full).filter(|(name, _)| !except.contains(&name.as_str())) {
            let field = self.at(name);
            if field.is_mentioned() || value != field.unmigrated {
                wanted
                    .insert(name.clone(), if value.is_object() { field.wanted(&[]) } else { value.clone() });
            }
        }
        wanted.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn desired(file: &Value) -> Desired {
        Desired::of(file.as_object().cloned().expect("an object")).expect("a valid file")
    }

    #[test]
    fn defaults_and_built_in_objects_are_not_desired() {
        let file = json!({
            "realm": "r", "accessCodeLifespanUserAction": 9, "attributes": { "a": "b" },
            "clients": [{ "clientId": "app", "attributes": { "c": "d" } }],
        });
        let desired = desired(&file);

        assert_eq!(desired.realm().wanted(&["clients"]), without(&file, &["clients"]));
        let clients = desired.realm().at("clients").objects("clientId");
        let clients: Vec<Value> = clients.iter().map(|client| client.wanted(&[])).collect();
        assert_eq!(clients, list(&file["clients"]));
        assert!(desired.realm().at("clientScopes").objects("name").is_empty());
    }
}
