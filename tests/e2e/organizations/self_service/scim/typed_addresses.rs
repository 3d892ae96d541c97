//! An address or a username that a user only typed yields to the organization that has its domain.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, provider};
use serde_json::{Value, json};

use super::super::{Customer, Site, access_claims, asserted, browser, log_in, person, single_sign_on};
use crate::{
    federation::brokering::{ALIAS, Broker},
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::{SECRET, Shop, reply},
    tokens::eligibility::{admin, password_grant, put},
};

/// Changes a user's own profile through the account API, and returns the status.
async fn edit_own(shop: &Shop<'_>, name: &str, username: &str, email: &str) -> Result<u16> {
    let tokens = password_grant(shop, &person(name), "openid").await?;
    let profile = json!({ "username": username, "email": email, "firstName": "A", "lastName": "B" });
    let request = shop.realm.keyraft().http().post(format!("{}/account", shop.realm.issuer()));
    let request = request.header("accept", "application/json").bearer_auth(tokens.text("access_token")?);
    Ok(reply(request.json(&profile)).await?.status)
}

/// Returns a user's username and email address.
async fn names(shop: &Shop<'_>, id: &str) -> Result<Value> {
    let user = admin(shop.realm, Method::GET, &format!("/users/{id}"), Value::Null).await?.body;
    Ok(json!([user["username"], user["email"]]))
}

#[crate::ci_test]
async fn typed_address_yields_to_the_directory_and_the_provider_of_its_domain() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let directory = ann.directory().await?;
    let renamed = format!("Users/{}", directory.create("old@acme.test", "old@acme.test").await?.text("id")?);

    // Zed is a rival, and Sam a member who types a colleague's address.
    for stranger in ["zed", "sam"] {
        for way in ["create", "update", "provider", "username-page"] {
            let address = format!("{way}.{stranger}@acme.test");
            assert_eq!(edit_own(&shop, stranger, stranger, &address).await?, 204);
            let hidden = directory.call(Method::GET, &format!("Users/{stranger}"), &Value::Null).await?;
            assert_eq!(hidden.status, 404);

            match way {
                "create" => assert_eq!(directory.create(&address, &address).await?.status, 201),
                "update" => {
                    let emails = json!([{ "value": address, "primary": true }]);
                    assert_eq!(directory.patch(&renamed, "replace", "emails", emails).await?.status, 200);
                }
                "provider" => {
                    let back = single_sign_on(&shop, &provider, "acme", asserted(&address)).await?;
                    assert_ne!(access_claims(&shop, &back).await?["sub"], stranger);
                }
                _ => {
                    provider.sign_in_as(asserted(&address));
                    let mut agent = browser(&shop, &provider);
                    let page = agent.open(&shop.authorize(&[])?).await?;
                    let choice = submit(&mut agent, &page, &[("username", &address)]).await?;
                    assert_page(&choice, 200, "A new account takes the email address");
                    let back = agent.open(&choice.link("/broker/org-acme/login")?).await?;
                    assert_ne!(access_claims(&shop, &back).await?["sub"], stranger);
                }
            }

            assert_eq!(names(&shop, stranger).await?, json!([stranger, null]), "{address}");
            put(
                &realm,
                &format!("/users/{stranger}"),
                json!({ "email": format!("{stranger}@elsewhere.test") }),
            )
            .await?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn address_stays_if_it_was_assigned_verified_admitted_or_blocked() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let directory = Customer::of(&shop, "ann", "acme").await?.directory().await?;

    for case in ["assigned", "verified", "admitted", "blocked"] {
        let address = format!("{case}@acme.test");
        let user = json!({
            "username": case, "enabled": true, "email": format!("{case}@elsewhere.test"), "firstName": "A", "lastName": "B",
            "credentials": [{ "type": "password", "value": SECRET }],
        });
        let id = realm.create("/users", user).await?;
        let path = format!("/users/{id}");
        if case != "assigned" {
            assert_eq!(edit_own(&shop, case, case, &address).await?, 204);
        }
        match case {
            "assigned" => put(&realm, &path, json!({ "email": address })).await?,
            "verified" => put(&realm, &path, json!({ "emailVerified": true })).await?,
            "blocked" => put(&realm, &path, json!({ "enabled": false })).await?,
            _ => drop(admin(&realm, Method::POST, "/organizations/acme/members", json!(id)).await?),
        }

        assert_eq!(directory.create(&address, &address).await?.status, 409, "{case}");
        assert_eq!(names(&shop, &id).await?, json!([case, address]));
    }
    Ok(())
}

#[crate::ci_test]
async fn user_who_is_signed_in_links_the_provider_and_keeps_the_address_that_they_typed() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    assert_eq!(edit_own(&shop, "sam", "sam", "sam@acme.test").await?, 204);
    provider.sign_in_as(asserted("sam@acme.test"));
    let mut agent = browser(&shop, &provider);
    assert!(has_code(&log_in(&mut agent, &shop.authorize(&[])?, "sam").await?));

    let page = agent.open(&shop.authorize(&[("kc_idp_hint", "org-acme"), ("prompt", "login")])?).await?;
    let mut form = page.form()?;
    form.fields = vec![("submitAction".to_owned(), "linkAccount".to_owned())];
    let page = agent.send(&form).await?;
    let back = submit(&mut agent, &page, &[("username", "sam"), ("password", SECRET)]).await?;

    let claims = access_claims(&shop, &back).await?;
    assert_eq!(
        json!([claims["sub"], claims["email"], claims["email_verified"]]),
        json!(["sam", "sam@acme.test", true])
    );
    Ok(())
}

