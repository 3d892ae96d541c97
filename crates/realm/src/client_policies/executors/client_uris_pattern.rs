//! `secure-client-uris-pattern`: a client's URIs match one of the allowed regular expressions.

use keyraft_authz::pattern::Pattern;
use keyraft_model::{Setting, client_attribute, setting::SettingKind, settings};

use super::{Executor, Row};
use crate::client_policies::{PolicyViolation, proposal::Proposal, violation::Verdict};

pub(super) const ALLOWED_PATTERNS: Setting = Setting::text("allowed-patterns", "")
    .help("One regular expression on each line.")
    .kind(SettingKind::MultivaluedString);
const CLIENT_URI_FIELDS: Setting =
    Setting::text("client-uri-fields", "Client URI fields").kind(SettingKind::MultivaluedList).options(&[
        "rootUrl",
        "adminUrl",
        "baseUrl",
        "redirectUris",
        "webOrigins",
        "jwksUri",
        "requestUris",
        "backchannelLogoutUrl",
        "postLogoutRedirectUris",
        "cibaClientNotificationEndpoint",
        "logoUri",
        "policyUri",
        "tosUri",
        "sectorIdentifierUri",
        "saml_assertion_consumer_url_post",
        "saml_assertion_consumer_url_redirect",
        "saml_artifact_binding_url",
        "saml_single_logout_service_url_post",
        "saml_single_logout_service_url_artifact",
        "saml_single_logout_service_url_redirect",
        "saml_single_logout_service_url_soap",
        "saml_artifact_resolution_service_url",
        "saml.metadataDescriptorUrl",
    ]);

pub(super) const PROVIDER: Row = Row::with("secure-client-uris-pattern", |config| {
    Ok(Box::new(UrisPattern {
        patterns: config.patterns(ALLOWED_PATTERNS.key)?.into_iter().flatten().collect(),
        fields: config.list(CLIENT_URI_FIELDS.key)?,
    }))
})
.help("Requires the URIs of a client to match regular expressions.")
.settings(settings![ALLOWED_PATTERNS, CLIENT_URI_FIELDS]);

/// The location of a field's URIs in a client.
#[derive(Clone, Copy)]
enum Location {
    /// In the representation's field of the same name.
    Field,
    /// In the attribute of the same name.
    SameAttribute,
    Attribute(&'static str),
    MultivaluedAttribute(&'static str),
}

const FIELDS: [(&str, Location); 23] = [
    ("rootUrl", Location::Field),
    ("adminUrl", Location::Field),
    ("baseUrl", Location::Field),
    ("redirectUris", Location::Field),
    ("webOrigins", Location::Field),
    ("jwksUri", Location::Attribute(client_attribute::JWKS_URL.key)),
    ("requestUris", Location::MultivaluedAttribute(client_attribute::REQUEST_URIS.key)),
    ("backchannelLogoutUrl", Location::Attribute(client_attribute::BACKCHANNEL_LOGOUT_URL.key)),
    (
        "postLogoutRedirectUris",
        Location::MultivaluedAttribute(client_attribute::POST_LOGOUT_REDIRECT_URIS.key),
    ),
    (
        "cibaClientNotificationEndpoint",
        Location::Attribute(client_attribute::CIBA_BACKCHANNEL_CLIENT_NOTIFICATION_ENDPOINT.key),
    ),
    ("logoUri", Location::SameAttribute),
    ("policyUri", Location::SameAttribute),
    ("tosUri", Location::SameAttribute),
    ("sectorIdentifierUri", Location::SameAttribute),
    ("saml_assertion_consumer_url_post", Location::SameAttribute),
    ("saml_assertion_consumer_url_redirect", Location::SameAttribute),
    ("saml_artifact_binding_url", Location::SameAttribute),
    ("saml_single_logout_service_url_post", Location::SameAttribute),
    ("saml_single_logout_service_url_artifact", Location::SameAttribute),
    ("saml_single_logout_service_url_redirect", Location::SameAttribute),
    ("saml_single_logout_service_url_soap", Location::SameAttribute),
    ("saml_artifact_resolution_service_url", Location::SameAttribute),
    ("saml.metadataDescriptorUrl", Location::SameAttribute),
];

#[derive(Debug)]
struct UrisPattern {
    /// The patterns that compile; the others allow nothing.
    patterns: Vec<Pattern>,
    /// The fields to check; all of them if empty.
    fields: Vec<String>,
}

impl Executor for UrisPattern {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let single =
            |name| -> Vec<String> { proposal.attribute(name).map(str::to_owned).into_iter().collect() };
        for (name, location) in FIELDS {
            if !self.fields.is_empty() && !self.fields.iter().any(|field| field == name) {
                continue;
            }
            let uris = match location {
                Location::Field => proposal.values(name),
                Location::SameAttribute => single(name),
                Location::Attribute(attribute) => single(attribute),
                Location::MultivaluedAttribute(attribute) => proposal.attribute_values(attribute),
            };
            if !uris
                .iter()
                .all(|uri| uri.is_empty() || self.patterns.iter().any(|pattern| pattern.matches(uri)))
            {
                let reason =
                    if self.patterns.is_empty() { ": No valid allowed patterns configured" } else { "" };
                return Err(PolicyViolation::metadata(format!("Invalid {name}{reason}")));
            }
        }
        Ok(())
    }
}
