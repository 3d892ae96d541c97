//! Runs sequences against the model and a server, and shrinks those on which the two disagree.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fmt,
};

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use keyraft_harness::{Keyraft, agent_access::FEATURE, ldap::OpenLdap};

use super::{
    credentials::Secret,
    model::{Model, Reason, Verdict},
    steps::{Grant, Step, variant},
    world::World,
};

/// The number of sequences that run at once. Much of their time is spent waiting for the next second or for a job.
const CONCURRENCY: usize = 4;

/// Runs named sequences, and fails with the shortest form of each kind of disagreement.
pub(super) async fn check(sequences: impl Iterator<Item = (String, Vec<Step>)>) -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", FEATURE], &[]).await?;
    let search = Search { keyraft, ldap, realms: Cell::new(0), kinds: RefCell::default() };

    let runs = stream::iter(sequences).map(|(name, steps)| Box::pin(search.explore(name, steps)));
    let reports: Vec<Vec<String>> = runs.buffer_unordered(CONCURRENCY).try_collect().await?;

    eprintln!("{} sequences ran", reports.len());
    let mut reports = reports.concat();
    reports.sort_unstable();
    ensure!(reports.is_empty(), "{} kinds of failure:\n\n{}", reports.len(), reports.join("\n"));
    Ok(())
}

/// A disagreement between the model and the server.
struct Failure {
    /// What went wrong, without the names of the parties. One failure of each kind is reported.
    kind: String,
    /// The server's refusal or error, if it gave one.
    answer: String,
    /// The steps up to the disagreement.
    steps: Vec<Step>,
    /// The few of these steps that probably suffice.
    suspects: Vec<Step>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "// {}", self.kind)?;
        if let Some(line) = self.answer.lines().next() {
            writeln!(f, "// {line:.400}")?;
        }
        writeln!(f, "&{:?},", self.steps)
    }
}

struct Search {
    keyraft: Keyraft,
    ldap: OpenLdap,
    /// The number of realms that have been created.
    realms: Cell<usize>,
    /// The kinds of failure that have been found.
    kinds: RefCell<BTreeSet<String>>,
}

impl Search {
    /// Runs a sequence, and returns a report for each new kind of failure.
    async fn explore(&self, name: String, steps: Vec<Step>) -> Result<Vec<String>> {
        let mut reports = Vec::new();
        for failure in self.run(&steps).await? {
            let is_new = self.kinds.borrow_mut().insert(failure.kind.clone());
            if is_new {
                let report = format!("// From {name}:\n{}", self.shrink(failure).await?);
                // A long run shows its finds as it goes.
                eprintln!("{report}");
                reports.push(report);
            }
        }
        Ok(reports)
    }

    /// Drops every step without which the same kind of failure occurs.
    async fn shrink(&self, mut failure: Failure) -> Result<Failure> {
        if failure.suspects.len() < failure.steps.len()
            && let Some(shorter) = self.reproduce(&failure.kind, &failure.suspects).await?
        {
            failure = shorter;
        }

        // Runs of steps go first, and single steps last. The last step stays, because it shows the failure.
        for length in [16, 4, 1] {
            let mut start = 0;
            while start + length < failure.steps.len() {
                let mut candidate = failure.steps.clone();
                candidate.drain(start..start + length);
                match self.reproduce(&failure.kind, &candidate).await? {
                    Some(shorter) => failure = shorter,
                    None => start += length,
                }
            }
        }
        Ok(failure)
    }

    async fn reproduce(&self, kind: &str, steps: &[Step]) -> Result<Option<Failure>> {
        Ok(self.run(steps).await?.into_iter().find(|failure| failure.kind == kind))
    }

    /// Runs a sequence in a new realm. Steps that have become impossible by shrinking are left out.
    async fn run(&self, steps: &[Step]) -> Result<Vec<Failure>> {
        self.realms.set(self.realms.get() + 1);
        let name = format!("life-{}", self.realms.get());
        let world = World::create(&self.keyraft, &self.ldap, &name, steps).await?;

        let mut run =
            Run { world, model: Model::new(), taken: Vec::new(), watched: Vec::new(), failures: Vec::new() };
        for &step in steps {
            if run.model.allows(step) && !Box::pin(run.take(step)).await {
                break;
            }
        }
        run.world.delete().await?;
        Ok(run.failures)
    }
}

