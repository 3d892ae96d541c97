//! Derives a session's verified factors and `amr` references from the executions that it completed in Keycloak.

use std::collections::{BTreeMap, HashMap};

use keyraft_core::{
    RealmView,
    auth::{notes, second_factor},
    broker::sessions::PROVIDER_NOTE,
};
use keyraft_model::{
    FlowId, Realm,
    credential_type::{PASSWORD, WEBAUTHN_PASSWORDLESS},
    setting::flow_config::REFERENCE_VALUE,
};
use keyraft_realm::flows::providers::{
    self, Authenticator, COMPLETED_NOTE, ExecutionConfig, FlowProviderKind, KERBEROS,
};
use keyraft_store::keycloak::sessions::KeycloakExecution;

use super::notes::KeycloakNotes;

/// Keycloak's note with the time at which each execution was completed.
pub(super) const COMPLETED: &str = "authenticators-completed";

/// The executions of a realm, by Keycloak's id.
pub(super) struct Executions(HashMap<String, Step>);

struct Step {
    /// The kind of credential that its completion proves.
    verifies: Option<&'static str>,
    /// Keyraft's id of it, if it has a reference for `amr`.
    referenced: Option<FlowId>,
}

impl Executions {
    pub(super) fn new(realm: &RealmView, executions: Vec<KeycloakExecution>) -> Self {
        let entry = |execution: KeycloakExecution| {
            // Keycloak also notes a conditional OTP form that asked for no OTP.
            let provider = providers::find(&execution.authenticator).filter(|provider| {
                !matches!(
                    provider.kind,
                    FlowProviderKind::Authenticator(
                        Authenticator::ConditionalOtpForm | Authenticator::ConditionalEmailCode
                    )
                )
            });
            let step = Step {
                verifies: provider.and_then(|provider| provider.verifies),
                referenced: referenced(realm, &execution),
            };
            (execution.id, step)
        };
        Self(executions.into_iter().map(entry).collect())
    }

    /// Returns the notes that the same logins would have left on Keyraft.
    pub(super) fn notes(&self, realm: &Realm, source: &KeycloakNotes) -> Vec<(String, String)> {
        let completed: BTreeMap<&str, i64> =
            source.get(COMPLETED).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        let mut noted = Vec::new();
        let mut verified = Vec::new();
        for (step, time) in completed.into_iter().filter_map(|(id, time)| Some((self.0.get(id)?, time))) {
            noted.extend(
                step.referenced.as_ref().map(|id| (format!("{COMPLETED_NOTE}{id}"), time.to_string())),
            );
            verified.extend(step.verifies.filter(|kind| !verified.contains(kind)));
        }
        // After a passkey, Keycloak completes a password form without showing it.
        if verified.contains(&WEBAUTHN_PASSWORDLESS) {
            verified.retain(|kind| *kind != PASSWORD);
        }
        let given =
            verified.iter().filter(|kind| second_factor::is_possession(realm, kind) || **kind == KERBEROS);
        noted.extend(given.map(|kind| (notes::given(kind), "true".to_owned())));
        let provider = source.get(PROVIDER_NOTE);
        verified.extend(provider.and(Some(PROVIDER_NOTE)));
        if second_factor::are_two(realm, &verified)
            || provider.is_some_and(|alias| second_factor::trusts_provider(realm, alias))
        {
            noted.push((second_factor::NOTE.to_owned(), "true".to_owned()));
        } else if let [only] = verified[..]
            && second_factor::is_possession(realm, only)
        {
            noted.push((notes::ONLY_FACTOR.to_owned(), only.to_owned()));
        }
        noted
    }
}

/// Finds an execution by its flow, provider and position. One that cannot be told from another gives no reference.
fn referenced(realm: &RealmView, source: &KeycloakExecution) -> Option<FlowId> {
    let mut alike = realm.flow_by_alias(&source.flow)?.executions.iter().filter(|own| {
        own.priority == source.priority && own.authenticator.as_ref() == Some(&source.authenticator)
    });
    let (Some(own), None) = (alike.next(), alike.next()) else { return None };
    let config = realm.configs.iter().find(|config| Some(&config.id) == own.config.as_ref());
    ExecutionConfig(config).filled(REFERENCE_VALUE.key).map(|_| own.id.clone())
}
