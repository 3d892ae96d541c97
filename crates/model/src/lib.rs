//! Defines realms, clients, users and sessions as data with their own rules, without I/O.
//!
//! Field names are Keycloak's, because administrators, exports and migration scripts use them: each entity serializes
//! as the corresponding part of a Keycloak representation. Unknown fields are kept in `extra`, so that an export
//! returns what was imported. This crate does not use a clock, a database or the network, and uses randomness only for
//! ids and hash seeds.

pub mod action_id;
pub mod admin_event;
pub mod authorization;
pub mod branding;
pub mod claim_path;
pub mod client;
pub mod client_attribute;
pub mod client_policy;
pub mod client_scope;
pub mod client_url;
pub mod clock;
pub mod component;
pub mod consent;
pub mod credential;
pub mod credential_type;
pub mod digits;
mod erased_arc;
mod error_subject;
pub mod event;
mod event_error;
mod event_settings;
mod event_type;
pub mod federated_identity;
pub mod filter;
pub mod flow;
pub mod group;
mod hook_kind;
pub mod id;
mod identity_provider;
pub mod initial_access;
mod json_fields;
mod json_list;
pub mod levels;
pub mod locale;
mod localization;
mod migrated_lockout;
pub mod name_forms;
mod names;
pub mod number_format;
pub mod organization;
mod page_error;
mod provider;
pub mod realm;
pub mod realm_attribute;
mod refusal_reason;
pub mod required_action;
pub mod role;
pub mod saml_attribute;
mod scim_token;
pub mod scope_attribute;
pub mod script;
pub mod secrets;
pub mod setting;
pub mod spelling;
pub mod text;
mod typed_email;
pub mod user;
pub mod user_attribute;
mod webauthn_policy;
pub mod workflow;

pub use admin_event::{OperationType, ResourceType};
pub use client::{Client, ProtocolMapper};
pub use client_policy::{ClientPolicy, ClientProfile};
pub use client_scope::ClientScope;
pub use clock::{DurationMs, UnixMs};
pub use component::Component;
pub use consent::Consent;
pub use credential::{Credential, CredentialSummary};
pub use erased_arc::ErasedArc;
pub use error_subject::{Conflict, EntityKind};
pub use event::{AdminEvent, AuthDetails, Event};
pub use event_error::EventError;
pub use event_settings::EventSettings;
pub use event_type::{EventType, RecordedEventType};
pub use federated_identity::FederatedIdentity;
pub use flow::{AuthenticatorConfig, Execution, Flow, Requirement};
pub use group::Group;
pub use hook_kind::HookKind;
pub use id::{
    AuthzScopeId, ClientUuid, ComponentId, CredentialId, FlowId, GroupId, InvitationId, OrganizationId,
    PolicyId, RealmId, ResourceId, RoleId, ScopeId, TicketId, UserId,
};
pub use identity_provider::{
    IdentityProvider, IdentityProviderMapper, ProviderEntries, organizations as organization_links,
};
pub use initial_access::InitialAccess;
pub use json_list::{JsonList, ListKey, Listed};
pub use migrated_lockout::MigratedLockout;
pub use organization::{Domain, Invitation, Membership, Organization};
pub use page_error::PageError;
pub use provider::{ProviderDescriptor, Support};
pub use realm::Realm;
pub use refusal_reason::RefusalReason;
pub use required_action::RequiredAction;
pub use role::Role;
pub use scim_token::ScimToken;
pub use secrets::Secrets;
pub use setting::{HasSettings, Setting};
pub use user::User;
pub use webauthn_policy::{WebAuthnPolicy, WebAuthnPolicyKind};

/// A JSON object, such as a representation or an entity's unknown fields.
pub type JsonObject = serde_json::Map<String, serde_json::Value>;

/// The hasher for maps of ids and names. It is fast, because each token needs several lookups, and randomly seeded
/// against hash flooding.
pub type Hashing = foldhash::fast::RandomState;

/// A Keycloak `attributes` or `config` map with one string per key.
pub type Attributes = indexmap::IndexMap<String, String, Hashing>;

/// A Keycloak `attributes` or component `config` map with several strings per key.
pub type MultiAttributes = indexmap::IndexMap<String, Vec<String>, Hashing>;
