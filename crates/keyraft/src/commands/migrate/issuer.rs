//! Compares a realm's issuer on both servers. With another issuer, no token of Keycloak is accepted.

use http::StatusCode;
use keyraft_model::Realm;
use keyraft_web::extract::segment;
use url::Url;

use crate::{
    commands::admin_client::{Server, has_status},
    config::Config,
};

/// The remedy for [`IssuerMatch::Different`].
pub(super) const REMEDY: &str = "Set KC_HOSTNAME to Keycloak's public URL, including a path such as /auth.";

/// Returns a realm's issuer on Keyraft; `None` if it depends on the request.
pub(super) fn of(config: &Config, realm: &Realm) -> Option<String> {
    let base = realm.frontend_url().map(str::to_owned).or_else(|| config.public_url())?;
    Some(format!("{}/realms/{}", base.trim_end_matches('/'), segment(&realm.name)))
}

/// The result of comparing a realm's issuers.
#[derive(Debug)]
pub(super) enum IssuerMatch {
    /// The common issuer.
    Same(String),
    /// The reason why they cannot be compared.
    Unknown(String),
    /// The problem.
    Different(String),
}

/// Compares the issuer in Keycloak's discovery document with Keyraft's.
pub(super) async fn compare(
    server: &mut Server,
    realm: &str,
    ours: Option<&str>,
) -> anyhow::Result<IssuerMatch> {
    let document = server.read(&format!("/realms/{}/.well-known/openid-configuration", segment(realm))).await;
    // Keycloak answers so over plain HTTP if the realm requires HTTPS.
    let document = if has_status(&document, StatusCode::FORBIDDEN) { None } else { document? };
    Ok(issuer_match(document.as_ref().and_then(|found| found["issuer"].as_str()), ours, server.url()))
}

fn issuer_match(theirs: Option<&str>, ours: Option<&str>, asked_at: &str) -> IssuerMatch {
    let origin = |text| Url::parse(text).map(|url| url.origin()).ok();
    let unknown = |reason| {
        IssuerMatch::Unknown(format!("the issuer must stay the same, and was not compared: {reason}"))
    };
    match (theirs, ours) {
        (None, _) => unknown("Keycloak shows no discovery document"),
        (_, None) => unknown("KC_HOSTNAME is not set"),
        (Some(theirs), Some(ours)) if theirs == ours => IssuerMatch::Same(ours.to_owned()),
        // Without a fixed hostname, Keycloak repeats the internal address at which it is asked.
        (Some(theirs), Some(ours))
            if origin(theirs) == origin(asked_at) && origin(ours) != origin(asked_at) =>
        {
            unknown("Keycloak names the address of --keycloak-url, which is not Keyraft's")
        }
        (Some(theirs), Some(ours)) => {
            IssuerMatch::Different(format!("the issuer is {theirs} on Keycloak and {ours} on Keyraft"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn issuers_differ_unless_keycloak_repeats_an_internal_address() {
        for (theirs, asked_at, expected) in [
            ("https://sso.test/realms/a", "http://pod:8080", "Same"),
            ("https://sso.test/auth/realms/a", "http://pod:8080/auth", "Different"),
            ("https://sso.test/auth/realms/a", "https://sso.test/auth", "Different"),
            ("http://pod:8080/realms/a", "http://pod:8080", "Unknown"),
        ] {
            let found =
                format!("{:?}", issuer_match(Some(theirs), Some("https://sso.test/realms/a"), asked_at));
            assert!(found.starts_with(expected), "{found}");
        }
    }
}
