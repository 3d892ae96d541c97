//! Settings of realms, clients, mappers and required actions take effect or refuse by name.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Mailbox};
use serde_json::{Value, json};

use crate::{
    keyraft,
    login::page::try_password,
    oidc::device_grant::television,
    support::shop::{REDIRECT, Shop, claims, parameter, reply},
};

/// Signs in as `alice` and returns what follows the password.
pub(crate) async fn sign_in(agent: &mut Agent, shop: &Shop<'_>, password: &str) -> Result<Answer> {
    let page = agent.open(&shop.authorize(&[])?).await?;
    try_password(agent, &page, "alice", password).await
}

#[crate::ci_test]
async fn settings_given_as_realm_attributes_set_their_fields() -> Result<()> {
    let keyraft = keyraft().await?;
    let attributes = json!({ "bruteForceProtected": "true", "failureFactor": "3" });
    let realm = keyraft.realm("aliases", json!({ "attributes": attributes })).await?;
    let imported = keyraft.read(&realm.path("")).await?;

    realm.change(json!({ "failureFactor": 2 })).await?;
    let mut attributes = keyraft.read(&realm.path("")).await?["attributes"].take();
    attributes["permanentLockout"] = json!("true");
    attributes["_browser_header.xFrameOptions"] = json!("DENY");
    realm.change(json!({ "attributes": attributes })).await?;

    let updated = keyraft.read(&realm.path("")).await?;
    assert_eq!((&imported["bruteForceProtected"], &imported["failureFactor"]), (&json!(true), &json!(3)));
    assert_eq!((&updated["permanentLockout"], &updated["failureFactor"]), (&json!(true), &json!(2)));
    assert_eq!(updated["browserSecurityHeaders"]["xFrameOptions"], "DENY");
    Ok(())
}

#[crate::ci_test]
async fn settings_with_an_incomplete_role_name_mapper_refuse_the_tokens_that_it_applies_to() -> Result<()> {
    let keyraft = keyraft().await?;
    let mapper = json!({ "name": "narrow", "protocol": "openid-connect", "protocolMapper": "oidc-role-name-mapper", "config": { "role": "admin" } });
    let scope = json!({ "name": "narrowed", "protocol": "openid-connect", "protocolMappers": [mapper] });
    let realm = keyraft.realm("scripted", json!({ "clientScopes": [scope] })).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "optionalClientScopes": ["narrowed"] })).await?;

    let without = shop.token(&[("grant_type", "client_credentials")]).await?;
    let with = shop.token(&[("grant_type", "client_credentials"), ("scope", "narrowed")]).await?;
    let sent_back = Agent::new(&keyraft).open(&shop.authorize(&[("scope", "narrowed")])?).await?;

    assert_eq!((without.status, with.status), (200, 400));
    assert!(with.text("error_description")?.contains("oidc-role-name-mapper"), "{}", with.body);
    assert!(parameter(&sent_back.url, "error_description")?.contains("oidc-role-name-mapper"));
    Ok(())
}

#[crate::ci_test]
async fn settings_set_the_cooldown_of_verification_emails() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let action = json!({
        "alias": "VERIFY_EMAIL", "name": "Verify Email", "providerId": "VERIFY_EMAIL", "enabled": true,
        "config": { "emailResendCooldownSeconds": "900" },
    });
    let settings =
        json!({ "smtpServer": mailbox.settings(), "verifyEmail": true, "requiredActions": [action] });
    let realm = keyraft.realm("cooldown", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;
    let mut agent = Agent::new(&keyraft);

    let page = sign_in(&mut agent, &shop, &alice.password).await?;
    let again = agent.send(&page.form()?).await?;

    assert!((600..=900).any(|secs| again.body.contains(&format!("{secs} seconds"))), "{}", again.body);
    Ok(())
}

