//! The forms of user federation providers and their mappers.

use keyraft_core::{
    admin::components::{self, AdaptedProvider, AdaptedSetting},
    realm::federation::USER_STORAGE,
};
use keyraft_model::Component;

use super::settings;
use crate::admin::{form::provider, pages::identity_providers::undescribed, prelude::*};

/// Adds the fields of a component to a form. `config` is its masked configuration.
fn with_fields(
    form: Form<'static>,
    provider_type: &str,
    kind: Option<&AdaptedProvider>,
    config: &Value,
) -> Form<'static> {
    let mut groups = match kind.filter(|_| provider_type == USER_STORAGE).map(|kind| kind.id) {
        Some("ldap") => settings::ldap(),
        Some("kerberos") => settings::kerberos(),
        _ => Vec::new(),
    };
    let mut fields: Vec<Field> = groups.iter().flat_map(|(_, fields)| fields.clone()).collect();
    let arranged = fields.len();
    for AdaptedSetting { setting, initial, options } in kind.into_iter().flat_map(|kind| &kind.adapted) {
        let field = provider::field("config", *setting).choices(options.clone());
        let field = if let Some(initial) = initial { field.proposing(initial) } else { field };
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
    kind: &AdaptedProvider,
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
pub(super) fn edit(component: &Component, kind: Option<&AdaptedProvider>) -> Form<'static> {
    let masked = components::masked(component);
    with_fields(Form::edit(json!(masked)), &component.provider_type, kind, &json!(masked.config))
}
