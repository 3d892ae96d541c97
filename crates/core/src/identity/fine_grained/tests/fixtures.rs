//! Builds the grants of the administrator `admin`, also for the tests of the actor.

use keyraft_model::authorization::Requirement;

use super::*;

/// Adds a permission with these scopes, which are separated by spaces. The entity `*` stands for all of the type.
fn add_permission(edit: &mut PolicySetEdit, name: &str, permission: (&str, EntityType, &str, &str)) {
    let (policies, kind, entity, scopes) = permission;
    let entity = if entity == "*" { kind.name() } else { entity };
    let resource = schema::ensure_resource(edit, kind, entity).expect("is valid");
    let scopes = scopes.split_whitespace().map(|scope| edit.ensure_scope(scope).expect("is valid")).collect();
    let permission = Policy {
        id: name.into(),
        name: name.to_owned(),
        rule: Rule::Scope,
        resource_type: Some(kind.name().to_owned()),
        resources: vec![resource],
        scopes,
        policies: policies.split_whitespace().map(PolicyId::from).collect(),
        ..Policy::default()
    };
    edit.put_policy(permission).expect("is valid");
}

fn add_policy(edit: &mut PolicySetEdit, name: &str, rule: Rule, policies: Vec<PolicyId>) {
    let policy = Policy { id: name.into(), name: name.to_owned(), rule, policies, ..Policy::default() };
    edit.put_policy(policy).expect("is valid");
}

impl Grants {
    /// Grants in a realm whose admin roles belong to the client `management`.
    fn of_policies(version: AdminPermissions, edit: PolicySetEdit) -> Self {
        Self { management: vec![ClientUuid::from("management")].into(), ..grants_of(version, edit) }
    }

    /// Grants from permissions, each given as its policy, type, entity and scopes.
    ///
    /// The policy `yes` grants the administrator, `no` denies them, and `clerks` grants the holders of the role `clerk`.
    pub(in crate::identity) fn of_version_2(permissions: &[(&str, EntityType, &str, &str)]) -> Self {
        let mut edit = with_policies();
        let roles = vec![Requirement { id: "clerk".into(), required: false }];
        add_policy(&mut edit, "clerks", Rule::Role { roles, fetch_roles: None }, Vec::new());

        for (index, permission) in permissions.iter().enumerate() {
            add_permission(&mut edit, &format!("permission-{index}"), *permission);
        }
        Self::of_policies(AdminPermissions::V2, edit)
    }

    /// Grants from one permission on a client or, without one, on the realm's users.
    pub(in crate::identity) fn of_version_1(policy: &str, client: Option<&str>, scope: &str) -> Self {
        let mut edit = with_policies();
        let subject = client.map_or(Subject::Users, Subject::Client);
        switches::create(&mut edit, subject).expect("is valid");

        let mut permission =
            edit.policy_by_name(&subject.permission_name(scope)).expect("was created").clone();
        permission.policies = vec![policy.into()];
        edit.put_policy(permission).expect("is valid");
        Self::of_policies(AdminPermissions::V1, edit)
    }

    /// The grants of a member of a help desk, which consists of the direct members of `group` and has these further rights.
    pub(in crate::identity) fn of_help_desk(realm: &RealmView, group: &str, rights: &[Permission]) -> Self {
        let mut edit = with_policies();
        let groups = vec![GroupRef { id: group.into(), extend_children: false }];
        add_policy(&mut edit, "members", Rule::Group { groups, groups_claim: None }, Vec::new());
        add_permission(
            &mut edit,
            help_desk::ACCESS,
            ("members", EntityType::Users, "*", "view reset-password"),
        );
        for (right, policy) in help_desk::RIGHTS {
            if rights.contains(&right) {
                add_policy(&mut edit, policy, Rule::Aggregate, vec!["members".into()]);
            }
        }

        let member = requester::of_user(realm, &user("admin", &[group]), None, UnixMs::default());
        Self { requester: Some(Arc::new(member)), ..Self::of_policies(AdminPermissions::V2, edit) }
    }
}
