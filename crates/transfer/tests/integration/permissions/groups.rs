//! Operations on groups.

use keyraft_realm::representation::group::GroupRepresentation;
use serde_json::json;

use super::{Lab, denied};

#[tokio::test(flavor = "multi_thread")]
async fn group_operations_deny_unprivileged_actors() {
    let lab = Lab::with(json!({"groups": [{"name": "staff"}]})).await;
    let realm = &*lab.realm;
    let group = realm.groups.find_by_path("/staff").expect("exists");
    let input = GroupRepresentation { name: Some("new".into()), ..GroupRepresentation::default() };

    denied! { lab;
        write create_group(realm, None, &input);
        write update_group(realm, group, &input);
        write move_group(realm, group, None, &input);
        write delete_group(realm, group);
        read count_group_members(realm, &group.id);
        write set_default_group(realm, &group.id, true);
    }
}
