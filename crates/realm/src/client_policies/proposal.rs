//! The `ClientRepresentation` of a create or update request, as executors read and change it.

use keyraft_model::{Client, JsonObject, client_url};
use serde_json::{Value, json};

use super::{ClientUpdater, conditions::access_type};
use crate::representation::merge;

/// A proposed client. An absent field keeps its stored value in an update.
pub(super) struct Proposal<'a> {
    pub(super) fields: &'a mut JsonObject,
    /// The client that is updated; `None` for a new one.
    pub(super) stored: Option<&'a Client>,
    pub(super) updater: &'a ClientUpdater,
}

keyraft_model::redacted_debug!(Proposal<'_>);

impl Proposal<'_> {
    pub(super) fn flag(&self, name: &str) -> Option<bool> {
        merge::flag(self.fields, name)
    }

    /// The proposed value of a flag, or else the stored one.
    pub(super) fn effective_flag(&self, name: &str, stored: fn(&Client) -> bool) -> Option<bool> {
        self.flag(name).or_else(|| self.stored.map(stored))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        merge::text(self.fields, name)
    }

    /// The values of a string field or a list field.
    pub(super) fn values(&self, name: &str) -> Vec<String> {
        merge::texts(self.fields, name)
            .unwrap_or_else(|| self.text(name).map(str::to_owned).into_iter().collect())
    }

    pub(super) fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.fields.insert(name.to_owned(), value.into());
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        self.fields.get("attributes")?.get(name)?.as_str()
    }

    pub(super) fn set_attribute(&mut self, name: &str, value: &str) {
        match self.fields.get_mut("attributes") {
            Some(Value::Object(attributes)) => drop(attributes.insert(name.to_owned(), value.into())),
            _ => self.set("attributes", json!({ name: value })),
        }
    }

    /// Sets an attribute if `auto_configure` is on, and returns whether it has that value.
    pub(super) fn ensure_attribute(&mut self, name: &str, value: &str, auto_configure: bool) -> bool {
        if auto_configure {
            self.set_attribute(name, value);
        }
        self.attribute(name) == Some(value)
    }

    pub(super) fn access_type(&self) -> &'static str {
        access_type(self.flag("publicClient") == Some(true), self.flag("bearerOnly") == Some(true))
    }

    /// The fields of the stored client, if any, with the proposed ones laid over them.
    pub(super) fn merged(&self) -> JsonObject {
        let mut merged = self.stored.map_or_default(client_url::fields_of);
        for (name, value) in self.fields.iter() {
            match (merged.get_mut(name), value) {
                (Some(Value::Object(stored)), Value::Object(proposed)) => stored.extend(proposed.clone()),
                _ => drop(merged.insert(name.clone(), value.clone())),
            }
        }
        merged
    }
}
