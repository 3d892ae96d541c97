//! SAML clients, their mappers, SAML providers, and the examination of pasted messages.

use anyhow::{Context as _, Result};
use keyraft_harness::{
    Agent, Realm,
    hooks::MockHook,
    saml::{self, IdentityProvider, Keys, Listener, ServiceProvider},
};
use serde_json::{Value, json};

use super::{Console, administrator, agent::Screen, clients::upload};
use crate::{in_process, keyraft};

const POST: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST";
const CONSUMER: &str = "attributes/saml_assertion_consumer_url_post";

/// Writes the metadata of an entity with one role and one service.
fn metadata(entity_id: &str, (role, service): (&str, &str), certificate: Option<&str>) -> String {
    let key = certificate.map_or_else(String::new, |certificate| {
        format!(
            r#"<KeyDescriptor use="signing"><KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#"><X509Data>
<X509Certificate>{certificate}</X509Certificate></X509Data></KeyInfo></KeyDescriptor>"#
        )
    });
    format!(
        r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="{entity_id}">
<{role} protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">{key}
<NameIDFormat>urn:oasis:names:tc:SAML:2.0:nameid-format:transient</NameIDFormat>
<{service} Binding="{POST}" Location="{entity_id}/saml" index="0"/></{role}></EntityDescriptor>"#
    )
}

async fn client(realm: &Realm<'_>, client_id: &str) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/clients?clientId={client_id}"))).await?[0].take())
}

fn lede(screen: &Screen) -> String {
    screen.texts(".lede").concat()
}

#[tokio::test]
async fn client_is_created_by_hand_or_from_metadata_and_edited_without_loss() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-saml-clients", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let keys = Keys::shared(0)?;
    let descriptor = format!("{}/protocol/saml/descriptor", realm.issuer());
    assert_eq!(console.open("settings").await?.href(&descriptor)?, descriptor);

    let certificate = "attributes/saml.signing.certificate";
    let pem = format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----", keys.certificate());
    let fields = |text| [("clientId", "wiki"), (CONSUMER, "https://wiki.example/acs"), (certificate, text)];
    let refused = console.try_submit("clients/new/saml", &fields("junk")).await?;
    assert!(refused.has("textarea[aria-invalid]"), "{}", refused.text());
    let setup = console.submit("clients/new/saml", &fields(&pem)).await?;
    assert_eq!(setup.href(&descriptor)?, descriptor);
    let file = console.follow(&setup, "Download saml-sp-metadata.xml").await?;
    assert!(file.0.body.contains("https://wiki.example/acs"), "{}", file.0.body);
    let wiki = client(&realm, "wiki").await?;
    assert_eq!(wiki["redirectUris"], json!(["https://wiki.example/acs"]));
    assert_eq!(wiki["attributes"]["saml.signing.certificate"], keys.certificate());

    let path = "clients/new/saml-metadata";
    let role = ("SPSSODescriptor", "AssertionConsumerService");
    assert_eq!(console.try_submit(path, &[("metadata", "<a/>")]).await?.status(), 400);
    console.submit(path, &[("metadata", &metadata("https://plain.example", role, None))]).await?;
    upload(
        &realm,
        &mut console,
        path,
        &[],
        &metadata("https://signs.example", role, Some(keys.certificate()))
            .replace("<SPSSODescriptor", r#"<SPSSODescriptor AuthnRequestsSigned="true""#),
    )
    .await?;
    let unsigned = [
        ("clientId", "blog"),
        (CONSUMER, "https://blog.example/acs"),
        ("attributes/saml.client.signature", ""),
    ];
    console.submit("clients/new/saml", &unsigned).await?;
    upload(&realm, &mut console, "clients/import", &[], &metadata("https://file.example", role, None))
        .await?;
    for (entity_id, signs) in [
        ("https://plain.example", false),
        ("https://signs.example", true),
        ("https://file.example", false),
        ("blog", false),
        ("wiki", true),
    ] {
        let attributes = client(&realm, entity_id).await?["attributes"].take();
        assert_eq!(attributes["saml.client.signature"], signs.to_string(), "{entity_id}");
        assert_eq!(attributes["saml_force_name_id_format"], (!signs).to_string(), "{entity_id}");
    }

    let old =
        ServiceProvider::create(&realm, "old", json!({"saml.signature.algorithm": "RSA_SHA1"}), json!({}))
            .await?;
    let page = format!("clients/{}", old.id);
    let mut expected = client(&realm, &old.entity_id).await?;
    let saved = console.submit(&page, &[("attributes/saml_idp_initiated_sso_url_name", "old")]).await?;
    expected["attributes"]["saml_idp_initiated_sso_url_name"] = json!("old");
    assert_eq!(client(&realm, &old.entity_id).await?, expected);
    assert!(
        saved.has("option[value=RSA_SHA1][selected]")
            && saved.text().contains("Sign-ins to this client fail")
    );
    saved.href(&format!("{}/clients/old", old.endpoint))?;
    let refused = console.try_submit(&page, &[(CONSUMER, "javascript:alert(1)")]).await?;
    assert!(refused.has(&format!("[name='{CONSUMER}'][aria-invalid]")), "{}", refused.text());
    Ok(())
}

