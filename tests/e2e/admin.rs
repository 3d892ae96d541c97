//! The admin API: its resources, permissions and tools, and the events, jobs and workflows of a realm.

pub(crate) mod authorization;
pub(crate) mod events;
pub(crate) mod invalid_representations;
pub(crate) mod kcadm;
pub(crate) mod new_entities;
pub(crate) mod permission_matrix;
pub(crate) mod permissions;
pub(crate) mod protections;
pub(crate) mod realm_list;
pub(crate) mod references;
pub(crate) mod regular_expressions;
pub(crate) mod rest_api;
pub(crate) mod setting_effects;
pub(crate) mod setting_names;
pub(crate) mod sign_in_totals;
pub(crate) mod tools;
pub(crate) mod undo;
pub(crate) mod user_jobs;
pub(crate) mod webhooks;
pub(crate) mod workflow_definitions;
pub(crate) mod workflow_runs;
