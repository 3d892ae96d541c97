//! The checks that all messages of a provider share.

use keyraft_wire::saml::{Trusted, xml::SAML};
use url::Url;

use super::{Check, Refusal, Settings, refusal::quoted};

/// Checks the `Destination` and the `Issuer` of a message that arrived at `endpoint`.
///
/// # Errors
/// [`Check::MissingDestination`], [`Check::Destination`], [`Check::Issuer`] or [`Check::Document`].
pub fn check_addressing(settings: Settings<'_>, message: &Trusted, endpoint: &str) -> Result<(), Refusal> {
    let element = message.element();
    check_destination(element.attribute("Destination"), message.is_signed(), endpoint)?;
    let issuer = element.optional(SAML, "Issuer")?.map(keyraft_wire::saml::xml::Element::text);
    check_issuer(settings, issuer.as_deref().map(str::trim), "message")
}

/// A signed message must name its destination (SAML Bindings, section 3.5.5.2).
pub(super) fn check_destination(named: Option<&str>, is_signed: bool, endpoint: &str) -> Result<(), Refusal> {
    match named {
        None if is_signed => Err(Check::MissingDestination.failed("the signed message has no Destination")),
        Some(named) if !is_same_url(named, endpoint) => {
            Err(Check::Destination.failed(format!("the Destination is {}, not {endpoint:?}", quoted(named))))
        }
        _ => Ok(()),
    }
}

/// As in Keycloak, any issuer passes if `idpEntityId` is not set.
pub(super) fn check_issuer(settings: Settings<'_>, issuer: Option<&str>, of: &str) -> Result<(), Refusal> {
    match settings.idp_entity_id() {
        Some(expected) if issuer != Some(expected) => {
            let found = issuer.map_or_else(|| "missing".to_owned(), quoted);
            Err(Check::Issuer.failed(format!("the Issuer of the {of} is {found}, not {expected:?}")))
        }
        _ => Ok(()),
    }
}

/// Whether two URLs are equal but for notation, such as a default port or the case of the host.
pub fn is_same_url(one: &str, other: &str) -> bool {
    one == other || Url::parse(one).is_ok_and(|one| Url::parse(other).is_ok_and(|other| one == other))
}
