//! Reports a user profile that cannot be read, and validators that cannot run.

use keyraft_realm::user_profile::UserProfile;

use crate::realm_data::RealmData;

pub(super) fn profile(data: &RealmData, unbuilt: &mut Vec<String>) {
    let profile = UserProfile::of(&data.parts.components);
    if let Some(defect) = &profile.defect {
        unbuilt.push(format!(
            "user profile: it cannot be read ({defect}); changes to users are refused, and so are logins while \
             VERIFY_PROFILE is enabled"
        ));
    }
    for attribute in profile.attributes() {
        let name = &attribute.name;
        unbuilt.extend(attribute.unusable_validators().map(|id| {
            format!("user profile: the validator {id:?} is unknown or misconfigured; changes to {name:?} are refused")
        }));
    }
}
