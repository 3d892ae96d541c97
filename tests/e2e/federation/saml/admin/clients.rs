//! SAML clients: conversion from metadata, registration, validation, keys and installation formats.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{ADFS, Certificates, FEDERATION, OKTA, SHIBBOLETH_SP, admin, json_body, send, upload, values};
use crate::keyraft;

const XML: &str = "application/xml";

/// Reads an installation format. The bytes of an archive that are not text are replaced.
async fn installation(realm: &Realm<'_>, token: &str, client: &str, format: &str) -> Result<String> {
    let path = realm.path(&format!("/clients/{client}/installation/providers/{format}"));
    let request = realm.keyraft().http().get(format!("{}{path}", realm.keyraft().url())).bearer_auth(token);
    let response = request.send().await?.error_for_status()?;
    let expected = if format == "mod-auth-mellon" { "application/zip" } else { "text/plain" };
    assert_eq!(response.headers()["content-type"], expected);
    Ok(String::from_utf8_lossy(&response.bytes().await?).into_owned())
}

#[crate::ci_test]
async fn saml_metadata_is_converted_to_a_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-converter", json!({})).await?;
    let certificates = Certificates::of(&realm).await?;
    let convert = async |metadata: &str| {
        admin(&realm, Method::POST, "/client-description-converter", (XML, certificates.fill(metadata))).await
    };

    let (status, client) = convert(SHIBBOLETH_SP).await?;
    assert_eq!((status, &client["clientId"]), (200, &json!("https://sp.example.edu/shibboleth")), "{client}");
    let url = |path: &str| format!("https://sp.example.edu/{path}");
    assert_eq!(client["redirectUris"], json!(["SAML2/POST", "SAML2/ECP", "SAML2/Artifact"].map(url)));
    let mut attributes = json!({
        "saml.server.signature": "true", "saml.server.signature.keyinfo.ext": "false", "saml.authnstatement": "true",
        "saml.signature.algorithm": "RSA_SHA256", "saml.assertion.signature": "true",
        "saml.client.signature": "true", "saml.signing.certificate": certificates.first,
        "saml.encrypt": "true", "saml.encryption.certificate": certificates.second,
        "saml_assertion_consumer_url_post": url("SAML2/POST"), "saml_artifact_binding_url": url("SAML2/Artifact"),
        "saml_single_logout_service_url_post": url("SLO/POST"), "saml_single_logout_service_url_soap": url("SLO/SOAP"),
        "saml_single_logout_service_url_redirect": url("SLO/Redirect"), "saml_name_id_format": "persistent",
        "saml_artifact_resolution_service_url": url("Artifact/SOAP"),
        "logoUri": url("logo.png"), "policyUri": url("privacy"),
    });
    if keyraft.is_own() {
        attributes["saml.client.signature"] = json!("false");
        attributes["keyraft.saml.verify-signatures"] = json!("true");
        attributes["keyraft.saml.consumer-services"] =
            json!(format!("1 post {}##3 artifact {}", url("SAML2/POST"), url("SAML2/Artifact")));
    }
    assert_eq!(client["attributes"], attributes);
    assert_eq!(client["protocolMappers"][0]["config"]["attribute.nameformat"], "URI Reference");
    assert_eq!(client["protocolMappers"][1]["config"], json!({"attribute.name": "department"}));
    let id = realm.create("/clients", client).await?;
    let mappers =
        keyraft.read(&realm.path(&format!("/clients/{id}/evaluate-scopes/protocol-mappers"))).await?;
    let names: Vec<_> =
        mappers.as_array().into_iter().flatten().filter_map(|row| row["mapperName"].as_str()).collect();
    assert!(names.contains(&"role list") && names.contains(&"department"), "{names:?}");

    let (_, mut shared) = convert(&SHIBBOLETH_SP.replace("SAML2/Artifact", "SAML2/POST")).await?;
    assert_eq!(shared["redirectUris"], json!(["SAML2/POST", "SAML2/ECP", "SAML2/POST"].map(url)));
    shared["clientId"] = json!("shared");
    let path = realm.path(&format!("/clients/{}", realm.create("/clients", shared).await?));
    assert_eq!(keyraft.read(&path).await?["redirectUris"].as_array().map(Vec::len), Some(2));

    assert_eq!(convert(ADFS).await?.1["redirectUris"], json!(["https://fs.example.com/adfs/acs"]));
    for (metadata, error) in [
        (OKTA, "No SPSSODescriptorType defined in the entity descriptor file"),
        (FEDERATION, "Expected one entity descriptor"),
        ("<a/>", "Unsupported format"),
        ("<EntityDescriptor>", "HTTP 400 Bad Request"),
        (SHIBBOLETH_SP.replace("FIRST_CERTIFICATE", "AAAA").as_str(), "HTTP 400 Bad Request"),
    ] {
        let (status, body) = convert(metadata).await?;
        assert_eq!((status, body["error"].as_str()), (400, Some(error)));
    }
    if keyraft.is_own() {
        let (_, client) = convert(&SHIBBOLETH_SP.replace(" use=\"signing\"", "")).await?;
        assert_eq!(client["attributes"]["saml.signing.certificate"], certificates.first);
    }
    Ok(())
}

