//! Organizations with their members, invitations, identity providers and groups.

use anyhow::Result;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};

use super::{
    Console, MARKUP, administrator,
    groups::{listed, use_every_form},
};
use crate::keyraft;

/// A realm in which `acme` manages `mia` and `max`.
fn settings() -> Value {
    let members = ["mia", "max"].map(|name| json!({"username": name, "membershipType": "MANAGED"}));
    json!({
        "organizationsEnabled": true,
        "users": [{"id": "mia", "username": "mia"}, {"id": "max", "username": "max"}],
        "groups": [{"id": "staff", "name": "staff"}],
        "identityProviders": [{"alias": "corporate", "providerId": "oidc", "displayName": MARKUP}],
        "organizations": [{"id": "acme", "name": "acme", "members": members}, {"id": "other", "name": "other"}],
    })
}

#[crate::ci_test]
async fn organization_is_created_and_edited_once_the_realm_allows_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-organization", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person("alice").await?;
    let of_user = format!("users/{}/organizations", alice.id);
    for path in ["organizations", "organizations/new", "organizations/any/groups", &of_user] {
        let refusal = console.get(path).await?;
        assert_eq!(refusal.status(), 404, "{path}");
        assert!(refusal.href("realm settings")?.ends_with("/settings"));
    }
    realm.change(json!({"organizationsEnabled": true})).await?;
    assert!(console.open("organizations").await?.has(".empty"));

    let wrong = console.try_submit("organizations/new", &[("name", "x"), ("alias", "a b")]).await?;
    assert!(wrong.has("[name=alias][aria-invalid]"), "{}", wrong.text());
    let fields =
        [("name", MARKUP), ("alias", "acme"), ("domains", "a.example\r\nB.example"), ("attributes", "k = v")];
    let id = console.submit("organizations/new", &fields).await?.last_segment();
    let page = format!("organizations/{id}");
    let api = realm.path(&format!("/organizations/{id}"));
    console.submit(&page, &[("verified", "b.example"), ("redirectUrl", "https://a.example/")]).await?;
    console.submit(&page, &[("domains", "b.example\r\nc.example"), ("description", "Buys")]).await?;
    assert!(console.try_submit(&page, &[("domains", "a b")]).await?.has("[name=domains][aria-invalid]"));
    let expected = json!({
        "id": id, "name": MARKUP, "alias": "acme", "enabled": true, "description": "Buys",
        "redirectUrl": "https://a.example/", "attributes": {"k": ["v"]},
        "domains": [{"name": "b.example", "verified": true}, {"name": "c.example", "verified": false}],
    });
    assert_eq!(keyraft.read(&api).await?, expected);
    assert_eq!(console.open("organizations?q=c.exa").await?.texts("tbody th"), [MARKUP]);
    assert!(!console.open("organizations?q=nothing").await?.has("tbody"));
    console.open(&format!("{page}/history")).await?;

    assert!(console.open(&of_user).await?.has(".empty"));
    let tab = console.submit(&format!("{of_user}/add"), &[("organizations", &id)]).await?;
    assert_eq!(listed(&realm, &format!("/{page}/members"), "username").await?, ["alice"]);
    assert!(console.follow(&tab, "Unmanaged").await?.text().contains("alice is an unmanaged member"));
    use_every_form(&realm, &mut console, &format!("{page}/groups"), &alice.id).await?;

    console.submit(&page, &[("enabled", "")]).await?;
    assert_eq!(keyraft.read(&api).await?["enabled"], false);
    Ok(())
}

