//! Finds flows that admit nobody or anybody, by running the interpreter for sample users who answer correctly.
//!
//! The flow's conditions name roles, scopes, attributes and levels, called traits here. A `Trial` gives
//! each sample user every combination of those traits, and follows every choice of "try another way". The
//! warnings come from the paths that passed and failed, and from the shape of the flow. The work is limited,
//! so a trial can be incomplete.

use std::collections::BTreeSet;

use keyraft_core::{RealmView, UserRecord, services::mail::Smtp};
use keyraft_model::{
    Execution, Flow, FlowId, HasSettings as _, Requirement, Support,
    credential_type::{OTP, PASSWORD, RECOVERY_CODES, SMS, WEBAUTHN, WEBAUTHN_PASSWORDLESS},
    setting::flow_config,
};
use keyraft_realm::flows::providers::{
    self, EMAIL as RESET_LINK, EMAIL_FACTOR, FlowCondition, FlowProviderKind, REDIRECTOR,
};

use super::{
    Device, FlowFacts, FlowFailure, FlowProgress, Flows, NextStep, Prompt,
    first_login::{EmailProof, Existing, FirstLoginFacts, Profile},
    interpreter,
    tree::{Node, NodeId, ROOT, Tree},
};
use crate::{
    auth_session::FlowBinding,
    authenticators::{self, Property, begins, is_answerable},
};

/// The credentials of the three sample users: all, only a password, and none.
///
/// The order matters. If the flow admits nobody, the first failure is reported. It is that of the user with
/// all credentials, so it shows a fault of the flow, and not merely a missing credential.
const CREDENTIALS: [&[&str]; 3] =
    [&[PASSWORD, OTP, WEBAUTHN, WEBAUTHN_PASSWORDLESS, RECOVERY_CODES, SMS], &[PASSWORD], &[]];

/// The maximum number of roles, scopes, attributes and levels whose combinations are tried.
const MAX_TRAITS: usize = 6;

/// The limit on one review: runs of the interpreter times the steps of the flow.
const MAX_WORK: usize = 40_000;

/// The use of a flow, among those that this release runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlowPurpose {
    /// Sign-in in a browser.
    Browser,
    /// The resource owner password credentials grant.
    DirectGrant,
    /// Self-registration.
    Registration,
    /// Resetting a forgotten password.
    ResetCredentials,
    /// The first login through an identity provider.
    FirstBrokerLogin,
    /// Client authentication.
    Clients,
}

/// A likely mistake in a flow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowWarning {
    /// Every step is disabled, or there is none.
    NoEnabledStep,
    /// No user without a session, or no client, passes. Holds the first failure.
    AdmitsNobody(FlowFailure),
    /// A username is enough to pass.
    AdmitsAnybody,
    /// Some users reach the end without a credential check. They are refused, where Keycloak would admit them.
    SkipsCredentials,
    /// A password can be reset without the emailed link.
    SkipsEmail,
    /// The flow sends codes or links, and the realm has no usable `smtpServer`.
    NoMailServer,
    /// A password and an emailed code or link pass, and the password can be reset by email too.
    EmailIsOnlyFactor,
    /// The flow does not begin with the form of its purpose, so the sign-in page does not link to it.
    NotOffered,
    /// A login that reaches the step with this provider id is refused, because the step cannot run in this flow.
    NotRun(String),
    /// A login that reaches the step with this provider id is refused, because of its configuration.
    Misconfigured(String),
    /// The conditional sub-flow with this alias has no condition, so it never runs.
    NoCondition(String),
    /// The alternatives in the flow with this alias never run, because it also has a required or conditional step.
    IgnoredAlternatives(String),
    /// No user reaches the question of `keyraft-trust-device`, which needs a second factor before it.
    TrustNeverOffered,
    /// The flow lets users trust a device, and has no condition that reads the trust.
    TrustNeverChecked,
    /// A sub-flow checks a credential only on trusted devices, because its condition is not negated.
    TrustSkipsWrongDevices,
    /// The client flow does not run `client-secret`, which also identifies public clients.
    RefusesPublicClients,
}

