use keyraft_model::{
    Client, Group, IdentityProvider, JsonObject, Organization, ProtocolMapper, RealmId, Role, ScopeId, User,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{
    client::{self, ClientAccess, ClientRepresentation},
    group::{self, GroupAccess, GroupRepresentation},
    input::List,
    organization::{self, MemberRepresentation, OrganizationRepresentation},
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

fn assert_reads_what_it_writes<T: Serialize + DeserializeOwned>(shown: &T) {
    assert_eq!(json!(read_back::<T>(shown, &[])), json!(shown));
}

#[test]
fn role_keeps_unknown_fields_and_lists_its_derived_ones() {
    let realm_id = RealmId::from("realm");
    let role: Role = stored(json!({"id": "r", "name": "reader", "description": "Reads"}));
    let shown = RoleRepresentation::exported(&realm_id, &role, RoleNames::default());

    assert_eq!(read_back::<Role>(&shown, role::DERIVED), role);
    assert_eq!(field_order(&shown), "id name description composite clientRole containerId attributes future");
    assert_eq!(json!(RoleRepresentation::brief(&realm_id, &role)).get("future"), None);
    assert_reads_what_it_writes(&shown);
}

#[test]
fn role_names_keep_the_order_of_clients() {
    let names = RoleNames::from_iter([(Some("z"), "1"), (None, "2"), (Some("a"), "3"), (Some("z"), "4")]);

    assert_eq!(json!(names).to_string(), r#"{"realm":["2"],"client":{"z":["1","4"],"a":["3"]}}"#);
}

#[test]
fn role_lists_include_empty_lists_but_not_absent_ones() {
    let user: UserRepresentation =
        stored(json!({"clientRoles": {"a": [], "b": null}, "applicationRoles": {"c": ["old"]}}));

    let lists: Vec<_> = user.role_lists().map(|list| (list.field, list.client, list.names.len())).collect();

    assert_eq!(lists, [("applicationRoles", Some("c"), 1), ("clientRoles", Some("a"), 0)]);
}

#[test]
fn group_keeps_unknown_fields_and_lists_its_derived_ones() {
    let group: Group = stored(json!({"id": "g", "name": "b", "parent": "p"}));
    let mut shown =
        GroupRepresentation::exported(&group, Some("/a/b".into()), RoleNames::default(), List::default());
    shown.sub_group_count = Some(0);
    shown.access = Some(GroupAccess::default());

    assert_eq!(read_back::<Group>(&shown, &[group::DERIVED, group::RELATIONS].concat()).extra, group.extra);
    assert_eq!(
        field_order(&shown),
        "future id name path parentId subGroupCount subGroups attributes realmRoles clientRoles access"
    );
    assert_reads_what_it_writes(&shown);
}

#[test]
fn organization_keeps_unknown_fields_and_lists_its_relations() {
    let organization: Organization =
        stored(json!({"id": "o", "name": "Acme", "domains": [{"name": "a.test"}]}));
    let shown = OrganizationRepresentation {
        members: Some(List(vec![MemberRepresentation::default()])),
        identity_providers: Some(List::from_iter([&IdentityProvider::default()])),
        groups: Some(List(vec![GroupRepresentation::brief(&Group::default(), None)])),
        ..OrganizationRepresentation::exported(&organization)
    };

    assert_eq!(read_back::<Organization>(&shown, organization::RELATIONS), organization);
    assert_eq!(
        field_order(&shown),
        "id name alias enabled attributes domains future members identityProviders groups"
    );
    assert_reads_what_it_writes(&shown);
}

#[test]
fn client_keeps_unknown_fields_and_lists_its_derived_ones() {
    let client: Client = stored(json!({"clientId": "shop", "defaultClientScopes": ["id"], "_internal": 1}));
    let mut shown = ClientRepresentation::exported(client, |ids| ids.iter().map(|_| "email").collect());
    shown.access = Some(ClientAccess::default());

    assert_eq!(json!(read_back::<Client>(&shown, client::DERIVED).extra), json!({"future": [1]}));
    assert_eq!(json!(shown)["defaultClientScopes"], json!(["email"]));
    assert_reads_what_it_writes(&shown);
}

#[test]
fn exported_client_has_every_stored_field_in_stored_order() {
    let mapper: ProtocolMapper = stored(json!({"consentText": "text", "config": {"a": "b"}}));
    let optional = json!({
        "name": "1", "description": "2", "type": "3", "rootUrl": "4", "adminUrl": "5", "baseUrl": "6", "secret": "7",
        "registrationAccessToken": "8", "protocol": "9", "authorizationServicesEnabled": false, "notBefore": 10,
        "redirectUris": ["11"], "webOrigins": ["12"], "defaultClientScopes": ["13"], "optionalClientScopes": ["14"],
        "attributes": {"a": "15"}, "protocolMappers": [mapper],
    });
    let defaults: JsonObject = read_back(&Client::default(), &[]);
    for (switch, _) in defaults.iter().filter(|(_, value)| value.is_boolean()) {
        let mut fields = optional.clone();
        fields[switch] = json!(true);
        let client: Client = stored(fields);

        let shown =
            ClientRepresentation::exported(client.clone(), |ids| ids.iter().map(ScopeId::as_str).collect());

        assert_eq!(json!(shown).to_string(), json!(client).to_string());
    }
}

#[test]
fn exported_user_keeps_unknown_fields_but_no_internal_ones() {
    let mut user: User = stored(json!({"username": "a", "email": "a@a.test", "federationLink": "ldap"}));
    user.mark_email_as_typed();
    let shown = UserRepresentation { totp: Some(false), ..UserRepresentation::exported(&user) };

    assert_eq!(json!(read_back::<User>(&shown, user::DERIVED).extra), json!({"future": [1]}));
    assert_eq!(
        field_order(&shown.to_exported_object()),
        "id username email emailVerified attributes enabled createdTimestamp requiredActions notBefore \
         federationLink future totp disableableCredentialTypes"
    );
    assert_reads_what_it_writes(&shown);
}

#[test]
fn user_in_a_response_has_only_stored_and_derived_fields() {
    let user: User = stored(json!({"username": "a", "federationLink": "ldap"}));
    let mut shown = UserRepresentation::for_admin(&user, Some(true));
    shown.user_profile_metadata = Some(json!({}));
    shown.access = Some(UserAccess::Brief { manage: true });

    assert_eq!(json!(read_back::<User>(&shown, user::DERIVED).extra), json!({}));
    assert_eq!(
        field_order(&shown),
        "id username emailVerified enabled origin createdTimestamp totp federationLink \
         disableableCredentialTypes requiredActions notBefore userProfileMetadata access"
    );
}
