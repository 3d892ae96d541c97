//! Request bodies, read by [`keyraft_realm::representation::json`] against the class that an operation takes.

mod schema;

pub(crate) use keyraft_realm::representation::json::{
    ClassObject, JsonFault, lenient_object, list, object, ordered,
};
pub(crate) use schema::{schema, schemas};

/// Returns the string field `name`.
pub(crate) fn text<'a>(object: &'a ClassObject, name: &str) -> Option<&'a str> {
    object.get(name)?.as_str()
}
