//! The settings of LDAP and Kerberos providers, in the order and words of their forms.

use crate::admin::prelude::*;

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

fn text(key: &str, label: &str, hint: &str) -> Field {
    Field::text(format!("config/{key}"), label).hint(hint)
}

fn toggle(key: &str, label: &str, hint: &str) -> Field {
    Field::toggle(format!("config/{key}"), label).hint(hint).default("false")
}

fn integer(key: &str, label: &str, hint: &str) -> Field {
    Field::integer(format!("config/{key}"), label).hint(hint)
}

fn general(modes: &[&str], hint: &str) -> [Field; 3] {
    [
        toggle("enabled", "Enabled", "Otherwise its users cannot sign in.").default("true"),
        integer("priority", "Priority", "Providers with lower numbers are asked first."),
        Field::select("config/editMode", "Edit mode", modes.iter().copied()).hint(hint),
    ]
}

fn kerberos_service() -> [Field; 3] {
    [
        text("kerberosRealm", "Kerberos realm", "Such as EXAMPLE.COM."),
        text("serverPrincipal", "Server principal", "Such as HTTP/id.example.com@EXAMPLE.COM."),
        text("keyTab", "Keytab", "The path of the file with that principal's keys, on every node."),
    ]
}

pub(super) fn kerberos() -> Groups {
    let hint = "With READ_ONLY, its users cannot change their password.";
    let users = vec![
        toggle(
            "allowPasswordAuthentication",
            "Allow password authentication",
            "Passwords are checked by the KDC.",
        ),
        toggle("updateProfileFirstLogin", "Update profile on first login", ""),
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
    let mut kerberos = vec![toggle("allowKerberosAuthentication", "Allow Kerberos authentication", "")];
    kerberos.extend(kerberos_service());
    kerberos.extend([
        text(
            "krbPrincipalAttribute",
            "Kerberos principal attribute",
            "The attribute that holds a user's principal.",
        ),
        toggle("useKerberosForPasswordAuthentication", "Use Kerberos for password authentication", ""),
    ]);
    let passwords = vec![
        toggle(
            "usePasswordModifyExtendedOp",
            "Use the password modify extended operation",
            "The server then hashes new passwords.",
        ),
        toggle(
            "validatePasswordPolicy",
            "Validate the password policy",
            "Applies this realm's policy before a password is written.",
        ),
        toggle(
            "enableLdapPasswordPolicy",
            "Enable the LDAP password policy",
            "The directory can then demand a new password.",
        ),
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
        text(
            "connectionUrl",
            "Connection URL",
            "Such as ldaps://ldap.example.com. Separate several servers by spaces.",
        ),
        toggle(
            "startTls",
            "Use StartTLS",
            "Encrypts an ldap:// connection. Turn connection pooling off with it.",
        ),
        toggle("connectionPooling", "Connection pooling", "").default("true"),
        integer("connectionTimeout", "Connection timeout", "In milliseconds."),
        integer("readTimeout", "Read timeout", "In milliseconds."),
        Field::select("config/authType", "Bind type", [("simple", "DN and password"), ("none", "Anonymous")])
            .default("simple"),
        text("bindDn", "Bind DN", "The service account that searches and changes the directory."),
        text(
            "bindCredential",
            "Bind credential",
            "Type it again when the URL, the DN or the encryption changes.",
        )
        .secret(),
    ]
}

fn users() -> Vec<Field> {
    vec![
        text("usersDn", "Users DN", "Such as ou=people,dc=example,dc=com."),
        Field::select("config/searchScope", "Search scope", [("1", "One level"), ("2", "Subtree")])
            .default("2"),
        text("userObjectClasses", "User object classes", "Separate them by commas. A user has all of them."),
        text("customUserSearchFilter", "User LDAP filter", "A further condition on users, in parentheses."),
        text("usernameLDAPAttribute", "Username LDAP attribute", "Active Directory also has sAMAccountName."),
        text("rdnLDAPAttribute", "RDN LDAP attribute", "The attribute at the start of a user's DN."),
        text("uuidLDAPAttribute", "UUID LDAP attribute", "An attribute that is unique and never changes."),
        text("relativeCreateDn", "Relative user creation DN", "The place of new users, below the users DN."),
        toggle("trustEmail", "Trust email", "Email addresses from the directory count as verified."),
    ]
}

fn synchronization() -> Vec<Field> {
    vec![
        toggle("importEnabled", "Import users", "").default("true"),
        toggle("syncRegistrations", "Sync registrations", "New users are created in the directory."),
        toggle("pagination", "Pagination", "Reads large results in pages."),
        integer("batchSizeForSync", "Batch size", "The number of entries in a page."),
        integer("fullSyncPeriod", "Full sync period", "In seconds. Leave it empty for no periodic sync."),
        integer(
            "changedSyncPeriod",
            "Changed users sync period",
            "In seconds. Leave it empty for no periodic sync.",
        ),
    ]
}