#[tokio::test]
async fn saml_client_registration_obeys_the_policies() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-registration", json!({})).await?;
    let metadata = Certificates::of(&realm).await?.fill(SHIBBOLETH_SP);
    let metadata =
        metadata.replace("<md:SPSSODescriptor", r#"<md:SPSSODescriptor AuthnRequestsSigned="true""#);
    let url = format!("{}/clients-registrations/saml2-entity-descriptor", realm.issuer());
    let register = async |token: Option<&str>, media_type: &str, metadata: &str| {
        send(&realm, token, (Method::POST, &url), (media_type, metadata.to_owned())).await
    };
    let put = async |path: &str, body: Value| keyraft.admin(Method::PUT, &realm.path(path), Some(body)).await;

    assert_eq!(register(None, XML, &metadata).await?.0, 403);
    let components = keyraft.read(&realm.path("/components")).await?;
    let mut all = components.as_array().into_iter().flatten();
    let mut policy = all.find(|policy| policy["providerId"] == "trusted-hosts").context("no policy")?.clone();
    policy["config"] = json!({
        "trusted-hosts": ["sp.example.edu"], "client-uris-must-match": ["true"],
        "host-sending-registration-request-must-match": ["false"],
    });
    put(&format!("/components/{}", policy["id"].as_str().context("no id")?), policy.clone()).await?;
    if keyraft.is_own() {
        let elsewhere = metadata.replace("sp.example.edu/SLO/SOAP", "other.example.com/SLO/SOAP");
        assert_eq!(register(None, XML, &elsewhere).await?.0, 403);
    }
    assert_eq!(register(None, "text/xml", &metadata).await?.0, 415);
    let (status, client) = register(None, XML, &metadata).await?;
    assert_eq!(status, 201, "{client}");
    assert_eq!((&client["consentRequired"], &client["fullScopeAllowed"]), (&json!(true), &json!(false)));
    assert!(client["registrationAccessToken"].is_string());
    assert_eq!(register(None, XML, &metadata).await?.1["error_description"], "Client Identifier in use");

    let (_, access) =
        admin(&realm, Method::POST, "/clients-initial-access", json_body(&json!({"count": 2}))).await?;
    let other = |name: &str| metadata.replace("/shibboleth\"", &format!("/{name}\""));
    let (status, client) = register(access["token"].as_str(), XML, &other("second")).await?;
    assert_eq!((status, &client["fullScopeAllowed"]), (201, &json!(true)), "{client}");

    if !keyraft.is_own() {
        return Ok(()); // Keycloak answers 500
    }
    let named = json!({"protocol": "saml",
        "attributes": {"saml_idp_initiated_sso_url_name": "wiki", "saml.client.signature": "false"}});
    let default = format!("{}/clients-registrations/default", realm.issuer());
    assert_eq!(send(&realm, None, (Method::POST, &default), json_body(&named)).await?.0, 201);
    let (_, refusal) = send(&realm, None, (Method::POST, &default), json_body(&named)).await?;
    assert_eq!(refusal["error_description"], "IdP-initiated SSO URL name in use");

    let rules = json!({"name": "tls", "profiles": ["saml-security-profile"], "enabled": true,
        "conditions": [{"condition": "any-client", "configuration": {}}]});
    put("/client-policies/policies", json!({"policies": [rules]})).await?;
    let plain = other("third").replace("https://sp.example.edu/SLO", "http://sp.example.edu/SLO");
    let (status, refusal) = register(access["token"].as_str(), XML, &plain).await?;
    assert_eq!((status, &refusal["error"]), (400, &json!("invalid_client_metadata")), "{refusal}");
    Ok(())
}

