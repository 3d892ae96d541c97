//! The types of identity provider that sign users in.

/// The ids and names of the supported types. The protocols have no name, because their buttons show the alias.
const KINDS: [(&str, Option<&str>); 15] = [
    ("oidc", None),
    ("keycloak-oidc", None),
    ("oauth2", None),
    ("apple", Some("Apple")),
    ("bitbucket", Some("Bitbucket")),
    ("facebook", Some("Facebook")),
    ("github", Some("GitHub")),
    ("gitlab", Some("GitLab")),
    ("google", Some("Google")),
    ("instagram", Some("Instagram")),
    ("linkedin-openid-connect", Some("LinkedIn")),
    ("microsoft", Some("Microsoft")),
    ("openshift-v4", Some("OpenShift")),
    ("paypal", Some("PayPal")),
    ("stackoverflow", Some("Stack Overflow")),
];

/// Whether identity providers with that provider id can sign users in.
pub fn signs_in(provider_id: &str) -> bool {
    KINDS.iter().any(|(id, _)| *id == provider_id)
}

/// Returns the name of a social provider, for one without a display name. Other providers show their alias.
pub fn default_display_name(provider_id: &str) -> Option<&'static str> {
    KINDS.iter().find(|(id, _)| *id == provider_id)?.1
}
