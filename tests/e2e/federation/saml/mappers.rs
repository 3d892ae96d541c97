//! The contents of assertions: mappers, role scope, lifetimes, protection and the example response. Except where a test
//! says so, Keycloak gives the same answers.

use anyhow::{Context as _, Result};
use http::Method;
use jiff::Timestamp;
use keyraft_harness::{
    Agent, Person, Realm,
    saml::{Keys, Message, ServiceProvider, complete_login},
};
use serde_json::{Value, json};

use crate::{keyraft, support::shop::reply};

/// A SAML mapper whose type is `saml-{kind}-mapper`.
#[expect(clippy::needless_pass_by_value, reason = "callers write the JSON in place")]
pub(super) fn mapper(kind: &str, config: Value) -> Value {
    let name = format!("{kind} {config}");
    json!({ "name": name, "protocol": "saml", "protocolMapper": format!("saml-{kind}-mapper"), "config": config })
}

/// A realm in which alice has roles directly, through a composite and through a group.
fn staffed() -> Value {
    json!({
        "roles": {
            "realm": [{ "name": "reader" }, { "name": "staff" }, { "name": "unheld" },
                      { "name": "editor", "composite": true, "composites": { "realm": ["reader"] } }],
            "client": { "https://wiki.example": [{ "name": "page.owner" }], "api": [{ "name": "caller" }] },
        },
        "clients": [
            { "clientId": "https://wiki.example", "protocol": "saml", "attributes": { "saml.client.signature": "false" } },
            { "clientId": "api" },
        ],
        "groups": [
            { "name": "staff", "realmRoles": ["staff"], "attributes": { "site": ["Oslo"], "floor": ["3"] },
              "subGroups": [{ "name": "night" }] },
            { "name": "chess" },
        ],
        "users": [{
            "username": "alice", "enabled": true, "email": "alice@example.com", "emailVerified": true,
            "firstName": "Alice", "lastName": "Example", "credentials": [{ "type": "password", "value": "long walks" }],
            "attributes": { "site": ["<Bergen> & \"Bodø\""] }, "groups": ["/staff/night", "/chess"],
            "realmRoles": ["editor"], "clientRoles": { "https://wiki.example": ["page.owner"], "api": ["caller"] },
        }],
    })
}

fn alice() -> Person {
    Person {
        id: String::new(),
        name: "alice".to_owned(),
        password: "long walks".to_owned(),
        otp_secret: String::new(),
    }
}

/// The number of `Attribute` elements with this name.
fn count(response: &Message, name: &str) -> usize {
    response.attributes("Attribute", "Name").iter().filter(|found| *found == name).count()
}

/// The seconds from the response's `IssueInstant` to a time, rounded.
fn offset(response: &Message, element: &str, name: &str) -> Result<i64> {
    let time = |element, name| -> Result<i64> {
        Ok(response.attribute(element, name).context("no such time")?.parse::<Timestamp>()?.as_millisecond())
    };
    Ok((time(element, name)? - time("Assertion", "IssueInstant")? + 500).div_euclid(1000))
}

async fn example(realm: &Realm<'_>, client: &str, query: &str) -> Result<(u16, Value)> {
    let keyraft = realm.keyraft();
    let path =
        realm.path(&format!("/clients/{client}/evaluate-scopes/generate-example-saml-response?{query}"));
    let request = keyraft.http().get(format!("{}{path}", keyraft.url())).bearer_auth(keyraft.token().await?);
    reply(request).await.map(|reply| (reply.status, reply.body))
}

