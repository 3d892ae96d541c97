//! `auth-conditional-otp-form`.

use anyhow::Result;
use http::{HeaderMap, HeaderValue, Method};
use keyraft_harness::{Agent, Person};
use serde_json::json;

use super::{answer_all, has_code, realm_with, sign_in, submit};
use crate::{keyraft, support::shop::Shop};

#[tokio::test]
async fn conditional_otp_is_skipped_by_role_or_header() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R up, R cotp(noOtpRequiredForHeaderPattern=X-Zone:_off.ce)";
    let settings = json!({ "roles": { "realm": [{ "name": "staff" }] } });
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    let after_password = async |person: &Person, zone: &'static str| {
        let mut headers = HeaderMap::new();
        headers.insert("x-zone", HeaderValue::from_static(zone));
        let mut agent = Agent::new(&keyraft).with_headers(headers);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let page =
            submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
        anyhow::Ok((agent, page))
    };

    let (mut agent, asked) = after_password(&alice, "office2").await?;
    assert!(asked.form()?.has("otp"), "{}", asked.body);
    assert!(has_code(&answer_all(&mut agent, asked, &alice).await?));
    assert!(after_password(&bob, "home").await?.1.form()?.has("totpSecret"));
    for person in [&alice, &bob] {
        assert!(has_code(&after_password(person, "Office").await?.1), "{}", person.name);
    }

    let staff = keyraft.read(&realm.path("/roles/staff")).await?;
    let roles = realm.path(&format!("/users/{}/role-mappings/realm", alice.id));
    keyraft.admin(Method::POST, &roles, Some(json!([staff]))).await?;
    assert!(has_code(&after_password(&alice, "home").await?.1));
    Ok(())
}

#[crate::ci_test]
async fn conditional_otp_with_an_invalid_pattern_refuses() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R up, R cotp(forceOtpForHeaderPattern=[;defaultOtpOutcome=skip)";
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;

    assert_eq!(sign_in(&realm, &shop, &alice, &[]).await?.status, 400);
    Ok(())
}
