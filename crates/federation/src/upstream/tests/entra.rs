//! Microsoft Entra ID as an `oidc` provider.

use super::*;

const OURS: &str = "aaaaaaaa-0000-0000-0000-000000000001";
const THEIRS: &str = "bbbbbbbb-0000-0000-0000-000000000002";
const ANY: &str = "{tenantid}";

fn issuer_of(tenant: &str) -> String {
    format!("https://login.microsoftonline.com/{tenant}/v2.0")
}

fn token_of(tenant: &str, changes: &Value) -> String {
    sign(&KEY, &with(id_claims(&json!({"iss": issuer_of(tenant), "tid": tenant})), changes))
}

/// A provider with these tenants in its token URL and its issuer, which issues `id_token`.
fn entra(in_url: &str, in_issuer: Option<&str>, id_token: &str) -> Mock {
    let url = format!("https://login.microsoftonline.com/{in_url}/oauth2/v2.0/token");
    let mock = Mock::oidc(&json!({
        "tokenUrl": url, "issuer": in_issuer.map(issuer_of), "userInfoUrl": USER_INFO,
        "disableTypeClaimCheck": "true",
    }));
    mock.json(&url, &json!({"access_token": "at", "id_token": id_token}));
    mock.json(USER_INFO, &json!({"sub": "u-1", "email": "a@x"}));
    mock
}

#[tokio::test]
async fn issuer_placeholder_stands_for_the_tenant_of_the_token() {
    let mock = entra("common", Some(ANY), &token_of(OURS, &json!({})));

    mock.redeem_with(&[], &[("iss", &issuer_of(OURS))]).await.unwrap();
    assert_refused(mock.redeem_with(&[], &[("iss", &issuer_of(THEIRS))]).await, "Invalid", "another issuer");
    assert!(
        has_issuer(&mock.provider, &issuer_of(OURS)) && !is_social_issuer(&mock.provider, &issuer_of(OURS))
    );
    for (tenant, changes) in [
        (OURS, json!({"tid": THEIRS})),
        (OURS, json!({"tid": null})),
        (OURS, json!({"iss": format!("https://other.test/{OURS}/v2.0")})),
        (ANY, json!({})),
        ("a/b", json!({})),
    ] {
        let mock = entra("common", Some(ANY), &token_of(tenant, &changes));
        assert_refused(mock.redeem().await, "Invalid", "another issuer");
    }
}

#[tokio::test]
async fn key_of_one_tenant_signs_for_no_other() {
    let version_1 = json!({"iss": format!("https://sts.windows.net/{OURS}/")});
    for token in [token_of(OURS, &json!({})), token_of(OURS, &version_1)] {
        for (owner, is_accepted) in [(ANY, true), (OURS, true), (THEIRS, false)] {
            let mock = entra("common", None, &token);
            let mut keys = key_set(&[&KEY]);
            keys["keys"][0]["issuer"] = json!(issuer_of(owner));
            let results = [
                mock.json(JWKS, &keys).redeem().await.is_ok(),
                mock.client().identify(ExternalToken::Id(&token), None).await.is_ok(),
                mock.client().verify_assertion(&token).await.is_ok(),
            ];
            assert_eq!(results, [is_accepted; 3], "{owner}");
        }
    }
}

#[tokio::test]
async fn email_address_from_any_tenant_needs_a_verified_domain() {
    for (in_url, in_issuer, claims, expected) in [
        ("common", Some(ANY), json!({"email": "a@x", "preferred_username": "a@x"}), Some(false)),
        ("organizations", None, json!({"email": "a@x", "xms_edov": false}), Some(false)),
        ("common", Some(ANY), json!({"email": "b@y", "xms_edov": true}), Some(false)),
        ("common", Some(ANY), json!({"email": "a@x", "xms_edov": true}), None),
        ("common", Some(ANY), json!({"upn": "A@x"}), None),
        ("common", Some(OURS), json!({}), None),
        (OURS, None, json!({}), None),
    ] {
        let token = token_of(OURS, &claims);
        let mock = entra(in_url, in_issuer, &token);
        for user in [mock.redeem().await, mock.client().identify(ExternalToken::Jwt(&token), None).await] {
            assert_eq!(user.unwrap().email_verified, expected, "{in_url} {in_issuer:?} {claims}");
        }
    }
}

#[tokio::test]
async fn exchange_admits_only_the_tenants_that_can_sign_in() {
    let ours = token_of(OURS, &json!({}));
    let theirs = token_of(THEIRS, &json!({}));
    for (in_url, in_issuer) in
        [(OURS, None), (OURS, Some(ANY)), ("common", Some(OURS)), ("c.test", Some(OURS))]
    {
        let mock = entra(in_url, in_issuer, "");
        mock.client().identify(ExternalToken::Access(&ours), None).await.unwrap();
        for token in
            [ExternalToken::Access(&theirs), ExternalToken::Id(&theirs), ExternalToken::Access("opaque")]
        {
            assert_refused(mock.client().identify(token, None).await, "Invalid", "tenant");
        }
    }
}

#[tokio::test]
async fn exchange_of_a_token_without_typ_names_the_setting() {
    let mock = Mock::oidc(&json!({}));
    let token = sign(&KEY, &id_claims(&json!({})));

    let refused = mock.client().identify(ExternalToken::Jwt(&token), None).await;

    assert_refused(refused, "Invalid", "disableTypeClaimCheck");
}

#[test]
fn group_overage_is_recognized_in_tokens_and_saml_attributes() {
    for (claims, expected) in [
        (json!({"id_token": {"_claim_names": {"groups": "src1"}}}), true),
        (json!({"access_token": {"hasgroups": true}}), true),
        (json!({"saml": {"attributes": [{"name": GROUPS_LINK, "values": []}]}}), true),
        (json!({"id_token": {"groups": ["g"], "_claim_names": {"address": "src1"}}}), false),
    ] {
        assert_eq!(has_group_overage(&serde_json::from_value(claims.clone()).unwrap()), expected, "{claims}");
    }
}
