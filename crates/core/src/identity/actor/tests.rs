//! Tests of permission checks and of the guards against privilege escalation.

use keyraft_model::{ClientUuid, Group, Realm, Role};
use keyraft_store::RealmParts;

use super::*;

fn role(id: &str, client: Option<&str>, name: &str, composites: &[&str]) -> Role {
    Role {
        id: id.into(),
        name: name.to_owned(),
        client: client.map(ClientUuid::from),
        composites: composites.iter().map(|id| RoleId::from(*id)).collect(),
        ..Role::default()
    }
}

/// A realm `shop`: two admin roles, composites that include one, and a client role with an admin role's name.
fn shop() -> RealmView {
    let roles = vec![
        role("users", Some("management"), "manage-users", &[]),
        role("clients", Some("management"), "manage-clients", &[]),
        role("wrapper", None, "wrapper", &["inner"]),
        role("inner", None, "inner", &["clients"]),
        role("clerk", None, "clerk", &[]),
        role("look-alike", Some("app"), "manage-clients", &[]),
    ];
    let group = Group {
        id: "g".into(),
        name: "admins".to_owned(),
        roles: vec!["wrapper".into()],
        ..Group::default()
    };
    let child = Group { id: "c".into(), name: "c".to_owned(), parent: Some("g".into()), ..Group::default() };
    let realm = Realm { id: "shop-id".into(), name: "shop".to_owned(), ..Realm::default() };
    RealmView::of(RealmParts { realm, roles, groups: vec![group, child], ..RealmParts::default() })
}

fn administrator(realm: &RealmView, clients: &[(RealmId, ClientUuid)], held: Privileges) -> Actor {
    let id = realm.id.clone();
    let admin_roles = Arc::new(RolePrivileges::new(realm, clients));
    Actor {
        roles: held.roles(&id),
        held,
        admin_roles,
        ..Actor::new(Kind::Administrator(AuthDetails::default()), id)
    }
}

fn over_shop(roles: &[AdminRole]) -> Actor {
    let held = roles.iter().map(|role| Privilege::Over("shop-id".into(), *role)).collect();
    administrator(&shop(), &[("shop-id".into(), "management".into())], held)
}

#[test]
fn permissions_do_not_apply_in_another_realm() {
    let actor = over_shop(&AdminRole::ALL);
    let other = RealmView::of(RealmParts {
        realm: Realm { id: "other".into(), ..Realm::default() },
        ..RealmParts::default()
    });

    assert!(actor.require(&shop(), Permission::ManageUsers, AdminResource::Realm).is_ok());
    assert!(actor.require(&other, Permission::ManageUsers, AdminResource::Realm).is_err());
    assert!(!actor.has_all_permissions_of_user(&other, &UserRecord::default()));
    assert!(Actor::system().require(&other, Permission::ManageUsers, AdminResource::Realm).is_ok());
}

#[test]
fn self_service_reaches_only_the_own_account() {
    let realm = shop();
    let alice = UserId::from("alice");
    let actor = Actor::user(&realm.id, &alice);

    assert!(actor.require_or_self(&realm, Permission::ManageUsers, &alice).is_ok());
    assert!(actor.require_or_self(&realm, Permission::ManageUsers, &"bob".into()).is_err());
    assert!(actor.require(&realm, Permission::ManageUsers, AdminResource::User(&alice)).is_err());
    assert!(
        Actor::user(&"other".into(), &alice)
            .require_or_self(&realm, Permission::ManageUsers, &alice)
            .is_err()
    );
}

#[test]
fn granting_a_role_requires_its_permissions() {
    let realm = shop();
    let actor = over_shop(&[AdminRole::ManageUsers]);

    assert!(actor.may_grant(&realm, &"users".into()));
    assert!(actor.may_grant(&realm, &"clerk".into()), "a role without permissions needs none");
    assert!(actor.may_grant(&realm, &"look-alike".into()), "an application's role is no admin role");
    for carries_more in ["clients", "inner", "wrapper"] {
        assert!(!actor.may_grant(&realm, &carries_more.into()), "{carries_more}");
    }
    assert!(
        over_shop(&[AdminRole::ManageUsers, AdminRole::ManageClients]).may_grant(&realm, &"wrapper".into())
    );
}

#[test]
fn user_permissions_include_those_of_ancestor_groups() {
    let realm = shop();
    let actor = over_shop(&[AdminRole::ManageUsers]);
    let user = |roles: &[&str], groups: &[&str]| UserRecord {
        roles: roles.iter().map(|id| RoleId::from(*id)).collect(),
        groups: groups.iter().map(|id| keyraft_model::GroupId::from(*id)).collect(),
        ..UserRecord::default()
    };

    assert!(actor.has_all_permissions_of_user(&realm, &user(&["users", "clerk"], &[])));
    assert!(
        !actor.has_all_permissions_of_user(&realm, &user(&["clerk"], &["c"])),
        "the group above gives more"
    );
    assert!(!crate::identity::memberships::may_join(&realm, &"c".into(), &actor));
}

#[test]
fn master_roles_apply_to_their_own_realm_only() {
    let roles = vec![
        role("s", Some("shop-realm"), "manage-users", &[]),
        role("t", Some("other-realm"), "manage-users", &[]),
        role("admin", None, "admin", &["s", "t", "create"]),
        role("create", None, "create-realm", &[]),
    ];
    let master = Realm { id: "m".into(), name: MASTER.to_owned(), ..Realm::default() };
    let master = RealmView::of(RealmParts { realm: master, roles, ..RealmParts::default() });
    let management = [("shop-id".into(), "shop-realm".into()), ("other-id".into(), "other-realm".into())];
    let actor = |held: &[Privilege]| administrator(&master, &management, held.iter().cloned().collect());

    let of_shop = actor(&[Privilege::Over("shop-id".into(), AdminRole::ManageUsers)]);
    assert!(of_shop.may_grant(&master, &"s".into()));
    assert!(!of_shop.may_grant(&master, &"t".into()));
    assert!(!of_shop.may_grant(&master, &"create".into()));
    assert!(!of_shop.may_grant(&master, &"admin".into()));
    assert!(actor(&[Privilege::Everything]).may_grant(&master, &"admin".into()));
}

#[test]
fn admin_role_names_are_unique() {
    for role in AdminRole::ALL {
        assert_eq!(AdminRole::from_name(role.name()), Some(role));
    }
    let all_but_one: AdminRoles =
        AdminRole::ALL.into_iter().filter(|role| *role != AdminRole::ViewUsers).collect();
    assert!(!all_but_one.is_complete());
}

#[test]
fn actor_without_grants_is_decided_by_roles_on_every_resource() {
    let realm = shop();
    let record = UserRecord::default();
    let group = "g".into();
    let client = "app".into();
    let resources = [
        AdminResource::AllUsers,
        AdminResource::UserRecord(&record),
        AdminResource::Group(&group),
        AdminResource::Client(&client),
    ];
    let permissions = [
        Permission::CreateUsers,
        Permission::ResetPassword,
        Permission::Impersonate,
        Permission::ConfigureClients,
        Permission::QueryClients,
    ];
    for role in AdminRole::ALL {
        let actor = over_shop(&[role]);
        for (permission, resource) in permissions.into_iter().flat_map(|one| resources.map(|of| (one, of))) {
            assert_eq!(
                actor.may(&realm, permission, resource),
                actor.has(permission),
                "{role:?} {permission:?}"
            );
        }
    }
}
