//! Replays Keycloak's recorded decisions (`tests/flows/recorded`) against the interpreter.

use std::{collections::BTreeMap, fs};

use keyraft_realm::{flows::providers::DirectStep, required_actions::BuiltInAction};
use serde::Deserialize;

use super::*;

#[derive(Debug, Deserialize)]
pub(super) struct Recorded {
    pub(super) tree: String,
    pub(super) runs: Vec<Run>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the format of the recording")]
pub(super) struct Run {
    pub(super) user: String,
    level: Option<i64>,
    essential: bool,
    scope: bool,
    login: bool,
    elsewhere: bool,
    pub(super) session: Option<Box<Run>>,
    password: String,
    otp: String,
    pub(super) steps: Vec<String>,
    actions: Vec<String>,
    end: String,
    acr: Option<String>,
}

pub(super) const BINDINGS: [&str; 5] = ["browser", "direct-grant", "reset", "registration", "second-factors"];

#[expect(clippy::disallowed_methods, reason = "tests may block their threads")]
pub(super) fn read(binding: &str) -> Vec<Recorded> {
    let path = format!("../../tests/flows/recorded/{binding}.jsonl");
    fs::read_to_string(path).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The result of comparing a replayed run with the recording. Every variant but the first is a case in which Keyraft is
/// stricter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    /// The same steps in the same order, the same alternatives, the same end and the same `acr`.
    Same,
    /// Keycloak lets the user in, or lets them set a credential, without verifying any.
    NoCredential,
    /// Keycloak grants a level whose sub-flow verified nothing, or issues tokens below an essential `acr`.
    LevelNotProven,
    /// Inside an alternative, Keycloak sends the reset email and goes on without waiting for the link.
    /// Keyraft waits, and that link then starts no session.
    WaitsForLink,
}

/// The number of runs with each verdict. A change that makes the interpreter stricter or more lenient shows here.
const EXPECTED: [(Verdict, usize); 4] = [
    (Verdict::Same, 11_981),
    (Verdict::NoCredential, 470),
    (Verdict::LevelNotProven, 96),
    (Verdict::WaitsForLink, 61),
];

/// The end state of a replay.
enum End {
    /// The recorded steps are used up, and the flow asks this.
    Asks(Prompt),
    /// The run cannot be followed further, for this reason.
    Stricter(Verdict),
    /// The interpreter refused or finished, with this number of recorded steps left.
    Over(Result<FlowCompletion, FlowFailure>, usize),
}

/// The provider id of the execution with this number.
pub(super) fn provider_of<'a>(realm: &'a RealmView, number: &str) -> &'a str {
    let mut executions = realm.flows.iter().flat_map(|flow| &flow.executions);
    executions.find(|one| one.id.as_str() == number).and_then(|one| one.authenticator.as_deref()).unwrap()
}

/// Answers the interpreter as the recorded user answered Keycloak. An error describes a step that differs.
fn follow(login: &mut Login<'_>, steps: &[String], elsewhere: bool) -> Result<End, String> {
    let mut steps = steps.iter().map(|step| step.split(' ').collect::<Vec<_>>()).peekable();
    let mut has_link = false;
    loop {
        let prompt = match login.step() {
            Ok(NextStep::Ask(prompt)) => prompt,
            Ok(NextStep::Done(completion)) => return Ok(End::Over(Ok(completion), steps.len())),
            Ok(NextStep::Redirect(alias)) => return Err(format!("redirects to {alias}")),
            Err(failure) => return Ok(End::Over(Err(failure), steps.len())),
        };
        let by_link = [Authenticator::ChooseUser, Authenticator::UsernameForm, Authenticator::ResetEmail];
        if has_link && by_link.contains(&prompt.authenticator) {
            login.answer(&prompt);
            continue;
        }
        let is_emailed = steps
            .peek()
            .is_some_and(|step| step[0] == prompt.execution.as_str() || step[0] == prompt.origin.as_str());
        if prompt.authenticator == Authenticator::ResetEmail && !is_emailed {
            return Ok(End::Stricter(Verdict::WaitsForLink));
        }
        let Some(step) = steps.next() else { return Ok(End::Asks(prompt)) };
        let shown = &prompt.execution;
        if shown.as_str() != step[0] {
            return Err(format!("asks {shown} instead of {}", step[0]));
        }
        match step[1] {
            "switch" => {
                let mut listed = step[4].split(',');
                let mut offered = prompt.alternatives.iter().map(|(id, _)| id.as_str());
                if !listed.all(|number| offered.any(|id| id == number)) {
                    return Err(format!("offers {:?} instead of {}", prompt.alternatives, step[4]));
                }
                login.choose(&prompt, step[2]);
            }
            "link" if elsewhere => {
                has_link = true;
                *login = Login::new(login.realm, login.user);
            }
            "link" => {
                has_link = true;
                login.progress.chosen.remove(&prompt.origin);
            }
            "right" if can_answer(login, prompt.authenticator) => login.answer(&prompt),
            "unanswerable" => return Ok(End::Asks(prompt)),
            _ => {}
        }
    }
}

