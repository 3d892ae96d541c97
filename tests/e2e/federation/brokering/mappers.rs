//! Identity provider mappers and sync modes.

use anyhow::Result;
use http::Method;
use keyraft_harness::provider::{overridden, person};
use serde_json::{Value, json};

use super::{ALIAS, Broker};
use crate::{keyraft, login::flow_engine::has_code};

impl Broker<'_> {
    async fn map(&self, kind: &str, config: Value) -> Result<String> {
        let mapper = json!({
            "name": keyraft_crypto::random::uuid(), "identityProviderAlias": ALIAS, "identityProviderMapper": kind,
            "config": overridden(json!({ "syncMode": "INHERIT" }), &config),
        });
        self.realm.create(&format!("/identity-provider/instances/{ALIAS}/mappers"), mapper).await
    }

    /// Signs in as Alice with further claims, and returns her stored user with `roles` and `groups`.
    async fn alice_with(&self, claims: Value) -> Result<Value> {
        self.provider.sign_in_as(overridden(person("alice"), &claims));
        let id_token = self.id_claims(&self.sign_in(&mut self.agent(), &[]).await?).await?;
        let path = self.realm.path(&format!("/users/{}", id_token["sub"].as_str().unwrap_or_default()));
        let mut user = self.realm.keyraft().read(&path).await?;
        for (field, rest) in [("roles", "role-mappings/realm"), ("groups", "groups")] {
            let listed = self.realm.keyraft().read(&format!("{path}/{rest}")).await?;
            let names = listed.as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
            user[field] = names.filter(|name| !name.starts_with("default-roles")).collect();
        }
        Ok(user)
    }

    async fn show_attributes(&self) -> Result<()> {
        let path = self.realm.path("/users/profile");
        let mut profile = self.realm.keyraft().read(&path).await?;
        profile["unmanagedAttributePolicy"] = "ADMIN_VIEW".into();
        self.realm.keyraft().admin(Method::PUT, &path, Some(profile)).await.map(drop)
    }
}

#[crate::ci_test]
async fn broker_sync_modes_decide_what_a_later_login_changes() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft
        .realm(
            "modes",
            json!({ "roles": { "realm": [{ "name": "boss" }] }, "groups": [{ "name": "sales" }] }),
        )
        .await?;
    let broker = Broker::open(&realm, json!({ "trustEmail": true })).await?;
    broker.show_attributes().await?;
    broker
        .map("oidc-user-attribute-idp-mapper", json!({ "claim": "work.team", "user.attribute": "team" }))
        .await?;
    broker
        .map("oidc-role-idp-mapper", json!({ "claim": "titles", "claim.value": "boss", "role": "boss" }))
        .await?;
    let claims = r#"[{"key": "work.team", "value": "sales.*"}]"#;
    broker
        .map(
            "oidc-advanced-group-idp-mapper",
            json!({ "claims": claims, "are.claim.values.regex": "true", "group": "/sales" }),
        )
        .await?;
    broker.map("oidc-hardcoded-role-idp-mapper", json!({ "role": "no-such-role" })).await?;
    let member = json!({ "work": { "team": "sales-eu" }, "titles": ["boss"] });
    let renamed = json!({ "given_name": "Alicia", "email": "new@example.com", "email_verified": false });
    let seen = |user: Value| {
        json!([
            user["firstName"],
            user["emailVerified"],
            user["attributes"]["team"],
            user["roles"],
            user["groups"]
        ])
    };
    let set_mode =
        |mode: &str| broker.configure(json!({ "trustEmail": true, "config": { "syncMode": mode } }));
    let mapped = json!(["Upstream", true, ["sales-eu"], ["boss"], ["sales"]]);

    assert_eq!(seen(broker.alice_with(member.clone()).await?), mapped);
    assert_eq!(seen(broker.alice_with(renamed.clone()).await?), mapped, "IMPORT changes nothing");
    set_mode("LEGACY").await?;
    assert_eq!(seen(broker.alice_with(renamed.clone()).await?), json!(["Upstream", true, null, [], []]));
    assert_eq!(broker.alice_with(member.clone()).await?["roles"], json!([]), "LEGACY only takes roles away");
    set_mode("FORCE").await?;
    assert_eq!(seen(broker.alice_with(member).await?), mapped);
    let forced = broker.alice_with(renamed).await?;
    assert_eq!([&forced["username"], &forced["email"]], ["alice", "new@example.com"]);
    assert_eq!(seen(forced), json!(["Alicia", false, null, [], []]));
    Ok(())
}

#[crate::ci_test]
async fn broker_mapper_that_grants_a_role_wins_over_one_that_removes_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("either", json!({ "roles": { "realm": [{ "name": "boss" }] } })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    for title in ["ceo", "cto"] {
        let config = json!({ "claim": "title", "claim.value": title, "role": "boss", "syncMode": "FORCE" });
        broker.map("oidc-role-idp-mapper", config).await?;
    }

    for (title, roles) in
        [("ceo", json!(["boss"])), ("cto", json!(["boss"])), ("ceo", json!(["boss"])), ("intern", json!([]))]
    {
        assert_eq!(broker.alice_with(json!({ "title": title })).await?["roles"], roles, "{title}");
    }
    Ok(())
}

