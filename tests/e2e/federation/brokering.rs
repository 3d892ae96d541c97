//! Identity brokering against a scripted provider, and the helpers of a brokered login.

mod answers;
mod first_login;
mod linked_accounts;
mod linking;
mod logout;
mod mappers;
mod organization_links;
pub(crate) mod organizations;
mod post_login;
mod sign_in;
mod stored_tokens;
mod stored_tokens_v2;

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Person, Realm, eventually, not_yet, provider::Provider};
use serde_json::{Value, json};

use crate::{
    login::flow_engine::has_code,
    support::shop::{Reply, Shop, claims, parameter},
};

/// The alias of the identity provider of a [`Broker`].
pub(crate) const ALIAS: &str = "upstream";

/// A realm's client `shop` and its identity provider [`ALIAS`].
pub(crate) struct Broker<'a> {
    pub(crate) realm: &'a Realm<'a>,
    pub(crate) shop: Shop<'a>,
    pub(crate) provider: Provider,
}

impl<'a> Broker<'a> {
    /// Starts a provider and adds it to the realm. `more` is as in [`Provider::representation`].
    pub(crate) async fn open(realm: &'a Realm<'a>, more: Value) -> Result<Self> {
        let broker =
            Self { realm, shop: Shop::open(realm, "shop").await?, provider: Provider::start().await? };
        broker.add(ALIAS, more).await?;
        Ok(broker)
    }

    /// Adds the same provider under another alias.
    pub(crate) async fn add(&self, alias: &str, more: Value) -> Result<()> {
        let representation = self.provider.representation(alias, &more);
        self.realm.create("/identity-provider/instances", representation).await.map(drop)
    }

    /// Replaces the settings of [`ALIAS`] with the usual ones and `more`.
    pub(crate) async fn configure(&self, more: Value) -> Result<()> {
        let path = self.realm.path(&format!("/identity-provider/instances/{ALIAS}"));
        let mut representation = self.provider.representation(ALIAS, &more);
        representation["internalId"] = self.realm.keyraft().read(&path).await?["internalId"].take();
        self.realm.keyraft().admin(Method::PUT, &path, Some(representation)).await.map(drop)
    }

    /// Links a user to the account of `keyraft_harness::provider::person` with the same name.
    pub(crate) async fn link(&self, person: &Person) -> Result<()> {
        let path = self.realm.path(&format!("/users/{}/federated-identity/{ALIAS}", person.id));
        let link = json!({
            "identityProvider": ALIAS, "userId": format!("{}-upstream", person.name), "userName": person.name,
        });
        self.realm.keyraft().admin(Method::POST, &path, Some(link)).await.map(drop)
    }

    /// Creates a linked user, whom the provider signs in from now on.
    pub(crate) async fn linked_person(&self, name: &str) -> Result<Person> {
        let person = self.realm.person(name).await?;
        self.link(&person).await?;
        self.provider.sign_in_as(keyraft_harness::provider::person(name));
        Ok(person)
    }

    /// A new browser that follows redirects to the provider and back.
    pub(crate) fn agent(&self) -> Agent {
        Agent::new(self.realm.keyraft()).following_to(self.realm.keyraft(), self.provider.issuer())
    }

    /// Starts a login with `kc_idp_hint` and further parameters. Returns the first page, or the redirect to the client.
    pub(crate) async fn sign_in(&self, agent: &mut Agent, more: &[(&str, &str)]) -> Result<Answer> {
        let parameters = [&[("kc_idp_hint", ALIAS)], more].concat();
        agent.open(&self.shop.authorize(&parameters)?).await
    }

    /// Redeems the code of a finished login.
    pub(crate) async fn tokens(&self, back: &Answer) -> Result<Reply> {
        ensure!(has_code(back), "no code: {} {} {}", back.status, back.url, back.body);
        self.shop.redeem(&parameter(&back.url, "code")?).await
    }

    /// The claims of the ID token of a finished login.
    pub(crate) async fn id_claims(&self, back: &Answer) -> Result<Value> {
        claims(self.tokens(back).await?.text("id_token")?)
    }

    /// Waits for a stored event of this type, and returns the newest. The realm needs `eventsEnabled`.
    pub(crate) async fn event(&self, kind: &str) -> Result<Value> {
        self.event_where(kind, |_| true).await
    }

    /// Like [`Broker::event`], for an event that satisfies a condition.
    pub(crate) async fn event_where(&self, kind: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<Value> {
        event_where(self.realm, kind, is_wanted).await
    }
}

/// Waits for a stored event of this type that satisfies a condition, and returns the newest.
pub(crate) async fn event_where(
    realm: &Realm<'_>,
    kind: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<Value> {
    let path = realm.path(&format!("/events?type={kind}"));
    // Events are written after the response.
    eventually(async || {
        let events = realm.keyraft().read(&path).await?;
        let event = events.as_array().into_iter().flatten().find(|event| is_wanted(event));
        event.cloned().ok_or_else(|| not_yet(format!("no such {kind} event among {events}")))
    })
    .await
}