fn can_answer(login: &Login<'_>, authenticator: Authenticator) -> bool {
    let exists = login.user != "unknown" && (login.user != "new" || !login.progress.passed.is_empty());
    match authenticator {
        Authenticator::RegistrationForm => true,
        Authenticator::UsernamePasswordForm
        | Authenticator::PasswordForm
        | Authenticator::Direct(DirectStep::Password) => exists && login.credentials().contains(&"password"),
        _ => exists,
    }
}

/// Answers the interpreter from the parameters of a token request.
fn grant(login: &mut Login<'_>, run: &Run) -> Result<FlowCompletion, FlowFailure> {
    loop {
        let prompt = match login.step()? {
            NextStep::Ask(prompt) => prompt,
            NextStep::Done(completion) => return Ok(completion),
            NextStep::Redirect(_) => return Err(FlowFailure::NoAlternativeSucceeded),
        };
        let is_right = match prompt.authenticator {
            Authenticator::Direct(DirectStep::Username) => true,
            Authenticator::Direct(DirectStep::Password) => run.password == "right",
            Authenticator::Direct(DirectStep::Otp) => run.otp == "right",
            _ => false,
        };
        if !is_right || !can_answer(login, prompt.authenticator) {
            return Err(FlowFailure::NoAlternativeSucceeded);
        }
        login.answer(&prompt);
    }
}

/// The login of a run just before its first step, or the reason why its earlier session does not exist in Keyraft.
fn begin<'a>(realm: &'a RealmView, run: &'a Run) -> Result<Login<'a>, Option<Verdict>> {
    let mut login = Login { level: run.level, has_scope: run.scope, ..Login::new(realm, &run.user) };
    if let Some(earlier) = &run.session {
        let mut first = Login { level: earlier.level, ..Login::new(realm, &run.user) };
        match follow(&mut first, &earlier.steps, false) {
            Ok(End::Over(Ok(completion), 0)) => {
                login.session =
                    Some(Session { needs_reauthentication: run.login, ..session_after(&completion) });
            }
            Ok(End::Over(Err(failure), _)) => return Err(stricter(&failure)),
            Ok(End::Stricter(verdict)) => return Err(Some(verdict)),
            _ => return Err(None),
        }
    }
    Ok(login)
}

/// The login of a run after its first `count` steps.
pub(super) fn after<'a>(realm: &'a RealmView, run: &'a Run, count: usize) -> Option<Login<'a>> {
    let mut login = begin(realm, run).ok()?;
    follow(&mut login, &run.steps[..count], false).ok()?;
    Some(login)
}

