//! Compares Keyraft with other OpenID providers, in one run on one machine.
//!
//! The metric is operations per CPU-second of the *server*: wall time on a shared machine is noisy, and the load
//! generator's own work must not count. The same run measures the baseline cost that an operation cannot avoid, such as
//! a signature or a password hash.

#![expect(clippy::cast_precision_loss, reason = "counts of a few seconds are far below 2^52")]

mod api_keys;
mod baseline;
mod browser;
mod cluster;
mod compare;
mod customers;
mod database;
mod forward_auth;
mod growth;
mod http;
mod import;
mod ldap_sync;
mod lineup;
mod measure;
mod migrate;
mod overload;
mod peer;
#[path = "../../../tests/harness/ports.rs"]
#[expect(unreachable_pub, reason = "the end-to-end harness exports this module's function")]
mod ports;
mod process;
mod realms;
mod relay;
mod saml;
mod scale;
mod scenario;
mod scim;
mod script_mapper;
mod server;
mod servers;
mod session_memory;
mod setup;
mod table;
mod theme;
mod throttle;
mod uma;
mod user_jobs;
mod user_search;
mod worker;

use anyhow::Result;
use clap::{Parser, Subcommand};

/// `bench --server target/dist/keyraft --peer other=http://127.0.0.1:8480/realms/bench,4712`
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    verb: Option<Benchmark>,
    #[command(flatten)]
    options: compare::Options,
}

/// The other benchmarks.
#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Measure the introspection of an API key, beside that of an access token.
    ApiKeys(api_keys::Options),
    /// Measure a cluster of three nodes.
    Cluster(cluster::Options),
    /// Measure a customer's pages with few and with many organizations.
    Customers(customers::Options),
    /// Measure admin writes, logins and refreshes with a delay to the database and between nodes, which needs `psql`.
    Distance(compare::distance::Options),
    /// Measure the check of forward authentication, beside oauth2-proxy.
    ForwardAuth(forward_auth::Options),
    /// Measure admin operations with few and with many entities.
    Growth(growth::Options),
    /// Measure the import of a large realm, then user searches in it.
    Import(import::Options),
    /// Measure a full sync of an LDAP directory, which needs `slapd` and `slapadd`.
    LdapSync(ldap_sync::Options),
    /// Measure a migration from Keycloak's database, which needs `psql`.
    Migrate(migrate::Options),
    /// Measure three nodes that are offered more logins than they can serve.
    Overload(overload::Options),
    /// Measure start, memory and the list of realms with many realms.
    Realms(realms::Options),
    /// Measure SAML single sign-on, in the realm `bench-saml`.
    Saml(saml::Options),
    /// Measure three nodes whose database holds far more sessions than their memory, which needs `psql`.
    Scale(scale::Options),
    /// Measure provisioning by SCIM, and lookups with few and with many users.
    Scim(scim::Options),
    /// Measure a token with and without a script mapper, in the realm `bench-script`.
    ScriptMapper(script_mapper::Options),
    /// Measure the login page with the built-in look and with Keycloak's themes, in the realm `bench-theme`.
    Theme(theme::Options),
    /// Measure the UMA grant with few and with many resources, in the realm `bench-uma`.
    Uma(uma::Options),
    /// Measure an import of users and bulk actions, with logins beside them.
    UserJobs(user_jobs::Options),
    /// Provisioning, webhooks and invitations for destinations that limit their rate.
    Throttle(throttle::Options),
    /// Run one node of the cluster benchmark.
    #[command(hide = true)]
    Node(cluster::log::NodeOptions),
}

// The same allocator as the server's, so that a benchmark node's memory use matches a real node's.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> Result<()> {
    let cli = Cli::parse();
    // The load generator shares the machine with the server, so it gets one thread. A node is itself being measured.
    let mut runtime = match cli.verb {
        Some(Benchmark::Node(_)) => tokio::runtime::Builder::new_multi_thread(),
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    let runtime = runtime.enable_all().build()?;
    match cli.verb {
        Some(Benchmark::Node(node)) => {
            let mut log = tokio::runtime::Builder::new_multi_thread();
            let log = log.worker_threads(1).enable_all().build()?;
            runtime.block_on(cluster::log::serve(node, log.handle().clone()))
        }
        Some(Benchmark::ApiKeys(options)) => runtime.block_on(api_keys::run(&options)),
        Some(Benchmark::Distance(options)) => runtime.block_on(compare::distance::run(&options)),
        Some(Benchmark::ForwardAuth(options)) => runtime.block_on(forward_auth::run(&options)),
        Some(Benchmark::Customers(options)) => runtime.block_on(customers::run(&options)),
        Some(Benchmark::Growth(options)) => runtime.block_on(growth::run(&options)),
        Some(Benchmark::Import(options)) => runtime.block_on(import::run(&options)),
        Some(Benchmark::LdapSync(options)) => runtime.block_on(ldap_sync::run(&options)),
        Some(Benchmark::Migrate(options)) => migrate::run(&options),
        Some(Benchmark::Overload(options)) => runtime.block_on(overload::run(&options)),
        Some(Benchmark::Realms(options)) => runtime.block_on(realms::run(&options)),
        Some(Benchmark::Saml(options)) => runtime.block_on(saml::run(&options)),
        Some(Benchmark::Scale(options)) => runtime.block_on(scale::run(&options)),
        Some(Benchmark::Scim(options)) => runtime.block_on(scim::run(&options)),
        Some(Benchmark::ScriptMapper(options)) => runtime.block_on(script_mapper::run(&options)),
        Some(Benchmark::Theme(options)) => runtime.block_on(theme::run(&options)),
        Some(Benchmark::Uma(options)) => runtime.block_on(uma::run(&options)),
        Some(Benchmark::Throttle(options)) => runtime.block_on(throttle::run(&options)),
        Some(Benchmark::UserJobs(options)) => runtime.block_on(user_jobs::run(&options)),
        Some(Benchmark::Cluster(options)) => runtime.block_on(cluster::run(options)),
        None => runtime.block_on(compare::run(cli.options)),
    }
}

#[expect(clippy::print_stdout, reason = "printing is what this program is for")]
fn print_line(line: &str) {
    println!("{line}");
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }
}