/// The end of a login whose user has only a password. An earlier variant is a better end for the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PasswordOnly {
    /// The user is signed in.
    Passes,
    /// The user sets up a second factor.
    Enrols,
    /// The user is refused.
    IsRefused,
}

/// Returns the ways in which the browser flow `alias` can end for a user who has only a password and no session.
pub fn password_only(realm: &RealmView, alias: &str) -> BTreeSet<PasswordOnly> {
    let tree = Tree::build(Flows::of(realm), alias);
    tree.map_or_default(|tree| Trial::run(realm, &tree, FlowPurpose::Browser).password_only)
}

/// Returns the warnings of the flow `alias` if it is used for `purpose`, the most severe first.
///
/// [`FlowWarning::AdmitsNobody`] is reported only if every combination of the flow's conditions could be tried.
pub fn review(realm: &RealmView, alias: &str, purpose: FlowPurpose) -> Vec<FlowWarning> {
    let flows = Flows::of(realm);
    if purpose == FlowPurpose::Clients {
        return flows.find_by_alias(alias).map_or_default(review_clients);
    }

    let tree = match Tree::build(flows, alias) {
        Ok(tree) => tree,
        Err(failure) => return vec![FlowWarning::AdmitsNobody(failure)],
    };
    if tree.nodes.iter().all(|node| node.is_flow) {
        return vec![FlowWarning::NoEnabledStep];
    }

    let mut warnings = Vec::new();
    let trial = Trial::run(realm, &tree, purpose);
    let about_email = email_warning(realm, &trial.passes);
    for warning in trial.warnings().into_iter().chain(about_email).chain(structure_warnings(&tree)) {
        if !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }
    warnings
}

/// Reviews the paths that sign in with an emailed code or link. `passes` has the verified types of each path.
fn email_warning(realm: &RealmView, passes: &[Vec<&str>]) -> Option<FlowWarning> {
    let by_email: Vec<_> = passes.iter().filter(|verified| verified.contains(&EMAIL_FACTOR)).collect();
    if by_email.is_empty() {
        return None;
    }

    if Smtp::of(&realm.smtp_server).is_err() {
        return Some(FlowWarning::NoMailServer);
    }
    if realm.reset_password_allowed && by_email.iter().any(|verified| is_only_password_and_email(verified)) {
        return Some(FlowWarning::EmailIsOnlyFactor);
    }
    None
}

/// Whether a path that passes by email has verified the password too, and nothing else.
fn is_only_password_and_email(verified: &[&str]) -> bool {
    verified.contains(&PASSWORD) && verified.iter().all(|kind| [PASSWORD, EMAIL_FACTOR].contains(kind))
}

/// Reviews a client flow, in which the first required execution runs alone, or else all alternatives.
fn review_clients(flow: &Flow) -> Vec<FlowWarning> {
    let required = flow.executions.iter().filter(|step| step.requirement == Requirement::Required);
    let first_required = required.min_by_key(|step| step.priority);
    let alternatives: Vec<&Execution> =
        flow.executions.iter().filter(|step| step.requirement == Requirement::Alternative).collect();
    let ignores_alternatives = first_required.is_some() && !alternatives.is_empty();

    let running = match first_required {
        Some(step) => vec![step],
        None => alternatives,
    };
    let provider_ids: Vec<&str> =
        running.into_iter().map(|step| step.authenticator.as_deref().unwrap_or_default()).collect();
    let Some(&first_id) = provider_ids.first() else { return vec![FlowWarning::NoEnabledStep] };

    let mut warnings = Vec::new();
    if !provider_ids.iter().any(|id| is_client_authenticator(id)) {
        warnings.push(FlowWarning::AdmitsNobody(FlowFailure::NotBuilt(first_id.to_owned())));
    } else if !provider_ids.contains(&"client-secret") {
        warnings.push(FlowWarning::RefusesPublicClients);
    }
    if ignores_alternatives {
        warnings.push(FlowWarning::IgnoredAlternatives(flow.alias.clone()));
    }
    warnings
}

