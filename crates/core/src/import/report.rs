//! What an import found: first of all what was configured and is not built, then what is kept without being read.

use std::{collections::BTreeMap, fmt};

use keyraft_crypto::keys::KeyMaterial;
use keyraft_model::{Flow, FlowId, Requirement, component::KEY_PROVIDER};

use crate::{
    client_policies::unenforced, contents, image::RealmImage, mappers, policies::password::PasswordPolicy,
    protection, required_actions::Action,
};

/// Authenticators that run. Any other one that a login meets refuses that login.
const AUTHENTICATORS: [&str; 28] = [
    "auth-cookie",
    "auth-username-password-form",
    "auth-username-form",
    "auth-password-form",
    "auth-otp-form",
    "reset-credentials-choose-user",
    "reset-credential-email",
    "reset-password",
    "reset-otp",
    "registration-page-form",
    "registration-user-creation",
    "registration-password-action",
    "registration-terms-and-conditions",
    "direct-grant-validate-username",
    "direct-grant-validate-password",
    "direct-grant-validate-otp",
    "allow-access-authenticator",
    "deny-access-authenticator",
    "conditional-user-configured",
    "conditional-user-role",
    "conditional-user-attribute",
    "conditional-client-scope",
    "conditional-level-of-authentication",
    "conditional-credential",
    "client-secret",
    "client-jwt",
    "client-secret-jwt",
    "no-cookie-redirect",
];

/// Authenticators that step aside while nothing is configured for them, so that a flow may name them.
const STEP_ASIDE: [&str; 3] = ["auth-spnego", "identity-provider-redirector", "organization"];

/// Ways a client may prove itself.
const CLIENT_AUTHENTICATORS: [&str; 3] = ["client-secret", "client-jwt", "client-secret-jwt"];

/// What a realm keeps beside its own members and that is read.
const READ: [&str; 8] = [
    "clientPolicies",
    "clientProfiles",
    "identityProviders",
    "identityProviderMappers",
    "enabledEventTypes",
    "eventsExpiration",
    "adminEventsEnabled",
    "adminEventsDetailsEnabled",
];

/// Who depends on a directory.
const DIRECTORY: &str = "passwords that only the directory knows let nobody in";

/// The one listener that is built: it writes events to the log.
const LISTENER: &str = "jboss-logging";

/// Names of a few users are enough to find the rest.
const FEW: usize = 5;

/// What the readers of a representation noted on the way.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Configured, but not built: whoever depends on it is refused.
    pub(super) unbuilt: Vec<String>,
    /// Credentials of kinds that are not built, and whose they are.
    pub(super) credentials: BTreeMap<String, Vec<String>>,
    /// Kept and exported again, but not read.
    pub(super) kept: Vec<String>,
    /// Placeholders that nobody replaced, by path.
    pub(super) literals: Vec<String>,
    /// Left out, because it names what is not there.
    pub(super) dropped: Vec<String>,
    /// Made, because it is held and was not there.
    pub(super) made: Vec<String>,
}

/// What happened to a realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was not there and is now.
    Created,
    /// It was there and stays as it was.
    Skipped,
    /// It was there and was replaced whole.
    Replaced,
}

/// What an import did, and what it found.
#[derive(Clone, Debug)]
pub struct Report {
    /// The realm's name.
    pub realm: String,
    /// What happened to it.
    pub outcome: Outcome,
    /// Policies that were configured and are not built in this release, by JSON path or name. Nothing is weakened:
    /// whoever depends on one is refused.
    pub unbuilt: Vec<String>,
    /// What was configured and is not built, and refuses nobody: each line says what happens without it.
    pub ignored: Vec<String>,
    /// Placeholders of variables that nobody replaced, by path: they were taken to the letter.
    pub literals: Vec<String>,
    /// What names something that is not there, and was left out.
    pub dropped: Vec<String>,
    /// Roles that somebody holds and that were not there; they were made.
    pub made: Vec<String>,
    /// JSON paths of what is kept, and given back by an export, but not read.
    pub kept: Vec<String>,
    /// How many clients there are.
    pub clients: usize,
    /// How many users there are.
    pub users: usize,
}

