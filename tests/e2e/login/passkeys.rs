//! WebAuthn as a second factor and as passkeys, with the software authenticator.

mod registration;
mod second_factor;
mod sign_in;

use anyhow::Result;
use keyraft_harness::{
    Agent, Answer, Ceremony, Form, KeyAlgorithm, Person, Realm, SecurityKey, WebAuthnPage,
};
use serde_json::{Value, json};

use crate::{
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::Shop,
};

const PASSKEY: &str = "webauthn-passwordless";
const SECOND_FACTOR: &str = "webauthn";
const NOT_USED: &str = "Your passkey was not used.";
/// The secret of [`otp`], in base32.
const OTP_SECRET: &str = "GEZDGNBVGY3TQOJQ";

/// A change that makes a ceremony's response invalid, and the reason that the event gives.
type Fault = (fn(&mut Ceremony), &'static str);

/// The faults that both ceremonies refuse under a policy that requires user verification.
const FAULTS: [Fault; 6] = [
    (|ceremony| ceremony.origin = "https://other.example".into(), "origin is not allowed"),
    (|ceremony| ceremony.rp_id = "other.example".into(), "RP ID hash does not match"),
    (|ceremony| ceremony.challenge = "A".repeat(86), "challenge was not issued"),
    (|ceremony| ceremony.flags = Ceremony::USER_VERIFIED, "user was not present"),
    (|ceremony| ceremony.flags = Ceremony::USER_PRESENT, "user was not verified"),
    (|ceremony| ceremony.flags |= Ceremony::BACKED_UP, "not eligible for backup"),
];

/// The settings of a realm with passkeys on its login page.
fn with_passkeys() -> Value {
    json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "eventsEnabled": true,
    })
}

/// A user with a password and a key that was imported in Keycloak's form.
struct Holder {
    person: Person,
    key: SecurityKey,
}

impl Holder {
    async fn new(realm: &Realm<'_>, name: &str, kind: &str) -> Result<Self> {
        Self::with(realm, name, kind, vec![password(name)]).await
    }

    /// Creates a user with the key after these credentials.
    async fn with(realm: &Realm<'_>, name: &str, kind: &str, mut credentials: Vec<Value>) -> Result<Self> {
        let key = SecurityKey::new(KeyAlgorithm::Es256)?;
        credentials.push(key.representation(kind, "key")?);
        Ok(Self { person: realm.person_with(name, json!({ "credentials": credentials })).await?, key })
    }

    /// Returns the form with an assertion by a discoverable credential, after `change`.
    fn sign(&mut self, page: &Answer, change: impl FnOnce(&mut Ceremony)) -> Result<Form> {
        let page = WebAuthnPage::of(page)?;
        let mut ceremony = Ceremony { user_handle: Some(self.person.id.clone()), ..page.ceremony()? };
        change(&mut ceremony);
        Ok(page.form(self.key.authenticate(&ceremony)?))
    }

    /// Answers the first page of a new browser with the key.
    async fn sign_in(&mut self, shop: &Shop<'_>, change: impl FnOnce(&mut Ceremony)) -> Result<Answer> {
        let (mut agent, page) = open(shop, &[]).await?;
        agent.send(&self.sign(&page, change)?).await
    }
}

fn password(name: &str) -> Value {
    json!({ "type": "password", "value": format!("{name} likes long walks") })
}

pub(crate) fn otp() -> Value {
    let data = json!({ "subType": "totp", "digits": 6, "period": 30, "algorithm": "HmacSHA1" });
    json!({ "type": "otp", "secretData": r#"{"value":"1234567890"}"#, "credentialData": data.to_string() })
}

/// Opens the first page in a new browser.
async fn open(shop: &Shop<'_>, more: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(more)?).await?;
    Ok((agent, page))
}

/// Returns the page that follows the password in a new browser.
async fn after_password(shop: &Shop<'_>, person: &Person, more: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let (mut agent, page) = open(shop, more).await?;
    let page =
        submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
    Ok((agent, page))
}

#[track_caller]
fn assert_signed_in(answer: &Answer) {
    assert!(has_code(answer), "{} {} {}", answer.status, answer.url, answer.body);
}

/// Checks that the page shows `text`, and that the newest event of type `kind` mentions `reason`.
async fn assert_refused(
    shop: &Shop<'_>,
    answer: &Answer,
    text: &str,
    (kind, reason): (&str, &str),
) -> Result<()> {
    assert_page(answer, 200, text);
    let events = shop.realm.keyraft().read(&shop.realm.path(&format!("/events?type={kind}&max=1"))).await?;
    assert!(events.to_string().contains(reason), "{reason}: {events}");
    Ok(())
}

/// Returns the user's stored credentials of one type.
async fn stored(realm: &Realm<'_>, person: &Person, kind: &str) -> Result<Vec<Value>> {
    let all = realm.keyraft().read(&realm.path(&format!("/users/{}/credentials", person.id))).await?;
    Ok(all.as_array().into_iter().flatten().filter(|held| held["type"] == kind).cloned().collect())
}