/// A credential on which the model and the server have agreed so far.
struct Watched {
    /// Its position in [`Model::held`].
    index: usize,
    secret: Secret,
    verdict: Verdict,
    /// The position of the step that led to the verdict.
    since: usize,
}

struct Run<'a> {
    world: World<'a>,
    model: Model,
    taken: Vec<Step>,
    watched: Vec<Watched>,
    failures: Vec<Failure>,
}

impl Run<'_> {
    /// Takes a step on both sides and compares them. Returns `false` if their states may differ from now on.
    async fn take(&mut self, step: Step) -> bool {
        let is_observed = step != Step::LookAway && self.taken.last() != Some(&Step::LookAway);
        self.taken.push(step);

        let result = match step.grant() {
            Some(grant) => self.attempt(grant).await,
            None => self.world.take(step).await.map(|()| None),
        };
        let disagreement = result.unwrap_or_else(|error| {
            Some(Disagreement { kind: format!("{} fails", step.name()), answer: format!("{error:#}") })
        });
        if let Some(disagreement) = disagreement {
            let mut suspects = changes(&self.taken);
            suspects.extend(step.grant().map(get));
            self.fail(disagreement, suspects);
            return false;
        }

        self.model.take(step);
        for watched in &mut self.watched {
            let verdict = self.model.verdict(&self.model.held()[watched.index]);
            if verdict != watched.verdict {
                watched.verdict = verdict;
                watched.since = self.taken.len() - 1;
            }
        }
        if is_observed {
            self.compare(step).await;
        }
        true
    }

    async fn attempt(&mut self, grant: Grant) -> Result<Option<Disagreement>> {
        let subject = format!("A new {} ({})", grant.credential.name(), variant(grant.login));
        Ok(match (self.world.obtain(grant).await?, self.model.obstacle(grant)) {
            (Ok(secret), None) => {
                let index = self.model.held().len();
                self.watched.push(Watched {
                    index,
                    secret,
                    verdict: Verdict::Works,
                    since: self.taken.len(),
                });
                None
            }
            (Err(_), Some(_)) => None,
            (Ok(_), Some(reason)) => {
                let kind = format!("{subject} is granted although {}", explain(reason));
                Some(Disagreement { kind, answer: String::new() })
            }
            (Err(answer), None) => Some(Disagreement { kind: format!("{subject} is refused"), answer }),
        })
    }

    /// Tries every credential. One that disagrees is no longer watched, so the sequence can show further faults.
    async fn compare(&mut self, step: Step) {
        for watched in std::mem::take(&mut self.watched) {
            let grant = self.model.held()[watched.index].grant;
            let name = grant.credential.name();
            let (kind, answer) = match (self.world.present(&watched.secret).await, watched.verdict) {
                (Err(error), _) => (format!("{name} causes an error"), format!("{error:#}")),
                (Ok(Err(answer)), Verdict::Works) => {
                    (format!("{name} is refused after {}", step.name()), answer)
                }
                (Ok(Ok(())), Verdict::Refused(reason)) => {
                    (format!("{name} works although {}", explain(reason)), String::new())
                }
                _ => {
                    self.watched.push(watched);
                    continue;
                }
            };
            let suspects = [vec![get(grant)], changes(&self.taken[watched.since..])].concat();
            self.fail(Disagreement { kind, answer }, suspects);
        }
    }

    fn fail(&mut self, Disagreement { kind, answer }: Disagreement, suspects: Vec<Step>) {
        self.failures.push(Failure { kind, answer, steps: self.taken.clone(), suspects });
    }
}

/// The fields of a [`Failure`] that describe it.
struct Disagreement {
    kind: String,
    answer: String,
}

fn get(grant: Grant) -> Step {
    Step::Get(grant.user, grant.login, grant.credential)
}

/// The steps that are no grants.
fn changes(steps: &[Step]) -> Vec<Step> {
    steps.iter().copied().filter(|step| step.grant().is_none()).collect()
}

fn explain(reason: Reason) -> String {
    match reason {
        Reason::Ended { source, by } => format!("{} ended what came from its {}", by.name(), source.role()),
        Reason::Suspended(source) => format!("its {} is suspended", source.role()),
        Reason::Missing(source) => format!("its {} does not exist", source.role()),
        Reason::Impersonated => "the session is impersonated".to_owned(),
        Reason::Unmanaged => "the customer does not manage its user".to_owned(),
    }
}