#[crate::ci_test]
async fn broker_templates_name_the_user_and_a_mapper_that_cannot_run_refuses() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("templates", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker
        .map("oidc-username-idp-mapper", json!({ "template": "${ALIAS}.${CLAIM.email | localpart}" }))
        .await?;
    broker
        .map("oidc-username-idp-mapper", json!({ "template": "${CLAIM.oid}", "target": "BROKER_ID" }))
        .await?;

    let first = broker.alice_with(json!({ "oid": "7" })).await?;
    assert_eq!(first["username"], "upstream.alice");
    assert_eq!(first["emailVerified"], false, "the provider is not trusted");
    assert_eq!(broker.alice_with(json!({ "oid": "7", "sub": "other" })).await?["id"], first["id"]);

    broker.provider.sign_in_as(person("alice"));
    assert!(
        broker.sign_in(&mut broker.agent(), &[]).await?.status >= 400,
        "there is no id without the claim"
    );
    broker.provider.sign_in_as(overridden(person("alice"), &json!({ "oid": "7" })));
    assert!(has_code(&broker.sign_in(&mut broker.agent(), &[]).await?));
    broker.map("acme-revoke-mapper", json!({})).await?;
    assert!(broker.sign_in(&mut broker.agent(), &[]).await?.status >= 400);
    Ok(())
}

#[crate::ci_test]
async fn broker_mappers_add_session_notes_but_not_those_of_the_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("notes", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;
    for (note, value) in [("source", "partner"), ("otp-given", "true")] {
        let config = json!({ "attribute": note, "attribute.value": value });
        broker.map("hardcoded-user-session-attribute-idp-mapper", config).await?;
    }
    let claims = r#"[{"key": "given_name", "value": "Upstream"}, {"key": "family_name", "value": "Other"}]"#;
    broker.map("oidc-user-session-note-idp-mapper", json!({ "claims": claims })).await?;
    for note in ["source", "otp-given", "given_name", "family_name"] {
        let mapper = json!({
            "name": note, "protocol": "openid-connect", "protocolMapper": "oidc-usersessionmodel-note-mapper",
            "config": { "user.session.note": note, "claim.name": format!("notes.{note}"), "id.token.claim": "true" },
        });
        realm.create(&format!("/clients/{}/protocol-mappers/models", broker.shop.uuid), mapper).await?;
    }

    let claims = broker.id_claims(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;

    assert_eq!(claims["notes"], json!({ "source": "partner", "given_name": "Upstream" }));
    Ok(())
}

#[crate::ci_test]
async fn broker_mappers_of_the_apple_extension_run_as_the_generic_ones() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("apple-mappers", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.show_attributes().await?;
    for (kind, config) in [
        ("apple-user-attribute-mapper", json!({ "claim": "team", "user.attribute": "claimed" })),
        ("apple-json-user-attribute-mapper", json!({ "jsonField": "team", "userAttribute": "posted" })),
        ("apple-username-template-mapper", json!({ "template": "apple.${CLAIM.team}" })),
        ("apple-claim-user-session-note-mapper", json!({ "claims": r#"[{"key":"team","value":"red"}]"# })),
    ] {
        broker.map(kind, config).await?;
    }

    let user = broker.alice_with(json!({ "team": "red" })).await?;

    assert_eq!(user["username"], "apple.red");
    assert_eq!(user["attributes"], json!({ "claimed": ["red"], "posted": ["red"] }));
    Ok(())
}

#[tokio::test]
async fn broker_group_overage_removes_mapped_roles_and_is_named_in_the_event() -> Result<()> {
    const DETAIL: &str = "identity_provider_group_overage";
    let keyraft = keyraft().await?;
    let settings = json!({ "eventsEnabled": true, "roles": { "realm": [{ "name": "boss" }] } });
    let realm = keyraft.realm("overage", settings).await?;
    let broker = Broker::open(&realm, json!({ "config": { "syncMode": "FORCE" } })).await?;
    broker
        .map("oidc-role-idp-mapper", json!({ "claim": "groups", "claim.value": "g", "role": "boss" }))
        .await?;

    assert_eq!(broker.alice_with(json!({ "groups": ["g"] })).await?["roles"], json!(["boss"]));
    assert_eq!(broker.event("LOGIN").await?["details"][DETAIL], Value::Null);
    assert_eq!(broker.alice_with(json!({ "_claim_names": { "groups": "src1" } })).await?["roles"], json!([]));
    broker.event_where("LOGIN", |event| event["details"][DETAIL] == "true").await.map(drop)
}