fn replay(realm: &RealmView, binding: &str, run: &Run) -> Result<Verdict, String> {
    let mut login = match begin(realm, run) {
        Ok(login) => login,
        Err(verdict) => return verdict.ok_or_else(|| "the session differs".to_owned()),
    };
    login.is_interactive = binding != "direct-grant";
    let end = if login.is_interactive {
        follow(&mut login, &run.steps, run.elsewhere)?
    } else {
        End::Over(grant(&mut login, run), 0)
    };
    match end {
        End::Stricter(verdict) => Ok(verdict),
        End::Asks(_) if run.end == "stopped" => Ok(Verdict::Same),
        End::Asks(prompt) => Err(format!("goes on to ask {}", prompt.execution)),
        End::Over(Ok(completion), 0) => compare_success(&login, &completion, run),
        End::Over(Ok(_), _) => Err("succeeds early".to_owned()),
        End::Over(Err(FlowFailure::Denied(_)), 0) if run.end == "denied" => Ok(Verdict::Same),
        End::Over(Err(FlowFailure::Denied(_)), 0) if login.is_interactive => Err("denies".to_owned()),
        End::Over(Err(_), 0) if run.end == "refused" => Ok(Verdict::Same),
        End::Over(Err(failure), _) => stricter(&failure).ok_or_else(|| format!("refuses: {failure}")),
    }
}

fn stricter(failure: &FlowFailure) -> Option<Verdict> {
    match failure {
        FlowFailure::NoCredential => Some(Verdict::NoCredential),
        _ => None,
    }
}

/// Compares what follows a successful flow: required actions, the end without a session, or tokens.
fn compare_success(login: &Login<'_>, completion: &FlowCompletion, run: &Run) -> Result<Verdict, String> {
    let due: Vec<_> = completion.enrolments.iter().chain(&completion.resets).copied().collect();
    let has_link = run.steps.iter().any(|step| step.ends_with("link"));
    let is_completed =
        |action: &BuiltInAction| *action == BuiltInAction::UpdatePassword && run.end != "action";
    let is_short = run.essential && completion.is_below(login.level);
    let end = if !due.iter().all(is_completed) || (!login.is_interactive && !due.is_empty()) {
        if login.is_interactive { "action" } else { "refused" }
    } else if has_link && (run.elsewhere || completion.forces_login) {
        "updated"
    } else if is_short {
        "refused"
    } else {
        "tokens"
    };
    if run.end == "refused" && is_short {
        // Keycloak checks an essential `acr` before the required actions, and Keyraft after them.
        return Ok(Verdict::Same);
    }
    if !run.actions.iter().all(|alias| due.iter().any(|action| action.alias() == alias)) {
        return Err(format!("has the actions {due:?}"));
    }
    if end != run.end {
        return if is_short && run.end == "tokens" {
            Ok(Verdict::LevelNotProven)
        } else {
            Err(format!("ends with {end}"))
        };
    }
    let Some(recorded) = &run.acr else { return Ok(Verdict::Same) };
    let level = completion.level.unwrap_or_else(|| i64::from(!completion.is_single_sign_on));
    match level.cmp(&recorded.parse().unwrap()) {
        std::cmp::Ordering::Less => Ok(Verdict::LevelNotProven),
        std::cmp::Ordering::Equal => Ok(Verdict::Same),
        std::cmp::Ordering::Greater => Err(format!("grants level {level}")),
    }
}

#[test]
fn flow_decisions_match_keycloak_or_are_stricter_for_a_listed_reason() {
    let mut trees = 0;
    let mut verdicts = BTreeMap::new();
    let mut differences = Vec::new();
    for binding in BINDINGS {
        for recorded in read(binding) {
            trees += 1;
            let realm = realm(&recorded.tree);
            // No link is sent for an unknown username, and the server runs the reset flow only behind the link.
            for run in recorded.runs.iter().filter(|run| binding != "reset" || run.user != "unknown") {
                match replay(&realm, binding, run) {
                    Ok(verdict) => *verdicts.entry(verdict).or_insert(0_usize) += 1,
                    Err(difference) => differences.push(format!(
                        "{binding} [{}]: {difference}: {} {:?} {:?} {:?} {} {:?} {:?}",
                        recorded.tree,
                        run.user,
                        run.level,
                        run.session.as_ref().map(|run| (run.level, &run.steps)),
                        run.steps,
                        run.end,
                        run.actions,
                        run.acr
                    )),
                }
            }
        }
    }

    assert!(
        differences.is_empty(),
        "{verdicts:?}\n{} runs differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
    assert_eq!((trees, verdicts), (2_700, BTreeMap::from(EXPECTED)));
}
