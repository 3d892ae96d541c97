//! The declarations of settings are complete: each `keyraft.*` name is known, and each reference is declared.

use std::path::{Path, PathBuf};

use keyraft_model::{
    Setting,
    client_policy::PolicyList,
    setting::{DECLARED, SettingKind},
    user_attribute,
};
use keyraft_realm::{client_policies, own_settings};
use regex_lite::Regex;

/// The keys of the settings that speak of an entity and need no entry in the reference index.
const WITHOUT_REFERENCE: &[&str] = &[
    // It defines the names.
    "keyraft.organizations.roles",
    // They name something in a directory.
    "group.name.ldap.attribute",
    "group.object.classes",
    "groups.dn",
    "groups.ldap.filter",
    "groups.relative.create.dn",
    "mapped.group.attributes",
    "role.name.ldap.attribute",
    "role.object.classes",
    "roles.dn",
    "roles.ldap.filter",
    "roles.relative.create.dn",
    "searchScope",
    // They name something at an identity provider or a mail service.
    "authTokenClientId",
    "authTokenScope",
    "clientId",
    "defaultScope",
    "external.role",
    // They hold a type, a number, a pattern or a prefix.
    "client-id-uri-allow-permitted-domains",
    "client-id-uri-scheme",
    "groupType",
    "max-clients",
    "parameterized.scope.regexp",
    "parameterized.scope.type",
    "usermodel.clientRoleMapping.rolePrefix",
    "usermodel.realmRoleMapping.rolePrefix",
    // It qualifies the mapper's group, whose reference has it.
    "orgId",
    // Every client that has a role of this name is subject to the rule, so the rename of one role must not change it.
    "keyraft.clientRoleName",
    "roles",
];

/// Returns the code of a crate's files, up to their tests.
#[expect(clippy::disallowed_methods, reason = "the test serves no requests")]
fn sources(name: &str) -> Vec<(PathBuf, String)> {
    let mut pending = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src")];
    let mut files = Vec::new();
    while let Some(path) = pending.pop() {
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        }
        if path.is_dir() {
            pending.extend(path.read_dir().expect("a folder").map(|entry| entry.expect("an entry").path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).expect("a file");
            files.push((path, text.split("mod tests {").next().unwrap_or_default().to_owned()));
        }
    }
    files
}

#[test]
fn every_module_of_settings_is_listed() {
    assert_eq!(
        sources("model").iter().filter(|(_, code)| code.contains("\ndeclare!(")).count(),
        DECLARED.len()
    );
}

#[test]
fn every_own_name_in_the_code_is_known_to_the_spelling_check() {
    let literal = Regex::new(r#""(keyraft\.[\w.-]*\w)""#).expect("a pattern");
    let crates = [
        "model",
        "realm",
        "core",
        "management",
        "transfer",
        "account",
        "login",
        "oidc",
        "saml",
        "scim",
        "federation",
        "admin",
        "console",
    ];
    let mut names = Vec::new();
    // The attributes of users are data, and not settings.
    for (_, code) in crates
        .into_iter()
        .flat_map(sources)
        .filter(|(path, _)| !path.ends_with("user_attribute.rs") && !path.ends_with("typed_email.rs"))
    {
        for line in code.lines().filter(|line| line.contains("\"keyraft.") && !line.contains("PROVIDER_TYPE"))
        {
            names.extend(literal.captures_iter(line).map(|found| found[1].to_owned()));
        }
    }
    assert!(names.len() > 40, "{names:?}");
    names.retain(|name| !own_settings::is_declared(name) && !name.starts_with(user_attribute::SCIM_PREFIX));
    assert!(names.is_empty(), "declare these, and list their module in realm/own_settings.rs: {names:?}");
}

#[test]
fn every_setting_that_names_an_entity_declares_its_reference() {
    let entity =
        Regex::new(r"(?i)role|group|scope|flow|hook|organization|client.?id|clients?$").expect("a pattern");
    let names_entity = |setting: &Setting| match setting.kind {
        SettingKind::Role | SettingKind::Group | SettingKind::ClientList => true,
        SettingKind::Boolean | SettingKind::Duration | SettingKind::Integer | SettingKind::Number => false,
        _ => setting.options.is_empty() && (entity.is_match(setting.key) || entity.is_match(setting.label)),
    };
    let policies = [PolicyList::Policies, PolicyList::Profiles].map(client_policies::descriptions);
    let all =
        DECLARED.iter().copied().chain(policies.iter().flatten().map(|provider| provider.settings)).flatten();

    let mut undeclared: Vec<_> = all
        .filter(|setting| setting.reference.is_none() && names_entity(setting))
        .map(|setting| setting.key)
        .collect();
    let mut expected = WITHOUT_REFERENCE.to_vec();
    undeclared.sort_unstable();
    expected.sort_unstable();

    assert_eq!(undeclared, expected, "call `refers_to`, or list the key with the reason");
}
