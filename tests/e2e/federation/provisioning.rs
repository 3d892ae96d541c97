//! A realm provisions another realm of the same server, through a relay that injects faults.

mod presets;
mod settings;
mod throttled;
mod vendor;
mod withheld;

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use http::{Method, StatusCode};
use keyraft_harness::{
    Keyraft, Realm, eventually,
    provisioning::{Application, CLIENT_SECRET, Mode},
    ready_if,
};
use serde_json::{Value, json};

use crate::{console::Console, keyraft};

const TARGET: &str = "/clients/app/provisioning";
/// The application's contents after the first reconciliation.
const ALL: &str = "ann bob staff=ann,bob";

/// A realm whose client `app` admits `ann` and `bob` through the role of their group, and not `eve`.
struct Sending<'a> {
    realm: Realm<'a>,
    receiving: Realm<'a>,
    app: Application,
}

impl<'a> Sending<'a> {
    async fn new(keyraft: &'a Keyraft) -> Result<Self> {
        let user = |name: &str, group: &str| json!({"id": name, "username": name, "enabled": true, "lastName": "Lee", "groups": [group]});
        let contents = json!({
            "editUsernameAllowed": true, "adminEventsEnabled": true, "adminEventsDetailsEnabled": true,
            "clients": [{"id": "app", "clientId": "my.app", "serviceAccountsEnabled": true, "attributes": {"keyraft.access.realm-roles": "user"}}],
            "roles": {"realm": [{"id": "user", "name": "user"}]},
            "groups": [{"id": "staff", "name": "staff", "realmRoles": ["user"]}, {"id": "guests", "name": "guests"}],
            "users": [user("ann", "/staff"), user("bob", "/staff"), user("eve", "/guests")],
        });
        let (app, receiving) = Application::in_new_realm(keyraft).await?;
        Ok(Self { realm: keyraft.realm("sending", contents).await?, receiving, app })
    }

    async fn provisioned(keyraft: &'a Keyraft) -> Result<Self> {
        let it = Self::new(keyraft).await?;
        it.put(TARGET, it.app.settings()).await?;
        it.settles_at(ALL).await?;
        it.app.take_requests();
        Ok(it)
    }

    async fn send(&self, method: Method, path: &str, body: Value) -> Result<()> {
        self.realm.keyraft().admin(method, &self.realm.path(path), Some(body)).await.map(drop)
    }

    async fn put(&self, path: &str, body: Value) -> Result<()> {
        self.send(Method::PUT, path, body).await
    }

    async fn delete(&self, path: &str) -> Result<()> {
        self.send(Method::DELETE, path, json!({})).await
    }

    async fn reconcile(&self, input: Value) -> Result<()> {
        self.send(Method::POST, &format!("{TARGET}/reconciliation"), input).await
    }

    async fn read(&self, below: &str) -> Result<Value> {
        self.realm.keyraft().read(&self.realm.path(&format!("{TARGET}{below}"))).await
    }

    async fn until(&self, below: &str, is_so: impl Fn(&Value) -> bool) -> Result<()> {
        let result = eventually(async || {
            let found = self.read(below).await?;
            ready_if!(is_so(&found), "{below}: {found}")
        })
        .await;
        if let Err(error) = result {
            bail!("{error:#}\n{}", self.read("/messages").await?);
        }
        Ok(())
    }

    /// Waits until a user's latest attempt mentions `text`.
    async fn logs(&self, user: &str, text: &str) -> Result<()> {
        self.until("/reconciliation", |state| state["running"] == false).await?;
        let last = |message: &Value| Some(message["attempts"].as_array()?.last()?.to_string());
        self.until(&format!("/messages/user.{user}"), |message| {
            last(message).is_some_and(|it| it.contains(text))
        })
        .await
    }

    async fn settles_at(&self, contents: &str) -> Result<()> {
        self.until("/reconciliation", |state| state["running"] == false).await?;
        self.until("/messages/count", |counts| counts["pending"] == 0).await?;
        assert_eq!(self.app.contents().await?, contents);
        Ok(())
    }

    /// The first of the receiving realm's users or groups.
    async fn first_received(&self, list: &str) -> Result<Value> {
        Ok(self.realm.keyraft().read(&self.receiving.path(list)).await?[0].take())
    }
}

fn user_role() -> Value {
    json!([{"id": "user", "name": "user"}])
}

