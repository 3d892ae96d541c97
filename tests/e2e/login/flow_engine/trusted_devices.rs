//! "Trust this device".

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Person, Realm, code_now};
use serde_json::{Value, json};

use super::{acr, assert_page, has_code, realm_with, submit};
use crate::{keyraft, support::shop::Shop};

const FLOW: &str = "C { R loa1, R up, C { R configured, R !trusted, R otp }, R trust(days=7) }, C { R loa2, R !trusted, R otp }";
const KIND: &str = "keyraft-trusted-device";

/// A browser that keeps only its cookies of trusted devices between logins.
#[derive(Clone, Default)]
struct Device(Vec<(String, String)>);

impl Device {
    async fn after_password(
        &self,
        shop: &Shop<'_>,
        person: &Person,
        more: &[(&str, &str)],
    ) -> Result<(Agent, Answer)> {
        let mut agent = Agent::new(shop.realm.keyraft());
        let page = agent.open(&shop.authorize(more)?).await?;
        for (name, value) in &self.0 {
            agent.plant(page.url.host_str().context("no host")?, name, value);
        }
        let page =
            submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
        Ok((agent, page))
    }

    async fn skips_otp(&self, shop: &Shop<'_>, person: &Person) -> Result<bool> {
        let (_, page) = self.after_password(shop, person, &[]).await?;
        ensure!(has_code(&page) || page.form()?.has("otp"), "{}", page.body);
        Ok(has_code(&page))
    }

    /// Signs in with the OTP and answers the question. Returns a new device with the cookie that this sets.
    async fn answering(shop: &Shop<'_>, person: &Person, answer: &str) -> Result<Self> {
        let (mut agent, page) = Self::default().after_password(shop, person, &[]).await?;
        let page = submit(&mut agent, &page, &[("otp", &code_now(&person.otp_secret))]).await?;
        assert_page(&page, 200, "asked again: 7");
        ensure!(has_code(&submit(&mut agent, &page, &[("trustDevice", answer)]).await?));
        Ok(Self(agent.cookies().into_iter().filter(|(name, _)| name.contains("keyraft-trust")).collect()))
    }
}

/// The admin API's path and representation of a user's credentials of one type.
async fn held(realm: &Realm<'_>, person: &Person, kind: &str) -> Result<Vec<(String, Value)>> {
    let path = realm.path(&format!("/users/{}/credentials", person.id));
    let all = realm.keyraft().read(&path).await?;
    let of_kind = all.as_array().into_iter().flatten().filter(|held| held["type"] == kind);
    Ok(of_kind
        .map(|held| (format!("{path}/{}", held["id"].as_str().unwrap_or_default()), held.clone()))
        .collect())
}

#[crate::ci_test]
async fn trusted_device_skips_the_second_factor_of_its_users_only() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak has no trusted devices
    }
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person_with_otp("bob").await?;

    assert!(Device::answering(&shop, &alice, "no").await?.0.is_empty());
    assert!(held(&realm, &alice, KIND).await?.is_empty());
    let hers = Device::answering(&shop, &alice, "yes").await?;
    let bobs = Device::answering(&shop, &bob, "yes").await?;
    let shared = Device([hers.0.clone(), bobs.0.clone()].concat());
    let swapped = Device(vec![(bobs.0[0].0.clone(), hers.0[0].1.clone())]);

    assert!(shared.skips_otp(&shop, &alice).await? && shared.skips_otp(&shop, &bob).await?);
    assert!(!hers.skips_otp(&shop, &bob).await? && !swapped.skips_otp(&shop, &bob).await?);
    assert!(!Device::default().skips_otp(&shop, &alice).await?);
    assert_eq!(acr(&shop, &hers.after_password(&shop, &alice, &[]).await?.1).await?, "1");
    let (_, step_up) = hers.after_password(&shop, &alice, &[("acr_values", "2")]).await?;
    assert!(step_up.form()?.has("otp"), "{}", step_up.body);

    let (_, device) = held(&realm, &alice, KIND).await?.pop().context("no device")?;
    let data: Value = serde_json::from_str(device["credentialData"].as_str().context("no data")?)?;
    assert_eq!(data["expires"].as_i64(), device["createdDate"].as_i64().map(|at| at + 7 * 86_400_000));
    let offered = keyraft.read(&realm.path("/authentication/authenticator-providers")).await?.to_string();
    assert!(
        offered.contains("keyraft-trust-device") && offered.contains("keyraft-conditional-trusted-device")
    );
    Ok(())
}

#[tokio::test]
async fn trusted_device_ends_with_its_credential_the_password_or_a_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak has no trusted devices
    }
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;

    let first = Device::answering(&shop, &alice, "yes").await?;
    let second = Device::answering(&shop, &alice, "yes").await?;
    keyraft.admin(Method::DELETE, &held(&realm, &alice, KIND).await?[0].0, None).await?;
    assert!(!first.skips_otp(&shop, &alice).await? && second.skips_otp(&shop, &alice).await?);

    let password = json!({ "type": "password", "value": alice.password, "temporary": false });
    keyraft
        .admin(Method::PUT, &realm.path(&format!("/users/{}/reset-password", alice.id)), Some(password))
        .await?;
    assert!(!second.skips_otp(&shop, &alice).await? && held(&realm, &alice, KIND).await?.is_empty());

    Device::answering(&shop, &alice, "yes").await?;
    keyraft.admin(Method::DELETE, &held(&realm, &alice, "otp").await?[0].0, None).await?;
    assert!(held(&realm, &alice, KIND).await?.is_empty());
    Ok(())
}
