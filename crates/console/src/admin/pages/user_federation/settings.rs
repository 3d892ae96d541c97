//! The settings of LDAP and Kerberos providers, in the order and words of their forms.

use keyraft_model::{
    Setting,
    setting::{Kind, directory_config},
};

use crate::admin::{form::provider, prelude::*};

/// Fields under their headings.
pub(super) type Groups = Vec<(&'static str, Vec<Field>)>;

/// A kind of directory server, with the values that Keycloak's console suggests for it.
pub(super) struct Vendor {
    pub(super) id: &'static str,
    pub(super) name: &'static str,
    /// The username and RDN attribute.
    username: &'static str,
    uuid: &'static str,
}

pub(super) const VENDORS: [Vendor; 5] = [
    Vendor { id: "other", name: "OpenLDAP and others", username: "uid", uuid: "entryUUID" },
    Vendor { id: "ad", name: "Active Directory", username: "cn", uuid: "objectGUID" },
    Vendor { id: "rhds", name: "389 and Red Hat Directory Server", username: "uid", uuid: "nsuniqueid" },
    Vendor { id: "tivoli", name: "Tivoli", username: "uid", uuid: "uniqueidentifier" },
    Vendor { id: "edirectory", name: "eDirectory", username: "uid", uuid: "guid" },
];

impl Vendor {
    /// The configuration that a new provider's form starts with.
    pub(super) fn config(&self) -> Value {
        let classes = if self.id == "ad" {
            "person, organizationalPerson, user"
        } else {
            "inetOrgPerson, organizationalPerson"
        };
        json!({
            "vendor": [self.id],
            "usernameLDAPAttribute": [self.username],
            "rdnLDAPAttribute": [self.username],
            "uuidLDAPAttribute": [self.uuid],
            "userObjectClasses": [classes],
            "searchScope": ["1"],
            "pagination": ["true"],
        })
    }
}

fn field<T: Copy>(setting: Setting<T>) -> Field {
    provider::field("config", setting)
}

fn general(modes: &[&str], hint: &str) -> [Field; 3] {
    [
        field(directory_config::ENABLED),
        field(directory_config::PRIORITY),
        Field::select("config/editMode", "Edit mode", modes.iter().copied()).hint(hint),
    ]
}

fn kerberos_service() -> [Field; 4] {
    [
        field(directory_config::KERBEROS_REALM),
        field(directory_config::SERVER_PRINCIPAL),
        field(directory_config::KEY_TAB),
        field(directory_config::TRUST_TRANSITED_REALMS),
    ]
}

pub(super) fn kerberos() -> Groups {
    let hint = "With READ_ONLY, its users cannot change their password.";
    let users = vec![
        field(directory_config::ALLOW_PASSWORD_AUTHENTICATION),
        field(directory_config::UPDATE_PROFILE_FIRST_LOGIN),
    ];
    vec![
        ("General", general(&["READ_ONLY", "UNSYNCED"], hint).into()),
        ("Service", kerberos_service().into()),
        ("Users", users),
    ]
}

pub(super) fn ldap() -> Groups {
    let hint = "READ_ONLY refuses changes to users, WRITABLE writes them to the directory, UNSYNCED keeps them here.";
    let [enabled, priority, mode] = general(&["READ_ONLY", "WRITABLE", "UNSYNCED"], hint);
    let vendor =
        Field::select("config/vendor", "Vendor", VENDORS.iter().map(|vendor| (vendor.id, vendor.name)));
    let mut kerberos = vec![field(directory_config::ALLOW_KERBEROS_AUTHENTICATION)];
    kerberos.extend(kerberos_service());
    kerberos.extend([
        field(directory_config::KRB_PRINCIPAL_ATTRIBUTE),
        field(directory_config::USE_KERBEROS_FOR_PASSWORD_AUTHENTICATION),
    ]);
    let passwords = vec![
        field(directory_config::USE_PASSWORD_MODIFY_EXTENDED_OP),
        field(directory_config::VALIDATE_PASSWORD_POLICY),
        field(directory_config::ENABLE_LDAP_PASSWORD_POLICY),
    ];
    vec![
        ("General", vec![enabled, priority, vendor, mode.required()]),
        ("Connection", connection()),
        ("Users", users()),
        ("Synchronization", synchronization()),
        ("Passwords", passwords),
        ("Kerberos", kerberos),
    ]
}

fn connection() -> Vec<Field> {
    vec![
        field(directory_config::CONNECTION_URL),
        field(directory_config::START_TLS),
        field(directory_config::CONNECTION_POOLING),
        field(directory_config::CONNECTION_TIMEOUT.kind(Kind::Integer)),
        field(directory_config::READ_TIMEOUT.kind(Kind::Integer)),
        Field::select("config/authType", "Bind type", [("simple", "DN and password"), ("none", "Anonymous")])
            .default("simple"),
        field(directory_config::BIND_DN),
        field(directory_config::BIND_CREDENTIAL),
        Field::select("config/referral", "Referrals", [("ignore", "Ignore"), ("follow", "Follow")])
            .default("ignore")
            .hint("A referral points to entries on another server."),
        field(directory_config::REFERRAL_URLS),
    ]
}

fn users() -> Vec<Field> {
    vec![
        field(directory_config::USERS_DN),
        Field::select("config/searchScope", "Search scope", [("1", "One level"), ("2", "Subtree")])
            .default("2"),
        field(directory_config::USER_OBJECT_CLASSES),
        field(directory_config::CUSTOM_USER_SEARCH_FILTER),
        field(directory_config::USERNAME_LDAP_ATTRIBUTE),
        field(directory_config::RDN_LDAP_ATTRIBUTE),
        field(directory_config::UUID_LDAP_ATTRIBUTE),
        field(directory_config::RELATIVE_CREATE_DN),
        field(directory_config::TRUST_EMAIL),
    ]
}

fn synchronization() -> Vec<Field> {
    vec![
        field(directory_config::IMPORT_ENABLED),
        field(directory_config::SYNC_REGISTRATIONS),
        field(directory_config::PAGINATION),
        field(directory_config::BATCH_SIZE_FOR_SYNC),
        field(directory_config::FULL_SYNC_PERIOD),
        field(directory_config::CHANGED_SYNC_PERIOD),
    ]
}