#[crate::ci_test]
async fn saml_mappers_write_attributes_roles_and_audiences() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-mappers", staffed()).await?;
    let uri = "URI Reference";
    let mappers = json!([
        mapper("user-attribute", json!({ "attribute.name": "site", "user.attribute": "site" })),
        mapper(
            "user-attribute",
            json!({ "attribute.name": "sites", "user.attribute": "site", "aggregate.attrs": "true" })
        ),
        mapper("user-attribute", json!({ "attribute.name": "floor", "user.attribute": "floor" })),
        mapper("user-attribute", json!({ "attribute.name": "absent", "user.attribute": "absent" })),
        mapper(
            "user-property",
            json!({
                "attribute.name": "urn:mail", "user.attribute": "email", "attribute.nameformat": uri, "friendly.name": "mail",
            })
        ),
        mapper("user-property", json!({ "attribute.name": "verified", "user.attribute": "EmailVerified" })),
        mapper("user-session-note", json!({ "attribute.name": "since", "note": "AUTH_TIME" })),
        mapper("hardcode-attribute", json!({ "attribute.name": "tier", "attribute.value": "gold" })),
        mapper(
            "group-membership",
            json!({ "attribute.name": "paths", "full.path": "true", "single": "true" })
        ),
        mapper("group-membership", json!({ "attribute.name": "group" })),
        mapper("hardcode-role", json!({ "role": "api.guest" })),
        mapper("role-name", json!({ "role": "https://wiki.example.page.owner", "new.role.name": "owner" })),
        mapper("role-name", json!({ "role": "caller", "new.role.name": "only for a realm role" })),
        mapper("audience", json!({ "included.custom.audience": "urn:portal" })),
        mapper("audience", json!({ "included.custom.audience": "no uri" })),
        mapper("audience-resolve", json!({})),
    ]);
    let shop =
        ServiceProvider::create(&realm, "shop", json!({}), json!({ "protocolMappers": mappers })).await?;

    let response = shop.sign_in(&mut Agent::new(&keyraft), &alice()).await?;

    for (name, elements, values) in [
        ("site", 1, &["<Bergen> & \"Bodø\""][..]),
        ("sites", 1, &["<Bergen> & \"Bodø\"", "Oslo"]),
        ("floor", 1, &["3"]),
        ("absent", 0, &[]),
        ("urn:mail", 1, &["alice@example.com"]),
        ("verified", 1, &["true"]),
        ("tier", 1, &["gold"]),
        ("paths", 1, &["/chess", "/staff/night"]),
        ("group", 2, &["chess", "night"]),
        ("Role", 6, &["api.guest", "caller", "editor", "owner", "reader", "staff"]),
    ] {
        assert_eq!(response.values(name), values, "{name}");
        assert_eq!(count(&response, name), elements, "{name}");
    }
    assert!(response.values("since").concat().parse::<i64>().is_ok(), "{}", response.xml);
    assert_eq!(response.attributes("Attribute", "FriendlyName"), ["mail"]);
    let formats = response.attributes("Attribute", "NameFormat");
    let others: Vec<_> = formats.iter().filter(|format| !format.ends_with(":basic")).collect();
    assert_eq!(others, ["urn:oasis:names:tc:SAML:2.0:attrname-format:uri"]);
    let mut audiences = response.texts("Audience");
    audiences.sort();
    assert_eq!(audiences, ["https://shop.example", "https://wiki.example", "urn:portal"]);
    Ok(())
}

#[crate::ci_test]
async fn saml_roles_are_limited_to_the_scope_of_the_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-role-scope", staffed()).await?;
    let list = mapper("role-list", json!({ "attribute.name": "roles", "single": "true" }));
    let settings = json!({ "fullScopeAllowed": false, "defaultClientScopes": [], "protocolMappers": [list] });
    let shop = ServiceProvider::create(&realm, "shop", json!({}), settings).await?;
    let grant = async |owner: String, role: &str| {
        let roles = json!([keyraft.read(&realm.path(&format!("/roles/{role}"))).await?]);
        keyraft.admin(Method::POST, &realm.path(&format!("{owner}/scope-mappings/realm")), Some(roles)).await
    };
    let mut agent = Agent::new(&keyraft);

    let bare = shop.sign_in(&mut agent, &alice()).await?;
    assert!(bare.status() == ["Success"] && bare.text("AttributeStatement").is_none(), "{}", bare.xml);

    grant(format!("/clients/{}", shop.id), "editor").await?;
    for role in ["staff", "unheld"] {
        let marker =
            mapper("hardcode-attribute", json!({ "attribute.name": "scope", "attribute.value": role }));
        let scope = json!({ "name": role, "protocol": "saml", "protocolMappers": [marker] });
        let scope = realm.create("/client-scopes", scope).await?;
        grant(format!("/client-scopes/{scope}"), role).await?;
        let path = format!("/clients/{}/default-client-scopes/{scope}", shop.id);
        keyraft.admin(Method::PUT, &realm.path(&path), None).await?;
    }
    let response = shop.sign_in(&mut agent, &alice()).await?;

    assert_eq!(response.values("roles"), ["editor", "reader", "staff"]);
    assert_eq!(count(&response, "roles"), 1);
    assert_eq!(response.values("scope"), ["staff"], "a scope needs one of its roles");
    let applied =
        keyraft.read(&realm.path(&format!("/clients/{}/evaluate-scopes/protocol-mappers", shop.id))).await?;
    assert_eq!(applied.as_array().map(Vec::len), Some(3), "{applied}");
    Ok(())
}