impl Report {
    pub(super) fn of(image: &RealmImage, findings: Findings, outcome: Outcome) -> Self {
        let mut unbuilt = protections(image);
        unbuilt.extend(findings.unbuilt);
        for (kind, owners) in findings.credentials {
            unbuilt.push(format!("credentials of kind {kind:?} are not built: {}", few(&owners)));
        }
        flows(image, &mut unbuilt);
        actions(image, &mut unbuilt);
        clients(image, &mut unbuilt);
        providers(image, &mut unbuilt);
        password_policies(image, &mut unbuilt);
        let mut kept = findings.kept;
        unread(image, &mut kept);
        Self {
            realm: image.parts.realm.realm.clone(),
            outcome,
            unbuilt,
            ignored: ignored(image),
            literals: findings.literals,
            dropped: findings.dropped,
            made: findings.made,
            kept,
            clients: image.clients.len(),
            users: image.users.len(),
        }
    }

    pub(super) fn skipped(realm: &str) -> Self {
        Self {
            realm: realm.to_owned(),
            outcome: Outcome::Skipped,
            unbuilt: Vec::new(),
            ignored: Vec::new(),
            literals: Vec::new(),
            dropped: Vec::new(),
            made: Vec::new(),
            kept: Vec::new(),
            clients: 0,
            users: 0,
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.outcome {
            Outcome::Skipped => {
                return writeln!(f, "realm {:?}: is there already, left as it is", self.realm);
            }
            Outcome::Created => write!(f, "realm {:?}: imported", self.realm)?,
            Outcome::Replaced => write!(f, "realm {:?}: replaced", self.realm)?,
        }
        writeln!(f, " with {} clients and {} users", self.clients, self.users)?;
        for (title, lines) in [
            ("  NOT BUILT in this release; whoever depends on it is refused:", &self.unbuilt),
            ("  NOT BUILT in this release; nobody is refused, things go on without it:", &self.ignored),
            (
                "  placeholders taken to the letter; set the variables and list them in KEYRAFT_IMPORT_VARIABLES:",
                &self.literals,
            ),
            ("  left out, because it names what is not there:", &self.dropped),
            ("  made, because it is held and was not there:", &self.made),
            ("  kept and exported again, but not read:", &self.kept),
        ] {
            if !lines.is_empty() {
                writeln!(f, "{title}")?;
            }
            for line in lines {
                writeln!(f, "    {line}")?;
            }
        }
        Ok(())
    }
}

/// Protections of tokens that were configured and are not built: the first thing to know.
fn protections(image: &RealmImage) -> Vec<String> {
    let of_clients = image.clients.iter().flat_map(|entry| {
        let name = &entry.client.client_id;
        protection::unbuilt(&entry.client)
            .map(move |(what, setting)| format!("client {name:?}: {setting} is not built; it gets no {what}"))
    });
    of_clients.chain(unenforced(&image.parts.realm)).collect()
}

/// Executions that a login of this realm can meet and that are not built.
fn flows(image: &RealmImage, unbuilt: &mut Vec<String>) {
    let (parts, realm) = (&image.parts, &image.parts.realm);
    let mut doors = vec![("browserFlow", &realm.browser_flow), ("directGrantFlow", &realm.direct_grant_flow)];
    if realm.registration_allowed {
        doors.push(("registrationFlow", &realm.registration_flow));
    }
    if realm.reset_password_allowed {
        doors.push(("resetCredentialsFlow", &realm.reset_credentials_flow));
    }
    for (door, alias) in doors {
        match parts.flows.iter().find(|flow| flow.alias == *alias) {
            Some(flow) => walk(image, flow, &format!("{door} {alias:?}"), &mut Vec::new(), unbuilt),
            None => unbuilt.push(format!("{door}: there is no flow {alias:?}; this door lets nobody in")),
        }
    }
    if let Some(flow) = parts.flows.iter().find(|flow| flow.alias == realm.client_authentication_flow) {
        walk(image, flow, &format!("clientAuthenticationFlow {:?}", flow.alias), &mut Vec::new(), unbuilt);
    }
    for entry in &image.clients {
        for (door, id) in &entry.client.authentication_flow_binding_overrides {
            if let Some(flow) = parts.flows.iter().find(|flow| flow.id.as_str() == id) {
                let place = format!("client {:?}, {door} {:?}", entry.client.client_id, flow.alias);
                walk(image, flow, &place, &mut Vec::new(), unbuilt);
            }
        }
    }
}

fn walk(image: &RealmImage, flow: &Flow, place: &str, seen: &mut Vec<FlowId>, unbuilt: &mut Vec<String>) {
    if seen.contains(&flow.id) {
        return;
    }
    seen.push(flow.id.clone());
    for execution in flow.executions.iter().filter(|execution| execution.requirement != Requirement::Disabled)
    {
        if let Some(below) = &execution.flow {
            if let Some(below) = image.parts.flows.iter().find(|flow| flow.id == *below) {
                walk(image, below, place, seen, unbuilt);
            }
            continue;
        }
        let name = execution.authenticator.as_deref().unwrap_or_default();
        // Of the alternatives for clients each meets its own alone, and is reported with it.
        let steps_aside = (STEP_ASIDE.contains(&name) || flow.provider_id == "client-flow")
            && execution.requirement == Requirement::Alternative
            && execution.config.is_none();
        if !AUTHENTICATORS.contains(&name) && !steps_aside {
            unbuilt
                .push(format!("{place}: the execution {name:?} ({:?}) is not built", execution.requirement));
        }
    }
}

fn actions(image: &RealmImage, unbuilt: &mut Vec<String>) {
    let built = |alias: &str| Action::parse(alias).is_some();
    for action in &image.parts.required_actions {
        if action.enabled && action.default_action && !built(&action.alias) {
            unbuilt.push(format!("the required action {:?} is a default and is not built", action.alias));
        }
    }
    let mut owed: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for entry in &image.users {
        for action in entry.user.required_actions.iter().filter(|action| !built(action)) {
            owed.entry(action).or_default().push(entry.user.username.clone());
        }
    }
    for (action, owners) in owed {
        unbuilt.push(format!("the required action {action:?} is not built and is owed by {}", few(&owners)));
    }
}

fn clients(image: &RealmImage, unbuilt: &mut Vec<String>) {
    for entry in &image.clients {
        let (client, name) = (&entry.client, &entry.client.client_id);
        let way = client.client_authenticator_type.as_str();
        if client.is_confidential() && !CLIENT_AUTHENTICATORS.contains(&way) {
            unbuilt.push(format!("client {name:?}: the client authenticator {way:?} is not built"));
        }
        if !client.is_openid_connect() {
            let protocol = client.protocol.as_deref().unwrap_or_default();
            unbuilt.push(format!("client {name:?}: the protocol {protocol:?} is not built"));
        }
        if client.authorization_services_enabled == Some(true) {
            unbuilt.push(format!("client {name:?}: authorization services are not built"));
        }
    }
}

fn password_policies(image: &RealmImage, unbuilt: &mut Vec<String>) {
    for policy in PasswordPolicy::unkept(image.parts.realm.password_policy.as_deref().unwrap_or_default()) {
        unbuilt.push(format!("passwordPolicy: {policy:?} cannot be kept; no new password is accepted"));
    }
}

/// What is not built and refuses nobody.
fn ignored(image: &RealmImage) -> Vec<String> {
    let mut ignored = Vec::new();
    let linked = image.users.iter().filter(|entry| entry.user.federation_link.is_some());
    let local =
        linked.filter(|entry| entry.credentials.iter().any(|credential| credential.kind == "password"));
    let names: Vec<_> = local.map(|entry| entry.user.username.clone()).collect();
    if !names.is_empty() {
        let names = few(&names);
        ignored.push(format!(
            "user federation: no directory is asked about {names}; the password kept here signs in"
        ));
    }
    for key in image.parts.components.iter().filter(|component| component.provider_type == KEY_PROVIDER) {
        if !matches!(KeyMaterial::from_component(|name| key.config(name)), Ok(Some(_))) {
            let (name, kind) = (key.name.as_deref().unwrap_or_default(), &key.provider_id);
            ignored.push(format!("key provider {name:?} ({kind}): its key cannot be read; other keys sign"));
        }
    }
    for listener in image.parts.realm.events_listeners.iter().filter(|name| *name != LISTENER) {
        ignored.push(format!("eventsListeners: {listener:?} is not built; it hears of no event"));
    }
    for client in image.clients.iter().map(|entry| &entry.client) {
        mappers_of(&format!("client {:?}", client.client_id), &client.protocol_mappers, &mut ignored);
    }
    for scope in &image.parts.client_scopes {
        mappers_of(&format!("client scope {:?}", scope.name), &scope.protocol_mappers, &mut ignored);
    }
    ignored
}

fn mappers_of(place: &str, all: &[keyraft_model::ProtocolMapper], ignored: &mut Vec<String>) {
    for mapper in all {
        let (kind, name) = (mapper.protocol_mapper.as_str(), &mapper.name);
        if let Some(excess) = mappers::bounds::excess(mapper) {
            ignored.push(format!("{place}: the mapper {name:?} does not run: {excess}"));
        }
        if !mappers::TYPES.contains(&kind) {
            ignored.push(format!(
                "{place}: the mapper type {kind:?} of {name:?} is not built; tokens lack its claims"
            ));
        }
    }
}

fn providers(image: &RealmImage, unbuilt: &mut Vec<String>) {
    for broker in
        image.parts.realm.rest.get("identityProviders").and_then(|list| list.as_array()).into_iter().flatten()
    {
        let alias = broker["alias"].as_str().unwrap_or_default();
        unbuilt.push(format!("identity provider {alias:?}: signing in through others is not built"));
    }
    if let Some(old) = image.parts.realm.rest.get("userFederationProviders").and_then(|list| list.as_array())
    {
        unbuilt.extend(old.iter().map(|provider| {
            let name = provider["displayName"].as_str().unwrap_or_default();
            format!("user federation {name:?} is not built; {DIRECTORY}")
        }));
    }
    for component in &image.parts.components {
        if component.provider_type.ends_with(".UserStorageProvider") {
            let name = component.name.as_deref().unwrap_or_default();
            unbuilt.push(format!(
                "user federation {name:?} ({}) is not built; {DIRECTORY}",
                component.provider_id
            ));
        }
    }
}

/// Members that no entity names and that say something else than every realm does.
fn unread(image: &RealmImage, kept: &mut Vec<String>) {
    let usual = contents::default_settings();
    for (name, value) in &image.parts.realm.rest {
        if usual.get(name) != Some(value) && !READ.contains(&name.as_str()) {
            kept.push(format!("$.{name}"));
        }
    }
    let mut note = |place: &str, rest: &keyraft_model::Rest| {
        kept.extend(rest.keys().map(|name| format!("{place}.{name}")));
    };
    for entry in &image.clients {
        let place = format!("$.clients[{:?}]", entry.client.client_id);
        note(&place, &entry.client.rest);
        for mapper in &entry.client.protocol_mappers {
            note(&format!("{place}.protocolMappers[{:?}]", mapper.name), &mapper.rest);
        }
    }
    for scope in &image.parts.client_scopes {
        let place = format!("$.clientScopes[{:?}]", scope.name);
        note(&place, &scope.rest);
        for mapper in &scope.protocol_mappers {
            note(&format!("{place}.protocolMappers[{:?}]", mapper.name), &mapper.rest);
        }
    }
    for group in &image.parts.groups {
        note(&format!("$.groups[{:?}]", group.name), &group.rest);
    }
    for role in &image.parts.roles {
        let client = image.clients.iter().find(|entry| role.client.as_ref() == Some(&entry.client.id));
        let list = client.map_or("realm".to_owned(), |entry| format!("client.{}", entry.client.client_id));
        note(&format!("$.roles.{list}[{:?}]", role.name), &role.rest);
    }
    for flow in &image.parts.flows {
        let place = format!("$.authenticationFlows[{:?}]", flow.alias);
        note(&place, &flow.rest);
        for (at, execution) in flow.executions.iter().enumerate() {
            note(&format!("{place}.authenticationExecutions[{at}]"), &execution.rest);
        }
    }
    for config in &image.parts.configs {
        note(&format!("$.authenticatorConfig[{:?}]", config.alias), &config.rest);
    }
    for action in &image.parts.required_actions {
        note(&format!("$.requiredActions[{:?}]", action.alias), &action.rest);
    }
    for component in &image.parts.components {
        let name = component.name.as_deref().unwrap_or(&component.provider_id);
        note(&format!("$.components[{:?}][{name:?}]", component.provider_type), &component.rest);
    }
    let mut of_users: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for entry in &image.users {
        for name in entry.user.rest.keys().filter(|name| *name != "federatedIdentities") {
            of_users.entry(name).or_default().push(entry.user.username.clone());
        }
    }
    let mut of_credentials: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for entry in &image.users {
        for name in entry.credentials.iter().flat_map(|credential| credential.rest.keys()) {
            of_credentials.entry(name).or_default().push(entry.user.username.clone());
        }
    }
    kept.extend(
        of_credentials
            .iter()
            .map(|(name, owners)| format!("$.users[*].credentials[*].{name} ({})", few(owners))),
    );
    kept.extend(of_users.iter().map(|(name, owners)| format!("$.users[*].{name} ({})", few(owners))));
}

fn few(names: &[String]) -> String {
    let shown = names.iter().take(FEW).map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(FEW) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
