//! The mappers of a SAML provider, at the first login and at later ones.

use anyhow::Result;
use keyraft_harness::{Answer, Realm};
use serde_json::{Value, json};

use super::broker::Broker;
use crate::{
    keyraft,
    login::flow_engine::{has_code, submit},
};

async fn add_mapper(realm: &Realm<'_>, name: &str, kind: &str, mut config: Value) -> Result<()> {
    config["syncMode"] = json!("INHERIT");
    let mapper = json!({
        "name": name, "identityProviderAlias": "corp", "identityProviderMapper": format!("saml-{kind}-idp-mapper"),
        "config": config,
    });
    realm.create("/identity-provider/instances/corp/mappers", mapper).await.map(drop)
}

/// Returns the sorted names in a list of roles or groups, without the realm's default role.
async fn names(realm: &Realm<'_>, path: &str) -> Result<Vec<String>> {
    let all = realm.keyraft().read(&realm.path(path)).await?;
    let names = all.as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
    let mut names: Vec<_> =
        names.filter(|name| !name.starts_with("default-roles")).map(str::to_owned).collect();
    names.sort();
    Ok(names)
}

async fn sign_in(broker: &Broker<'_>, attributes: &[(&str, &[&str])]) -> Result<Answer> {
    let (mut agent, request) = broker.request(&[]).await?;
    let answer = broker.idp.answer(&mut agent, &request, "opaque", attributes).await?;
    // The profile is reviewed if it is incomplete.
    if answer.status == 200 {
        submit(&mut agent, &answer, &[("lastName", "Typed")]).await
    } else {
        Ok(answer)
    }
}

#[tokio::test]
async fn saml_mappers_import_a_user_with_thousands_of_groups_and_follow_changes() -> Result<()> {
    let keyraft = keyraft().await?;
    let roles = json!({ "realm": [{ "name": "staff" }, { "name": "lead" }] });
    let realm =
        keyraft.realm("saml-mappers", json!({ "roles": roles, "groups": [{ "name": "ops" }] })).await?;
    let config = json!({ "syncMode": "LEGACY", "principalType": "ATTRIBUTE", "principalAttribute": "uid" });
    let broker = Broker::open(&realm, config, json!({})).await?;
    let both = r#"[{"key":"groups","value":"team-1\\d+"},{"key":"uid","value":"U.*"}]"#;
    for (name, kind, config) in [
        ("name", "username", json!({ "template": "${ALIAS}.${ATTRIBUTE.uid | lowercase}.${NAMEID}" })),
        ("mail", "user-attribute", json!({ "attribute.name": "mail", "user.attribute": "email" })),
        (
            "given",
            "xpath-attribute",
            json!({ "attribute.name": "card", "attribute.xpath": "//*[local-name()='Given']", "user.attribute": "firstName" }),
        ),
        (
            "staff",
            "role",
            json!({ "attribute.name": "groups", "attribute.value": "team-7", "role": "staff" }),
        ),
        (
            "lead",
            "advanced-role",
            json!({ "attributes": both, "are.attribute.values.regex": "true", "role": "lead" }),
        ),
        (
            "ops",
            "advanced-group",
            json!({ "attributes": r#"[{"key":"groups","value":"ops"}]"#, "group": "/ops" }),
        ),
    ] {
        add_mapper(&realm, name, kind, config).await?;
    }
    let groups: Vec<_> = (0..2000).map(|number| format!("team-{number}")).collect();
    let groups: Vec<_> = groups.iter().map(String::as_str).collect();
    let card = r#"<c:Card xmlns:c="urn:card"><c:Given>Ann</c:Given></c:Card>"#;

    let first =
        [("uid", &["U1"][..]), ("mail", &["ann@corp.example"]), ("card", &[card]), ("groups", &groups)];
    let claims = broker.id_claims(&sign_in(&broker, &first).await?).await?;

    let profile = ["preferred_username", "email", "given_name", "family_name"].map(|name| &claims[name]);
    assert_eq!(profile, ["corp.u1.opaque", "ann@corp.example", "Ann", "Typed"]);
    let user = format!("/users/{}", claims["sub"].as_str().unwrap_or_default());
    let roles = format!("{user}/role-mappings/realm");
    let groups = format!("{user}/groups");
    assert_eq!([names(&realm, &roles).await?, names(&realm, &groups).await?].concat(), ["lead", "staff"]);
    let links = keyraft.read(&realm.path(&format!("{user}/federated-identity"))).await?;
    assert_eq!(links, json!([{ "identityProvider": "corp", "userId": "U1", "userName": "u1" }]));

    // Unlike those for claims, SAML mappers also add in the mode LEGACY.
    let later = [("uid", &["U1"][..]), ("mail", &["new@corp.example"]), ("groups", &["ops", "team-12"])];
    let claims = broker.id_claims(&sign_in(&broker, &later).await?).await?;
    assert_eq!([&claims["email"], &claims["given_name"]], ["new@corp.example", "Ann"]);
    assert_eq!([names(&realm, &roles).await?, names(&realm, &groups).await?].concat(), ["lead", "ops"]);

    broker.configure("syncMode", "IMPORT").await?;
    assert!(has_code(&sign_in(&broker, &[("uid", &["U1"])]).await?));
    assert_eq!(names(&realm, &roles).await?, ["lead"]);
    assert_eq!(sign_in(&broker, &[("mail", &["new@corp.example"])]).await?.status, 400, "no principal");

    let unsupported = json!({ "attribute.xpath": "concat(//a, //b)", "user.attribute": "x" });
    add_mapper(&realm, "unsupported", "xpath-attribute", unsupported).await?;
    assert_eq!(sign_in(&broker, &later).await?.status, 502);
    Ok(())
}
