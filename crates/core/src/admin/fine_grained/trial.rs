//! The trial evaluation of version 2: what an administrator may do with one entity, and why.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use keyraft_authz::{PolicySet, Requester, evaluation::Explanation};

use crate::{Core, Error, RealmView};

/// The result of a trial evaluation.
#[derive(Clone, Debug)]
pub struct Trial<'a> {
    /// The entity's id, or the name of its type.
    pub id: String,
    /// The entity's name, or the name of its type.
    pub name: String,
    /// The decision. Its `asked.resource` is `None` for an entity that no permission names.
    pub explanation: Explanation<'a>,
}

impl Core {
    /// Explains the decision on `resource`: an entity's id, a username, a client ID, the id of a resource, or the name
    /// of the type for all its entities. Without `scopes`, all scopes of the type are asked for. Admin roles do not count.
    ///
    /// # Errors
    /// [`Error::Invalid`] for an unknown type, entity or scope; [`Error::Unavailable`].
    pub async fn explain_admin_permission<'a>(
        &self,
        realm: &'a RealmView,
        set: &'a PolicySet,
        requester: &'a Requester,
        resource_type: Option<&str>,
        resource: &str,
        scopes: &[String],
    ) -> Result<Trial<'a>, Error> {
        todo!()
    }
}
