//! Delegation by token exchange.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, Person, Realm,
    agent_access::{FEATURE, main_form, permit_actors},
};
use serde_json::{Value, json};

use super::{
    act, assert_read_only, disable_for_a_moment, grant_role, offer, own_token, read, realm, revoke_first,
    scope_of, send,
};
use crate::{
    console::{Console, administrator},
    in_process,
    oidc::token_exchange::{REFRESH, exchange, service},
    support::shop::{Shop, claims},
    tokens::eligibility::put,
};

/// Creates a client at which users can delegate, and whose tokens `agent` may exchange.
async fn portal<'a>(realm: &'a Realm<'a>, agent: &str) -> Result<Shop<'a>> {
    let portal = service(realm, &format!("portal-{agent}"), &[agent]).await?;
    put(realm, &format!("/clients/{}", portal.uuid), json!({"consentRequired": true})).await?;
    Ok(portal)
}

/// Returns the user's token that offers a delegation to a client, and the token that this client gets for it.
async fn delegate(portal: &Shop<'_>, person: &Person, agent: &Shop<'_>) -> Result<[String; 2]> {
    let offered = offer(portal, person, &format!("openid delegation:client:{}", agent.client_id)).await?;
    let offered = offered.text("access_token")?.to_owned();
    let delegated = act(agent, &offered, &own_token(agent).await?, &[]).await?;
    Ok([offered, delegated.text("access_token")?.to_owned()])
}

