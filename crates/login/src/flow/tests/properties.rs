//! Checks the interpreter's guarantees on every path through every recorded tree.

use keyraft_realm::{flows::providers, required_actions::BuiltInAction};

use super::{
    recorded::{BINDINGS, after, provider_of, read},
    *,
};

const USERS: [&str; 6] = ["plain", "staff-otp", "otp-first", "passkey", "passkey-otp", "all"];

/// The steps that check something, by provider id.
const CHECKS: [&str; 11] = [
    "auth-username-password-form",
    "auth-password-form",
    "auth-otp-form",
    "auth-conditional-otp-form",
    "auth-recovery-authn-code-form",
    "webauthn-authenticator",
    "webauthn-authenticator-passwordless",
    "direct-grant-validate-password",
    "direct-grant-validate-otp",
    "reset-credential-email",
    "registration-page-form",
];

/// Returns every successful path: the user answers correctly and tries every alternative.
fn successes<'a>(login: &Login<'a>) -> Vec<(Login<'a>, FlowCompletion)> {
    match login.step() {
        Ok(NextStep::Done(completion)) => vec![(login.clone(), completion)],
        Ok(NextStep::Ask(prompt)) => {
            let mut answered = login.clone();
            answered.answer(&prompt);
            let mut found = successes(&answered);
            let may_choose = !login.progress.chosen.contains_key(&prompt.origin);
            for (id, _) in prompt.alternatives.iter().filter(|(id, _)| may_choose && *id != prompt.execution)
            {
                let mut switched = login.clone();
                switched.choose(&prompt, id.as_str());
                found.extend(successes(&switched));
            }
            found
        }
        Ok(NextStep::Redirect(_)) | Err(_) => Vec::new(),
    }
}

/// The answered executions that check something.
fn checked<'a>(login: &'a Login<'_>) -> impl Iterator<Item = &'a FlowId> {
    login.progress.passed.keys().filter(|id| CHECKS.contains(&provider_of(login.realm, id.as_str())))
}

/// The enabled executions in a flow, at any depth.
fn below<'a>(realm: &'a RealmView, flow: &'a Flow) -> Vec<&'a Execution> {
    let enabled =
        flow.executions.iter().filter(|one| one.requirement != keyraft_model::Requirement::Disabled);
    let inner = |one: &'a Execution| one.flow.as_ref().and_then(|id| Flows::of(realm).find(id));
    enabled
        .flat_map(|one| inner(one).map_or_default(|flow| below(realm, flow)).into_iter().chain([one]))
        .collect()
}

fn providers_in<'a>(realm: &'a RealmView, flow: &'a Flow) -> Vec<&'a str> {
    below(realm, flow).into_iter().filter_map(|one| one.authenticator.as_deref()).collect()
}

/// Calls `check` for every success of every user and request on every recorded tree. Returns their number.
fn for_every_success(check: impl Fn(&str, &Login<'_>, &FlowCompletion)) -> usize {
    let valid = Session { level_ages: [(1, 0)].into(), ..Session::default() };
    let too_old = Session { needs_reauthentication: true, ..valid.clone() };
    let requests = [(None, None), (Some(3), None), (Some(2), Some(valid)), (Some(2), Some(too_old))];
    let mut count = 0;
    for recorded in BINDINGS.into_iter().flat_map(read) {
        let realm = realm(&recorded.tree);
        for (user, (level, session)) in
            USERS.iter().flat_map(|user| requests.iter().map(move |one| (user, one)))
        {
            for (login, completion) in
                successes(&Login { level: *level, session: session.clone(), ..Login::new(&realm, user) })
            {
                check(&recorded.tree, &login, &completion);
                count += 1;
            }
        }
    }
    count
}

fn has_valid_session(login: &Login<'_>) -> bool {
    login.session.as_ref().is_some_and(|session| !session.needs_reauthentication)
}

#[test]
fn flow_success_needs_a_credential_or_session_unless_the_flow_only_allows() {
    let count = for_every_success(|tree, login, _| {
        let steps = providers_in(login.realm, Flows::of(login.realm).find_by_alias("top").unwrap());
        // These realms have no Kerberos provider.
        let only_allows = steps.contains(&"allow-access-authenticator")
            && steps.iter().all(|id| *id == "auth-spnego" || providers::find(id).unwrap().verifies.is_none());

        assert!(
            checked(login).next().is_some() || has_valid_session(login) || only_allows,
            "{tree}: {:?}",
            login.progress
        );
    });

    assert!(count > 10_000, "{count}");
}

#[test]
fn flow_level_never_exceeds_the_verified_level() {
    let count = for_every_success(|tree, login, completion| {
        let flows = Flows::of(login.realm);
        let is_proven =
            |flow: &&Flow| below(login.realm, flow).iter().any(|one| checked(login).any(|id| *id == one.id));
        let conditions = login.realm.flows.iter().filter(is_proven).flat_map(|flow| &flow.executions);
        let passed: Vec<i64> =
            conditions.filter_map(|one| flows.config(one).get("loa-condition-level")?.parse().ok()).collect();

        // Level 1 is any login, and the session has it too.
        assert!(completion.level <= passed.iter().copied().chain([1]).max(), "{tree}: {completion:?}");
        assert!(completion.new_levels.iter().all(|level| passed.contains(level)), "{tree}: {completion:?}");
    });

    assert!(count > 10_000, "{count}");
}

/// Starts wherever Keycloak asked a user for their security key, with a third-party step in its place.
#[test]
fn flow_step_that_is_not_built_is_neither_skipped_nor_replaced_by_enrolment() {
    let mut count = 0;
    for recorded in read("browser") {
        let real = realm(&recorded.tree);
        let third_party = realm(&recorded.tree.replace("webauthn", "acme-key"));
        for run in recorded.runs.iter().filter(|run| run.user.starts_with("passkey")) {
            let numbers = run.steps.iter().map(|step| step.split(' ').next().unwrap());
            let mut pages = numbers
                .enumerate()
                .filter(|(_, number)| provider_of(&real, number) == "webauthn-authenticator");
            let Some((at, number)) = pages.next() else { continue };
            let Some(before) = after(&real, run, at) else { continue };
            let parent =
                real.flows.iter().find(|flow| flow.executions.iter().any(|one| one.id.as_str() == number));
            let steps_for = |flow, action: BuiltInAction| {
                let rows = providers_in(&real, flow).into_iter().filter_map(providers::find);
                rows.filter(|row| row.enrolment == Some(action.alias())).count()
            };
            let top = Flows::of(&real).find_by_alias("top").unwrap();
            let is_elsewhere =
                |action: &BuiltInAction| steps_for(top, *action) > steps_for(parent.unwrap(), *action);
            count += 1;

            for (login, completion) in successes(&Login { realm: &third_party, ..before.clone() }) {
                let tree = &recorded.tree;
                assert!(checked(&login).count() > checked(&before).count(), "{tree}: {:?}", login.progress);
                assert!(completion.enrolments.iter().all(is_elsewhere), "{tree}: {:?}", login.progress);
            }
        }
    }

    assert!(count > 100, "{count}");
}
