//! The executors of `saml-security-profile`: no redirect binding, https URLs, and signatures in both directions.

use keyraft_model::{Client, EventError, HasSettings as _, Setting, saml_attribute as attribute, settings};
use keyraft_wire::saml::uri;

use super::{Executor, Row};
use crate::client_policies::{
    ClientUpdater, PolicyContext, PolicyEffects, PolicyEvent, PolicyViolation,
    violation::{Verdict, require},
};

const ALLOW_WILDCARDS: Setting<bool> = Setting::flag("allow-wildcard-redirects", "").trimmed();

pub(super) const AVOID_REDIRECT: Row = Row::with("saml-avoid-redirect", |_| Ok(Box::new(AvoidRedirect)))
    .help("Forbids the redirect binding for responses to a SAML client.");

pub(super) const SECURE_URIS: Row = Row::with("saml-secure-client-uris", |config| {
    Ok(Box::new(SecureUris { allows_wildcards: config.flag(ALLOW_WILDCARDS)? }))
})
.help("Requires https for the URLs of a SAML client.")
.settings(settings![ALLOW_WILDCARDS]);

pub(super) const SIGNATURES: Row = Row::with("saml-signature-enforcer", |_| Ok(Box::new(Signatures))).help(
    "Requires signed requests from a SAML client, and signed documents or assertions for \
         it.",
);

fn saml_client<'a>(cx: &PolicyContext<'a>) -> Option<&'a Client> {
    cx.client.filter(|client| client.is_saml())
}

#[derive(Debug)]
struct AvoidRedirect;

impl Executor for AvoidRedirect {
    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        if saml_client(cx).is_none_or(|client| client.setting(attribute::FORCE_POST_BINDING)) {
            return Ok(());
        }
        let (kind, is_redirect) = match cx.event {
            PolicyEvent::Registered(_) | PolicyEvent::Updated(_) => {
                return Err(PolicyViolation::metadata("Force POST binding is not enabled"));
            }
            // Only a request for the POST binding keeps the response out of the URL whichever way it came.
            PolicyEvent::SamlAuthnRequest(request) => match request.protocol_binding {
                Some(uri::BINDING_POST) => return Ok(()),
                None | Some(uri::BINDING_ARTIFACT) => ("login", request.by_redirect),
                Some(_) => ("login", true),
            },
            PolicyEvent::SamlLogoutRequest { by_redirect } => ("logout", by_redirect),
            _ => return Ok(()),
        };
        let description = format!("REDIRECT binding is used for the {kind} request and it is not allowed.");
        require(!is_redirect, EventError::InvalidRequest, &description)
    }
}

/// Attributes that hold URLs, with Keycloak's labels.
type Urls = [(&'static str, &'static str)];

const LOGIN_URLS: &Urls = &[
    (attribute::CONSUMER_URL_POST.key, "Assertion Consumer Service POST Binding URL"),
    (attribute::CONSUMER_URL_REDIRECT.key, "Assertion Consumer Service Redirect Binding URL"),
    (attribute::CONSUMER_URL_ARTIFACT.key, "Artifact Binding URL"),
];

const LOGOUT_URLS: &Urls = &[
    (attribute::LOGOUT_URL_POST.key, "Logout Service POST Binding URL"),
    (attribute::LOGOUT_URL_ARTIFACT.key, "Logout Service ARTIFACT Binding URL"),
    (attribute::LOGOUT_URL_REDIRECT.key, "Logout Service Redirect Binding URL"),
    (attribute::LOGOUT_URL_SOAP.key, "Logout Service SOAP Binding URL"),
];

#[derive(Debug)]
struct SecureUris {
    allows_wildcards: bool,
}

impl Executor for SecureUris {
    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let Some(client) = saml_client(cx) else { return Ok(()) };
        match cx.event {
            PolicyEvent::Registered(updater) | PolicyEvent::Updated(updater) => {
                self.check_client(client, updater)
            }
            PolicyEvent::SamlAuthnRequest(request) if request.consumer_url.is_some() => {
                require_https(request.consumer_url, "AssertionConsumerServiceURL", EventError::InvalidRequest)
            }
            PolicyEvent::SamlAuthnRequest(_) => {
                require_https_endpoints(client, LOGIN_URLS, EventError::InvalidRequest)
            }
            PolicyEvent::SamlLogoutRequest { .. } => {
                require_https_endpoints(client, LOGOUT_URLS, EventError::InvalidRequest)
            }
            _ => Ok(()),
        }
    }
}

impl SecureUris {
    fn check_client(&self, client: &Client, updater: &ClientUpdater) -> Verdict {
        require_https(client.root_url.as_deref(), "Root URL", EventError::InvalidClientMetadata)?;
        require_https_endpoints(client, &[], EventError::InvalidClientMetadata)?;
        require_https(client.base_url.as_deref(), "Home URL", EventError::InvalidClientMetadata)?;
        for uri in &client.redirect_uris {
            let uri = updater.absolute(client.root_url.as_deref(), uri);
            require_https(Some(&uri), "Valid redirect URIs", EventError::InvalidClientMetadata)?;
            if !self.allows_wildcards && uri.ends_with('*') && !uri.contains(['?', '#']) {
                let description = format!("Unsecure wildcard redirect {uri} for Valid redirect URIs");
                return Err(PolicyViolation::metadata(description));
            }
        }
        let resolution = [(attribute::ARTIFACT_RESOLUTION_URL.key, "Artifact Resolution Service")];
        require_https_endpoints(
            client,
            &[LOGIN_URLS, LOGOUT_URLS, &resolution].concat(),
            EventError::InvalidClientMetadata,
        )
    }
}

/// Checks the master URL, which stands in for every missing one, and then `urls`.
fn require_https_endpoints(client: &Client, urls: &Urls, error: EventError) -> Verdict {
    require_https(client.admin_url.as_deref(), "Master SAML Processing URL", error)?;
    urls.iter().try_for_each(|(name, label)| require_https(client.attribute(name), label, error))
}

fn require_https(url: Option<&str>, label: &str, error: EventError) -> Verdict {
    let is_secure = url.is_none_or(|url| url.trim().is_empty() || url.starts_with("https:"));
    require(is_secure, error, &format!("Non secure scheme for {label}"))
}

#[derive(Debug)]
struct Signatures;

impl Executor for Signatures {
    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let Some(client) = saml_client(cx) else { return Ok(()) };
        let error = match cx.event {
            PolicyEvent::Registered(_) | PolicyEvent::Updated(_) => EventError::InvalidClientMetadata,
            PolicyEvent::SamlAuthnRequest(_) | PolicyEvent::SamlLogoutRequest { .. } => {
                EventError::InvalidRequest
            }
            _ => return Ok(()),
        };
        let is_on = |name| client.setting(name);
        require(
            is_on(attribute::CLIENT_SIGNATURE)
                && (is_on(attribute::SERVER_SIGNATURE) || is_on(attribute::ASSERTION_SIGNATURE)),
            error,
            "Signatures not ensured for the client. Ensure Client signature required and Sign documents or Sign \
             assertions are ON",
        )
    }
}
