use keyraft_model::{Client, Group, IdentityProvider, Organization, RealmId, Role, User};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{
    client::{self, ClientAccess, ClientRepresentation, ClientScopeNames},
    group::{self, GroupAccess, GroupRepresentation},
    organization::{self, ExportedMember, MembershipType, OrganizationRepresentation},
    role::{self, RoleNames, RoleRepresentation},
    user::{self, UserAccess, UserRepresentation},
};

/// Reads an entity that has the unknown field `future`.
fn stored<T: DeserializeOwned>(mut fields: Value) -> T {
    fields["future"] = json!([1]);
    serde_json::from_value(fields).unwrap()
}

/// Returns a representation as an entity, whose `extra` shows what would be stored without the `skipped` fields.
fn read_back<T: DeserializeOwned>(shown: &impl Serialize, skipped: &[&str]) -> T {
    let mut fields = json!(shown);
    fields.as_object_mut().unwrap().retain(|name, _| !skipped.contains(&name.as_str()));
    serde_json::from_value(fields).unwrap()
}

fn field_order(shown: &impl Serialize) -> String {
    json!(shown).as_object().unwrap().keys().map(String::as_str).collect::<Vec<_>>().join(" ")
}

#[test]
fn role_keeps_unknown_fields_and_lists_its_derived_ones() {
    let realm_id = RealmId::from("realm");
    let role: Role = stored(json!({"id": "r", "name": "reader", "description": "Reads"}));
    let shown = RoleRepresentation::exported(&realm_id, &role, RoleNames::default());

    assert_eq!(read_back::<Role>(&shown, role::DERIVED), role);
    assert_eq!(field_order(&shown), "id name description composite clientRole containerId attributes future");
    assert_eq!(json!(RoleRepresentation::brief(&realm_id, &role)).get("future"), None);
}

#[test]
fn role_names_keep_the_order_of_clients() {
    let names = RoleNames::from_iter([(Some("z"), "1"), (None, "2"), (Some("a"), "3"), (Some("z"), "4")]);

    assert_eq!(json!(names).to_string(), r#"{"realm":["2"],"client":{"z":["1","4"],"a":["3"]}}"#);
}

#[test]
fn group_keeps_unknown_fields_and_lists_its_derived_ones() {
    let group: Group = stored(json!({"id": "g", "name": "b", "parent": "p"}));
    let mut shown =
        GroupRepresentation::exported(&group, Some("/a/b".into()), RoleNames::default(), Vec::new());
    shown.sub_group_count = Some(0);
    shown.access = Some(GroupAccess::default());

    assert_eq!(read_back::<Group>(&shown, &[group::DERIVED, group::RELATIONS].concat()).extra, group.extra);
    assert_eq!(
        field_order(&shown),
        "future id name path parentId subGroupCount subGroups attributes realmRoles clientRoles access"
    );
}

#[test]
fn organization_keeps_unknown_fields_and_lists_its_relations() {
    let organization: Organization =
        stored(json!({"id": "o", "name": "Acme", "domains": [{"name": "a.test"}]}));
    let group = Group::default();
    let provider = IdentityProvider::default();
    let mut shown = OrganizationRepresentation::exported(&organization);
    shown.members.push(ExportedMember {
        username: "a",
        membership_type: MembershipType::Managed,
        groups: Vec::new(),
    });
    shown.identity_providers.push((&provider).into());
    shown.groups.push(GroupRepresentation::brief(&group, None));

    assert_eq!(read_back::<Organization>(&shown, organization::RELATIONS), organization);
    assert_eq!(
        field_order(&shown),
        "id name alias enabled attributes domains future members identityProviders groups"
    );
}

#[test]
fn client_keeps_unknown_fields_and_lists_its_derived_ones() {
    let client: Client = stored(json!({"clientId": "shop", "defaultClientScopes": ["id"], "_internal": 1}));
    let scopes = ClientScopeNames { default: vec!["email"], optional: Vec::new() };
    let mut shown = ClientRepresentation::exported(&client, scopes);
    shown.access = Some(ClientAccess::default());

    assert_eq!(json!(read_back::<Client>(&shown, client::DERIVED).extra), json!({"future": [1]}));
    assert_eq!(json!(shown)["defaultClientScopes"], json!(["email"]));
}

#[test]
fn exported_user_keeps_unknown_fields_but_no_internal_ones() {
    let mut user: User = stored(json!({"username": "a", "email": "a@a.test", "federationLink": "ldap"}));
    user.mark_email_as_typed();
    let shown = UserRepresentation::exported(&user);

    assert_eq!(json!(read_back::<User>(&shown, user::DERIVED).extra), json!({"future": [1]}));
    assert_eq!(
        field_order(&shown),
        "id username email emailVerified enabled createdTimestamp requiredActions notBefore federationLink \
         future attributes totp disableableCredentialTypes"
    );
}

#[test]
fn user_in_a_response_has_only_stored_and_derived_fields() {
    let user: User = stored(json!({"username": "a", "federationLink": "ldap"}));
    let mut shown = UserRepresentation::for_admin(&user, Some(true));
    shown.details.user_profile_metadata = Some(json!({}));
    shown.details.access = Some(UserAccess::Brief { manage: true });

    assert_eq!(json!(read_back::<User>(&shown, user::DERIVED).extra), json!({}));
    assert_eq!(
        field_order(&shown),
        "id username emailVerified enabled origin createdTimestamp totp federationLink \
         disableableCredentialTypes requiredActions notBefore userProfileMetadata access"
    );
}
