//! Script mappers.

use anyhow::Result;
use keyraft_harness::{Agent, saml::ServiceProvider};
use serde_json::{Value, json};

use super::{FAILED, OIDC, access, add, failure, mapper, own_token};
use crate::{
    console::Console,
    support::shop::{Shop, claims},
    tokens::script_providers::Scripts,
};

const LIST: &str = "var all = new java.util.ArrayList(); all.add('1'); all.add('2'); exports = all;";

#[crate::ci_test]
async fn script_mappers_follow_their_configuration() -> Result<()> {
    let edit = "token.setOtherClaims('seen', token.getOtherClaims().get('email')); token.getOtherClaims().remove('email');";
    let scripts = Scripts::new()
        .mapper("name.js", "user.getUsername()")
        .mapper("list.js", LIST)
        .mapper("edit.js", edit);
    let keyraft = scripts.mapper("array.js", "Java.to(['a', 'b'], 'java.lang.String[]')").start().await?;
    let realm = keyraft.realm("scripted", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    for (kind, config) in [
        ("script-array.js", json!({ "claim.name": "array", "jsonType.label": "JSON" })),
        ("script-name.js", json!({ "claim.name": "who.name", "access.tokenResponse.claim": "true" })),
        (
            "script-list.js",
            json!({ "claim.name": "all", "multivalued": "true", "jsonType.label": "int", "id.token.claim": "false" }),
        ),
    ] {
        assert_eq!(add(&shop, mapper(OIDC, kind, config)).await?, 201);
    }
    let page = format!("clients/{}/mappers/new?type=script-edit.js", shop.uuid);
    Console::of(&realm).await?.submit(&page, &[("name", "edit")]).await?;

    let tokens = shop.sign_in(&alice).await?;

    let token = access(&tokens)?;
    let id_token = claims(tokens.text("id_token")?)?;
    let userinfo = shop.userinfo(tokens.text("access_token")?).await?.body;
    for claims in [&token, &id_token, &userinfo, &tokens.body] {
        assert_eq!(claims["who"]["name"], "alice", "{claims}");
    }
    assert_eq!([&token["all"], &id_token["all"]], [&json!([1, 2]), &Value::Null]);
    assert_eq!(token["array"], json!(["a", "b"]));
    assert!(token["seen"].is_string() && token.get("email").is_none(), "{token}");
    Ok(())
}

#[crate::ci_test]
async fn script_mapper_knows_the_class_of_its_token_and_the_bearer_token() -> Result<()> {
    let kind = "token instanceof org.keycloak.representations.AccessToken";
    let bearer = "org.keycloak.authorization.util.Tokens.getAccessToken(keycloakSession).preferredUsername";
    let keyraft = Scripts::new().mapper("kind.js", kind).mapper("bearer.js", bearer).start().await?;
    let realm = keyraft.realm("scripted", json!({})).await?;
    let only_userinfo = json!({ "claim.name": "bearer", "access.token.claim": "false", "id.token.claim": "false",
        "userinfo.token.claim": "true" });
    let mappers = [
        mapper(OIDC, "script-kind.js", json!({ "claim.name": "kind" })),
        mapper(OIDC, "script-bearer.js", only_userinfo),
    ];
    let shop = Shop::open(&realm, "shop").await?;
    for mapper in mappers {
        assert_eq!(add(&shop, mapper).await?, 201);
    }

    let tokens = shop.sign_in(&realm.person("alice").await?).await?;

    let userinfo = shop.userinfo(tokens.text("access_token")?).await?.body;
    let id_token = claims(tokens.text("id_token")?)?;
    assert_eq!([&access(&tokens)?["kind"], &id_token["kind"], &userinfo["kind"]], [true, false, true]);
    assert_eq!(userinfo["bearer"], "alice");
    Ok(())
}

#[crate::ci_test]
async fn script_mapper_writes_no_standard_field_of_the_response_in_any_case() -> Result<()> {
    let keyraft = Scripts::new().mapper("text.js", "'forged'").start().await?;
    let realm = keyraft.realm("scripted", json!({})).await?;
    for (at, name) in ["access_token", "Access_Token", "ID_TOKEN"].into_iter().enumerate() {
        let shop = Shop::open(&realm, &format!("shop{at}")).await?;
        let config = json!({ "claim.name": name, "access.tokenResponse.claim": "true" });
        assert_eq!(add(&shop, mapper(OIDC, "script-text.js", config)).await?, 201);
        assert_eq!(own_token(&shop).await?.refusal(), FAILED, "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn failing_script_mapper_refuses_and_its_event_names_the_cause() -> Result<()> {
    let scripts = Scripts::new().mapper("bad.js", "var a = 1;\nthrow new Error('no plan');");
    let keyraft = scripts.mapper("role.js", "token.getRealmAccess().addRole('admin');").start().await?;
    for (name, cause) in [("bad", "bad.js:2: "), ("role", "protected claim realm_access")] {
        let realm = keyraft.realm(name, json!({ "eventsEnabled": true })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let kind = format!("script-{name}.js");
        assert_eq!(
            add(&shop, mapper(OIDC, &kind, json!({ "claim.name": "realm_access.roles" }))).await?,
            400
        );
        assert_eq!(add(&shop, mapper(OIDC, &kind, json!({}))).await?, 201);

        let refused = own_token(&shop).await?;

        assert_eq!(refused.refusal(), FAILED);
        assert!(!refused.body.to_string().contains(".js"));
        let details = failure(&realm, "CLIENT_LOGIN_ERROR", "script_failed").await?;
        assert!(details["script_error"].to_string().contains(cause), "{details}");
    }
    Ok(())
}

#[crate::ci_test]
async fn script_that_is_not_deployed_or_is_in_the_realm_is_skipped() -> Result<()> {
    let keyraft = Scripts::new().mapper("real.js", "'deployed'").start().await?;
    let realm = keyraft.realm("scripted", json!({})).await?;
    let with_text =
        |kind: &str, claim: &str| mapper(OIDC, kind, json!({ "claim.name": claim, "script": "'text'" }));
    let mappers = [
        with_text("script-gone.js", "sub"),
        with_text("oidc-script-based-protocol-mapper", "a"),
        with_text("script-real.js", "b"),
    ];
    let shop = Shop::open_with(&realm, "shop", json!({ "protocolMappers": mappers })).await?;

    let token = access(&own_token(&shop).await?)?;

    assert!(token["sub"] != "text" && token["a"].is_null() && token["b"] == "deployed", "{token}");
    assert_eq!(add(&shop, with_text("script-other.js", "c")).await?, 404);
    Ok(())
}

#[crate::ci_test]
async fn saml_script_mapper_writes_one_attribute_or_one_for_each_value() -> Result<()> {
    let keyraft = Scripts::new().saml_mapper("one.js", LIST).saml_mapper("each.js", LIST).start().await?;
    let realm = keyraft.realm("scripted", json!({})).await?;
    let mappers = [("one", "true"), ("each", "false"), ("gone", "true")].map(|(name, single)| {
        mapper("saml", &format!("script-{name}.js"), json!({ "attribute.name": name, "single": single }))
    });
    let wiki =
        ServiceProvider::create(&realm, "wiki", json!({}), json!({ "protocolMappers": mappers })).await?;

    let response = wiki.sign_in(&mut Agent::new(&keyraft), &realm.person("alice").await?).await?;

    assert_eq!([response.values("one"), response.values("each")], [["1", "2"]; 2]);
    let names = response.attributes("Attribute", "Name");
    assert_eq!(["one", "each", "gone"].map(|name| names.iter().filter(|it| *it == name).count()), [1, 2, 0]);
    Ok(())
}