#[crate::ci_test]
async fn provisioning_follows_joiners_movers_and_leavers() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    let grant = json!({"tokenUrl": it.receiving.endpoint("token"), "tokenClientId": "directory", "secret": CLIENT_SECRET});
    it.put(TARGET, grant).await?;
    it.put("/users/ann", json!({"requiredActions": ["UPDATE_PASSWORD"]})).await?;
    it.settles_at(ALL).await?;
    assert!(it.app.take_requests().is_empty(), "nothing that is sent has changed");
    let log =
        crate::console::Console::of(&it.realm).await?.open(&format!("{}/messages", &TARGET[1..])).await?;
    assert!(log.text().contains("Nothing to send"), "{}", log.text());
    assert_eq!(it.first_received("/users").await?["lastName"], "Lee");

    it.put("/users/ann", json!({"username": "anna", "firstName": "Anna", "lastName": ""})).await?;
    it.put("/users/bob", json!({"enabled": false})).await?;
    it.send(Method::POST, "/users/eve/role-mappings/realm", user_role()).await?;
    let users = json!([{"username": "joe", "enabled": true, "groups": ["/staff"]}]);
    it.send(Method::POST, "/partialImport", json!({"users": users})).await?;
    it.settles_at("anna (bob) eve joe staff=anna,joe").await?;
    let anna = it.first_received("/users").await?;
    assert_eq!((&anna["firstName"], anna["lastName"].as_str().unwrap_or_default()), (&json!("Anna"), ""));

    it.delete("/users/ann/groups/staff").await?;
    it.put("/users/bob", json!({"enabled": true})).await?;
    it.delete("/users/eve").await?;
    it.put("/groups/staff", json!({"name": "the \"crew\""})).await?;
    it.settles_at("(anna) bob (eve) joe the \"crew\"=bob,joe").await
}

#[crate::ci_test]
async fn provisioning_holds_a_mass_removal_until_it_is_confirmed() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    let holds = async |count: u32| {
        it.until("/reconciliation", |state| state["running"] == false && state["heldRemovals"] == count).await
    };
    let rule = |role: &str| json!({"attributes": {"keyraft.access.realm-roles": role}});
    it.put(TARGET, json!({"removalLimit": 1})).await?;

    it.put("/clients/app", rule("mistyped")).await?;
    holds(3).await?;
    it.put("/clients/app", rule("user")).await?;
    holds(0).await?;
    it.send(Method::DELETE, "/groups/staff/role-mappings/realm", user_role()).await?;
    it.put("/users/ann", json!({"firstName": "Ann"})).await?;
    holds(3).await?;
    it.reconcile(json!({"confirmedRemovals": 2})).await?;
    holds(3).await?;
    assert!(it.app.take_requests().is_empty());
    assert_eq!(it.read("/preview").await?["users"]["remove"], json!({"count": 2, "names": ["ann", "bob"]}));

    it.put("/users/bob", json!({"enabled": false})).await?;
    it.app.until("ann (bob) staff=ann").await?;

    it.delete("/users/ann/groups/staff").await?;
    it.app.until("ann (bob) staff=").await?;

    let mut console = Console::of(&it.realm).await?;
    assert!(console.open("home").await?.text().contains("Removals from my.app wait"));
    assert!(console.open(&TARGET[1..]).await?.text().contains("3 removals wait"));
    console.submit("clients/app/provisioning/reconciliation", &[]).await?;
    it.settles_at("(ann) (bob)").await
}

#[tokio::test]
async fn provisioning_adopts_an_account_only_if_allowed_and_never_that_of_another_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::new(&keyraft).await?;
    let own = it.receiving.create("/users", json!({"username": "ann"})).await?;

    it.put(TARGET, it.app.settings()).await?;
    it.logs("ann", "adoption is off").await?;
    it.app.until("(ann) bob staff=bob").await?;
    it.put(TARGET, json!({"adopt": true})).await?;
    it.settles_at(ALL).await?;
    assert_eq!(it.first_received("/users").await?["id"], own);

    it.put("/users/ann", json!({"username": "former", "enabled": false})).await?;
    let successor =
        it.realm.create("/users", json!({"username": "ann", "enabled": true, "groups": ["/staff"]})).await?;
    it.logs(&successor, "another user").await?;
    it.app.until("(ann) bob staff=bob").await
}

