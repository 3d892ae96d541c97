//! The forms of user federation providers and their mappers.

use keyraft_core::{
    admin::components::{self, Provider},
    realm::federation::USER_STORAGE,
};
use keyraft_model::Component;

use super::settings;
use crate::admin::{
    pages::identity_providers::{described, undescribed},
    prelude::*,
};

/// The hints of the mappers' settings whose effect their labels do not tell.
const HINTS: [(&str, &str); 8] = [
    (
        "mode",
        "LDAP_ONLY keeps memberships in the directory and writes changes to it. READ_ONLY adds the directory's to local \
         ones. IMPORT copies them once, when a user is imported.",
    ),
    ("preserve.group.inheritance", "Nested groups become subgroups. No group may then have two parents."),
    ("ignore.missing.groups", "Skips members that are named like a group, but are none of this mapper's."),
    (
        "drop.non.existing.groups.during.sync",
        "Deletes every group below the groups path that the directory lacks.",
    ),
    ("groups.path", "The existing group that contains the directory's groups; / for the top level."),
    ("mapped.group.attributes", "The LDAP attributes that are copied to each group, separated by commas."),
    ("role", "The name of a realm role, or CLIENT.ROLE."),
    ("group", "The path of a group, such as /staff."),
];

/// Adds the fields of a component to a form. `config` is its masked configuration.
fn with_fields(
    form: Form<'static>,
    provider_type: &str,
    kind: Option<&Provider>,
    config: &Value,
) -> Form<'static> {
    let mut groups = match kind.filter(|_| provider_type == USER_STORAGE).map(|kind| kind.id.as_str()) {
        Some("ldap") => settings::ldap(),
        Some("kerberos") => settings::kerberos(),
        _ => Vec::new(),
    };
    let mut fields: Vec<Field> = groups.iter().flat_map(|(_, fields)| fields.clone()).collect();
    let arranged = fields.len();
    for mut field in kind.into_iter().flat_map(|kind| &kind.properties).map(described) {
        if let Some((_, hint)) = HINTS.iter().find(|(name, _)| *name == field.name()) {
            field = field.hint(*hint);
        }
        if fields.iter().all(|own| own.key != field.key) {
            fields.push(field);
        }
    }
    fields.extend(undescribed(config, &fields));
    groups.push((if arranged == 0 { "Configuration" } else { "Other settings" }, fields.split_off(arranged)));
    let groups = groups.into_iter().filter(|(_, fields)| !fields.is_empty());
    groups.fold(form.field(Field::text("name", "Name").required()), |form, (heading, fields)| {
        form.heading(heading).fields(fields.into_iter().map(Field::in_list))
    })
}

/// The form that creates a component, starting with `config`.
pub(super) fn new(
    kind: &Provider,
    provider_type: &str,
    parent: &str,
    submit: &str,
    config: &Value,
) -> Form<'static> {
    let initial =
        json!({"providerId": kind.id, "providerType": provider_type, "parentId": parent, "config": config});
    with_fields(Form::action(submit).initial(initial), provider_type, Some(kind), &Value::Null)
}

/// The form that edits a component.
///
/// It sends an untouched secret as its mask, so that `core` refuses to keep the secret for another server.
pub(super) fn edit(component: &Component, kind: Option<&Provider>) -> Form<'static> {
    let current = json!(components::masked(component));
    let config = current["config"].clone();
    with_fields(Form::edit(current), &component.provider_type, kind, &config)
}