#[crate::ci_test]
async fn settings_shorten_the_device_verification_uri() -> Result<()> {
    let keyraft = keyraft().await?;
    let attributes = json!({ "shortVerificationUri": "https://tv.example/go" });
    let realm = keyraft.realm("short", json!({ "attributes": attributes })).await?;

    let codes = television(&realm, "600").await?.post("auth/device", &[("scope", "openid")]).await?;

    assert_eq!(codes.text("verification_uri")?, "https://tv.example/go");
    assert!(codes.text("verification_uri_complete")?.starts_with("https://tv.example/go?user_code="));
    Ok(())
}

#[crate::ci_test]
async fn settings_of_the_organization_mapper_choose_its_details() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("domains", json!({ "organizationsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let acme = realm
        .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "example.com" }] }))
        .await?;
    let members = realm.path(&format!("/organizations/{acme}/members"));
    keyraft.admin(Method::POST, &members, Some(json!(alice.id))).await?;
    let mapper = |claim: &str, multivalued: &str, kind: &str, detail: &str| {
        json!({
            "name": claim, "protocol": "openid-connect", "protocolMapper": "oidc-organization-membership-mapper",
            "config": {
                "claim.name": claim, "access.token.claim": "true", "multivalued": multivalued, "jsonType.label": kind,
                detail: "true",
            },
        })
    };
    let mappers = [
        mapper("all", "true", "JSON", "addOrganizationDomain"),
        mapper("one", "false", "String", "addOrganizationId"),
    ];
    let shop = Shop::open_with(&realm, "shop", json!({ "protocolMappers": mappers })).await?;

    let login = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let tokens = shop.token(&[&login[..], &[("scope", "organization")]].concat()).await?;

    let claims = claims(tokens.text("access_token")?)?;
    assert_eq!(
        (&claims["all"], &claims["one"]),
        (&json!({ "acme": { "domain": "example.com" } }), &json!("acme"))
    );
    Ok(())
}

#[crate::ci_test]
async fn settings_of_registration_policies_are_true_in_any_letter_case() -> Result<()> {
    let keyraft = keyraft().await?;
    let policy = json!({
        "name": "Trusted Hosts", "providerId": "trusted-hosts", "subType": "anonymous",
        "config": { "host-sending-registration-request-must-match": ["True"], "client-uris-must-match": ["true"] },
    });
    let kind = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";
    let realm = keyraft.realm("hosts", json!({ "components": { kind: [policy] } })).await?;

    let request = keyraft.http().post(format!("{}/clients-registrations/default", realm.issuer()));
    let refused = reply(request.json(&json!({ "clientId": "stranger" }))).await?;

    assert_eq!(refused.refusal(), (403, "insufficient_scope"));
    Ok(())
}

#[crate::ci_test]
async fn settings_with_invalid_client_urls_are_not_imported() -> Result<()> {
    let keyraft = keyraft().await?;
    let import = async |name: &str, mut client: Value| {
        client["clientId"] = json!("app");
        keyraft.realm(name, json!({ "clients": [client] })).await.map(drop)
    };

    for (client, message) in [
        (
            json!({ "attributes": { "policyUri": "javascript:alert(1)" } }),
            "Policy URL uses an illegal scheme",
        ),
        (json!({ "attributes": { "tosUri": "javascript:`${X}`" } }), "service URL uses an illegal scheme"),
        (json!({ "redirectUris": ["https://app.example/#x"] }), "must not contain an URL fragment"),
    ] {
        let error = import("invalid", client).await.expect_err("refused").to_string();
        assert!(error.contains("400") && error.contains(message), "{error}");
    }
    import("valid", json!({ "redirectUris": [REDIRECT] })).await
}

