//! Values that the admin API refuses or derives, and the reasons that it gives.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::json;

use super::{column, read, send, write};
use crate::in_process;

#[crate::ci_test]
async fn invalid_value_is_refused_unless_it_is_stored_or_exported() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let refused = keyraft.realm("new", json!({"id": "a;b"})).await.err().context("the id is accepted")?;
    assert!(refused.to_string().contains("Character ';' not allowed."), "{refused}");
    let export = json!({
        "id": "a;b", "keycloakVersion": "26.7.3", "accessCodeLifespanLogin": 0,
        "clients": [{"id": "app", "clientId": "app", "rootUrl": "shop://home"}],
    });
    let realm = keyraft.realm("exported", export).await?;

    for path in ["", "/clients/app"] {
        write(&realm, Method::PUT, path, read(&realm, path).await?).await?;
    }
    let timeouts = json!({"accessCodeLifespanLogin": 0, "accessCodeLifespanUserAction": 0});
    let source = json!({"providerId": "oidc", "fromUrl": format!("{}/realms/none", keyraft.url())});
    for (method, path, body, reason) in [
        (Method::PUT, "", timeouts, "cannot be 0"),
        (Method::POST, "/clients", json!({"rootUrl": "shop://home"}), "Root URL is not a valid URL"),
        (Method::PUT, "/clients/app", json!({"rootUrl": "shop://other"}), "Root URL is not a valid URL"),
        (Method::PUT, "/clients/app", json!({"baseUrl": "shop://home"}), "Base URL is not a valid URL"),
        (Method::POST, "/identity-provider/import-config", source, "could not be fetched: status 404"),
    ] {
        let reply = send(&realm, method, path, &body).await?;
        assert!(reply.status == 400 && reply.body.to_string().contains(reason), "{body}: {}", reply.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn empty_flow_alias_is_unset_and_a_bound_flow_names_its_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("flows", json!({})).await?;
    let provider = json!({"alias": "hub", "providerId": "github", "firstBrokerLoginFlowAlias": "", "postBrokerLoginFlowAlias": ""});
    realm.create("/identity-provider/instances", provider).await?;
    assert!(!read(&realm, "/identity-provider/instances/hub").await?.to_string().contains("FlowAlias"));

    let flow = json!({"alias": "own", "providerId": "basic-flow", "topLevel": true});
    let id = realm.create("/authentication/flows", flow).await?;
    realm.client("app", json!({"authenticationFlowBindingOverrides": {"browser": id}})).await?;
    let refused = send(&realm, Method::DELETE, &format!("/authentication/flows/{id}"), &json!({})).await?;
    assert_eq!(refused.body["errorMessage"], "The flow cannot be deleted, because the client 'app' uses it");
    Ok(())
}

#[crate::ci_test]
async fn flow_or_sub_flow_of_an_identity_provider_cannot_be_deleted() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("flows", json!({})).await?;
    let flow = json!({"alias": "own", "providerId": "basic-flow", "topLevel": true});
    let flow = format!("/authentication/flows/{}", realm.create("/authentication/flows", flow).await?);
    let steps = "/authentication/flows/own/executions";
    realm.create(&format!("{steps}/flow"), json!({"alias": "part", "type": "basic-flow"})).await?;
    let ids = column(&realm, steps, "id").await?;
    let step = format!("/authentication/executions/{}", ids[0].as_str().context("no step")?);
    let reason = "The flow cannot be deleted, because the identity provider 'hub' uses it";

    for field in ["firstBrokerLoginFlowAlias", "postBrokerLoginFlowAlias"] {
        for (alias, path) in [("own", &flow), ("part", &flow), ("part", &step)] {
            let provider = json!({"alias": "hub", "providerId": "github", field: alias});
            realm.create("/identity-provider/instances", provider).await?;
            let refused = send(&realm, Method::DELETE, path, &json!({})).await?;
            assert!(
                refused.status == 409 && refused.body["errorMessage"] == reason,
                "{field} {alias} {path}"
            );
            write(&realm, Method::DELETE, "/identity-provider/instances/hub", json!({})).await?;
        }
    }
    write(&realm, Method::DELETE, &flow, json!({})).await
}

#[tokio::test]
async fn built_in_urls_and_otp_apps_follow_the_realm() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("my shop", json!({"otpPolicyType": "totp", "otpPolicyDigits": 8})).await?;
    let account = "/clients?clientId=account";
    assert_eq!(
        read(&realm, "").await?["otpSupportedApplications"],
        json!(["totpAppFreeOTPName", "totpAppGoogleName"])
    );
    assert_eq!(column(&realm, account, "redirectUris").await?, json!([["/realms/my%20shop/account/*"]]));

    realm.change(json!({"realm": "my café", "otpPolicyType": "totp", "otpPolicyPeriod": 60})).await?;

    let realm = keyraft.realm_to_be("my café");
    assert_eq!(read(&realm, "").await?["otpSupportedApplications"], json!(["totpAppFreeOTPName"]));
    assert_eq!(column(&realm, account, "baseUrl").await?, json!(["/realms/my%20caf%C3%A9/account/"]));
    let page = keyraft_harness::Agent::new(&keyraft).open(&format!("{}/account/", realm.issuer())).await?;
    assert!(page.status == 200 && page.body.contains("password"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn uma_role_is_a_default_role_unless_the_realm_file_maps_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let roles = ["uma_authorization"];
    for (name, contents) in [
        ("plain", json!({})),
        ("user", json!({"users": [{"username": "ann", "realmRoles": roles}]})),
        ("group", json!({"groups": [{"name": "a", "subGroups": [{"name": "b", "realmRoles": roles}]}]})),
    ] {
        let realm = keyraft.realm(name, contents).await?;
        let defaults = column(&realm, &format!("/roles/default-roles-{name}/composites"), "name").await?;
        assert_eq!(defaults.to_string().contains(roles[0]), name == "plain", "{name}");
    }
    Ok(())
}
