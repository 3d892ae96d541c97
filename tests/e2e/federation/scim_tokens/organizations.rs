//! A token that is confined to one organization.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{Directory, scim_realm, user};
use crate::in_process;

/// Acme manages `ann`, and `guest` is its unmanaged member. Zeta manages `zed`. All are in the realm's group `staff`.
pub(super) fn tenants() -> Value {
    let member = |name: &str, kind: &str| json!({"username": name, "membershipType": kind});
    let organization = |name: &str, domain: &str, members: Value| {
        json!({
            "id": name, "name": name, "alias": name, "enabled": name != "off", "domains": [{"name": domain}],
            "members": members, "groups": [{"id": format!("{name}-team"), "name": "team"}],
        })
    };
    let users = ["ann", "guest", "zed", "loner"].map(|name| user(name, &json!({"groups": ["/staff"]})));
    json!({
        "organizationsEnabled": true,
        "groups": [{"id": "staff", "name": "staff"}],
        "users": users,
        "organizations": [
            organization("acme", "*.acme.test", json!([member("ann", "MANAGED"), member("guest", "UNMANAGED")])),
            organization("zeta", "zeta.test", json!([member("zed", "MANAGED")])),
            organization("off", "off.acme.test", json!([])),
        ],
    })
}

#[crate::ci_test]
async fn confined_token_sees_and_changes_only_managed_members() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "members", tenants()).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme"})).await?;

    assert_eq!(acme.ids("Users").await?, ["ann"]);
    for id in ["guest", "zed", "loner"] {
        let path = format!("Users/{id}");
        assert!(acme.ids(&format!(r#"Users?filter=userName eq "{id}""#)).await?.is_empty(), "{id}");
        assert_eq!(acme.ids(&format!(r#"Users?filter=userName eq "{id}" or userName pr"#)).await?, ["ann"]);
        assert_eq!(acme.get(&path).await?.status, 404, "{id}");
        assert_eq!(acme.patch(&path, "replace", "active", json!(false)).await?, 404, "{id}");
        assert_eq!(acme.delete(&path).await?, 404, "{id}");
        assert_eq!(acme.post("User", json!({"userName": id})).await?.status, 409, "{id}");
    }

    let id = acme.create("User", json!({"userName": "new@acme.test", "active": true})).await?;
    let member = keyraft.read(&realm.path(&format!("/organizations/acme/members/{id}"))).await?;
    assert_eq!(member["membershipType"], "MANAGED");
    assert_eq!(acme.patch(&format!("Users/{id}"), "replace", "active", json!(false)).await?, 200);
    assert_eq!(acme.delete("Users/ann").await?, 204);
    assert_eq!(acme.ids("Users").await?, [id]);
    Ok(())
}

#[crate::ci_test]
async fn filter_of_a_realms_token_reveals_no_member_of_an_organizations_group() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "teams", tenants()).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme"})).await?;
    let whole = Directory::connect(&realm, json!({"name": "HR"})).await?;
    assert_eq!(acme.change_member("add", "acme-team", "ann").await?, 200);

    let members = r#"Users?filter=groups eq "acme-team""#;
    assert_eq!(acme.ids(members).await?, ["ann"]);
    assert!(whole.ids(members).await?.is_empty());
    assert_eq!(whole.ids(r#"Users?filter=groups eq "staff""#).await?.len(), 4);
    assert_eq!(whole.get(r#"Users?filter=groups sw "acme""#).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn confined_token_claims_only_addresses_in_its_own_domains() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "domains", tenants()).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme"})).await?;

    for address in
        ["x@zeta.test", "x@OFF.acme.test", "x@public.test", "x@notacme.test", "x@acme.test.zeta.test"]
    {
        for (name, value) in [("userName", json!(address)), ("emails", json!([{"value": address}]))] {
            let mut new = json!({"userName": "new"});
            new[name] = value.clone();
            let refused = acme.post("User", new).await?;
            assert!(refused.body.to_string().contains("not in a domain"), "{name} {address}: {refused:?}");
            assert_eq!(acme.patch("Users/ann", "replace", name, value).await?, 400, "{name} {address}");
        }
    }
    assert_eq!(
        acme.patch("Users/ann", "replace", "emails", json!([{"value": "Ann@EU.acme.test"}])).await?,
        200
    );

    // An address that an administrator set does not keep a member from being deactivated.
    keyraft.admin(Method::PUT, &realm.path("/users/ann"), Some(json!({"email": "ann@public.test"}))).await?;
    assert_eq!(acme.patch("Users/ann", "replace", "active", json!(false)).await?, 200);
    Ok(())
}

#[crate::ci_test]
async fn confined_token_sets_no_attribute_that_a_flow_depends_on() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mut settings = tenants();
    let step = json!({"authenticator": "conditional-user-attribute", "requirement": "REQUIRED", "authenticatorConfig": "titled"});
    settings["authenticationFlows"] = json!([{"alias": "own", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": [step]}]);
    settings["authenticatorConfig"] =
        json!([{"alias": "titled", "config": {"attribute_name": "keyraft.scim.title"}}]);
    let realm = scim_realm(&keyraft, "conditions", settings).await?;

    for (reach, status) in [(json!({"organizationId": "acme"}), 400), (json!({}), 200)] {
        let directory = Directory::connect(&realm, reach).await?;
        assert_eq!(directory.patch("Users/ann", "add", "title", json!("Trusted")).await?, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn confined_token_reaches_only_the_groups_of_its_organization() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "groups", tenants()).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme"})).await?;
    let members = realm.path("/organizations/acme/groups/acme-team/members");
    keyraft.admin(Method::PUT, &format!("{members}/guest"), None).await?;

    assert_eq!(acme.ids("Groups").await?, ["acme-team"]);
    for id in ["staff", "zeta-team", "acme"] {
        assert_eq!(acme.get(&format!("Groups/{id}")).await?.status, 404, "{id}");
        assert_eq!(acme.change_member("add", id, "ann").await?, 404, "{id}");
        assert_eq!(acme.delete(&format!("Groups/{id}")).await?, 404, "{id}");
    }
    assert!(!acme.get("Users/ann?attributes=groups").await?.body.to_string().contains("staff"));
    assert!(acme.ids(r#"Users?filter=groups.value eq "staff""#).await?.is_empty());
    assert!(acme.ids(r#"Groups?filter=members.value eq "guest""#).await?.is_empty());
    let unknown = acme.change_member("add", "acme-team", "absent").await?;
    assert_eq!(acme.change_member("add", "acme-team", "zed").await?, unknown);

    assert!(acme.change_member("replace", "acme-team", "ann").await? < 300);
    let seen = acme.get("Groups/acme-team?attributes=members").await?.body;
    assert!(seen["members"][0]["value"] == "ann" && seen["members"][1].is_null(), "{seen}");
    assert_eq!(keyraft.read(&members).await?.as_array().map(Vec::len), Some(2));

    let id = acme.create("Group", json!({"displayName": "staff", "members": [{"value": "ann"}]})).await?;
    assert_eq!(
        keyraft.read(&realm.path(&format!("/organizations/acme/groups/{id}/members"))).await?[0]["id"],
        "ann"
    );
    assert!(acme.patch(&format!("Groups/{id}"), "replace", "displayName", json!("crew")).await? < 300);
    assert_eq!(acme.delete(&format!("Groups/{id}")).await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn confined_token_creates_at_most_5000_groups() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mut settings = tenants();
    settings["organizations"][0]["groups"] = (1..5_000).map(|n| json!({"name": n.to_string()})).collect();
    let realm = scim_realm(&keyraft, "crowded", settings).await?;
    let acme = Directory::connect(&realm, json!({"organizationId": "acme"})).await?;

    for (name, status) in [("last", 201), ("surplus", 400)] {
        assert_eq!(acme.post("Group", json!({"displayName": name})).await?.status, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn confined_token_stops_with_its_organization() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = scim_realm(&keyraft, "stopping", tenants()).await?;
    let zeta = Directory::connect(&realm, json!({"organizationId": "zeta"})).await?;
    let path = realm.path("/organizations/zeta");

    for (enabled, status) in [(false, 401), (true, 200)] {
        keyraft.admin(Method::PUT, &path, Some(json!({"name": "zeta", "enabled": enabled}))).await?;
        assert_eq!(zeta.get("Users").await?.status, status);
    }
    for (enabled, status) in [(false, 401), (true, 200)] {
        realm.change(json!({"organizationsEnabled": enabled})).await?;
        assert_eq!(zeta.get("Users").await?.status, status);
    }
    keyraft.admin(Method::DELETE, &path, None).await?;
    assert_eq!(zeta.get("Users").await?.status, 401);
    assert_eq!(keyraft.read(&realm.path("/scim-tokens")).await?, json!([]));
    Ok(())
}
