//! The fields of a user that a column can fill, and the headings by which they are recognized.

use keyraft_model::user_attribute::{EMAIL, FIRST_NAME, LAST_NAME, LOCALE, USERNAME};
use keyraft_realm::user_profile::{ProfileEditor, ROOT, UnmanagedPolicy, UserProfile};

/// The start of an attribute's key.
const ATTRIBUTE: &str = "attributes.";

/// The maximum length of the name of an unmanaged attribute, a group or a role, in characters.
pub(super) const MAX_NAME: usize = 255;

/// The columns of the console's export whose values only the server sets, as by [`fold`].
const SERVER_COLUMNS: [&str; 3] = ["id", "created", "lastsignin"];

/// The meaning of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`ColumnTarget::names` has the label of each variant")]
pub enum ColumnTarget {
    Skip,
    Username,
    Email,
    FirstName,
    LastName,
    FullName,
    Enabled,
    Disabled,
    AccountEnds,
    EmailVerified,
    Password,
    PasswordHash,
    Groups,
    Roles,
    RequiredActions,
    UnmanagedAttributes,
    Attribute(String),
}

impl ColumnTarget {
    const FIELDS: [Self; 15] = [
        Self::Username,
        Self::Email,
        Self::FirstName,
        Self::LastName,
        Self::FullName,
        Self::Enabled,
        Self::Disabled,
        Self::AccountEnds,
        Self::EmailVerified,
        Self::Password,
        Self::PasswordHash,
        Self::Groups,
        Self::Roles,
        Self::RequiredActions,
        Self::UnmanagedAttributes,
    ];

    /// Its name, its label, and further headings as by [`fold`].
    fn names(&self) -> (&str, &str, &'static str) {
        match self {
            Self::Skip => ("skip", "Do not import", ""),
            Self::Username => (
                USERNAME,
                "Username",
                "user login loginname uid samaccountname userprincipalname benutzername identifiant usuario",
            ),
            Self::Email => (
                EMAIL,
                "Email",
                "mail emailaddress primaryemail workemail emailadresse adresseemail courriel correo correoelectrónico",
            ),
            Self::FirstName => (FIRST_NAME, "First name", "first givenname forename vorname prénom prenom"),
            Self::LastName => (
                LAST_NAME,
                "Last name",
                "last surname familyname sn nachname nomdefamille apellido apellidos",
            ),
            Self::FullName => ("fullName", "First and last name", ""),
            Self::Enabled => {
                ("enabled", "Enabled", "active isactive accountenabled status aktiv actif activo")
            }
            Self::Disabled => ("disabled", "Disabled", "inactive blocked suspended"),
            Self::AccountEnds => (
                "accountEnds",
                "Account ends",
                "enddate accountenddate accountexpires accountexpiry accountexpirationdate expires expiresat expirydate \
                 expirationdate validuntil ablaufdatum gültigbis",
            ),
            Self::EmailVerified => ("emailVerified", "Email verified", "emailconfirmed"),
            Self::Password => (
                "password",
                "Temporary password",
                "initialpassword pwd passwort kennwort motdepasse contraseña",
            ),
            Self::PasswordHash => {
                ("passwordHash", "Password hash", "hashedpassword encryptedpassword passworddigest")
            }
            Self::Groups => ("groups", "Groups", "group gruppe gruppen groupe groupes grupo grupos"),
            Self::Roles => ("roles", "Roles", "role realmroles rolle rollen rôle rôles"),
            Self::RequiredActions => ("requiredActions", "Required actions", ""),
            Self::UnmanagedAttributes => ("unmanagedAttributes", "Unmanaged attributes (JSON)", ""),
            Self::Attribute(name) => (name, name, if name == LOCALE { "language" } else { "" }),
        }
    }

    /// Its name in the representation of a user, or in the user profile.
    pub(super) fn name(&self) -> &str {
        self.names().0
    }

    /// Its name in a form and on the command line, such as `firstName` or `attributes.floor`.
    pub fn key(&self) -> String {
        match self {
            Self::Attribute(name) => format!("{ATTRIBUTE}{name}"),
            _ => self.name().to_owned(),
        }
    }

    /// Its name for people.
    pub fn label(&self) -> String {
        match self {
            Self::Attribute(name) => format!("Attribute {name}"),
            _ => self.names().1.to_owned(),
        }
    }

    /// Returns the target with that key, if an administrator may set it.
    pub fn from_key(key: &str, profile: &UserProfile) -> Option<Self> {
        let heading = key.strip_prefix(ATTRIBUTE).unwrap_or_default();
        Self::offered(heading, profile).into_iter().find(|target| target.key() == key)
    }