#[crate::ci_test]
async fn settings_link_only_web_urls_on_the_consent_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("links", json!({})).await?;
    let attributes =
        json!({ "policyUri": "ftp://app.example/policy", "tosUri": "https://app.example/terms" });
    let shop =
        Shop::open_with(&realm, "shop", json!({ "consentRequired": true, "attributes": attributes })).await?;
    let alice = realm.person("alice").await?;

    let page = sign_in(&mut Agent::new(&keyraft), &shop, &alice.password).await?;

    assert!(page.body.contains("https://app.example/terms") && !page.body.contains("ftp:"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn partial_realm_update_removes_only_the_own_attributes_that_it_names() -> Result<()> {
    const REQUIRED: &str = crate::login::second_factor::REQUIRED;
    const SWITCH: &str = "keyraft.organizations.self-service.members";
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("partial", json!({ "attributes": { REQUIRED: "everybody" } })).await?;

    for (attributes, expected) in [
        (json!({ SWITCH: "true" }), json!(["everybody", "true"])),
        (json!({}), json!(["everybody", "true"])),
        (json!({ SWITCH: "false", "cibaExpiresIn": "60" }), json!(["everybody", "false"])),
        (json!({ SWITCH: null }), json!(["everybody", null])),
        (json!({ REQUIRED: null, SWITCH: "true" }), json!([null, "true"])),
    ] {
        realm.change(json!({ "attributes": attributes })).await?;

        let stored = keyraft.read(&realm.path("")).await?["attributes"].take();
        assert_eq!(json!([stored[REQUIRED], stored[SWITCH]]), expected, "{attributes}");
    }
    Ok(())
}

#[crate::ci_test]
async fn update_of_a_client_organization_or_provider_keeps_the_restrictions_that_it_omits() -> Result<()> {
    const AUDIENCES: &str = "keyraft.exchangeAudiences";
    const TRUST: &str = "keyraft.trustUsername";
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("omitted", json!({ "organizationsEnabled": true })).await?;
    let client = json!({ "clientId": "shop", "attributes": {} });
    let organization = json!({ "name": "acme", "domains": [{ "name": "acme.test" }], "attributes": {} });
    let provider = json!({ "alias": "up", "providerId": "github", "config": { "clientId": "id" } });

    for (list, body, map, key, value, is_kept) in [
        ("/clients", &client, "attributes", crate::login::second_factor::REQUIRED, json!("everybody"), true),
        (
            "/organizations",
            &organization,
            "attributes",
            "keyraft.requires-second-factor",
            json!(["true"]),
            true,
        ),
        ("/identity-provider/instances", &provider, "config", AUDIENCES, json!("shop"), true),
        ("/identity-provider/instances", &provider, "config", TRUST, json!("true"), false),
    ] {
        let mut with_setting = body.clone();
        with_setting[map][key] = value.clone();
        let path = realm.path(&format!("{list}/{}", realm.create(list, with_setting).await?));

        keyraft.admin(Method::PUT, &path, Some(body.clone())).await?;

        let expected = if is_kept { value } else { Value::Null };
        assert_eq!(keyraft.read(&path).await?[map][key], expected, "{key}");
        if map == "config" {
            let mut emptied = body.clone();
            emptied[map][key] = json!("");
            keyraft.admin(Method::PUT, &path, Some(emptied)).await?;
            assert_eq!(keyraft.read(&path).await?[map][key], Value::Null, "{key}");
        }
        keyraft.admin(Method::DELETE, &path, None).await?;
    }
    Ok(())
}

#[tokio::test]
async fn partial_realm_update_drops_no_protection() -> Result<()> {
    const REQUIRED: &str = crate::login::second_factor::REQUIRED;
    const VERIFICATION: &str = "webAuthnPolicyUserVerificationRequirement";
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("partial", json!({ "attributes": { REQUIRED: "everybody" } })).await?;

    realm.change(json!({ "attributes": { "team": "sales" }, VERIFICATION: "required" })).await?;

    let mut stored = keyraft.read(&realm.path("")).await?;
    assert_eq!([&stored["attributes"][REQUIRED], &stored[VERIFICATION]], ["everybody", "required"]);
    stored["attributes"].as_object_mut().map(|attributes| attributes.remove(REQUIRED));
    realm.change(stored).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["attributes"][REQUIRED], Value::Null);
    Ok(())
}
