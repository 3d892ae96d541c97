//! The fixture of the login test: one public URL, and the node that currently serves it.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{Agent, Answer, LoadBalancer, Nodes, Person, Realm, Wait, not_yet, ready_if};

use crate::shop::{Reply, Shop};

/// The time within which a node must stop answering 503.
const LONG: Duration = Duration::from_secs(20);

/// The moment at which the node is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cut {
    /// After its response.
    Answered,
    /// This long after the request.
    Asked(Duration),
}

/// The nodes, load balancer, realm and client of the login.
pub(super) struct Stage<'a> {
    pub(super) nodes: &'a mut Nodes,
    pub(super) front: &'a LoadBalancer,
    pub(super) realm: &'a Realm<'a>,
    pub(super) shop: &'a Shop,
    pub(super) alice: &'a Person,
}

/// Whether a request's outcome is known.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It was answered.
    Known,
    /// It was in flight on a node that was killed.
    Unknown,
}

impl Stage<'_> {
    /// Routes requests to the leader.
    pub(super) async fn begin(&self) -> Result<usize> {
        let leader = self.nodes.leader().await?;
        self.lead(leader).await?;
        Ok(leader)
    }

    /// Routes the public URL to a node, and waits until old connections are gone.
    async fn lead(&self, node: usize) -> Result<()> {
        self.nodes.lead(self.front, node)?;
        let keyraft = self.realm.keyraft();
        let page = format!("{}/realms/{}/.well-known/openid-configuration", keyraft.url(), self.realm.name());
        Wait::within(LONG)
            .until(async || {
                let status = keyraft.http().get(&page).send().await.map_err(not_yet)?.status();
                ready_if!(status.is_success(), "{status}")
            })
            .await
            .with_context(|| format!("node {node} does not answer"))
    }

    /// Kills a node and has another answer, once there is a leader again.
    async fn lose(&mut self, node: usize) -> Result<[usize; 2]> {
        self.nodes.kill(node)?;
        let others = [(node + 1) % 3, (node + 2) % 3];
        crate::signed_in(self.nodes, others[0]).await?;
        self.lead(others[0]).await?;
        Ok(others)
    }

    /// Carries `asking` out and kills the node, before its answer or after it.
    pub(super) async fn ask<T>(
        &mut self,
        node: usize,
        cut: Cut,
        asking: impl Future<Output = Result<T>>,
    ) -> Result<(Option<T>, [usize; 2])> {
        let Cut::Asked(since) = cut else {
            let answer = asking.await?;
            return Ok((Some(answer), self.lose(node).await?));
        };
        let killing = async {
            tokio::time::sleep(since).await;
            self.lose(node).await
        };
        let (answer, others) = tokio::join!(asking, killing);
        // An answer that was under way may have arrived all the same.
        Ok((answer.ok(), others?))
    }

    pub(super) async fn mend(&mut self, node: usize) -> Result<()> {
        self.nodes.start_again(node)?;
        self.nodes.ready(node).await
    }

    /// Counts the user's sessions at a live node.
    pub(super) async fn sessions(&self) -> Result<usize> {
        let path = self.realm.path(&format!("/users/{}/sessions", self.alice.id));
        let read = async || self.realm.keyraft().read(&path).await.map_err(not_yet);
        let sessions = Wait::within(LONG).until(read).await?;
        Ok(sessions.as_array().map_or(0, Vec::len))
    }

    pub(super) fn request(&self) -> Result<String> {
        Ok(self.shop.request(self.realm.keyraft().url())?.to_string())
    }

    /// Redeems a code, retrying on 503. After a retry the code may be consumed without tokens.
    pub(super) async fn redeem(&self, places: [usize; 2], code: &str, fate: Fate) -> Result<Option<Reply>> {
        let mut may_be_used = fate == Fate::Unknown;
        Wait::within(LONG)
            .until(async || match self.shop.redeem(places[0], code).await {
                Ok(reply) if reply.status == 200 => Ok(Some(reply)),
                Ok(reply) if reply.status == 400 && may_be_used => Ok(None),
                Ok(reply) if reply.status != 503 => bail!("a code that nobody has used: {reply:?}"),
                other => {
                    may_be_used = true;
                    Err(not_yet(format!("the code cannot be redeemed: {other:?}")))
                }
            })
            .await
    }

    /// Uses a refresh token at both nodes.
    pub(super) async fn refresh(&self, places: [usize; 2], tokens: &Reply) -> Result<()> {
        for place in places {
            let refreshed = Wait::within(LONG).until(async || {
                let reply = self.shop.refresh(place, tokens.text("refresh_token")?).await.map_err(not_yet)?;
                ready_if!(reply.status != 503, "{reply:?}")?;
                ensure!(reply.status == 200, "{reply:?}");
                Ok(())
            });
            refreshed.await.with_context(|| format!("the session cannot be used at node {place}"))?;
        }
        Ok(())
    }

    /// Checks that single sign-on gives tokens without a prompt, and that the session works everywhere.
    pub(super) async fn is_in(&self, browser: &mut Agent, places: [usize; 2]) -> Result<()> {
        let code = code(&opened(browser, &self.request()?).await?).context("she is asked again")?;
        let tokens = self.redeem(places, &code, Fate::Known).await?.context("a fresh code is good")?;
        self.refresh(places, &tokens).await
    }
}

/// Opens a URL, retrying on 503.
pub(super) async fn opened(browser: &mut Agent, url: &str) -> Result<Answer> {
    Wait::within(LONG)
        .until(async || match browser.open(url).await {
            Ok(answer) if answer.status != 503 => Ok(answer),
            other => Err(not_yet(format!("{url}: {other:?}"))),
        })
        .await
}

/// The code with which a browser is sent back, if it is.
pub(super) fn code(answer: &Answer) -> Option<String> {
    let of = |name: &str| {
        answer.url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
    };
    of("code").filter(|_| answer.status == 0)
}