#[crate::ci_test]
async fn mappers_of_a_saml_scope_appear_in_the_example_response() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-saml-mappers", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let scope =
        console.submit("client-scopes/new", &[("name", "staff"), ("protocol", "saml")]).await?.last_segment();

    let types = console.open(&format!("client-scopes/{scope}/mappers/new")).await?;
    assert_eq!(types.texts("tbody th").len(), 15);
    let hook = MockHook::start().await?;
    hook.register(&realm, "billing", "claims").await?;
    hook.answer(200, json!({}));

    for name in types.texts("tbody th") {
        let form = console.follow(&types, &name).await?;
        let keys = form
            .attributes("#form [required], #form [name$='custom.audience'], #form [name$='.value']", "name");
        let value = if name == "Claims hook" {
            "billing".to_owned()
        } else {
            format!("urn:{}", name.replace(' ', "-"))
        };
        let fields: Vec<_> = keys.iter().map(|key| (key.as_str(), value.as_str())).collect();
        let added = console.post(&form, &fields).await?.ok()?;
        assert!(added.has("#message") && !added.text().contains("does not run"), "{}", added.text());
    }
    console.submit(&format!("clients/{}/client-scopes/add", wiki.id), &[("scopes", &scope)]).await?;

    let path = "inspector?client=https://wiki.example&user=root";
    let example = console.open(path).await?.texts("pre").concat();
    assert!(
        example.contains(r#"Name="urn:Hardcoded-attribute""#) && example.contains("urn:Audience"),
        "{example}"
    );
    let viewer = administrator(&realm, "viewer", &["view-clients"]).await?;
    assert!(!Console::as_user(&realm, &viewer).await?.open(path).await?.has("pre"));
    Ok(())
}

#[crate::ci_test]
async fn new_provider_validates_signatures() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-saml-providers", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let keys = Keys::shared(1)?;
    let role = ("IDPSSODescriptor", "SingleSignOnService");
    let document = metadata("https://idp.example", role, Some(keys.certificate()));
    let served = document.clone();
    let listener = Listener::start(move |_| served.clone()).await?;

    let path = "identity-providers/new/saml-metadata";
    let keyless =
        console.try_submit(path, &[("metadata", &metadata("https://idp.example", role, None))]).await?;
    assert!(
        keyless.status() == 400 && keyless.text().contains("no signing certificate"),
        "{}",
        keyless.text()
    );
    upload(&realm, &mut console, path, &[("alias", "file")], &document).await?;
    let tested = console.test_connection(path, &[("fromUrl", &listener.url)]).await?.text();
    assert!(tested.contains("No step failed"), "{tested}");
    realm.change(json!({"organizationsEnabled": true})).await?;
    let organization =
        [("name", "Org"), ("domains", "org.test"), ("provider", "saml"), ("metadataUrl", &listener.url)];
    assert!(
        console.submit("organizations/set-up", &organization).await?.texts("td").contains(&"saml".to_owned())
    );
    console.submit(path, &[("alias", "url"), ("fromUrl", &listener.url)]).await?;
    let mut fields = vec![
        ("alias", "hand"),
        ("config/idpEntityId", "https://idp.example"),
        ("config/singleSignOnServiceUrl", "https://idp.example/saml"),
    ];
    assert_eq!(console.try_submit("identity-providers/new/saml", &fields).await?.status(), 400);
    fields.push(("config/signingCertificate", keys.certificate()));
    console.submit("identity-providers/new/saml", &fields).await?;
    for alias in ["file", "url", "hand"] {
        let stored = keyraft.read(&realm.path(&format!("/identity-provider/instances/{alias}"))).await?;
        let config = &stored["config"];
        assert_eq!(config["validateSignature"], "true", "{alias}");
        assert_eq!(config["singleSignOnServiceUrl"], "https://idp.example/saml", "{alias}");
        assert_eq!(config["useMetadataDescriptorUrl"], (alias == "url").to_string(), "{alias}");
    }

    let fetched = listener.calls().len();
    console.submit("identity-providers/url/reload-keys", &[]).await?;
    assert_eq!(listener.calls().len(), fetched + 1);
    assert_eq!(console.try_submit("identity-providers/hand/reload-keys", &[]).await?.status(), 400);
    let setup = console.open("identity-providers/hand/setup").await?.texts("pre").concat();
    assert!(setup.contains("/broker/hand/endpoint"), "{setup}");
    let lax = console.submit("identity-providers/hand", &[("config/validateSignature", "")]).await?;
    assert!(lax.text().contains("Signatures are not validated"), "{}", lax.text());
    Ok(())
}