#[crate::ci_test]
async fn username_in_an_organizations_domain_must_be_the_users_proved_address() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "registrationAllowed": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert_eq!(edit_own(&shop, "sam", "New@Acme.test", "sam@elsewhere.test").await?, 400);
    assert_eq!(edit_own(&shop, "sam", "new@acme.test", "new@acme.test").await?, 400);
    assert_eq!(edit_own(&shop, "sam", "new@eu.zeta.example", "sam@elsewhere.test").await?, 400);
    assert_eq!(edit_own(&shop, "uma", "uma@acme.test", "uma@acme.test").await?, 204);

    let zed = Customer::of(&shop, "zed", "zeta").await?;
    zed.must(Method::POST, "/invitations", json!({ "email": "rival@zeta.test" })).await?;
    let self_registration = shop.authorize(&[("prompt", "create")])?;
    for (url, username, is_refused) in [
        (&self_registration, "new@acme.test", true),
        (&self_registration, "rival@zeta.test", true),
        (&site.last_link()?, "new@acme.test", true),
        (&site.last_link()?, "rival@zeta.test", false),
    ] {
        let mut agent = Agent::new(&site.keyraft);
        let form = agent.open(url).await?;
        let values = [
            ("username", username),
            ("email", "rival@zeta.test"),
            ("firstName", "A"),
            ("lastName", "B"),
            ("password", SECRET),
        ];
        let answer = submit(&mut agent, &form, &values).await?;
        if is_refused {
            assert_page(&answer, 200, "Username already exists.");
        }
    }
    assert_eq!(zed.list("/members", "username").await?, ["rival@zeta.test", "sam", "zed"]);
    Ok(())
}

#[crate::ci_test]
async fn username_that_was_chosen_before_the_domain_was_proved_yields() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let directory = Customer::of(&shop, "ann", "acme").await?.directory().await?;
    assert_eq!(edit_own(&shop, "zed", "new@later.test", "zed@zeta.test").await?, 204);
    let domains = json!([{ "name": "acme.test" }, { "name": "later.test" }]);
    put(&realm, "/organizations/acme", json!({ "name": "Acme", "domains": domains })).await?;

    assert_eq!(directory.create("new@later.test", "new@later.test").await?.status, 201);

    assert_eq!(names(&shop, "zed").await?, json!(["user-zed", "zed@zeta.test"]));
    Ok(())
}

#[crate::ci_test]
async fn user_who_typed_their_own_address_still_signs_in_with_it_after_the_domain_gets_a_provider()
-> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    assert_eq!(edit_own(&shop, "zed", "zed", "zed@acme.test").await?, 204);
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;

    for hint in [&[][..], &[("login_hint", "zed@acme.test")]] {
        let mut agent = browser(&shop, &provider);
        let page = agent.open(&shop.authorize(hint)?).await?;
        let choice = submit(&mut agent, &page, &[("username", "zed@acme.test")]).await?;
        let page = agent.open(&choice.link("login-actions/authenticate")?).await?;
        let back = submit(&mut agent, &page, &[("password", SECRET)]).await?;

        assert_eq!(access_claims(&shop, &back).await?["sub"], "zed");
    }
    assert_eq!(names(&shop, "zed").await?, json!(["zed", "zed@acme.test"]));
    Ok(())
}

#[crate::ci_test]
async fn staff_who_change_their_address_are_still_removed_by_id() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let directory = ann.directory().await?;
    assert_eq!(edit_own(&shop, "uma", "uma", "uma@private.test").await?, 204);
    assert_eq!(edit_own(&shop, "sam", "sam", "other@acme.test").await?, 204);
    assert_eq!(directory.patch("Users/uma", "replace", "name.givenName", json!("Other")).await?.status, 404);

    let removed = directory.patch("Users/uma", "replace", "active", json!(false)).await?;
    assert_eq!(directory.call(Method::DELETE, "Users/sam", &Value::Null).await?.status, 204);

    assert_eq!((removed.status, &removed.body["active"]), (200, &json!(false)));
    assert!(!removed.body.to_string().contains("private.test"), "{}", removed.body);
    assert_eq!(ann.list("/members", "username").await?, ["ann", "boss"]);
    assert_eq!(directory.call(Method::DELETE, "Users/zed", &Value::Null).await?.status, 404);
    Ok(())
}

#[crate::ci_test]
async fn username_that_a_providers_mapper_changes_at_a_later_login_yields() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let directory = Customer::of(&broker.shop, "ann", "acme").await?.directory().await?;
    let mapper = json!({
        "name": "username", "identityProviderAlias": ALIAS, "identityProviderMapper": "oidc-username-idp-mapper",
        "config": { "template": "${CLAIM.preferred_username}", "syncMode": "FORCE" },
    });
    let path = format!("/identity-provider/instances/{ALIAS}/mappers");
    realm.create(&path, mapper).await?;

    for name in ["mallory", "new@acme.test"] {
        let claims =
            provider::overridden(provider::person("mallory"), &json!({ "preferred_username": name }));
        broker.provider.sign_in_as(claims);
        let back = broker.sign_in(&mut broker.agent(), &[]).await?;
        assert_eq!(broker.id_claims(&back).await?["preferred_username"], name);
    }

    assert_eq!(directory.create("new@acme.test", "new@acme.test").await?.status, 201);
    Ok(())
}