    /// Returns the targets for a column. Its heading can be the name of an unmanaged attribute.
    pub fn offered(heading: &str, profile: &UserProfile) -> Vec<Self> {
        let managed = profile.attributes().map(|attribute| attribute.name.as_str());
        let others = [LOCALE].into_iter().chain(Some(heading).filter(|name| *name != LOCALE));
        let names = managed.chain(others.filter(|name| profile.attribute(name).is_none()));
        let attributes = names.filter(|name| is_settable_attribute(name, profile));
        let fields = Self::FIELDS
            .into_iter()
            .filter(|field| !ROOT.contains(&field.name()) || may_set(field.name(), profile));
        [Self::Skip]
            .into_iter()
            .chain(fields)
            .chain(attributes.map(|name| Self::Attribute(name.into())))
            .collect()
    }

    /// Returns the target that a heading names in a realm. A name takes precedence over a synonym.
    pub fn of_heading(heading: &str, profile: &UserProfile) -> Option<Self> {
        let folded = Some(fold(heading)).filter(|folded| !folded.is_empty())?;
        let offered = Self::offered(heading.strip_prefix(ATTRIBUTE).unwrap_or_default(), profile);
        let display_name =
            |target: &Self| profile.attribute(target.name())?.display_name.as_deref().map(fold);
        let tests: [&dyn Fn(&Self) -> bool; 4] = [
            &|target| target.key() == heading || target.name() == heading,
            &|target| fold(target.name()) == folded,
            &|target| display_name(target).as_ref() == Some(&folded),
            &|target| target.is_called(&folded),
        ];
        // A full name is split by a guess, which an administrator must choose.
        let offered: Vec<_> = offered.into_iter().filter(|target| *target != Self::FullName).collect();
        let found = tests.iter().find_map(|test| offered.iter().find(|target| test(target)));
        found.cloned().or_else(|| SERVER_COLUMNS.contains(&folded.as_str()).then_some(Self::Skip))
    }

    /// Returns the field that a heading names in every realm.
    pub fn of_common_heading(heading: &str) -> Option<Self> {
        let folded = fold(heading);
        Self::FIELDS.into_iter().find(|field| field.is_called(&folded))
    }

    fn is_called(&self, folded: &str) -> bool {
        let (name, label, synonyms) = self.names();
        name.eq_ignore_ascii_case(folded)
            || fold(label) == folded
            || synonyms.split_whitespace().any(|own| own == folded)
    }

    /// Whether several columns may have it.
    pub(super) fn is_repeatable(&self) -> bool {
        self.is_status()
            || matches!(
                self,
                Self::Skip | Self::AccountEnds | Self::Groups | Self::Roles | Self::RequiredActions
            )
    }

    /// Whether it says who may sign in. One column that blocks a user outweighs all others.
    pub(super) fn is_status(&self) -> bool {
        matches!(self, Self::Enabled | Self::Disabled)
    }

    /// Whether it would set the same field as `other`.
    pub(super) fn yields_to(&self, other: &Self) -> bool {
        let is_part = |target: &Self| matches!(target, Self::FirstName | Self::LastName);
        (self == other && !self.is_repeatable())
            || (*self == Self::FullName && is_part(other))
            || (*other == Self::FullName && is_part(self))
    }

    /// Whether its values must not be shown.
    pub fn is_secret(&self) -> bool {
        matches!(self, Self::Password | Self::PasswordHash)
    }
}

/// Reduces a heading to its letters and digits in lower case, without a remark that leaves its meaning unchanged.
pub(super) fn fold(heading: &str) -> String {
    let heading = heading.to_lowercase();
    let remarks = ["(required)", "[required]", "(optional)", "[optional]"];
    let name = remarks.iter().find_map(|remark| heading.strip_suffix(remark)).unwrap_or(&heading);
    name.chars().filter(|c| c.is_alphanumeric()).collect()
}

/// Whether the profile keeps an administrator's value of an attribute that is not a field of the user.
pub(super) fn is_settable_attribute(name: &str, profile: &UserProfile) -> bool {
    (1..=MAX_NAME).contains(&name.chars().count()) && !ROOT.contains(&name) && may_set(name, profile)
}

fn may_set(name: &str, profile: &UserProfile) -> bool {
    match profile.attribute(name) {
        Some(attribute) => attribute.may_edit(ProfileEditor::Admin),
        None if name == LOCALE => profile.internationalized,
        None => {
            ROOT.contains(&name)
                || matches!(
                    profile.unmanaged_attribute_policy,
                    Some(UnmanagedPolicy::Enabled | UnmanagedPolicy::AdminEdit)
                )
        }
    }
}