#[crate::ci_test]
async fn pasted_message_is_judged_but_not_used_up() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-saml-messages", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-clients"]).await?).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let idp = IdentityProvider::create(&realm, "partner", json!({}), json!({})).await?;

    let request = wiki.authn_request("", "");
    let url = wiki.redirect(&request, Some("state"))?;
    let signed = wiki.keys.sign(&request)?;
    let form = saml::post_form(&wiki.endpoint, &signed, None)?;
    let base64 = form.fields.first().context("has a field")?.1.clone();
    let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(&form.fields).finish();
    let misdirected = wiki.keys.sign(&request.replace(&wiki.endpoint, "https://other.example"))?;
    let response = idp.keys.sign(&idp.response(Some("_1"), &idp.assertion(Some("_1"), "ada", &[])))?;
    let encrypted = wiki.keys.sign(&wiki.message("LogoutRequest", "", "<saml:EncryptedID/>"))?;
    for (text, expected) in [
        (&url, "would be accepted"),
        (&signed, "would be accepted"),
        (&base64, "would be accepted"),
        (&body, "would be accepted"),
        (&request, "would be refused"),
        (&url.replace("RelayState=state", "RelayState=other"), "would be refused"),
        (&misdirected, "the Destination is"),
        (&response, "was not checked"),
        (&encrypted, "was not checked"),
    ] {
        let screen = viewer.submit("inspector/saml", &[("message", text)]).await?;
        assert!(lede(&screen).contains(expected) && screen.has("pre"), "{text}: {}", screen.text());
    }
    assert_eq!(viewer.try_submit("inspector/saml", &[("message", "<!DOCTYPE a><a/>")]).await?.status(), 400);
    assert!(Agent::new(&keyraft).open(&url).await?.form()?.has("username"));

    for path in ["inspector/saml", "identity-providers/partner/examine"] {
        let accepted = console.submit(path, &[("message", &response)]).await?;
        assert!(lede(&accepted).contains("from partner would be accepted"), "{}", accepted.text());
        let forged = console.submit(path, &[("message", &response.replace(">ada<", ">eve<"))]).await?;
        assert!(lede(&forged).contains("would be refused"), "{}", forged.text());
    }
    Ok(())
}

#[crate::ci_test]
async fn metadata_that_names_another_internal_server_is_refused_or_reported() -> Result<()> {
    let keyraft = in_process(&["--outbound-allowed-networks=127.0.0.2"]).await?;
    let realm = keyraft.realm("console-saml-internal", json!({"organizationsEnabled": true})).await?;
    let mut console = Console::of(&realm).await?;
    let keys = Keys::shared(1)?;
    let own = realm.issuer();
    let logout = format!(r#"<SingleLogoutService Binding="{POST}" Location="{own}"/><NameIDFormat>"#);
    let document = metadata(&own, ("IDPSSODescriptor", "SingleSignOnService"), Some(keys.certificate()))
        .replace("<NameIDFormat>", &logout);
    let listener = Listener::start(move |_| document.clone()).await?;

    let organization =
        [("name", "Org"), ("domains", "org.test"), ("provider", "saml"), ("metadataUrl", &listener.url)];
    let refused = console.try_submit("organizations/set-up", &organization).await?;
    assert_eq!(refused.status(), 400);
    let path = "identity-providers/new/saml-metadata";
    let fields = [("fromUrl", listener.url.as_str())];
    for page in [refused, console.test_connection(path, &fields).await?, console.submit(path, &fields).await?]
    {
        assert!(page.0.body.contains("internal or unknown"), "{}", page.text());
    }
    Ok(())
}
