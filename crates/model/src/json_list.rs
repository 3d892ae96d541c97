//! Typed access to a list of entities that is stored as JSON inside a realm.
//!
//! The JSON stays the stored form, so that an export returns what an import brought, and so that a malformed entry
//! cannot make its realm unreadable. A field of the wrong type reads as absent, and is kept until it is changed.

use std::marker::PhantomData;

use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{Attributes, JsonObject};

/// A mutable view of the list in one field of a JSON object.
#[derive(Debug)]
pub struct JsonList<'a, T> {
    fields: &'a mut JsonObject,
    name: &'static str,
    entity: PhantomData<T>,
}

impl<'a, T: Serialize + DeserializeOwned> JsonList<'a, T> {
    pub(crate) fn new(fields: &'a mut JsonObject, name: &'static str) -> Self {
        Self { fields, name, entity: PhantomData }
    }

    /// Appends an entity.
    pub fn push(&mut self, entity: &T) {
        let entry = Value::Object(to_fields(entity));
        match self.entries() {
            Some(entries) => entries.push(entry),
            None => drop(self.fields.insert(self.name.to_owned(), vec![entry].into())),
        }
    }

    /// Removes the entities that match.
    pub fn remove(&mut self, matches: impl Fn(&T) -> bool) {
        if let Some(entries) = self.entries() {
            entries.retain(|entry| !parse(entry).is_some_and(|entity| matches(&entity)));
        }
    }

    /// Replaces the first entity that matches, and returns whether there was one.
    pub fn replace(&mut self, matches: impl Fn(&T) -> bool, entity: &T) -> bool {
        let mut entries = self.entries().into_iter().flatten();
        let Some(entry) = entries.find(|entry| parse(entry).is_some_and(|entity| matches(&entity))) else {
            return false;
        };
        *entry = to_fields(entity).into();
        true
    }

    /// Calls `change` for each entity, and stores only the fields that it changed. Returns whether there were any.
    pub fn edit(&mut self, mut change: impl FnMut(&mut T)) -> bool {
        let mut is_changed = false;
        for entry in self.entries().into_iter().flatten() {
            let (Some(mut entity), Some(stored)) = (parse::<T>(entry), entry.as_object_mut()) else {
                continue;
            };
            let before = to_fields(&entity);
            change(&mut entity);
            let after = to_fields(&entity);
            is_changed |= before != after;
            stored.retain(|name, _| after.contains_key(name) || !before.contains_key(name));
            stored.extend(after.into_iter().filter(|(name, value)| before.get(name) != Some(value)));
        }
        is_changed
    }

    fn entries(&mut self) -> Option<&mut Vec<Value>> {
        self.fields.get_mut(self.name)?.as_array_mut()
    }
}

/// The elements of the list in a field; none if the field is not a list.
pub(crate) fn entries<'a>(fields: &'a JsonObject, name: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    fields.get(name).and_then(Value::as_array).into_iter().flatten()
}

/// The strings of the list in a field.
pub(crate) fn strings<'a>(fields: &'a JsonObject, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    entries(fields, name).filter_map(Value::as_str)
}

/// The scalar entries of a JSON object as strings; `None` for any other value. Format 1 stored imported booleans and numbers
/// as they were.
pub(crate) fn string_map(value: &Value) -> Option<Attributes> {
    let entries = value.as_object()?.iter();
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    };
    Some(entries.filter_map(|(name, value)| Some((name.clone(), text(value)?))).collect())
}

/// The entity of an entry; `None` if the entry is not an object.
pub(crate) fn parse<T: DeserializeOwned>(entry: &Value) -> Option<T> {
    T::deserialize(entry).ok()
}

pub(crate) fn to_fields(entity: &impl Serialize) -> JsonObject {
    match serde_json::to_value(entity) {
        Ok(Value::Object(fields)) => fields,
        _ => JsonObject::new(),
    }
}

/// Deserializes a field, using its default for a value of the wrong type.
pub(crate) fn lenient<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(deserializer)?).unwrap_or_default())
}

/// Deserializes a map, skipping the entries that are not strings.
pub(crate) fn lenient_map<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Attributes>, D::Error> {
    Ok(string_map(&Value::deserialize(deserializer)?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn string_map_keeps_booleans_and_numbers() {
        let map = string_map(&json!({"a": "x", "b": true, "c": 1, "d": null})).expect("an object");

        assert_eq!(json!(map), json!({"a": "x", "b": "true", "c": "1"}));
    }
}
