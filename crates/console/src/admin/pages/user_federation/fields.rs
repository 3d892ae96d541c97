//! The forms of user federation providers and their mappers.

use keyraft_core::{
    admin::components::{self, Provider},
    realm::federation::USER_STORAGE,
};
use keyraft_model::Component;

use crate::admin::{
    pages::identity_providers::{described, undescribed},
    prelude::*,
};

/// The labels of the keys that Keycloak describes without one, and whose names do not read well.
const LABELS: [(&str, &str); 14] = [
    ("connectionUrl", "Connection URL"),
    ("bindDn", "Bind DN"),
    ("usersDn", "Users DN"),
    ("relativeCreateDn", "Relative user creation DN"),
    ("authType", "Bind type"),
    ("startTls", "Use StartTLS"),
    ("importEnabled", "Import users"),
    ("usernameLDAPAttribute", "Username LDAP attribute"),
    ("rdnLDAPAttribute", "RDN LDAP attribute"),
    ("uuidLDAPAttribute", "UUID LDAP attribute"),
    ("usePasswordModifyExtendedOp", "Use the password modify extended operation"),
    ("useTruststoreSpi", "Use the truststore"),
    ("krbPrincipalAttribute", "Kerberos principal attribute"),
    ("enableLdapPasswordPolicy", "Enable the LDAP password policy"),
];

/// The settings of a provider that take effect without its directory.
fn effective(provider_id: &str) -> [Field; 2] {
    let modes: &[&str] = if provider_id == "kerberos" {
        &["READ_ONLY", "UNSYNCED"]
    } else {
        &["READ_ONLY", "WRITABLE", "UNSYNCED"]
    };
    let mode = Field::select("config/editMode", "Edit mode", modes.iter().copied())
        .hint("With READ_ONLY, linked users cannot change their profile or password.");
    [
        Field::toggle("config/enabled", "Enabled")
            .default("true")
            .hint("Otherwise linked users cannot sign in."),
        if provider_id == "ldap" { mode.required() } else { mode },
    ]
}

/// Adds the fields of a component to a form. `config` is its masked configuration.
fn with_fields(form: Form<'static>, provider_type: &str, provider_id: &str, config: &Value) -> Form<'static> {
    let is_storage = provider_type == USER_STORAGE;
    let mut fields = if is_storage { effective(provider_id).to_vec() } else { Vec::new() };
    let first = fields.len();
    for property in
        components::provider(provider_type, provider_id).into_iter().flat_map(|kind| &kind.properties)
    {
        let mut field = described(property);
        if let Some((_, label)) = LABELS.iter().find(|(name, _)| *name == field.name()) {
            (*label).clone_into(&mut field.label);
        }
        if fields.iter().all(|own| own.key != field.key) {
            fields.push(field);
        }
    }
    fields.extend(undescribed(config, &fields));
    let mut fields = fields.into_iter().map(Field::in_list);
    form.field(Field::text("name", "Name").required())
        .fields(fields.by_ref().take(first))
        .heading(if is_storage { "Stored without effect" } else { "Configuration" })
        .fields(fields)
}

/// The form that creates a component.
pub(super) fn new(kind: &Provider, provider_type: &str, parent: &str, submit: &str) -> Form<'static> {
    let initial = json!({"providerId": kind.id, "providerType": provider_type, "parentId": parent});
    with_fields(Form::action(submit).initial(initial), provider_type, &kind.id, &Value::Null)
}

/// The form that edits a component.
///
/// It sends an untouched secret as its mask, so that `core` refuses to keep the secret for another server.
pub(super) fn edit(component: &Component) -> Form<'static> {
    let current = json!(components::masked(component));
    let config = current["config"].clone();
    with_fields(Form::edit(current), &component.provider_type, &component.provider_id, &config)
}