#[crate::ci_test]
async fn saml_mappers_write_organizations_with_their_groups_and_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-organizations", json!({ "organizationsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let mappers = json!([mapper("organization-group-membership", json!({ "addGroupRoleMappings": "true" }))]);
    let shop =
        ServiceProvider::create(&realm, "shop", json!({}), json!({ "protocolMappers": mappers })).await?;
    realm.create("/roles", json!({ "name": "buyer" })).await?;
    let buyer = keyraft.read(&realm.path("/roles/buyer")).await?;
    for (name, enabled) in [("acme", true), ("closed", false)] {
        let mut organization =
            json!({ "name": name, "alias": name, "domains": [{ "name": format!("{name}.example") }] });
        let at = format!("/organizations/{}", realm.create("/organizations", organization.clone()).await?);
        keyraft.admin(Method::POST, &realm.path(&format!("{at}/members")), Some(json!(alice.id))).await?;
        let group = format!(
            "{at}/groups/{}",
            realm.create(&format!("{at}/groups"), json!({ "name": "staff" })).await?
        );
        keyraft
            .admin(Method::POST, &realm.path(&format!("{group}/role-mappings/realm")), Some(json!([buyer])))
            .await?;
        keyraft.admin(Method::PUT, &realm.path(&format!("{group}/members/{}", alice.id)), None).await?;
        organization["enabled"] = json!(enabled);
        keyraft.admin(Method::PUT, &realm.path(&at), Some(organization)).await?;
    }

    let response = shop.sign_in(&mut Agent::new(&keyraft), &alice).await?;

    assert_eq!(response.values("organization"), ["acme"]);
    assert_eq!(response.values("organization.acme.groups"), ["/staff"]);
    assert_eq!(response.values("organization.acme.realm_access.roles"), ["buyer"]);
    assert!(!response.xml.contains("organization.closed"), "{}", response.xml);
    Ok(())
}

