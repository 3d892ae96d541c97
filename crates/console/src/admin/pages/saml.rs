//! The fields and links that the pages of SAML clients, providers and realms share.

use keyraft_wire::saml::uri;

use crate::admin::prelude::*;

/// Keycloak's name of the protocol, and of the type of identity provider.
pub(super) const PROTOCOL: &str = "saml";

/// The algorithms with which Keyraft signs.
pub(super) const SIGNATURE_ALGORITHMS: [&str; 4] =
    ["RSA_SHA256", "RSA_SHA512", "RSA_SHA256_MGF1", "RSA_SHA512_MGF1"];

/// The ways to name the signing key in a signature.
pub(super) const KEY_NAMES: [(&str, &str); 3] =
    [("KEY_ID", "Key id"), ("CERT_SUBJECT", "Subject of the certificate"), ("NONE", "None")];

/// The URIs of the name ID formats, with their labels.
pub(super) const NAME_ID_FORMATS: [(&str, &str); 4] = [
    (uri::NAME_ID_PERSISTENT, "Persistent"),
    (uri::NAME_ID_TRANSIENT, "Transient"),
    (uri::NAME_ID_EMAIL, "Email address"),
    (uri::NAME_ID_UNSPECIFIED, "Unspecified"),
];

/// A link that shows its own URL, which the server built.
pub(super) fn url_link(url: &str) -> Link {
    Link::to(url, url)
}

/// The link to the realm's metadata as an identity provider.
pub(super) fn descriptor_link(cx: &Context) -> Link {
    let endpoint = keyraft_saml::descriptor::endpoint(&cx.origin.issuer(&cx.realm.settings));
    url_link(&format!("{endpoint}/descriptor"))
}

/// The fields that take metadata as a file or as text.
pub(super) fn metadata_fields() -> [Field; 2] {
    [Field::file("file", "Metadata as a file"), Field::paragraph("metadata", "Or the metadata as text")]
}

/// Returns the contents of those [`metadata_fields`] that are filled in, each with its key.
pub(super) fn given_metadata(submission: &Submission) -> Vec<(&'static str, &[u8])> {
    let file = submission.file("file").map(|file| ("file", file.as_ref()));
    let text = Some(submission.text("metadata")).filter(|text| !text.is_empty());
    file.into_iter().chain(text.map(|text| ("metadata", text.as_bytes()))).collect()
}
