//! Tests the client against real directory servers, and against scripted ones for what those never do.

mod connections;
mod diagnosis;
mod mappers;
mod other_servers;
mod passwords;
mod scripted;

use std::{
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use anyhow::{Context as _, Result};
use futures::future::BoxFuture;
use keyraft_harness::ldap::{OpenLdap, mapper};
use keyraft_model::{Component, User};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_rustls::{
    TlsConnector,
    rustls::{
        ClientConfig, RootCertStore,
        crypto::aws_lc_rs::default_provider,
        pki_types::{CertificateDer, ServerName, pem::PemObject as _},
    },
};

use super::{
    Directory, SearchFilter,
    users::{LdapUsers, ReadExtent, UserEntry},
};
use crate::network::{Network, Stream};

/// Connects to servers of the test, and counts the attempts.
#[derive(Debug)]
struct Loopback {
    tls: Arc<ClientConfig>,
    attempts: AtomicUsize,
}

impl Loopback {
    fn trusting(authority: Option<&Path>) -> Result<Arc<Self>> {
        let mut roots = RootCertStore::empty();
        if let Some(authority) = authority {
            roots.add(CertificateDer::from_pem_file(authority)?)?;
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Arc::new(Self { tls: Arc::new(tls), attempts: AtomicUsize::new(0) }))
    }

    fn attempts(&self) -> usize {
        self.attempts.load(Ordering::Relaxed)
    }
}

impl Network for Loopback {
    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        assert_eq!(host, "127.0.0.1");
        self.attempts.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move { Ok(Box::new(TcpStream::connect((host, port)).await?) as Box<dyn Stream>) })
    }

    fn encrypt<'a>(
        &'a self,
        stream: Box<dyn Stream>,
        host: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
            Ok(Box::new(TlsConnector::from(Arc::clone(&self.tls)).connect(name, stream).await?)
                as Box<dyn Stream>)
        })
    }
}

fn component(json: Value) -> Component {
    serde_json::from_value(json).unwrap()
}

fn typed(provider_id: &str, settings: &Value) -> Component {
    component(mapper("provider", provider_id, provider_id, settings))
}

/// A writable attribute mapper with those boolean settings turned on.
fn attribute(field: &str, attribute: &str, flags: &[&str]) -> Component {
    let mut settings = json!({"user.model.attribute": field, "ldap.attribute": attribute});
    for flag in flags {
        settings[flag] = "true".into();
    }
    typed("user-attribute-ldap-mapper", &settings)
}

fn users_on(network: Arc<dyn Network>, provider: Value, mappers: &[Component]) -> Result<LdapUsers> {
    let provider = component(provider);
    Ok(LdapUsers::new(Directory::new(&provider, network)?, &provider, &Vec::from_iter(mappers), Vec::new())?)
}

fn users(ldap: &OpenLdap, settings: &Value, mappers: &[Component]) -> Result<LdapUsers> {
    users_on(Loopback::trusting(Some(&ldap.authority()))?, ldap.provider(settings), mappers)
}

async fn named(users: &LdapUsers, name: &str) -> Result<UserEntry> {
    let filter = SearchFilter::equal(users.attribute_of("username").context("a username attribute")?, name);
    users.find(Some(filter), 1).await?.pop().with_context(|| format!("{name} is not found"))
}

fn imported(users: &LdapUsers, entry: &UserEntry) -> User {
    let mut user = User::default();
    users.read(entry, ReadExtent::All, &mut user);
    user
}

/// A user with those names and no other data.
fn person(username: &str, first: &str, last: &str) -> User {
    let first_name = Some(first.to_owned());
    let last_name = Some(last.to_owned());
    User { username: username.to_owned(), first_name, last_name, enabled: true, ..User::default() }
}