#[tokio::test]
async fn saml_assertion_has_the_lifetimes_and_protection_of_its_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let lifespans =
        json!({ "accessCodeLifespan": 70, "accessTokenLifespan": 400, "ssoSessionMaxLifespan": 9000 });
    let realm = keyraft.realm("saml-assertion", lifespans).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let create = async |name, attributes| ServiceProvider::create(&realm, name, attributes, json!({})).await;
    let ends = |response: &Message| -> Result<[i64; 3]> {
        Ok([
            offset(response, "Conditions", "NotBefore")?,
            offset(response, "Conditions", "NotOnOrAfter")?,
            offset(response, "SubjectConfirmationData", "NotOnOrAfter")?,
        ])
    };

    let plain = create("plain", json!({})).await?.sign_in(&mut agent, &alice).await?;
    assert_eq!(ends(&plain)?, [-2, 68, 398]);
    assert_eq!(offset(&plain, "AuthnStatement", "SessionNotOnOrAfter")?, 9000);
    assert!(plain.signed() == ["Response"] && plain.text("OneTimeUse").is_none(), "{}", plain.xml);

    let attributes = json!({
        "saml.assertion.lifespan": "30", "saml.onetimeuse.condition": "true", "saml.authnstatement": "false",
        "saml.assertion.signature": "true", "saml.server.signature.keyinfo.ext": "true",
        "saml.force.post.binding": "false", "saml_assertion_consumer_url_redirect": "https://brief.example/acs",
    });
    let brief = create("brief", attributes).await?.sign_in(&mut agent, &alice).await?;
    assert_eq!(ends(&brief)?, [-2, 28, 28]);
    assert!(brief.text("OneTimeUse").is_some() && brief.text("AuthnStatement").is_none(), "{}", brief.xml);
    assert!(brief.is_redirect && brief.signed() == ["Assertion"], "{}", brief.xml);
    assert_eq!(
        brief.attribute("KeyInfo", "MessageSigningKeyId"),
        Some(plain.text("KeyName").context("no key")?)
    );

    let attributes =
        json!({ "saml.encrypt": "true", "saml.encryption.certificate": Keys::shared(0)?.certificate() });
    let sealed = create("sealed", attributes).await?.sign_in(&mut agent, &alice).await?;
    assert!(sealed.text("EncryptedAssertion").is_some() && sealed.text("NameID").is_none(), "{}", sealed.xml);

    let keyless = create("keyless", json!({ "saml.encrypt": "true" })).await?;
    let answer = agent.open(&keyless.redirect(&keyless.authn_request("", ""), None)?).await?;
    let answer = complete_login(&mut agent, answer, &alice).await?;
    assert!(answer.status == 400 && Message::of(&answer).is_err(), "{} {}", answer.status, answer.body);
    Ok(())
}

#[crate::ci_test]
async fn saml_example_response_is_unsigned_and_stores_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-example", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person_with("bob", json!({ "email": null })).await?;
    let attributes = json!({ "saml_name_id_format": "persistent", "saml.assertion.signature": "true" });
    let shop = ServiceProvider::create(&realm, "shop", attributes, json!({})).await?;
    let by_email =
        ServiceProvider::create(&realm, "mail", json!({ "saml_name_id_format": "email" }), json!({})).await?;
    let for_alice = format!("userId={}", alice.id);

    let (status, xml) = example(&realm, &shop.id, &for_alice).await?;

    let response = Message::from_xml(xml.as_str().context("no string")?);
    assert_eq!((status, response.signed().len()), (200, 0), "{xml}");
    assert!(response.text("NameID").is_some_and(|name| name.starts_with("G-")), "{xml}");
    assert!(response.values("Role").contains(&"offline_access".to_owned()), "{xml}");
    assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/sessions", alice.id))).await?, json!([]));
    for (client, query) in [(&shop, String::new()), (&by_email, format!("userId={}", bob.id))] {
        assert_eq!(example(&realm, &client.id, &query).await?.0, 404, "{query}");
    }
    // Keycloak stores the example's persistent name.
    if keyraft.is_own() {
        let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
        assert!(!user.to_string().contains("saml.persistent"), "{user}");
    }
    Ok(())
}

/// The `Name` is Keyraft's own.
#[crate::ci_test]
async fn saml_mapper_with_only_a_friendly_name_sends_its_attribute() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("friendly-names", staffed()).await?;
    let mappers = [
        mapper("user-property", json!({ "user.attribute": "lastName", "friendly.name": "surname" })),
        mapper(
            "hardcode-attribute",
            json!({ "attribute.name": "", "friendly.name": "plan", "attribute.value": "gold" }),
        ),
        mapper("group-membership", json!({ "friendly.name": "teams" })),
        mapper("hardcode-attribute", json!({ "friendly.name": " ", "attribute.value": "nameless" })),
    ];
    let chat =
        ServiceProvider::create(&realm, "chat", json!({}), json!({ "protocolMappers": mappers })).await?;

    let response = chat.sign_in(&mut Agent::new(&keyraft), &alice()).await?;

    assert_eq!([response.values("surname"), response.values("plan")], [["Example"], ["gold"]]);
    assert_eq!(count(&response, "teams"), 2);
    assert!(response.xml.contains(r#"FriendlyName="surname""#) && !response.xml.contains("nameless"));
    Ok(())
}
