//! The limits on messages and on guesses.

use anyhow::Result;
use futures::future::try_join_all;
use keyraft_harness::sms::{self, NUMBER};
use serde_json::json;

use super::{
    CODE_FORM, OTHER_NUMBER, REQUIRED, WRONG, assert_page, begin, enter_code, events, has_code,
    person_with_number, post, realm,
};
use crate::{keyraft, support::shop::Shop};

const LIMITED: &str = "Too many attempts";

#[crate::ci_test]
async fn sms_limits_count_per_user_number_address_and_realm() -> Result<()> {
    // Bob shares Alice's number, and Carol has her own. Only the limit per address exempts loopback.
    for (limit, networks, expected) in [
        ("smsPerUser", "", [CODE_FORM, CODE_FORM]),
        ("smsPerNumber", "", [LIMITED, CODE_FORM]),
        ("smsPerAddress", "none", [LIMITED, LIMITED]),
        ("smsPerRealm", "", [LIMITED, LIMITED]),
    ] {
        let keyraft = keyraft().await?;
        let attributes = json!({
            format!("keyraft.abuseLimits.{limit}"): "3/1h",
            "keyraft.abuseLimits.exemptNetworks": networks, "keyraft.abuseLimits.sharedNetworks": networks,
        });
        let (realm, gateway) = realm(&keyraft, REQUIRED, json!({ "attributes": attributes })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        for (name, number) in [("alice", NUMBER), ("bob", NUMBER), ("carol", OTHER_NUMBER)] {
            person_with_number(&realm, name, number).await?;
        }
        let (agent, page) = begin(&shop, "alice").await?;

        let resend = async |_| post(&mut agent.clone(), &page, "send", "on").await;
        try_join_all((0..6).map(&resend)).await?;

        assert_eq!(gateway.hook.calls().len(), 3, "{limit}");
        assert_eq!(events(&realm, "CUSTOM_REQUIRED_ACTION_ERROR", 4).await?[0]["details"]["limit"], limit);
        for (name, text) in ["bob", "carol"].into_iter().zip(expected) {
            assert_page(&begin(&shop, name).await?.1, 200, text);
        }
    }
    Ok(())
}

#[tokio::test]
async fn sms_enrolment_of_another_users_number_is_limited_and_locks_nobody_out() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "attributes": { "keyraft.abuseLimits.smsPerNumber": "1/1h" } });
    let (realm, gateway) = realm(&keyraft, REQUIRED, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    person_with_number(&realm, "alice", NUMBER).await?;
    realm.person("bob").await?;
    sms::configure(&realm, &[("allowedPrefixes", "+44")]).await?;
    let (mut agent, page) = begin(&shop, "bob").await?;
    post(&mut agent, &page, "phoneNumber", NUMBER).await?;

    assert_page(&post(&mut agent.clone(), &page, "phoneNumber", "+44 07700 900123").await?, 200, LIMITED);
    for _ in 0..5 {
        post(&mut agent.clone(), &page, "code", "1").await?;
    }

    assert_page(&enter_code(&mut agent, &page, &gateway).await?, 200, WRONG);
    let (mut agent, page) = begin(&shop, "alice").await?;
    assert!(has_code(&enter_code(&mut agent, &page, &gateway).await?));
    Ok(())
}

#[crate::ci_test]
async fn sms_wrong_codes_count_per_user_and_for_brute_force_detection() -> Result<()> {
    for settings in [
        json!({ "attributes": { "keyraft.abuseLimits.wrongSmsCodesPerUser": "2/1h" } }),
        json!({ "bruteForceProtected": true, "failureFactor": 2, "waitIncrementSeconds": 900 }),
    ] {
        let keyraft = keyraft().await?;
        let (realm, gateway) = realm(&keyraft, REQUIRED, settings).await?;
        person_with_number(&realm, "alice", NUMBER).await?;
        let (mut agent, page) = begin(&Shop::open(&realm, "shop").await?, "alice").await?;

        for code in ["1", "2"] {
            post(&mut agent, &page, "code", code).await?;
        }
        post(&mut agent, &page, "send", "on").await?;

        assert_page(&enter_code(&mut agent, &page, &gateway).await?, 200, WRONG);
    }
    Ok(())
}