#[crate::ci_test]
async fn saml_client_settings_are_validated_and_exported() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-client-settings", json!({})).await?;
    let certificates = Certificates::of(&realm).await?;
    let attributes =
        json!({"saml.signing.certificate": certificates.first, "saml.signing.private.key": "b2xk"});
    let id = realm.client("wiki", json!({"protocol": "saml", "attributes": attributes})).await?;
    let path = format!("/clients/{id}");

    for (name, value, rule) in [
        (
            "saml_assertion_consumer_url_post",
            "/acs",
            "Assertion Consumer Service POST Binding URL is not a valid URL",
        ),
        (
            "saml_single_logout_service_url_soap",
            "javascript:a",
            "Logout Service SOAP Binding URL uses an illegal scheme",
        ),
        ("saml.metadataDescriptorUrl", "x", "Metadata descriptor URL is not a valid URL"),
        ("minimum.acr.value", "1", "Minimum ACR value needs to be a URI specified in the ACR-To-Loa mapping"),
        ("acr.loa.map", r#"{"a b": 1}"#, "Invalid URI for ACR-LOA map: a b"),
    ] {
        let (status, body) =
            admin(&realm, Method::PUT, &path, json_body(&json!({"attributes": {name: value}}))).await?;
        assert_eq!((status, body["error_description"].as_str()), (400, Some(rule)));
    }
    let levels = json!({"acr.loa.map": r#"{"urn:gold": 2}"#, "minimum.acr.value": "urn:gold"});
    keyraft
        .admin(Method::PUT, &realm.path(&path), Some(json!({"clientId": "sp", "attributes": levels})))
        .await?;

    let keys = format!("{path}/certificates/saml.signing");
    let form = upload(("keystoreFormat", "Certificate PEM"), &certificates.second);
    assert_eq!(admin(&realm, Method::POST, &format!("{keys}/upload-certificate"), form).await?.0, 200);
    assert_eq!(keyraft.read(&realm.path(&keys)).await?, json!({"certificate": certificates.second}));

    let (_, export) =
        admin(&realm, Method::POST, "/partial-export?exportClients=true", json_body(&json!({}))).await?;
    let mut clients = export["clients"].as_array().into_iter().flatten();
    let attributes =
        &clients.find(|client| client["clientId"] == "sp").context("not exported")?["attributes"];
    assert_eq!(attributes["saml.artifact.binding.identifier"], "6MXlvk1JJuOsx07Y3TvrGPprFZM=");
    assert_eq!(attributes["saml.signing.certificate"], certificates.second);
    Ok(())
}

#[crate::ci_test]
async fn saml_installation_formats_hold_the_keys_that_the_caller_may_read() -> Result<()> {
    const KEY: &str = "dGhlIHByaXZhdGUga2V5";
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-installation", json!({})).await?;
    let certificates = Certificates::of(&realm).await?;
    let settings = json!({
        "protocol": "saml", "adminUrl": "https://wiki.test/saml", "baseUrl": "https://wiki.test/?a=1&b=2",
        "serviceAccountsEnabled": true,
        "attributes": {
            "saml.signing.certificate": certificates.first, "saml.signing.private.key": KEY,
            "saml.encrypt": "true", "saml.encryption.certificate": certificates.second,
            "saml_assertion_consumer_url_post": "https://wiki.test/acs", "saml_name_id_format": "email",
        },
    });
    let id = realm.client("https://wiki.test", settings).await?;
    let token = keyraft.token().await?;

    let metadata = installation(&realm, &token, &id, "saml-sp-descriptor").await?;
    assert_eq!(values(&metadata, "EntityDescriptor", "entityID")?, ["https://wiki.test"]);
    assert_eq!(values(&metadata, "X509Certificate", "#text")?, [certificates.first, certificates.second]);
    assert_eq!(values(&metadata, "AssertionConsumerService", "Location")?, ["https://wiki.test/acs"]);
    assert_eq!(values(&metadata, "SingleLogoutService", "Location")?, ["https://wiki.test/saml"]);
    assert_eq!(
        values(&metadata, "NameIDFormat", "#text")?,
        ["urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress"]
    );
    let archive = installation(&realm, &token, &id, "mod-auth-mellon").await?;
    for file in ["idp-metadata.xml", "sp-metadata.xml", "client-private-key.pem", "client-cert.pem"] {
        assert!(archive.contains(&format!("https:__wiki.test/{file}")), "{file}");
    }
    let info = keyraft.read("/admin/serverinfo").await?;
    assert_eq!(info["clientInstallations"]["saml"].as_array().map(Vec::len), Some(5));
    assert_eq!(info["builtinProtocolMappers"]["saml"].as_array().map(Vec::len), Some(6));
    if !keyraft.is_own() {
        return Ok(()); // Keycloak escapes nothing, and shows the key to every viewer.
    }
    let adapter = installation(&realm, &token, &id, "keycloak-saml").await?;
    assert_eq!(values(&adapter, "SP", "entityID")?, ["https://wiki.test/?a=1&b=2"]);
    assert_eq!(
        values(&adapter, "SingleSignOnService", "bindingUrl")?,
        [format!("{}/protocol/saml", realm.issuer())]
    );

    let viewer = viewer_below_the_service_account(&realm, &id).await?;
    for format in
        ["keycloak-saml", "keycloak-saml-subsystem", "keycloak-saml-subsystem-cli", "mod-auth-mellon"]
    {
        assert!(installation(&realm, &token, &id, format).await?.contains(KEY), "{format}");
        assert!(!installation(&realm, &viewer, &id, format).await?.contains(KEY), "{format}");
    }
    Ok(())
}

/// Lets a client's service account manage the realm, and returns the token of a user who may only view clients.
async fn viewer_below_the_service_account(realm: &Realm<'_>, client: &str) -> Result<String> {
    let keyraft = realm.keyraft();
    let read = async |path: &str| keyraft.read(&realm.path(path)).await;
    let management = read("/clients?clientId=realm-management").await?;
    let management = management[0]["id"].as_str().context("no realm-management")?;
    let account = read(&format!("/clients/{client}/service-account-user")).await?;
    let viewer = realm.person("viewer").await?;
    for (user, role) in [
        (account["id"].as_str().context("no account")?, "manage-realm"),
        (viewer.id.as_str(), "view-clients"),
    ] {
        let role = read(&format!("/clients/{management}/roles/{role}")).await?;
        let path = realm.path(&format!("/users/{user}/role-mappings/clients/{management}"));
        keyraft.admin(Method::POST, &path, Some(json!([role]))).await?;
    }
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "viewer"),
        ("password", viewer.password.as_str()),
    ];
    let tokens: Value = keyraft.http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
    Ok(tokens["access_token"].as_str().context("no token")?.to_owned())
}
