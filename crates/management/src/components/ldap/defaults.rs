//! The mappers of a new LDAP provider, and the defaults of further ones. Both depend on the vendor and the edit mode.

use keyraft_model::{Component, ComponentId, HasSettings as _, setting::directory_config};
use keyraft_realm::{
    federation::{LDAP_MAPPER, is_active_directory, setting, username_attribute},
    settings::directories::LDAP_MAPPERS,
};

use super::is_writable;
use crate::components::{AdaptedProvider, AdaptedSetting};

fn text(is_set: bool) -> &'static str {
    if is_set { "true" } else { "false" }
}

/// Returns the mappers that Keycloak creates with a provider.
pub(super) fn mappers(provider: &Component) -> Vec<Component> {
    let mapper = |name: &str, kind: &str, config: &[(&str, &str)]| Component {
        id: ComponentId::random(),
        name: Some(name.to_owned()),
        provider_id: kind.to_owned(),
        provider_type: LDAP_MAPPER.to_owned(),
        parent_id: provider.id.to_string(),
        config: config.iter().map(|(key, value)| ((*key).to_owned(), vec![(*value).to_owned()])).collect(),
        ..Component::default()
    };
    let attribute =
        |name: &str, (field, attribute): (&str, &str), [read_only, always, mandatory]: [bool; 3]| {
            let config = [
                ("user.model.attribute", field),
                ("ldap.attribute", attribute),
                ("read.only", text(read_only)),
                ("always.read.value.from.ldap", text(always)),
                ("is.mandatory.in.ldap", text(mandatory)),
            ];
            mapper(name, "user-attribute-ldap-mapper", &config)
        };
    let read_only = !is_writable(provider);
    let always = setting(provider, directory_config::EDIT_MODE.key) != Some("UNSYNCED");
    let username = username_attribute(provider);
    let is_ad = is_active_directory(provider);
    let default_rdn = if username.eq_ignore_ascii_case("sAMAccountName") { "cn" } else { username };
    let first_name = |from: &str| attribute("first name", ("firstName", from), [read_only, always, true]);

    let mut all = vec![attribute("username", ("username", username), [read_only, false, true])];
    if !setting(provider, directory_config::RDN_LDAP_ATTRIBUTE.key)
        .unwrap_or(default_rdn)
        .eq_ignore_ascii_case("cn")
    {
        all.push(first_name("cn"));
    } else if username.eq_ignore_ascii_case("cn") {
        all.push(first_name("givenName"));
    } else if read_only {
        let config = [("ldap.full.name.attribute", "cn"), ("read.only", "true"), ("write.only", "false")];
        all.push(mapper("full name", "full-name-ldap-mapper", &config));
    } else {
        all.extend([
            first_name("givenName"),
            attribute("username-cn", ("username", "cn"), [false, false, true]),
        ]);
    }
    let [created, modified] =
        if is_ad { ["whenCreated", "whenChanged"] } else { ["createTimestamp", "modifyTimestamp"] };
    all.extend([
        attribute("last name", ("lastName", "sn"), [read_only, always, true]),
        attribute("email", ("email", "mail"), [read_only, false, false]),
        attribute("creation date", ("createTimestamp", created), [true, always, false]),
        attribute("modify date", ("modifyTimestamp", modified), [true, always, false]),
        mapper("Kerberos principal attribute mapper", "kerberos-principal-attribute-mapper", &[]),
    ]);
    if is_ad {
        let config = [("always.read.enabled.value.from.ldap", text(always))];
        all.push(mapper("MSAD account controls", "msad-user-account-control-mapper", &config));
    } else if provider.setting(directory_config::SYNC_REGISTRATIONS)
        && provider.setting(directory_config::USE_PASSWORD_MODIFY_EXTENDED_OP)
    {
        let config = [("ldap.attribute.name", "userpassword"), ("ldap.attribute.value", "${RANDOM}")];
        all.push(mapper("random initial password", "hardcoded-ldap-attribute-mapper", &config));
    }
    all
}

/// Returns the types of mapper with the defaults and options that they have below a provider.
pub fn mapper_types(provider: &Component) -> Vec<AdaptedProvider> {
    let imports = provider.setting(directory_config::IMPORT_ENABLED);
    let is_ad = is_active_directory(provider);
    let mut kinds: Vec<_> = LDAP_MAPPERS.iter().map(AdaptedProvider::from).collect();
    for kind in &mut kinds {
        // Keycloak describes this one without regard to the provider.
        if kind.id == "certificate-ldap-mapper" {
            continue;
        }
        kind.adapted.retain(|one| imports || !one.setting.key.starts_with("always.read."));
        for AdaptedSetting { setting, initial, options } in &mut kind.adapted {
            let name = setting.key;
            let default = match name {
                "read.only" => Some(text(!is_writable(provider))),
                "write.only" => Some(text(is_writable(provider))),
                "group.object.classes" | "role.object.classes" if is_ad => Some("group"),
                "membership.user.ldap.attribute" => Some(username_attribute(provider)),
                "mode" if !is_writable(provider) => Some("READ_ONLY"),
                _ => None,
            };
            *initial = default.map(str::to_owned);
            if name == "mode" {
                options.retain(|mode| imports || mode != "IMPORT");
            } else if name == "user.roles.retrieve.strategy" && is_ad {
                options.extend(options.first().map(|by_member| format!("{by_member}_RECURSIVELY")));
            }
        }
    }
    kinds
}
