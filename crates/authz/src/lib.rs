//! Holds and evaluates the policies of a resource server, without I/O.
//!
//! A [`PolicySet`] is an immutable, indexed copy of everything that a resource server has. A [`PolicySetEdit`] validates changes
//! to it. [`evaluate`] decides on it for a [`Requester`], within a budget. The UMA grant, the admin API's evaluator and
//! fine-grained admin permissions all use that one function.

mod edit;
pub mod evaluation;
pub mod pattern;
mod policy_set;
mod requester;

pub use edit::{EditError, PolicySetChanges, PolicySetEdit};
pub use evaluation::evaluate;
pub use policy_set::PolicySet;
pub use requester::{RealmNames, Requester};
