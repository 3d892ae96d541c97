//! A SAML service provider and identity provider for tests, which share no code with the server.
//!
//! Neither listens anywhere: a test carries their messages with an [`Agent`], which stops at their URLs. Messages are
//! plain text, so a test can alter one before or after it is signed. [`Listener`] receives back-channel requests.

mod keys;
mod listener;
mod message;

use anyhow::{Result, bail};
use serde_json::{Value, json};

pub use self::{
    keys::Keys,
    listener::{Call, Listener},
    message::{Message, post_form, redirect_url, soap_envelope},
};
use crate::{Agent, Answer, Person, Realm, keyraft::merge};

/// The namespace declarations of the prefixes `samlp` and `saml`.
pub const NAMESPACES: &str = r#"xmlns:samlp="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion""#;
/// The status of a successful response.
pub const SUCCESS: &str = "urn:oasis:names:tc:SAML:2.0:status:Success";
/// The format of persistent names.
pub const PERSISTENT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent";

/// The time that is `secs` seconds from now, as SAML writes it.
pub fn time(secs: i64) -> String {
    format!("{:.3}", jiff::Timestamp::now() + jiff::SignedDuration::from_secs(secs))
}

/// A new message id.
pub fn new_id() -> String {
    format!("_{}", uuid::Uuid::new_v4().simple())
}

