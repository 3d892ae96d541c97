//! The account pages, with their paths and the roles that open them.

use super::service::{READS_APPLICATIONS, READS_PROFILE, Roles};

/// An account page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Security,
    Devices,
    Applications,
    Resources,
    Profile,
    Activity,
    Data,
}

impl Place {
    /// The pages in the order of their tabs.
    pub(crate) const ALL: [Self; 7] = [
        Self::Security,
        Self::Devices,
        Self::Applications,
        Self::Resources,
        Self::Profile,
        Self::Activity,
        Self::Data,
    ];

    /// Returns the page that replaces a path of Keycloak's account console, current or earlier.
    pub(crate) fn closest_to(path: &str) -> Self {
        match path.trim_end_matches('/') {
            "account-security"
            | "account-security/signing-in"
            | "account-security/linked-accounts"
            | "security/linked-accounts"
            | "identity"
            | "security/signingin"
            | "password"
            | "totp" => Self::Security,
            "account-security/device-activity" | "security/device-activity" | "sessions" => Self::Devices,
            "log" => Self::Activity,
            path => {
                let named = Self::ALL.into_iter().find(|place| place.path().strip_prefix('/') == Some(path));
                named.unwrap_or(Self::Profile)
            }
        }
    }

    /// The path after `/realms/{realm}/account`.
    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Security => "/security",
            Self::Devices => "/devices",
            Self::Applications => "/applications",
            Self::Resources => "/resources",
            Self::Profile => "",
            Self::Activity => "/activity",
            Self::Data => "/data",
        }
    }

    /// The message key of the tab.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Security => "tabSecurity",
            Self::Devices => "tabDevices",
            Self::Applications => "tabApplications",
            Self::Resources => "tabResources",
            Self::Profile => "tabProfile",
            Self::Activity => "tabActivity",
            Self::Data => "tabData",
        }
    }

    pub(crate) fn roles(self) -> Roles {
        if self == Self::Applications { READS_APPLICATIONS } else { READS_PROFILE }
    }
}
