//! Adds the recommended settings to a file, and finds those that a realm will still lack.

use http::Method;
use keyraft_management::recommended::{self, Recommendation};
use keyraft_model::realm_attribute::OFFER_RECOVERY_CODES;
use keyraft_realm::flows::providers::{self, Authenticator};
use keyraft_transfer::realm_data::Representation;
use serde_json::{Value, json};

use super::{diff, flows, objects::ExecutionInfo, pass::Pass, settings};
use crate::admin_client::AdminClient;

/// Returns the settings that the realm has once the file is applied. `current` has its settings, if it exists.
fn resulting(file: &Representation, current: Option<&Value>) -> Value {
    // The lists of a file can be large, and hold no setting.
    let settings = file.iter().filter(|(_, value)| !value.is_array());
    let settings: Value = settings.map(|(name, value)| (name.clone(), value.clone())).collect();
    diff::merged(current.unwrap_or(&json!({})), &settings)
}

/// Returns the recommendations that the realm lacks once the file is applied.
pub(crate) fn missing(file: &Representation, current: Option<&Value>) -> Vec<Recommendation> {
    recommended::missing(&resulting(file, current))
}

/// Adds the recommended settings that the realm lacks to a file. A value that the file sets itself stays.
pub(crate) fn add(server: &AdminClient, file: &mut Representation, current: Option<&Value>) {
    let mut wanted = Recommendation::ALL.to_vec();
    // They would refuse the token with which the rest of the file is to be applied.
    if server.signs_in_to_selected_realm() {
        wanted.retain(|one| *one != Recommendation::AdminProtections);
    }

    let patch = recommended::patch(&resulting(file, current), &wanted);
    recommended::fill_in(file, patch);
}

/// Turns on the browser flow's step for recovery codes if the realm offers them, unless the file defines that flow.
pub(crate) async fn accept_recovery_codes(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let realm = settings::effective(pass).await?.json;
    let Some(alias) = realm["browserFlow"].as_str() else { return Ok(()) };
    let is_in_file = pass.realm.file.authentication_flows.iter().any(|flow| flow.alias == alias);
    if is_in_file || realm["attributes"][OFFER_RECOVERY_CODES.key] != "true" {
        return Ok(());
    }

    let path = flows::steps_path(alias);
    let steps: Option<Vec<ExecutionInfo>> = pass.read(&path).await?;
    let is_off = |step: &&ExecutionInfo| {
        step.provider_id == providers::id_of(Authenticator::RecoveryCodeForm)
            && step.requirement == "DISABLED"
    };
    let Some(step) = steps.iter().flatten().find(is_off) else { return Ok(()) };

    if !pass.is_new() {
        pass.plan.change(&format!("flow {alias}"), &["accepts recovery codes".to_owned()]);
    }
    let update = json!({"id": step.id, "requirement": "ALTERNATIVE", "priority": step.priority});
    pass.write(Method::PUT, &path, &update).await.map(drop)
}
