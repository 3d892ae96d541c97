//! Runs client policies when a client is created, updated, read or deleted.

use std::time::Duration;

use keyraft_model::{Client, JsonObject};
use serde_json::Value;

use super::{
    ClientChange, Context, Effects, Event, Violation, conditions::Condition, proposal::Proposal, source_hosts,
};
use crate::{
    Core, Error, RealmView,
    admin::{
        actor::{Actor, MASTER},
        clients::{self, ClientInput},
        input::Input,
    },
    realm::authz,
};

/// The timeout for resolving the host names of all conditions.
const DNS_TIMEOUT: Duration = Duration::from_secs(5);

/// The authentication method of the caller who creates or updates a client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source {
    /// With an access token at the admin API.
    AdminApi,
    /// With an access token at the registration endpoint.
    AccessToken,
    /// With an initial access token.
    InitialAccessToken,
    /// With the client's registration access token.
    RegistrationAccessToken,
    /// Unauthenticated.
    Anonymous,
}

/// The caller of a client creation or update, as conditions see it.
#[derive(Debug, Default)]
pub struct Updater {
    /// Keycloak's name for the [`Source`].
    pub(super) source: &'static str,
    pub(super) is_admin_api: bool,
    pub(super) server_url: String,
    /// The names of the groups that the caller is a direct member of.
    pub(super) groups: Vec<String>,
    /// The roles that conditions name and the caller holds.
    pub(super) roles: Vec<String>,
    /// The hosts that conditions name and the request comes from.
    pub(super) hosts: Vec<String>,
}

impl Core {
    /// Looks up what the realm's conditions ask about the actor, so that running them needs no I/O.
    pub(crate) async fn client_updater(
        &self,
        actor: &Actor,
        realm: &RealmView,
        source: Source,
    ) -> Result<Updater, Error> {
        let policies = realm.client_policies();
        if policies.is_empty() {
            return Ok(Updater::default());
        }
        let request = actor.request();
        let server_url = request.issuer.as_deref().and_then(|issuer| issuer.rsplit_once("/realms/"));
        let mut updater = Updater {
            source: match source {
                Source::AdminApi | Source::AccessToken => "ByAuthenticatedUser",
                Source::InitialAccessToken => "ByInitialAccessToken",
                Source::RegistrationAccessToken => "ByRegistrationAccessToken",
                Source::Anonymous => "ByAnonymous",
            },
            is_admin_api: matches!(source, Source::AdminApi),
            server_url: server_url.map_or("", |(url, _)| url).trim_end_matches('/').to_owned(),
            ..Updater::default()
        };
        if let Ok(ip) = request.ip.parse() {
            let hosts: Vec<&String> = policies.conditions().flat_map(Condition::hosts).collect();
            updater.hosts = tokio::time::timeout(DNS_TIMEOUT, source_hosts::matching(hosts, ip))
                .await
                .map_err(|elapsed| Error::Unavailable(Box::new(elapsed)))??;
        }
        let Some(caller) = actor.auth_details() else { return Ok(updater) };
        // An administrator is a user of this realm or of `master`.
        let master = if caller.realm_id == realm.id { None } else { self.realm(MASTER).await? };
        let home = master.as_deref().unwrap_or(realm);
        let user = self.user(home, &caller.user_id).await?;
        let user = user.ok_or(Error::Denied("the caller no longer exists"))?;
        let groups = user.groups.iter().filter_map(|id| home.groups.find(id));
        updater.groups = groups.map(|group| group.name.clone()).collect();
        let held = authz::held_roles(home, &user);
        let names: Vec<&String> = policies.conditions().flat_map(Condition::roles).collect();
        for name in names {
            let named = self.role_named(realm, name).await?;
            if held.iter().any(|role| Some(&role.id) == named.as_ref()) {
                updater.roles.push(name.clone());
            }
        }
        Ok(updater)
    }
}

/// Runs the policies before a client is read or deleted.
pub(crate) fn check_access(realm: &RealmView, event: Event<'_>, client: &Client) -> Result<(), Violation> {
    realm.client_policies().run(&Context::new(realm, event, Some(client)), &mut Effects::default())
}

impl Updater {
    /// Resolves a relative URI against a client's root URL, or the server's if the client has none.
    pub(super) fn absolute(&self, root: Option<&str>, uri: &str) -> String {
        if !uri.starts_with('/') {
            return uri.to_owned();
        }
        let server = self.server_url.as_str();
        let root = root.filter(|root| !root.is_empty()).unwrap_or(server);
        let root = root.replace("${authBaseUrl}", server).replace("${authAdminUrl}", server);
        format!("{}{uri}", root.trim_end_matches('/'))
    }

    /// Runs the policies on an input that creates a client or updates `stored`, and lets them change it.
    ///
    /// # Errors
    /// [`Error::ClientPolicy`].
    pub(crate) fn check_input(
        &self,
        realm: &RealmView,
        stored: Option<&Client>,
        input: &mut ClientInput,
    ) -> Result<Effects, Error> {
        if realm.client_policies().is_empty() {
            return Ok(Effects::default());
        }
        // Executors are configured with the names of a representation's fields.
        let mut fields = input.to_object();
        let effects = self.check_proposal(realm, stored, &mut fields)?;
        *input = ClientInput::from_object(fields)?;
        Ok(effects)
    }

    /// Runs the policies on a representation that creates a client or updates `stored`, and lets them change it.
    ///
    /// # Errors
    /// The first [`Violation`].
    pub(crate) fn check_proposal(
        &self,
        realm: &RealmView,
        stored: Option<&Client>,
        representation: &mut JsonObject,
    ) -> Result<Effects, Violation> {
        let mut proposal = Proposal { fields: representation, stored, updater: self };
        let protocol = proposal.text("protocol").map(str::to_owned);
        let change = ClientChange {
            updater: self,
            access_type: proposal.access_type(),
            protocol: protocol.as_deref(),
        };
        let event = if stored.is_some() { Event::Update(&change) } else { Event::Register(&change) };
        let mut effects = Effects::default();
        realm.client_policies().run_on_proposal(
            &Context::new(realm, event, stored),
            &mut proposal,
            &mut effects,
        )?;
        Ok(effects)
    }

    /// Runs the policies on the client that storing exactly this representation would produce.
    ///
    /// # Errors
    /// The first [`Violation`].
    pub(crate) fn check_result(
        &self,
        realm: &RealmView,
        stored: Option<&Client>,
        representation: &ClientInput,
    ) -> Result<(), Violation> {
        if realm.client_policies().is_empty() {
            return Ok(());
        }
        // A representation without a preview is rejected when it is stored, with a more useful error.
        let Ok(client) = clients::preview(realm, stored, representation) else { return Ok(()) };
        let event = if stored.is_some() { Event::Updated(self) } else { Event::Registered(self) };
        realm.client_policies().run(&Context::new(realm, event, Some(&client)), &mut Effects::default())
    }

    /// Runs the policies before a client gets a new secret: an update that proposes the client as it is stored.
    ///
    /// # Errors
    /// The first [`Violation`].
    pub(crate) fn check_new_secret(&self, realm: &RealmView, client: &Client) -> Result<(), Violation> {
        let Ok(Value::Object(mut representation)) = serde_json::to_value(client) else {
            return Err(Violation::new("server_error", "The client cannot be serialized"));
        };
        self.check_proposal(realm, Some(client), &mut representation).map(drop)
    }
}
