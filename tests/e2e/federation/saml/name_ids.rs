//! Name identifiers: their formats, persistent names, and the mapper that replaces them. Except where a test says so,
//! Keycloak gives the same answers.

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::{
    Agent, Person,
    ldap::OpenLdap,
    saml::{Message, PERSISTENT, ServiceProvider},
};
use serde_json::{Value, json};

use super::mappers::mapper;
use crate::keyraft;

const EMAIL: &str = "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress";
const TRANSIENT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:transient";
const UNSPECIFIED: &str = "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified";
const OF_SHOP: &str = "saml.persistent.name.id.for.https://shop.example";

/// Signs in with a request for a name of this format.
async fn ask(
    provider: &ServiceProvider,
    agent: &mut Agent,
    person: &Person,
    format: &str,
) -> Result<Message> {
    let request = provider.authn_request("", &format!(r#"<samlp:NameIDPolicy Format="{format}"/>"#));
    provider.sign_in_with(agent, &request, person).await
}

fn name(response: &Message) -> Result<String> {
    response.text("NameID").with_context(|| response.xml.clone())
}

/// A user for a realm file, and their credentials.
#[expect(clippy::needless_pass_by_value, reason = "callers write the JSON in place")]
fn imported(name: &str, attributes: Value) -> (Value, Person) {
    let password = "long walks".to_owned();
    let user = json!({
        "username": name, "enabled": true, "email": format!("{name}@example.com"), "firstName": "A", "lastName": "B",
        "credentials": [{ "type": "password", "value": password }], "attributes": attributes,
    });
    (user, Person { id: String::new(), name: name.to_owned(), password, otp_secret: String::new() })
}

#[tokio::test]
async fn saml_name_id_has_the_requested_or_the_forced_format() -> Result<()> {
    let keyraft = keyraft().await?;
    let (with_number, alice) = imported("alice", json!({ "number": ["4711"] }));
    let (without, bob) = imported("bob", json!({}));
    let (unfit, eve) = imported("eve", json!({ "number": ["4711\u{1}"] }));
    let realm = keyraft.realm("saml-names", json!({ "users": [with_number, without, unfit] })).await?;
    let shop = ServiceProvider::create(&realm, "shop", json!({}), json!({})).await?;
    let attributes = json!({ "saml_name_id_format": "email", "saml_force_name_id_format": "true" });
    let forced = ServiceProvider::create(&realm, "forced", attributes, json!({})).await?;
    let by_number = mapper(
        "user-attribute-nameid",
        json!({ "mapper.nameid.format": PERSISTENT, "user.attribute": "number" }),
    );
    let mapped =
        ServiceProvider::create(&realm, "mapped", json!({}), json!({ "protocolMappers": [by_number] }))
            .await?;
    let mut agent = Agent::new(&keyraft);

    assert_eq!(name(&shop.sign_in(&mut agent, &alice).await?)?, "alice");
    for (provider, requested, format, value) in [
        (&shop, EMAIL, EMAIL, "alice@example.com"),
        (&forced, TRANSIENT, EMAIL, "alice@example.com"),
        (&mapped, PERSISTENT, PERSISTENT, "4711"),
        (&mapped, UNSPECIFIED, UNSPECIFIED, "alice"),
    ] {
        let response = ask(provider, &mut agent, &alice, requested).await?;
        assert_eq!(name(&response)?, value, "{requested}");
        assert_eq!(response.attribute("NameID", "Format").as_deref(), Some(format));
    }
    let first = name(&ask(&shop, &mut agent, &alice, TRANSIENT).await?)?;
    assert!(first.starts_with("G-") && first != name(&ask(&shop, &mut agent, &alice, TRANSIENT).await?)?);

    // Keycloak answers with an error page if XML cannot hold the name.
    for person in [Some(&bob), keyraft.is_own().then_some(&eve)].into_iter().flatten() {
        let refused = ask(&mapped, &mut Agent::new(&keyraft), person, PERSISTENT).await?;
        assert_eq!(refused.status(), ["Responder", "InvalidNameIDPolicy"], "{}", person.name);
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_name_id_that_an_unsigned_request_chose_is_no_unproven_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let (set_by_admin, alice) = imported("alice", json!({}));
    let (typed, mallory) = imported("mallory", json!({ "keyraft.typedEmail": ["mallory@example.com"] }));
    let (mut named_like_address, eve) = imported("chief@example.com", json!({}));
    named_like_address["email"] = json!("eve@example.com");
    let users = [set_by_admin, typed, named_like_address];
    let realm =
        keyraft.realm("saml-unproven", json!({ "registrationAllowed": true, "users": users })).await?;
    let client = async |name: &str, signs: bool, format: &str| {
        let attributes = json!({ "saml.client.signature": signs.to_string(), "saml_name_id_format": format });
        ServiceProvider::create(&realm, name, attributes, json!({})).await
    };
    let by_username = client("usernames", false, "username").await?;
    let by_email = client("addresses", false, "email").await?;
    let signed = client("signed", true, "username").await?;

    // Keycloak issues each of these names.
    for (provider, person, format, expected) in [
        (&by_username, &mallory, EMAIL, None),
        (&by_email, &eve, UNSPECIFIED, None),
        (&by_username, &alice, EMAIL, Some("alice@example.com")),
        (&by_username, &eve, UNSPECIFIED, Some("chief@example.com")),
        (&by_email, &mallory, UNSPECIFIED, Some("mallory")),
        (&by_email, &mallory, EMAIL, Some("mallory@example.com")),
        (&signed, &mallory, EMAIL, Some("mallory@example.com")),
    ] {
        let response = ask(provider, &mut Agent::new(&keyraft), person, format).await?;
        assert_eq!(response.text("NameID").as_deref(), expected, "{} at {}", person.name, provider.entity_id);
        if expected.is_none() {
            assert_eq!(response.status(), ["Responder", "InvalidNameIDPolicy"]);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_name_id_is_no_username_that_was_chosen_in_a_realm_without_registration() -> Result<()> {
    let keyraft = keyraft().await?;
    let (mut chosen, eve) =
        imported("chief@example.com", json!({ "keyraft.chosenUsername": ["chief@example.com"] }));
    chosen["email"] = json!("eve@example.com");
    let settings = json!({ "registrationAllowed": false, "editUsernameAllowed": false, "users": [chosen] });
    let realm = keyraft.realm("saml-chosen-username", settings).await?;
    let attributes = json!({ "saml.client.signature": "false", "saml_name_id_format": "email" });
    let provider = ServiceProvider::create(&realm, "addresses", attributes, json!({})).await?;

    let response = ask(&provider, &mut Agent::new(&keyraft), &eve, UNSPECIFIED).await?;

    assert_eq!(response.status(), ["Responder", "InvalidNameIDPolicy"]);
    Ok(())
}

#[crate::ci_test]
async fn saml_persistent_name_is_imported_or_generated_once_per_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let (moved, bob) =
        imported("bob", json!({ OF_SHOP: ["G-own"], "saml.persistent.name.id.for.*": ["G-shared"] }));
    let realm = keyraft.realm("saml-persistent", json!({ "users": [moved] })).await?;
    let alice = realm.person("alice").await?;
    let persistent = json!({ "saml_name_id_format": "persistent" });
    let shop = ServiceProvider::create(&realm, "shop", persistent.clone(), json!({})).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", persistent, json!({})).await?;
    let name_at = async |provider: &ServiceProvider, person: &Person| {
        name(&provider.sign_in(&mut Agent::new(&keyraft), person).await?)
    };
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["unmanagedAttributePolicy"] = json!("ADMIN_EDIT");
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let path = realm.path(&format!("/users/{}", alice.id));
    let save = async |attributes: Value| {
        let mut user = keyraft.read(&path).await?;
        user["attributes"] = attributes;
        keyraft.admin(Method::PUT, &path, Some(user)).await
    };

    assert_eq!([name_at(&shop, &bob).await?, name_at(&wiki, &bob).await?], ["G-own", "G-shared"]);

    // Keycloak can give concurrent first logins different names, and drops the name from an update that omits it.
    let logins = if keyraft.is_own() { 4 } else { 1 };
    let names = try_join_all((0..logins).map(|_| name_at(&shop, &alice))).await?;
    assert!(names[0].starts_with("G-") && names.iter().all(|name| *name == names[0]), "{names:?}");
    assert_eq!(keyraft.read(&path).await?["attributes"][OF_SHOP], json!([names[0]]));
    assert_ne!(name_at(&wiki, &alice).await?, names[0]);
    if keyraft.is_own() {
        save(json!({ "hobby": ["chess"] })).await?;
    }
    assert_eq!(name_at(&shop, &alice).await?, names[0]);

    save(json!({ OF_SHOP: ["chosen"] })).await?;
    assert_eq!(name_at(&shop, &alice).await?, "chosen");
    save(json!({ OF_SHOP: [""] })).await?;
    let renewed = name_at(&shop, &alice).await?;
    assert!(renewed.starts_with("G-") && renewed != names[0], "{renewed}");
    Ok(())
}

#[crate::ci_test]
async fn saml_persistent_name_of_a_read_only_directory_user_survives_a_sync() -> Result<()> {
    let keyraft = keyraft().await?;
    let Some(ldap) = OpenLdap::start().await?.filter(|_| keyraft.is_own()) else { return Ok(()) };
    ldap.apply(&OpenLdap::person_ldif("carol"))?;
    let realm = keyraft.realm("saml-directory", json!({})).await?;
    let provider = realm.create("/components", ldap.provider(&json!({ "editMode": "READ_ONLY" }))).await?;
    let shop =
        ServiceProvider::create(&realm, "shop", json!({ "saml_name_id_format": "persistent" }), json!({}))
            .await?;
    let password = OpenLdap::PASSWORD.to_owned();
    let carol = Person { id: String::new(), name: "carol".to_owned(), password, otp_secret: String::new() };

    let first = name(&shop.sign_in(&mut Agent::new(&keyraft), &carol).await?)?;
    ldap.apply(&format!(
        "dn: {}\nchangetype: modify\nreplace: sn\nsn: Married\n",
        OpenLdap::person_dn("carol")
    ))?;
    let sync = format!("/user-storage/{provider}/sync?action=triggerFullSync");
    keyraft.admin(Method::POST, &realm.path(&sync), None).await?;

    assert_eq!(keyraft.read(&realm.path("/users?username=carol")).await?[0]["lastName"], "Married");
    assert_eq!(name(&shop.sign_in(&mut Agent::new(&keyraft), &carol).await?)?, first);
    Ok(())
}
