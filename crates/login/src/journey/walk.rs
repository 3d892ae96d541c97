//! Where the realm's flow stands, and what it leaves to be done.

use keyraft_core::Error;

use super::{Journey, Next, facts};
use crate::{
    auth_session::Door,
    authenticate::prove,
    authenticator::Authenticator,
    flow::{self, Flows, Refusal, Step, levels},
};

impl Journey {
    /// Where the flow stands.
    pub(crate) async fn step(&mut self) -> Result<Result<Next, Refusal>, Error> {
        if self.tab.door == Door::Link {
            return Ok(Ok(Next::Done));
        }
        let alias = self.flow_alias();
        // Most logins never ask which credentials the person holds; they are read when one does.
        let walked = self.walk(&alias);
        if !walked.1 {
            return Ok(walked.0);
        }
        self.load_credentials().await?;
        Ok(self.walk(&alias).0)
    }

    fn walk(&self, alias: &str) -> (Result<Next, Refusal>, bool) {
        let facts = facts::PersonFacts::new(self);
        let flows = Flows::new(&self.browser.realm.flows, &self.browser.realm.configs);
        let progress = self.tab.progress();
        let mut next = flow::next(flows, alias, &progress, &facts);
        // A name that nobody has must not be turned away where others are asked for a code.
        if self.tab.door == Door::SignIn && self.user.is_none() && !matches!(next, Ok(Step::Ask(..))) {
            next = flow::next(flows, alias, &progress, &facts::PersonFacts::feigning_codes(self));
        }
        let next = next.map(|step| match step {
            Step::Ask(execution, authenticator) => Next::Ask(execution.id.to_string(), authenticator),
            Step::Done => Next::Done,
        });
        (next, facts.missed_credentials())
    }

    /// The level of authentication that this login has come to; none where its flow knows no levels.
    pub(crate) fn level(&self) -> Option<i64> {
        let facts = facts::PersonFacts::new(self);
        let flows = Flows::new(&self.browser.realm.flows, &self.browser.realm.configs);
        levels::reached(flows, &self.flow_alias(), &self.tab.progress(), &facts)
    }

    /// The levels that the session has reached after this login, and when each, as its note says it; none where
    /// this login reached none.
    pub(super) fn levels_to_note(&self) -> Option<String> {
        let flows = Flows::new(&self.browser.realm.flows, &self.browser.realm.configs);
        let new = levels::newly_reached(flows, &self.flow_alias(), &self.tab.progress());
        let mut all = self.continued().map(facts::reached_in).unwrap_or_default();
        all.extend(new.iter().map(|level| (*level, self.now.secs())));
        (!new.is_empty()).then(|| serde_json::to_string(&all).unwrap_or_default())
    }

    /// Whether the person proved something in this login, instead of being signed in already.
    pub(crate) fn is_fresh(&self) -> bool {
        // A name that was typed beside the session's cookie renews nothing.
        let needs_secret = self.tab.door == Door::SignIn && self.continued().is_some();
        self.tab.user.is_some() && self.tab.proven.values().any(|kind| !needs_secret || !kind.is_empty())
    }

    pub(crate) async fn load_credentials(&mut self) -> Result<(), Error> {
        if self.credentials.is_none()
            && let Some(user) = &self.user
        {
            let realm = &self.browser.realm.realm.id;
            self.credentials = Some(self.core().credentials(realm, &user.user.id).await?);
        }
        Ok(())
    }

    /// A first code was given while codes were set up: the flow, which would ask for one now, is told.
    pub(crate) async fn prove_codes(&mut self) -> Result<(), Error> {
        while let Ok(Next::Ask(execution, Authenticator::OtpForm)) = self.step().await? {
            // With its user: a proof that named nobody would count for any session that is put beside it.
            let user = self.user.clone();
            prove(self, &execution, user.as_ref(), "otp").await?;
        }
        Ok(())
    }

    /// What the walked flow leaves to be done, by alias. The user's credentials must have been read.
    pub(crate) fn owed(&self) -> Result<Vec<String>, Refusal> {
        if self.tab.door == Door::Link {
            return Ok(Vec::new());
        }
        let facts = facts::PersonFacts::new(self);
        let flows = Flows::new(&self.browser.realm.flows, &self.browser.realm.configs);
        let owed = flow::owed(flows, &self.flow_alias(), &self.tab.progress(), &facts);
        owed.map(|owed| owed.into_iter().map(|action| action.alias().to_owned()).collect())
    }

    /// The flow that is walked; of those that sign in, the client's own where it overrides the realm's.
    pub(super) fn flow_alias(&self) -> String {
        let realm = &self.browser.realm;
        match self.tab.door {
            Door::SignIn | Door::Link => {}
            Door::ResetCredentials => return realm.realm.reset_credentials_flow.clone(),
            Door::Registration => return realm.realm.registration_flow.clone(),
        }
        let overridden = self.browser.client.client.authentication_flow_binding_overrides.get("browser");
        let named = overridden.filter(|id| !id.is_empty()).map(|id| {
            // An override that names no flow must not fall back to another one: that might ask for less.
            realm
                .flows
                .iter()
                .find(|flow| flow.id.as_str() == id)
                .map_or(id.clone(), |flow| flow.alias.clone())
        });
        named.unwrap_or_else(|| realm.realm.browser_flow.clone())
    }
}
