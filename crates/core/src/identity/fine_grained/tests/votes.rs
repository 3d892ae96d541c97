//! Tests of how the grants and denials of version 2 combine (`docs/reference/admin-permission-rules.md`).

use super::{
    schema::EntityType::{Clients, Groups, Users},
    *,
};

/// The name of a case, its permissions as in [`Grants::of_version_2`], and whether they allow the action.
type Case<'a> = (&'a str, &'a [(&'a str, EntityType, &'a str, &'a str)], bool);

/// Checks an action on `ann`, who is a member of the group `b`, which lies between `a` and `c`.
#[track_caller]
fn assert_cases(action: UserAction, cases: &[Case<'_>]) {
    let realm = realm();
    let ann = user("ann", &["b"]);
    for (name, permissions, expected) in cases {
        let grants = Grants::of_version_2(permissions);

        let is_allowed = grants.allows(&realm, AdminRoles::default(), Check::User(action, Some(&ann)));

        assert_eq!(is_allowed, *expected, "{name}");
    }
}

#[test]
fn grant_reaches_a_user_by_their_id_their_groups_or_their_type() {
    assert_cases(
        UserAction::View,
        &[
            ("no permission", &[], false),
            ("the user", &[("yes", Users, "ann", "view")], true),
            ("another user", &[("yes", Users, "bob", "view")], false),
            ("a client with the same id", &[("yes", Clients, "ann", "view")], false),
            ("all users", &[("yes", Users, "*", "view")], true),
            ("all users, another scope", &[("yes", Users, "*", "manage")], false),
            ("their group", &[("yes", Groups, "b", "view-members")], true),
            ("its parent", &[("yes", Groups, "a", "view-members")], true),
            ("its child", &[("yes", Groups, "c", "view-members")], false),
            ("their group, but not its members", &[("yes", Groups, "b", "view")], false),
            ("all groups", &[("yes", Groups, "*", "view-members")], true),
            ("all groups, but not their members", &[("yes", Groups, "*", "view")], false),
        ],
    );
}

#[test]
fn grant_on_all_groups_does_not_reach_a_user_without_a_group() {
    let grants = Grants::of_version_2(&[("yes", Groups, "*", "view-members")]);
    let loner = user("bob", &[]);

    assert!(!grants.allows(&realm(), AdminRoles::default(), Check::User(UserAction::View, Some(&loner))));
}

#[test]
fn permission_without_policies_has_no_effect() {
    assert_cases(
        UserAction::View,
        &[
            ("it does not grant", &[("", Users, "ann", "view")], false),
            ("it does not deny", &[("", Users, "ann", "view"), ("yes", Users, "*", "view")], true),
        ],
    );
}

#[test]
fn denial_on_a_user_or_their_group_yields_to_nothing() {
    let on_user = ("yes", Users, "ann", "view");
    let on_group = ("yes", Groups, "b", "view-members");
    let on_all = ("yes", Users, "*", "view");

    assert_cases(
        UserAction::View,
        &[
            ("the user", &[("no", Users, "ann", "view"), on_user, on_group, on_all], false),
            ("the user, another scope", &[("no", Users, "ann", "manage"), on_all], true),
            ("their group", &[("no", Groups, "b", "view-members"), on_user, on_group, on_all], false),
            ("its parent", &[("no", Groups, "a", "view-members"), on_user], false),
            ("its child", &[("no", Groups, "c", "view-members"), on_user], true),
            ("`view` of their group", &[("no", Groups, "b", "view"), on_user], false),
            ("their group, other scopes", &[("no", Groups, "b", "manage manage-members"), on_user], true),
        ],
    );
}

#[test]
fn denial_on_all_groups_yields_to_a_specific_grant_unless_all_users_are_granted() {
    let denial = ("no", Groups, "*", "view-members");
    let on_user = ("yes", Users, "ann", "view");
    let on_all = ("yes", Users, "*", "view");

    assert_cases(
        UserAction::View,
        &[
            ("the user", &[denial, on_user], true),
            ("their group", &[denial, ("yes", Groups, "b", "view-members")], true),
            ("all groups", &[denial, ("yes", Groups, "*", "view-members")], false),
            ("all users", &[denial, on_all], false),
            ("the user and all users", &[denial, on_user, on_all], false),
            ("all users are also denied", &[denial, on_user, on_all, ("no", Users, "*", "view")], true),
            ("the denial is not for members", &[("no", Groups, "*", "view"), on_all], true),
        ],
    );
}

#[test]
fn denial_on_all_users_covers_every_scope_and_yields_only_to_a_grant_on_the_user() {
    let denial = ("no", Users, "*", "manage");

    assert_cases(
        UserAction::View,
        &[
            ("the user", &[denial, ("yes", Users, "ann", "view")], true),
            ("their group", &[denial, ("yes", Groups, "b", "view-members")], false),
            ("all groups", &[denial, ("yes", Groups, "*", "view-members")], false),
            ("all users", &[denial, ("yes", Users, "*", "view")], false),
        ],
    );
}

#[test]
fn user_whose_id_is_the_name_of_the_type_is_not_named_by_a_grant_on_all() {
    let grants = Grants::of_version_2(&[("no", Users, "*", "manage"), ("yes", Users, "*", "view")]);
    let namesake = user("Users", &[]);

    assert!(!grants.allows(&realm(), AdminRoles::default(), Check::User(UserAction::View, Some(&namesake))));
}

#[test]
fn denial_of_delegation_alone_leaves_administration() {
    let on_all = ("yes", Users, "*", "view");

    assert_cases(
        UserAction::View,
        &[
            ("alone", &[("no", Users, "*", "delegate"), on_all], true),
            ("with another scope", &[("no", Users, "*", "delegate manage"), on_all], false),
        ],
    );
}

#[test]
fn delegation_is_decided_by_its_own_scopes() {
    let realm = realm();
    let ann = user("ann", &["b"]);
    let on_group = ("yes", Groups, "a", "delegate-members");
    let cases: [Case<'_>; 7] = [
        ("no permission", &[], false),
        ("other scopes", &[("yes", Users, "ann", "manage impersonate")], false),
        ("the user", &[("yes", Users, "ann", "delegate")], true),
        ("a group above theirs", &[on_group], true),
        ("administration of all users is denied", &[on_group, ("no", Users, "*", "manage")], true),
        ("delegation for all users is denied", &[on_group, ("no", Users, "*", "delegate")], false),
        ("both are denied", &[on_group, ("no", Users, "*", "delegate manage")], false),
    ];

    for (name, permissions, expected) in cases {
        let grants = Grants::of_version_2(permissions);
        assert_eq!(v2::grants_on_user(&grants, &realm, &ann, v2::DELEGATE), expected, "{name}");
    }
}

#[test]
fn reset_password_follows_manage_unless_a_covering_permission_has_it() {
    let manage = ("yes", Users, "ann", "manage");

    assert_cases(
        UserAction::ResetPassword,
        &[
            ("its own grant", &[("yes", Users, "ann", "reset-password")], true),
            ("`view`", &[("yes", Users, "ann", "view")], false),
            ("`manage`", &[manage], true),
            ("`manage-members`", &[("yes", Groups, "b", "manage-members")], true),
            ("denied for the user", &[manage, ("no", Users, "ann", "reset-password")], false),
            ("denied for all users", &[manage, ("no", Users, "*", "reset-password")], false),
            ("denied for another user", &[manage, ("no", Users, "bob", "reset-password")], true),
        ],
    );
}

#[test]
fn help_desk_views_its_members_but_resets_only_the_passwords_of_others() {
    let realm = realm();
    let grants = Grants::of_help_desk(&realm, "b", &[]);

    for (name, target, may_reset) in [
        ("no group", user("ann", &[]), true),
        ("another group", user("ann", &["d"]), true),
        ("a subgroup", user("ann", &["c"]), true),
        ("a member", user("ann", &["d", "b"]), false),
    ] {
        let allows =
            |action| grants.allows(&realm, AdminRoles::default(), Check::User(action, Some(&target)));

        assert!(allows(UserAction::View), "{name}");
        assert!(!allows(UserAction::Manage), "{name}");
        assert_eq!(allows(UserAction::ResetPassword), may_reset, "{name}");
    }
}

#[test]
fn denial_does_not_limit_an_admin_role() {
    let grants = Grants::of_version_2(&[("no", Users, "ann", "view manage")]);
    let roles = AdminRoles::from_iter([AdminRole::ViewUsers]);
    let ann = user("ann", &[]);

    assert!(grants.allows(&realm(), roles, Check::User(UserAction::View, Some(&ann))));
    assert!(!grants.allows(&realm(), roles, Check::User(UserAction::Manage, Some(&ann))));
}
