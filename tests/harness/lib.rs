//! The shared test harness: servers, realms, users, applications and tools.
//!
//! The harness uses only public interfaces: it configures a server through the admin REST API and checks its responses.
//! `KEYRAFT_TEST_URL` names a running server (administrator `admin`, password `admin`) to use instead of the binary;
//! realms then get unique names and are removed afterwards.

#![expect(
    clippy::disallowed_methods,
    reason = "nothing here serves requests: tests read files, clocks and addresses themselves"
)]

mod agent;
pub mod agent_access;
mod app;
mod browser;
mod certificate;
mod child;
mod ciba;
mod database;
mod dns;
mod dns_zone;
mod documents;
mod edges;
mod fault_proxy;
mod front;
pub mod hooks;
pub mod kerberos;
mod keycloak_recording;
mod keyraft;
pub mod ldap;
mod linear;
mod links;
mod mail;
mod nodes;
mod otp;
mod pgbouncer;
mod pool;
mod ports;
pub mod provider;
pub mod provisioning;
mod proxied;
mod realm;
mod realm_keys;
pub mod recorder;
mod replication;
pub mod saml;
mod saml_program;
mod scim;
mod security_key;
mod silent_mail;
mod skip;
pub mod sms;
mod tools;
mod visitor;
mod wait;
#[cfg(test)]
mod wait_tests;
mod webauthn_page;
mod webhooks;

pub use agent::{Agent, Answer, Form};
pub use app::{App, Library, Metadata, More, PendingLogin, Rp, Tokens, Unreachable, fetch};
pub use browser::{Browser, Window};
pub use certificate::Certificate;
pub use child::{Child, many_files};
pub use ciba::{CibaCall, CibaChannel};
pub use database::Database;
pub use dns::{Dns, DnsMode};
pub use dns_zone::DnsZone;
pub use documents::Documents;
pub use edges::Edges;
pub use fault_proxy::{Condition, Fault, FaultProxy, Point, SHORT_LIVED_TABLES, Upstream, uncast_columns};
pub use front::LoadBalancer;
pub use keycloak_recording::KeycloakRecording;
pub use keyraft::{InProcess, Keyraft};
pub use linear::{Observation, Op, violation};
pub use mail::{Mail, Mailbox};
pub use nodes::{Nodes, Setup, Silence};
pub use otp::{base32, code_at, code_now};
pub use pgbouncer::PgBouncer;
pub use ports::free_port;
pub use proxied::{ProxiedBrowser, Verdict};
pub use realm::{Person, Realm};
pub use replication::Replication;
pub use saml_program::SamlProgram;
pub use scim::{ScimReceiver, scim_python};
pub use security_key::{Ceremony, KeyAlgorithm, SecurityKey};
pub use silent_mail::SilentMailServer;
pub use skip::skip;
pub use tools::{
    conda_program, find_program, folder, node_modules, python_with, skip_without, skip_without_proc,
};
pub use visitor::ClusterClient;
pub use wait::{Wait, eventually, not_yet};
pub use webauthn_page::WebAuthnPage;
pub use webhooks::WebhookReceiver;