#[crate::ci_test]
async fn client_acts_for_a_consenting_user_and_both_are_named() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let agent = service(&realm, "agent", &["agent"]).await?;
    let portal = Shop::open(&realm, "portal").await?;
    Console::of(&realm).await?.submit(&format!("clients/{}/agents/delegation", portal.uuid), &[]).await?;
    permit_actors(&realm, "client", &["agent"]).await?;
    let alice = administrator(&realm, "alice", &["realm-admin"]).await?;
    let own = own_token(&agent).await?;
    let actor = json!({"sub": claims(&own)?["sub"], "client_id": "agent"});

    let [offered, token] = delegate(&portal, &alice, &agent).await?;

    assert_eq!(claims(&offered)?["may_act"], actor);
    let seen = agent.post("token/introspect", &[("token", &token)]).await?.body;
    for told in [claims(&token)?, seen] {
        assert_eq!([&told["sub"], &told["act"], &told["may_act"]], [&json!(alice.id), &actor, &Value::Null]);
        assert!(told["exp"].as_i64() <= claims(&offered)?["exp"].as_i64());
    }
    for kind in ["TOKEN_EXCHANGE", "GRANT_CONSENT"] {
        let event = read(&realm, &format!("/events?type={kind}")).await?[0].take();
        assert_eq!([&event["userId"], &event["details"]["actor"]], [&alice.id, "agent"], "{kind}");
    }
    assert_eq!(read(&realm, "/agent-access").await?[0]["actorId"], actor["sub"]);
    for token in [&offered, &token] {
        assert_read_only(&realm, token).await?;
        assert_eq!(exchange(&agent, token, &[]).await?.status, 400, "an exchange would drop the actor");
    }
    for more in [REFRESH, ("scope", "phone"), ("scope", "offline_access")] {
        assert_eq!(act(&agent, &offered, &own, &[more]).await?.status, 400, "{more:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn delegated_token_has_no_role_or_scope_that_the_subject_token_lacks() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let agent = service(&realm, "agent", &["agent"]).await?;
    let portal = portal(&realm, "agent").await?;
    permit_actors(&realm, "client", &["agent"]).await?;
    let alice = realm.person("alice").await?;
    let client = format!("/clients/{}", portal.uuid);
    put(&realm, &client, json!({"fullScopeAllowed": false})).await?;
    grant_role(&realm, &format!("{client}/scope-mappings"), "reader").await?;
    for role in ["reader", "writer"] {
        grant_role(&realm, &format!("/users/{}/role-mappings", alice.id), role).await?;
    }
    let scopes = read(&realm, &format!("{client}/default-client-scopes")).await?;
    let email = scopes.as_array().into_iter().flatten().find(|scope| scope["name"] == "email");
    let email = email.and_then(|scope| scope["id"].as_str()).context("no scope email")?;
    send(&realm, Method::DELETE, &format!("{client}/default-client-scopes/{email}")).await?;

    let mapper = json!({"name": "more", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-role-mapper", "config": {"role": "writer"}});
    realm.create(&format!("/clients/{}/protocol-mappers/models", agent.uuid), mapper).await?;
    let [offered, _] = delegate(&portal, &alice, &agent).await?;
    for holder in [format!("{client}/scope-mappings"), format!("/users/{}/role-mappings", alice.id)] {
        grant_role(&realm, &holder, "offline_access").await?;
    }

    let tokens = act(&agent, &offered, &own_token(&agent).await?, &[]).await?;

    let token = tokens.text("access_token")?.to_owned();
    assert!(!scope_of(&token)?.contains("email"));
    for told in [claims(&token)?, agent.post("token/introspect", &[("token", &token)]).await?.body] {
        assert_eq!([&told["realm_access"]["roles"], &told["email"]], [&json!(["reader"]), &Value::Null]);
    }
    Ok(())
}

#[crate::ci_test]
async fn only_the_named_and_permitted_actor_acts() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let desk = service(&realm, "desk", &[]).await?;
    let portal = portal(&realm, "desk").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let eve = administrator(&realm, "eve", &["realm-admin"]).await?;
    permit_actors(&realm, "user", &["bob"]).await?;
    let of_bob = desk.sign_in(&bob).await?;
    let of_eve = desk.sign_in(&eve).await?;

    for (scope, actor, expected) in [
        ("openid", &of_bob, None),
        ("openid delegation:user:eve", &of_eve, None),
        ("openid delegation:user:nobody", &of_bob, None),
        ("openid delegation:user:bob", &of_eve, None),
        ("openid delegation:user:bob", &of_bob, Some(json!({"sub": bob.id}))),
    ] {
        let offered = offer(&portal, &alice, scope).await?;
        let reply = act(&desk, offered.text("access_token")?, actor.text("access_token")?, &[]).await?;

        // Without an offer, the exchange is an ordinary one.
        let named = reply.text("access_token").and_then(claims).ok().map(|mut told| told["act"].take());
        assert_eq!(named.filter(|act| !act.is_null()), expected, "{scope}: {reply:?}");
    }
    assert_eq!(read(&realm, "/agent-access").await?[0]["ended"], false);
    disable_for_a_moment(&realm, &bob.id).await?;
    assert_eq!(read(&realm, "/agent-access").await?, json!([]));
    let form = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", &alice.password),
        ("scope", "delegation:user:bob"),
    ];
    assert_eq!(desk.token(&form).await?.status, 400, "nobody consents in a password grant");
    Ok(())
}

#[crate::ci_test]
async fn person_does_not_act_at_a_client_that_would_refuse_them() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let desk = service(&realm, "desk", &[]).await?;
    let portal = portal(&realm, "desk").await?;
    let other = service(&realm, "other", &["desk"]).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    permit_actors(&realm, "user", &["bob"]).await?;
    let offered = offer(&portal, &alice, "openid delegation:user:bob").await?;
    let of_bob = other.sign_in(&bob).await?;
    let group = realm.create("/groups", json!({"name": "admitted"})).await?;
    put(
        &realm,
        &format!("/clients/{}", desk.uuid),
        json!({"attributes": {"keyraft.access.groups": "/admitted"}}),
    )
    .await?;

    for (member, status) in [(&alice, 400), (&bob, 200)] {
        send(&realm, Method::PUT, &format!("/users/{}/groups/{group}", member.id)).await?;
        let reply = act(&desk, offered.text("access_token")?, of_bob.text("access_token")?, &[]).await?;
        assert_eq!(reply.status, status, "{reply:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn delegation_and_a_help_desk_work_side_by_side() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let agent = service(&realm, "agent", &[]).await?;
    let portal = portal(&realm, "agent").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let clerk = realm.person("clerk").await?;
    permit_actors(&realm, "client", &["agent"]).await?;
    Console::of(&realm).await?.submit("help-desk", &[("members", "clerk")]).await?;

    let [_, delegated] = delegate(&portal, &alice, &agent).await?;
    let token = crate::tokens::eligibility::password_grant(&shop, &clerk, "openid").await?;
    let path = format!("/users/{}/reset-password", alice.id);
    let password = json!({"type": "password", "value": "a new one"});
    let reset =
        crate::tokens::eligibility::call(&realm, token.text("access_token")?, Method::PUT, &path, password)
            .await?;

    assert!(claims(&delegated)?["act"].is_object());
    assert_eq!(reset.status, 204);
    Ok(())
}

#[tokio::test]
async fn chain_nests_three_permitted_clients_and_ends_with_any_of_them() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let names = ["a", "b", "c", "d", "stranger"];
    let mut agents = Vec::new();
    for name in names {
        agents.push(service(&realm, name, &names).await?);
    }
    permit_actors(&realm, "client", &names[..4]).await?;
    let alice = realm.person("alice").await?;
    let [_, first] = delegate(&portal(&realm, "a").await?, &alice, &agents[0]).await?;
    let pass_on =
        async |token: &str, to: usize| act(&agents[to], token, &own_token(&agents[to]).await?, &[]).await;

    let second = pass_on(&first, 1).await?;
    let third = pass_on(second.text("access_token")?, 2).await?;

    let last = third.text("access_token")?;
    let chain = claims(last)?["act"].take();
    assert_eq!(
        [&chain["client_id"], &chain["act"]["client_id"], &chain["act"]["act"]["client_id"]],
        ["c", "b", "a"]
    );
    for (token, to, reason) in
        [(last, 3, "at most 3"), (&first, 0, "already part"), (&first, 4, "not allowed")]
    {
        let refused = pass_on(token, to).await?;
        assert!(refused.text("error_description")?.contains(reason), "{refused:?}");
    }
    assert!(agents[2].is_active(last).await?);
    put(&realm, &format!("/clients/{}", agents[1].uuid), json!({"enabled": false})).await?;
    assert!(!agents[2].is_active(last).await? && agents[0].is_active(&first).await?);
    Ok(())
}

#[crate::ci_test]
async fn delegation_ends_when_either_party_loses_access() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let api = Shop::open(&realm, "api").await?;
    for way in ["revoke", "own-page", "consent", "logout", "user", "actor", "permission", "agent", "portal"] {
        let agent = service(&realm, way, &[]).await?;
        let portal = portal(&realm, way).await?;
        let permission = permit_actors(&realm, "client", &[way]).await?;
        let person = realm.person(way).await?;
        let user = format!("/users/{}", person.id);
        let own = own_token(&agent).await?;
        let [offered, token] = delegate(&portal, &person, &agent).await?;
        assert!(api.is_active(&token).await?, "{way}");

        match way {
            "revoke" => revoke_first(&realm, &person.id).await?,
            "own-page" => {
                let mut browser = Agent::new(&keyraft);
                let page =
                    browser.sign_in_to(&format!("{}/account/api-keys", realm.issuer()), &person).await?;
                browser.send(&main_form(&page)?).await?;
            }
            "consent" => {
                send(&realm, Method::DELETE, &format!("{user}/consents/{}", portal.client_id)).await?;
            }
            "logout" => send(&realm, Method::POST, &format!("{user}/logout")).await?,
            "user" => disable_for_a_moment(&realm, &person.id).await?,
            "actor" => {
                let account = format!("/users/{}", claims(&own)?["sub"].as_str().context("no sub")?);
                put(&realm, &account, json!({"enabled": false})).await?;
            }
            "permission" => send(&realm, Method::DELETE, &permission).await?,
            "agent" => send(&realm, Method::DELETE, &format!("/clients/{}", agent.uuid)).await?,
            _ => put(&realm, &format!("/clients/{}", portal.uuid), json!({"enabled": false})).await?,
        }

        assert!(!api.is_active(&token).await?, "{way}");
        assert_eq!(act(&agent, &offered, &own, &[]).await?.body["access_token"], Value::Null, "{way}");
        // It would deny the next actor.
        if way != "permission" {
            send(&realm, Method::DELETE, &permission).await?;
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn revoked_delegation_is_not_refreshed_and_a_new_consent_revives_no_token() -> Result<()> {
    let keyraft = in_process(&[FEATURE]).await?;
    let realm = realm(&keyraft).await?;
    let agent = service(&realm, "agent", &["agent"]).await?;
    let portal = portal(&realm, "agent").await?;
    permit_actors(&realm, "client", &["agent"]).await?;
    let alice = realm.person("alice").await?;
    let tokens = offer(&portal, &alice, "openid delegation:client:agent").await?;
    let refresh = async || portal.refresh(tokens.text("refresh_token")?).await;
    let delegated =
        act(&agent, refresh().await?.text("access_token")?, &own_token(&agent).await?, &[]).await?;
    assert!(claims(delegated.text("access_token")?)?["act"].is_object());

    revoke_first(&realm, &alice.id).await?;

    assert_eq!(claims(refresh().await?.text("access_token")?)?["may_act"], Value::Null);
    keyraft.advance(std::time::Duration::from_secs(3)).await?;
    delegate(&portal, &alice, &agent).await?;
    for old in [&delegated, &tokens] {
        assert!(!agent.is_active(old.text("access_token")?).await?);
    }
    Ok(())
}