/// Writes a protocol message with a new id. `attributes` and `content` are XML.
pub fn message(name: &str, issuer: &str, destination: &str, attributes: &str, content: &str) -> String {
    let header =
        format!(r#"ID="{}" Version="2.0" IssueInstant="{}" Destination="{destination}""#, new_id(), time(0));
    format!(
        "<samlp:{name} {NAMESPACES} {header} {attributes}><saml:Issuer>{issuer}</saml:Issuer>{content}</samlp:{name}>"
    )
}

/// Writes a `Status`.
pub fn status(code: &str) -> String {
    format!(r#"<samlp:Status><samlp:StatusCode Value="{code}"/></samlp:Status>"#)
}

/// Fills in login forms until there is another answer, such as a SAML message or an error page.
///
/// # Errors
/// The server keeps asking for the password.
pub async fn complete_login(agent: &mut Agent, mut answer: Answer, person: &Person) -> Result<Answer> {
    for _ in 0..4 {
        match answer.form() {
            Ok(mut form) if form.has("username") || form.has("password") => {
                form.fill("username", &person.name);
                form.fill("password", &person.password);
                answer = agent.send(&form).await?;
            }
            _ => return Ok(answer),
        }
    }
    bail!("not signed in: {} {}", answer.status, answer.body)
}

/// A service provider that is a client of a realm.
#[derive(Clone, Debug)]
pub struct ServiceProvider {
    /// Its entity id, which is the client's `clientId`.
    pub entity_id: String,
    /// The client's id in the admin REST API.
    pub id: String,
    /// Its assertion consumer URL.
    pub consumer_url: String,
    /// Its logout URL for both browser bindings.
    pub logout_url: String,
    /// The realm's SAML endpoint.
    pub endpoint: String,
    /// Its signing keys.
    pub keys: Keys,
}

impl ServiceProvider {
    /// Creates the client `https://{name}.example`. Its requests must be signed, and it uses front-channel logout.
    /// `attributes` and `settings` override its attributes and its other fields.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn create(realm: &Realm<'_>, name: &str, attributes: Value, settings: Value) -> Result<Self> {
        let entity_id = format!("https://{name}.example");
        let keys = Keys::shared(0)?;
        let consumer_url = format!("{entity_id}/acs");
        let logout_url = format!("{entity_id}/logout");
        let mut all = json!({
            "saml.signing.certificate": keys.certificate(), "saml_assertion_consumer_url_post": consumer_url,
            "saml_single_logout_service_url_post": logout_url, "saml_single_logout_service_url_redirect": logout_url,
        });
        merge(&mut all, attributes);
        let mut client = json!({ "protocol": "saml", "name": name, "redirectUris": [format!("{entity_id}/*")], "attributes": all });
        merge(&mut client, settings);
        let id = realm.client(&entity_id, client).await?;
        Ok(Self {
            entity_id,
            id,
            consumer_url,
            logout_url,
            endpoint: format!("{}/protocol/saml", realm.issuer()),
            keys,
        })
    }

    /// Writes a message from this provider to the realm.
    pub fn message(&self, name: &str, attributes: &str, content: &str) -> String {
        message(name, &self.entity_id, &self.endpoint, attributes, content)
    }

    /// Writes an `AuthnRequest` with further attributes and content. It names no consumer URL.
    pub fn authn_request(&self, attributes: &str, content: &str) -> String {
        self.message("AuthnRequest", attributes, content)
    }

    /// Writes the `LogoutRequest` for the session that a response has started.
    pub fn logout_request(&self, login: &Message) -> String {
        let format = login.attribute("NameID", "Format").unwrap_or_default();
        let name = login.text("NameID").unwrap_or_default();
        let index = login.attribute("AuthnStatement", "SessionIndex").unwrap_or_default();
        let content = format!(
            r#"<saml:NameID Format="{format}">{name}</saml:NameID><samlp:SessionIndex>{index}</samlp:SessionIndex>"#
        );
        self.message("LogoutRequest", "", &content)
    }

    /// Writes the successful `LogoutResponse` to a request.
    pub fn logout_response(&self, request: &Message) -> String {
        self.message("LogoutResponse", &format!(r#"InResponseTo="{}""#, request.id()), &status(SUCCESS))
    }

    /// Returns the URL that sends a message to the realm by a signed redirect.
    ///
    /// # Errors
    /// Signing fails.
    pub fn redirect(&self, xml: &str, relay_state: Option<&str>) -> Result<String> {
        redirect_url(&self.endpoint, xml, relay_state, Some(&self.keys))
    }

    /// Sends a request, signs in if the server asks for that, and returns its SAML response.
    ///
    /// # Errors
    /// The server answers with anything else.
    pub async fn sign_in_with(&self, agent: &mut Agent, request: &str, person: &Person) -> Result<Message> {
        let answer = agent.open(&self.redirect(request, None)?).await?;
        Message::of(&complete_login(agent, answer, person).await?)
    }

    /// Like [`Self::sign_in_with`], with a plain request.
    ///
    /// # Errors
    /// As [`Self::sign_in_with`].
    pub async fn sign_in(&self, agent: &mut Agent, person: &Person) -> Result<Message> {
        self.sign_in_with(agent, &self.authn_request("", ""), person).await
    }
}

/// An identity provider of a realm.
#[derive(Clone, Debug)]
pub struct IdentityProvider {
    /// Its entity id.
    pub entity_id: String,
    /// The realm's entity id.
    pub audience: String,
    /// The realm's broker endpoint for it.
    pub endpoint: String,
    /// Its signing keys.
    pub keys: Keys,
}

impl IdentityProvider {
    /// Creates the provider `https://{alias}.example`, whose signatures are validated and which gets redirects at `/sso`
    /// and `/logout`. `config` and `settings` override its configuration and its other fields.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn create(realm: &Realm<'_>, alias: &str, config: Value, settings: Value) -> Result<Self> {
        let entity_id = format!("https://{alias}.example");
        let keys = Keys::shared(1)?;
        let mut all = json!({
            "idpEntityId": entity_id, "singleSignOnServiceUrl": format!("{entity_id}/sso"),
            "singleLogoutServiceUrl": format!("{entity_id}/logout"), "validateSignature": "true",
            "signingCertificate": keys.certificate(), "nameIDPolicyFormat": PERSISTENT, "principalType": "SUBJECT",
            "postBindingResponse": "true",
        });
        merge(&mut all, config);
        let mut provider = json!({ "alias": alias, "providerId": "saml", "enabled": true, "config": all });
        merge(&mut provider, settings);
        realm.create("/identity-provider/instances", provider).await?;
        Ok(Self {
            entity_id,
            audience: realm.issuer(),
            endpoint: format!("{}/broker/{alias}/endpoint", realm.issuer()),
            keys,
        })
    }

    /// Writes a message from this provider to the realm.
    pub fn message(&self, name: &str, attributes: &str, content: &str) -> String {
        message(name, &self.entity_id, &self.endpoint, attributes, content)
    }

    /// Writes an unsigned assertion that is valid for five minutes. Its `SessionIndex` is `session-` and the name.
    pub fn assertion(&self, request_id: Option<&str>, name: &str, attributes: &[(&str, &[&str])]) -> String {
        let Self { entity_id, audience, endpoint, .. } = self;
        let id = new_id();
        let now = time(0);
        let start = time(-5);
        let end = time(300);
        let answers = in_response_to(request_id);
        let mut statement = attributes
            .iter()
            .map(|(name, values)| {
                let values = values
                    .iter()
                    .flat_map(|value| ["<saml:AttributeValue>", value, "</saml:AttributeValue>"]);
                format!(r#"<saml:Attribute Name="{name}">{}</saml:Attribute>"#, values.collect::<String>())
            })
            .collect::<Vec<_>>()
            .concat();
        if !statement.is_empty() {
            statement = format!("<saml:AttributeStatement>{statement}</saml:AttributeStatement>");
        }
        format!(
            r#"<saml:Assertion {NAMESPACES} ID="{id}" Version="2.0" IssueInstant="{now}"><saml:Issuer>{entity_id}</saml:Issuer>
<saml:Subject><saml:NameID Format="{PERSISTENT}">{name}</saml:NameID>
<saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
<saml:SubjectConfirmationData {answers} NotOnOrAfter="{end}" Recipient="{endpoint}"/></saml:SubjectConfirmation></saml:Subject>
<saml:Conditions NotBefore="{start}" NotOnOrAfter="{end}">
<saml:AudienceRestriction><saml:Audience>{audience}</saml:Audience></saml:AudienceRestriction></saml:Conditions>
<saml:AuthnStatement AuthnInstant="{now}" SessionIndex="session-{name}"><saml:AuthnContext>
<saml:AuthnContextClassRef>urn:oasis:names:tc:SAML:2.0:ac:classes:Password</saml:AuthnContextClassRef>
</saml:AuthnContext></saml:AuthnStatement>{statement}</saml:Assertion>"#
        )
    }

    /// Writes an unsigned, successful `Response` around an assertion.
    pub fn response(&self, request_id: Option<&str>, assertion: &str) -> String {
        self.message("Response", &in_response_to(request_id), &[&status(SUCCESS), assertion].concat())
    }

    /// Posts a signed response to the `AuthnRequest` in `request`, and returns the next page or redirect.
    ///
    /// # Errors
    /// The server does not answer.
    pub async fn answer(
        &self,
        agent: &mut Agent,
        request: &Message,
        name: &str,
        attributes: &[(&str, &[&str])],
    ) -> Result<Answer> {
        let id = request.id();
        let response =
            self.keys.sign(&self.response(Some(&id), &self.assertion(Some(&id), name, attributes)))?;
        agent.send(&post_form(&self.endpoint, &response, request.relay_state.as_deref())?).await
    }
}

fn in_response_to(id: Option<&str>) -> String {
    id.map_or_default(|id| format!(r#"InResponseTo="{id}""#))
}