fn is_client_authenticator(provider_id: &str) -> bool {
    providers::find(provider_id)
        .is_some_and(|provider| provider.kind == FlowProviderKind::ClientAuthenticator)
}

/// The warnings that follow from the tree alone.
fn structure_warnings(tree: &Tree<'_>) -> Vec<FlowWarning> {
    let mut warnings = Vec::new();
    for (id, node) in tree.nodes.iter().enumerate() {
        if !node.is_flow {
            let is_refused = node.provider.is_none_or(|provider| provider.support == Support::Refuses);
            if is_refused && !node.is_alternative() {
                warnings.push(FlowWarning::NotRun(node.name.into()));
            }
            continue;
        }

        // A third-party provider may be a condition.
        let has_third_party = node.steps.iter().any(|step| tree.nodes[*step].is_third_party());
        let has_condition = !node.conditions.is_empty() || has_third_party;
        if node.requirement == Requirement::Conditional && !has_condition {
            warnings.push(FlowWarning::NoCondition(node.name.into()));
        }

        let has_required = tree.required(id).next().is_some();
        let has_alternative = node.steps.iter().any(|step| tree.nodes[*step].is_alternative());
        if has_required && has_alternative {
            warnings.push(FlowWarning::IgnoredAlternatives(node.name.into()));
        }
    }

    warnings.extend(trust_warning(tree));
    warnings
}

/// The warning about a flow's `keyraft-conditional-trusted-device` conditions.
fn trust_warning(tree: &Tree<'_>) -> Option<FlowWarning> {
    let conditions: Vec<&Node<'_>> = tree
        .nodes
        .iter()
        .flat_map(|node| &node.conditions)
        .filter(|(_, kind)| *kind == FlowCondition::TrustedDevice)
        .map(|(id, _)| &tree.nodes[*id])
        .collect();

    let offers_trust = tree.steps_with(Property::TrustsDevice).next().is_some();
    if offers_trust && conditions.is_empty() {
        return Some(FlowWarning::TrustNeverChecked);
    }

    // A sub-flow with a second factor should run on untrusted devices, so its condition must be negated.
    let guards_trusted_devices = conditions.iter().any(|condition| {
        !condition.config.setting(flow_config::NEGATE) && checks_second_factor(tree, condition.parent)
    });
    if guards_trusted_devices {
        return Some(FlowWarning::TrustSkipsWrongDevices);
    }
    None
}

/// Whether a step inside a flow verifies something other than the password.
fn checks_second_factor(tree: &Tree<'_>, flow: NodeId) -> bool {
    let inside = tree.nodes.iter().enumerate().filter(|(id, _)| tree.contains(flow, *id));
    inside.filter_map(|(_, node)| node.provider?.verifies).any(|kind| kind != PASSWORD)
}

/// A property of a user or request that a condition asks about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trait<'a> {
    Role(&'a str),
    Scope(&'a str),
    Attribute(&'a str, &'a str),
    Level(i64),
    TrustedDevice,
}

/// The traits that a flow's conditions name.
struct NamedTraits<'a> {
    /// At most [`MAX_TRAITS`] of them.
    traits: Vec<Trait<'a>>,
    /// Whether their combinations can make each condition hold and fail.
    is_complete: bool,
}

