//! The fixture of the login test: one public URL, and the node that currently serves it.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{Agent, Answer, LoadBalancer, Nodes, Person, Realm};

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
        let (began, keyraft) = (Instant::now(), self.realm.keyraft());
        let page = format!("{}/realms/{}/.well-known/openid-configuration", keyraft.url(), self.realm.name());
        while !keyraft.http().get(&page).send().await.is_ok_and(|answer| answer.status().is_success()) {
            ensure!(began.elapsed() < LONG, "node {node} does not answer");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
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
        let began = Instant::now();
        loop {
            match self.realm.keyraft().read(&path).await {
                Ok(sessions) => return Ok(sessions.as_array().map_or(0, Vec::len)),
                Err(_) if began.elapsed() < LONG => tokio::time::sleep(Duration::from_millis(50)).await,
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn request(&self) -> Result<String> {
        Ok(self.shop.request(self.realm.keyraft().url())?.to_string())
    }

    /// Redeems a code, retrying on 503. After a retry the code may be consumed without tokens.
    pub(super) async fn redeem(&self, places: [usize; 2], code: &str, fate: Fate) -> Result<Option<Reply>> {
        let (began, mut fate) = (Instant::now(), fate);
        loop {
            match self.shop.redeem(places[0], code).await {
                Ok(reply) if reply.status == 200 => return Ok(Some(reply)),
                Ok(reply) if reply.status == 400 && fate == Fate::Unknown => return Ok(None),
                Ok(reply) if reply.status != 503 => bail!("a code that nobody has used: {reply:?}"),
                Ok(_) | Err(_) if began.elapsed() < LONG => fate = Fate::Unknown,
                other => bail!("the code cannot be redeemed: {other:?}"),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Uses a refresh token at both nodes.
    pub(super) async fn refresh(&self, places: [usize; 2], tokens: &Reply) -> Result<()> {
        for place in places {
            let began = Instant::now();
            loop {
                match self.shop.refresh(place, tokens.text("refresh_token")?).await {
                    Ok(reply) if reply.status == 200 => break,
                    Ok(reply) if reply.status != 503 => {
                        bail!("a session that stands, node {place}: {reply:?}")
                    }
                    Ok(_) | Err(_) if began.elapsed() < LONG => {}
                    other => bail!("the session cannot be used at node {place}: {other:?}"),
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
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
    let began = Instant::now();
    loop {
        match browser.open(url).await {
            Ok(answer) if answer.status != 503 => return Ok(answer),
            Ok(_) | Err(_) if began.elapsed() < LONG => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            other => bail!("{url}: {other:?}"),
        }
    }
}

/// The code with which a browser is sent back, if it is.
pub(super) fn code(answer: &Answer) -> Option<String> {
    let of = |name: &str| {
        answer.url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
    };
    of("code").filter(|_| answer.status == 0)
}