#[crate::ci_test]
async fn provisioning_undoes_requests_whose_answers_were_lost() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;

    it.app.set(Mode::LoseAnswers);
    it.put("/users/ann", json!({"enabled": false})).await?;
    it.send(Method::POST, "/users/eve/role-mappings/realm", user_role()).await?;
    it.app.until("(ann) bob eve staff=bob").await?;
    it.app.set(Mode::Forward);
    it.put("/users/ann", json!({"enabled": true})).await?;
    it.delete("/users/eve").await?;

    it.settles_at("ann bob (eve) staff=ann,bob").await
}

#[crate::ci_test]
async fn provisioning_waits_for_retry_after_and_takes_no_proxy_error_for_a_removal() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;

    it.app.set(Mode::Refuse(StatusCode::TOO_MANY_REQUESTS));
    it.put("/users/ann", json!({"firstName": "Ann"})).await?;
    it.logs("ann", "\"status\":429").await?;
    it.app.set(Mode::Refuse(StatusCode::NOT_FOUND));
    it.delete("/users/bob").await?;
    it.logs("bob", "\"status\":404").await?;
    it.app.set(Mode::Forward);

    let requests = it.app.take_requests();
    assert!(requests[1].1 - requests[0].1 > Duration::from_millis(2_900), "{requests:?}");
    it.put("/users/ann", json!({"firstName": "Anna"})).await?;
    it.settles_at("ann (bob) staff=ann").await
}

#[crate::ci_test]
async fn provisioning_catches_up_after_a_pause_and_repairs_the_application_on_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    it.put(TARGET, json!({"enabled": false})).await?;
    it.delete("/users/bob").await?;
    it.put("/users/eve/groups/staff", json!({})).await?;
    it.settles_at(ALL).await?;
    it.put(TARGET, json!({"enabled": true})).await?;
    it.settles_at("ann (bob) eve staff=ann,eve").await?;

    for list in ["/users", "/groups"] {
        let first = it.first_received(list).await?;
        let path = format!("{list}/{}", first["id"].as_str().context("no id")?);
        keyraft.admin(Method::DELETE, &it.receiving.path(&path), None).await?;
    }
    it.reconcile(json!({"resend": true})).await?;
    it.app.until("ann (bob) eve staff=ann,eve").await
}

#[crate::ci_test]
async fn provisioning_resends_the_deactivation_of_a_leaver_whom_the_application_reactivated() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::provisioned(&keyraft).await?;
    it.put("/users/ann", json!({"enabled": false})).await?;
    it.settles_at("(ann) bob staff=bob").await?;
    let path = format!("/users/{}", it.first_received("/users").await?["id"].as_str().context("no id")?);
    keyraft.admin(Method::PUT, &it.receiving.path(&path), Some(json!({"enabled": true}))).await?;
    it.app.until("ann bob staff=bob").await?;

    it.reconcile(json!({"resend": true})).await?;

    it.settles_at("(ann) bob staff=bob").await?;
    assert_eq!(it.read("/preview").await?["users"]["remove"]["count"], 0);
    Ok(())
}

#[crate::ci_test]
async fn provisioning_omits_unverified_addresses_and_members_of_a_disabled_organization() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut acme = json!({"id": "acme", "name": "acme", "alias": "acme", "enabled": true, "domains": [{"name": "acme.test"}]});
    let mut contents = json!({
        "organizationsEnabled": true, "clients": [{"id": "app", "clientId": "app"}],
        "users": [{"id": "ann", "username": "ann", "enabled": true, "email": "ann@acme.test"}], "organizations": [acme],
    });
    contents["organizations"][0]["members"] = json!([{"username": "ann", "membershipType": "MANAGED"}]);
    let (app, receiving) = Application::in_new_realm(&keyraft).await?;
    let it = Sending { realm: keyraft.realm("sending", contents).await?, receiving, app };
    it.put(TARGET, it.app.settings()).await?;
    for (is_verified, expected) in [(false, Value::Null), (true, json!("ann@acme.test"))] {
        it.put("/users/ann", json!({"emailVerified": is_verified})).await?;
        it.settles_at("ann").await?;
        assert_eq!(it.first_received("/users").await?["email"], expected);
    }

    acme["enabled"] = json!(false);
    it.put("/organizations/acme", acme).await?;
    it.settles_at("(ann)").await
}