impl<'a> NamedTraits<'a> {
    fn of(tree: &Tree<'a>) -> Self {
        let mut traits = Vec::new();
        let mut is_complete = true;
        for &(id, condition) in tree.nodes.iter().flat_map(|node| &node.conditions) {
            let config = tree.nodes[id].config;
            let named = match condition {
                FlowCondition::UserRole => config.get(flow_config::COND_USER_ROLE.key).map(Trait::Role),
                FlowCondition::ClientScope => config.get(flow_config::CLIENT_SCOPE.key).map(Trait::Scope),
                FlowCondition::Level => Some(Trait::Level(super::levels::Level::of(config).number)),
                FlowCondition::UserAttribute => {
                    // A sample user gets the expected value literally, as a custom attribute. That may not
                    // satisfy a condition on a built-in field such as `email`, or one that expects a pattern.
                    let name = config.get(flow_config::ATTRIBUTE_NAME.key);
                    let is_field = matches!(name, Some("username" | "email" | "firstName" | "lastName"));
                    if is_field || config.setting(flow_config::REGEX) {
                        is_complete = false;
                    }

                    let pair = name.zip(config.get(flow_config::ATTRIBUTE_EXPECTED_VALUE.key));
                    pair.map(|(name, value)| Trait::Attribute(name, value))
                }
                FlowCondition::TrustedDevice => Some(Trait::TrustedDevice),
                FlowCondition::Credential
                | FlowCondition::CredentialConfigured
                | FlowCondition::SubFlowExecuted
                | FlowCondition::UserConfigured => None,
            };
            if let Some(named) = named
                && !traits.contains(&named)
            {
                traits.push(named);
            }
        }

        // A step's own skip rules, or a script, may let a real user pass although no sample user does.
        let has_config = |step: &Node<'_>| step.config.0.is_some();
        let has_skip_rules = tree.steps_with(Property::HasSkipRules).any(has_config);
        let has_script = tree.steps_of(providers::Authenticator::Script).next().is_some();
        if has_skip_rules || has_script || traits.len() > MAX_TRAITS {
            is_complete = false;
        }

        traits.truncate(MAX_TRAITS);
        Self { traits, is_complete }
    }
}

/// A sample user, apart from their traits.
struct Sample {
    credentials: &'static [&'static str],
    /// In a first broker login, the state of their account.
    first_login: Option<FirstLoginFacts>,
}

/// Returns the sample users for a kind of flow. In a first broker login, they have answered the `idp-*`
/// pages.
fn samples(purpose: FlowPurpose) -> Vec<Sample> {
    if purpose != FlowPurpose::FirstBrokerLogin {
        return CREDENTIALS.map(|credentials| Sample { credentials, first_login: None }).into();
    }

    let new_account =
        FirstLoginFacts { profile: Profile::Reviewed, has_organization: true, ..FirstLoginFacts::default() };
    let unproven = Existing { is_confirmed: true, ..Existing::default() };
    let proven = Existing { is_vouched_for: true, email: EmailProof::Opened, ..unproven };

    let mut samples = Vec::new();
    for existing in [proven, unproven] {
        let first_login = Some(FirstLoginFacts { existing: Some(existing), ..new_account });
        samples.extend(CREDENTIALS.map(|credentials| Sample { credentials, first_login }));
    }
    samples.push(Sample { credentials: &[], first_login: Some(new_account) });
    samples
}

/// Whether the sign-in page links to a flow. A registration or reset flow must begin with its own form.
fn is_offered(realm: &RealmView, tree: &Tree<'_>, purpose: FlowPurpose) -> bool {
    let binding = match purpose {
        FlowPurpose::Registration => FlowBinding::Registration,
        FlowPurpose::ResetCredentials => FlowBinding::ResetCredentials,
        // These flows need no link.
        FlowPurpose::Browser
        | FlowPurpose::DirectGrant
        | FlowPurpose::FirstBrokerLogin
        | FlowPurpose::Clients => return true,
    };

    let first_step = interpreter::run(tree, &FlowProgress::default(), &FlowFacts::anonymous(realm));
    matches!(first_step, Ok(NextStep::Ask(prompt)) if begins(prompt.authenticator, binding))
}

/// The results of every path through a flow.
struct Trial<'a> {
    tree: &'a Tree<'a>,
    purpose: FlowPurpose,
    /// The number of interpreter runs that [`MAX_WORK`] still allows.
    runs_left: usize,
    /// Whether every path was tried.
    is_complete: bool,
    /// False if the flow needs a link on the sign-in page, and gets none.
    is_offered: bool,
    /// Whether the flow has `keyraft-trust-device` and no path has reached its question yet.
    lacks_trust_prompt: bool,
    /// For each path that passes, the things that it verified.
    passes: Vec<Vec<&'static str>>,
    /// The distinct failures, in the order in which they occurred.
    failures: Vec<FlowFailure>,
    /// For each combination of traits, the best end that the user with only a password has reached.
    password_only: BTreeSet<PasswordOnly>,
}