#[crate::ci_test]
async fn members_and_identity_providers_leave_as_the_confirmation_says() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-members", settings()).await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person("alice").await?;

    console.submit("organizations/acme/members/add?q=al", &[("users", &alice.id)]).await?;
    assert_eq!(
        console.open("organizations/acme/members?type=managed").await?.texts("tbody th a"),
        ["max", "mia"]
    );
    let question = console.open(&format!("organizations/acme/members/remove?id=mia&id={}", alice.id)).await?;
    assert_eq!(question.texts("#submit.grave"), ["Remove 2 members and delete 1 account"]);
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(listed(&realm, "/organizations/acme/members", "username").await?, ["max"]);
    assert_eq!(listed(&realm, "/users", "username").await?, ["alice", "max", "root"]);

    let providers = "/organizations/acme/identity-providers";
    let link = [("alias", "corporate")];
    let list = console.submit("organizations/acme/identity-providers/link", &link).await?;
    assert_eq!(listed(&realm, providers, "alias").await?, ["corporate"]);
    assert!(!console.open("organizations/acme/identity-providers/link").await?.has("[name=alias]"));
    assert!(console.open("organizations/other/identity-providers/link").await?.has("[name=alias]"));
    assert_eq!(console.get("organizations/other/identity-providers/corporate/unlink").await?.status(), 404);
    let question = console.follow(&list, "Unlink… corporate").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&realm.path(providers)).await?, json!([]));

    let group = realm.create("/organizations/other/groups", json!({"name": "north"})).await?;
    console.open(&format!("organizations/other/groups/{group}")).await?;
    for path in [
        format!("groups/{group}"),
        format!("organizations/acme/groups/{group}"),
        "organizations/acme/groups/staff".into(),
    ] {
        assert_eq!(console.get(&path).await?.status(), 404, "{path}");
    }

    let person = administrator(&realm, "sales", &["manage-organizations", "query-users"]).await?;
    let mut lesser = Console::as_user(&realm, &person).await?;
    for path in ["members", "delete", "invitations/existing-user"] {
        let text = lesser
            .open(&format!("organizations/acme/{path}"))
            .await?
            .texts("main :is(td, th, li, label)")
            .concat();
        assert!(!text.contains("max") && !text.contains("alice") && !text.contains("1 account"), "{text}");
    }
    for path in ["members/add", "members/max", "members/remove?id=max", "identity-providers"] {
        assert_eq!(lesser.get(&format!("organizations/acme/{path}")).await?.status(), 403, "{path}");
    }
    let person = administrator(&realm, "query", &["query-organizations", "view-users"]).await?;
    let mut lesser = Console::as_user(&realm, &person).await?;
    for path in ["organizations", "users/max/organizations"] {
        assert!(!lesser.open(path).await?.text().contains("acme"), "{path}");
    }

    let question = console.open("organizations/acme/delete").await?;
    assert_eq!(question.texts(".rules li")[0], "1 account of a managed member is deleted.");
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(listed(&realm, "/organizations", "name").await?, ["other"]);
    assert_eq!(keyraft.read(&realm.path("/users?username=max")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn invitations_are_sent_resent_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("console-invitations", settings()).await?;
    let mut console = Console::of(&realm).await?;
    let alice = realm.person("alice").await?;
    let new = "organizations/acme/invitations/new";
    let api = "/organizations/acme/invitations";
    let fields = [("email", "nina@example.com"), ("firstName", MARKUP), ("lastName", "New")];
    assert!(console.try_submit(new, &fields).await?.text().contains("The email was not sent."));
    assert!(console.open("organizations/acme/invitations").await?.has(".empty"));
    realm.change(json!({"smtpServer": mailbox.settings()})).await?;

    let list = console.submit(new, &fields).await?;
    assert_eq!(mailbox.get(0).await?.to, ["nina@example.com"]);
    assert_eq!(listed(&realm, api, "firstName").await?, [MARKUP]);
    assert!(console.try_submit(new, &fields).await?.has("[name=email][aria-invalid]"));
    let first = listed(&realm, api, "id").await?;
    assert_eq!(
        console.get(&format!("organizations/other/invitations/{}/delete", first[0])).await?.status(),
        404
    );
    let question = console.follow(&list, "Resend… nina@example.com").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(mailbox.get(1).await?.to, ["nina@example.com"]);
    assert_ne!(listed(&realm, api, "id").await?, first);

    let list =
        console.submit("organizations/acme/invitations/existing-user?q=alice", &[("id", &alice.id)]).await?;
    assert_eq!(mailbox.get(2).await?.to, ["alice@example.com"]);
    assert!(!console.open("organizations/acme/invitations?status=expired").await?.has("tbody"));
    let question = console.follow(&list, "Delete… nina@example.com").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(listed(&realm, api, "email").await?, ["alice@example.com"]);
    Ok(())
}

#[crate::ci_test]
async fn rules_of_a_link_and_the_type_of_a_member_are_changed() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut settings = settings();
    settings["organizations"][0]["domains"] = json!([{"name": "acme.test"}]);
    settings["organizations"][0]["identityProviders"] = json!([{"alias": "corporate"}]);
    let realm = keyraft.realm("console-rules", settings).await?;
    let mut console = Console::of(&realm).await?;

    let rules = [("membership", "off"), ("domains", "acme.test"), ("redirects", "acme.test")];
    console.submit("organizations/acme/identity-providers/corporate/rules", &rules).await?;
    console.submit("organizations/acme/members/mia/type", &[("type", "UNMANAGED")]).await?;

    let read = async |path: &str| keyraft.read(&realm.path(&format!("/organizations/acme{path}"))).await;
    assert_eq!(read("/identity-providers/corporate").await?["organizationLinks"][0]["autoMembership"], false);
    assert_eq!(read("").await?["domains"][0]["autoRedirect"], true);
    assert_eq!(read("/members/mia").await?["membershipType"], "UNMANAGED");
    Ok(())
}