impl<'a> Trial<'a> {
    fn run(realm: &RealmView, tree: &'a Tree<'a>, purpose: FlowPurpose) -> Self {
        let NamedTraits { traits, is_complete } = NamedTraits::of(tree);
        let mut trial = Self {
            tree,
            purpose,
            runs_left: MAX_WORK / tree.nodes.len(),
            is_complete,
            is_offered: is_offered(realm, tree, purpose),
            lacks_trust_prompt: tree.steps_with(Property::TrustsDevice).next().is_some(),
            passes: vec![],
            failures: vec![],
            password_only: BTreeSet::new(),
        };

        // Each bit of `combination` says whether the user has one of the traits.
        let combinations = 1_usize << traits.len();
        for combination in 0..combinations {
            let selected = traits.iter().enumerate().filter(|(bit, _)| (combination >> bit) & 1 == 1);
            trial.explore_samples(realm, selected.map(|(_, selected)| *selected));
        }
        trial
    }

    /// Follows every choice of every sample user who has these traits.
    fn explore_samples<'t>(&mut self, realm: &RealmView, traits: impl Iterator<Item = Trait<'t>>) {
        let mut user = UserRecord::default();
        let mut roles = vec![];
        let mut scopes = vec![];
        let mut level = None;
        let mut device = Device::Untrusted;
        for held in traits {
            match held {
                Trait::Role(name) => roles.push(name),
                Trait::Scope(name) => scopes.push(name),
                Trait::Level(number) => level = level.max(Some(number)),
                Trait::TrustedDevice => device = Device::Trusted,
                Trait::Attribute(name, value) => {
                    user.account.attributes.entry(name.to_owned()).or_default().push(value.to_owned());
                }
            }
        }

        let purpose = self.purpose;
        for Sample { credentials, first_login } in samples(purpose) {
            self.explore(&FlowFacts {
                first_login,
                user: Some(&user),
                credentials,
                roles: &roles,
                scopes: &scopes,
                level,
                device: if purpose == FlowPurpose::Browser { device } else { Device::Ineligible },
                // A browser is given a certificate, so that the paths through the X.509 form are tried too.
                // The fact concerns only that form, which a direct grant does not use.
                has_certificate: purpose != FlowPurpose::DirectGrant,
                is_interactive: purpose != FlowPurpose::DirectGrant,
                ..FlowFacts::anonymous(realm)
            });
        }
    }

    /// Follows every choice that one user has.
    fn explore(&mut self, facts: &FlowFacts<'_>) {
        let mut open_paths = vec![FlowProgress::default()];
        let mut best_end = PasswordOnly::IsRefused;
        while let Some(mut progress) = open_paths.pop() {
            if self.runs_left == 0 {
                self.is_complete = false;
                return;
            }
            self.runs_left -= 1;

            match interpreter::run(self.tree, &progress, facts) {
                Ok(NextStep::Done(completion)) => {
                    let enrols = !completion.enrolments.is_empty();
                    best_end = best_end.min(if enrols { PasswordOnly::Enrols } else { PasswordOnly::Passes });
                    let verified = progress.passed.keys().filter_map(|id| self.verified_by(id)).collect();
                    self.passes.push(verified);
                }
                Ok(NextStep::Redirect(_)) if facts.is_interactive => {
                    // The user is assumed to sign in at the identity provider.
                    self.passes.push(vec![crate::broker::ANSWER]);
                }
                Ok(NextStep::Redirect(_)) => self.fail(FlowFailure::NotBuilt(REDIRECTOR.to_owned())),
                Ok(NextStep::Ask(prompt)) => {
                    if Property::TrustsDevice.of(prompt.authenticator) {
                        self.lacks_trust_prompt = false;
                    }

                    // Each other way is a path of its own, unless this path has already made its choice.
                    if facts.is_interactive && !progress.chosen.contains_key(&prompt.origin) {
                        for (other, _) in prompt.alternatives.iter().filter(|(id, _)| *id != prompt.execution)
                        {
                            let mut branch = progress.clone();
                            branch.chosen.insert(prompt.origin.clone(), other.clone());
                            open_paths.push(branch);
                        }
                    }

                    if let Some(failure) = self.obstacle(&prompt, facts) {
                        self.fail(failure);
                        continue;
                    }

                    // This path goes on with the step answered. The credential type is left empty, because
                    // `verified_by` takes it from the step. A path that asks for an answered step again
                    // would never end, and is dropped.
                    let is_first_answer = progress.passed.insert(prompt.execution, String::new()).is_none();
                    if is_first_answer {
                        open_paths.push(progress);
                    }
                }
                Err(failure) => self.fail(failure),
            }
        }

        if facts.credentials == [PASSWORD] {
            self.password_only.insert(best_end);
        }
    }

    fn fail(&mut self, failure: FlowFailure) {
        if !self.failures.contains(&failure) {
            self.failures.push(failure);
        }
    }

    /// The type of credential that an execution verifies.
    fn verified_by(&self, execution: &FlowId) -> Option<&'static str> {
        // The root is skipped, because its id is the flow's and not an execution's.
        let node = self.tree.nodes[ROOT + 1..].iter().find(|node| node.id == execution)?;
        node.provider?.verifies
    }

    /// Returns the reason why this sample user cannot answer a step, if there is one.
    fn obstacle(&self, prompt: &Prompt, facts: &FlowFacts<'_>) -> Option<FlowFailure> {
        let step = prompt.authenticator;
        let can_answer = match self.purpose {
            FlowPurpose::Browser => is_answerable(step, FlowBinding::SignIn),
            FlowPurpose::Registration => is_answerable(step, FlowBinding::Registration),
            FlowPurpose::ResetCredentials => is_answerable(step, FlowBinding::ResetCredentials),
            FlowPurpose::DirectGrant => step.direct().is_some(),
            FlowPurpose::FirstBrokerLogin => is_answerable(step, FlowBinding::FirstBrokerLogin),
            FlowPurpose::Clients => false,
        };

        let provider_id = || providers::id_of(step).to_owned();
        if !can_answer {
            Some(FlowFailure::NotBuilt(provider_id()))
        } else if authenticators::of(step).is_broken(prompt, facts) {
            Some(FlowFailure::Broken(provider_id()))
        } else if self.verified_by(&prompt.execution) == Some(PASSWORD) && facts.credentials.is_empty() {
            // The sample user without any credential has no password to enter.
            Some(FlowFailure::NotConfigured(provider_id()))
        } else {
            None
        }
    }

    fn warnings(self) -> Vec<FlowWarning> {
        if self.passes.is_empty() && self.is_complete {
            let failure = self.failures.into_iter().next();
            return vec![FlowWarning::AdmitsNobody(failure.unwrap_or(FlowFailure::NoAlternativeSucceeded))];
        }

        let mut warnings = Vec::new();
        // A first broker login may pass without verifying anything: it then creates a new account, or links
        // an existing one on the provider's word.
        if self.purpose != FlowPurpose::FirstBrokerLogin && self.passes.iter().any(Vec::is_empty) {
            warnings.push(FlowWarning::AdmitsAnybody);
        } else if self.purpose == FlowPurpose::ResetCredentials
            && self.passes.iter().any(|verified| !verified.contains(&RESET_LINK))
        {
            warnings.push(FlowWarning::SkipsEmail);
        }

        if !self.is_offered {
            warnings.push(FlowWarning::NotOffered);
        }
        // If the runs were used up, an untried path might still reach the question.
        if self.lacks_trust_prompt && self.runs_left > 0 {
            warnings.push(FlowWarning::TrustNeverOffered);
        }

        warnings.extend(self.failures.into_iter().filter_map(|failure| match failure {
            FlowFailure::NoCredential => Some(FlowWarning::SkipsCredentials),
            FlowFailure::NotBuilt(name) => Some(FlowWarning::NotRun(name)),
            FlowFailure::Broken(name) => Some(FlowWarning::Misconfigured(name)),
            _ => None,
        }));
        warnings
    }
}
