//! Finds the parameters of a workflow that name nothing, or that are written in a syntax that it does not have.

use keyraft_model::workflow::{
    ConditionKind, EventKind, Expression, ExpressionCall, FlawImpact, NameKind, StepKind, WorkflowFlaw,
    WorkflowStep, key, names_action,
};

use super::{ResolvedWorkflow, facts::split_property};

const QUOTES: [char; 7] = ['\'', '"', '`', '\u{2018}', '\u{2019}', '\u{201c}', '\u{201d}'];
const PROVIDER: &str = "identity provider";

impl ResolvedWorkflow<'_> {
    /// Returns everything in the workflow that does not do what it seems to.
    pub fn flaws(&self) -> Vec<WorkflowFlaw> {
        let workflow = self.workflow;
        let mut all = workflow.unknown_fields.clone();
        all.extend(
            workflow.condition.iter().flat_map(Expression::calls).filter_map(|call| self.of_condition(call)),
        );
        all.extend(workflow.events().flat_map(Expression::calls).filter_map(|call| self.of_event(call)));
        for step in &workflow.steps {
            let lacking = step.kind.required_key().filter(|key| step.value(key).is_none());
            all.extend(lacking.map(|key| {
                WorkflowFlaw::tolerated(
                    FlawImpact::Impairs,
                    format!("The step '{}' needs '{key}' under 'with'.", step.kind),
                )
            }));
            all.extend(step.objects().iter().filter_map(|name| self.of_object(step, name)));
            if step.kind == StepKind::InviteUser {
                all.extend(step.values(key::ACTIONS).iter().filter_map(|name| self.of_object(step, name)));
                let client =
                    step.value(key::CLIENT_ID).filter(|name| self.id_of(NameKind::Client, name).is_none());
                all.extend(client.map(|name| missing(FlawImpact::Impairs, "client", name)));
            }
        }
        all
    }

    /// A condition without a value stops the workflow. Were it false, `not` would expose those whom it exempts.
    fn of_condition(&self, call: &ExpressionCall<ConditionKind>) -> Option<WorkflowFlaw> {
        let Some(name) = call.parameter.as_deref().filter(|text| !text.trim().is_empty()) else {
            return Some(WorkflowFlaw::tolerated(
                FlawImpact::Stops,
                format!("The condition '{}' needs a parameter.", call.kind),
            ));
        };
        let (noun, exists) = match call.kind {
            ConditionKind::HasRole => ("role", self.role(name).is_ok()),
            ConditionKind::IsMemberOf => return self.of_group(FlawImpact::Stops, name),
            ConditionKind::HasIdentityProviderLink => {
                (PROVIDER, self.realm.identity_provider(name).is_some())
            }
            ConditionKind::HasUserAttribute => return of_attribute_test(name, call.quote.is_some()),
        };
        (!exists).then(|| missing(FlawImpact::Stops, noun, name))
    }

    fn of_event(&self, call: &ExpressionCall<EventKind>) -> Option<WorkflowFlaw> {
        let name = call.parameter.as_deref()?;
        let (noun, exists) = match (call.kind, call.kind.parameter()) {
            (_, Some(NameKind::Role)) => {
                ("role", self.role(name).is_ok() || self.realm.roles.iter().any(|role| role.name == name))
            }
            // The event can happen without being recognized, and may be the one that was to cancel the run.
            (_, Some(NameKind::Group)) if self.realm.groups.all_at_path(None, name).len() > 1 => {
                return self.of_group(FlawImpact::Stops, name);
            }
            (_, Some(NameKind::Group)) => ("group", self.group(name).is_ok()),
            (_, Some(NameKind::Client)) => ("client", self.id_of(NameKind::Client, name).is_some()),
            (EventKind::UserFederatedIdentityAdded | EventKind::UserFederatedIdentityRemoved, None) => {
                (PROVIDER, self.realm.identity_provider(name).is_some())
            }
            (kind, None) => {
                let message =
                    format!("The event '{kind}' takes no parameter, so '{name}' would not limit it.");
                return (!name.trim().is_empty()).then(|| WorkflowFlaw::mistake(FlawImpact::Stops, message));
            }
        };
        // A misread event may be the one that was to cancel the run.
        let impact = if advice(name).is_some() { FlawImpact::Stops } else { FlawImpact::Impairs };
        (!exists).then(|| missing(impact, noun, name))
    }

    /// The flaw of a path that no group has, or that several have.
    fn of_group(&self, impact: FlawImpact, path: &str) -> Option<WorkflowFlaw> {
        if let Some(problem) = self.realm.groups.shared_path_problem(path) {
            return Some(WorkflowFlaw::tolerated(impact, problem));
        }
        self.group(path).is_err().then(|| missing(impact, "group", path))
    }

    fn of_object(&self, step: &WorkflowStep, name: &str) -> Option<WorkflowFlaw> {
        let realm = self.realm;
        let (noun, exists) = match step.kind {
            StepKind::GrantRole | StepKind::RevokeRole => ("role", self.role(name).is_ok()),
            StepKind::JoinGroup | StepKind::LeaveGroup => return self.of_group(FlawImpact::Impairs, name),
            StepKind::AddRequiredAction | StepKind::RemoveRequiredAction | StepKind::InviteUser => (
                "required action",
                realm.required_actions.iter().any(|action| names_action(name, &action.alias)),
            ),
            StepKind::UnlinkUser => {
                (PROVIDER, name.trim() == "*" || realm.identity_provider(name.trim()).is_some())
            }
            // An attribute need not be declared.
            _ => ("attribute", advice(name).is_none()),
        };
        (!exists).then(|| missing(FlawImpact::Impairs, noun, name))
    }
}

/// The flaw of a name that nothing has. Without a sign of another syntax, the entity may be created later.
fn missing(impact: FlawImpact, noun: &str, name: &str) -> WorkflowFlaw {
    let message = format!("The {noun} '{name}' does not exist.");
    match advice(name) {
        Some(advice) => WorkflowFlaw::mistake(impact, format!("{message} {advice}")),
        None => WorkflowFlaw::tolerated(impact, message),
    }
}

fn advice(name: &str) -> Option<&'static str> {
    if name.trim_start().starts_with(QUOTES) {
        Some("Write it without quotes.")
    } else if name.contains(',') {
        Some("A comma does not separate names: write a list in a step, and 'or' in an expression.")
    } else {
        (name.trim() != name).then_some("Write it without the spaces around it.")
    }
}

fn of_attribute_test(parameter: &str, is_quoted: bool) -> Option<WorkflowFlaw> {
    let (name, list) = split_property(parameter);
    // Quotes promise that `'cost center'` is one name, but a space separates the name from its values.
    if is_quoted && !list.is_empty() && is_split_at_space(parameter, &name) {
        let message = format!(
            "In has-user-attribute('{parameter}'), a space ends the attribute's name. Put a backslash before a space in \
             the name, and a colon before the values."
        );
        return Some(WorkflowFlaw::mistake(FlawImpact::Stops, message));
    }

    let has_quotes = parameter.split([':', '=', ',']).any(|part| part.trim_start().starts_with(QUOTES));
    let has_operator = name.contains([',', '!', '<', '>']) || list.starts_with([',', '=', '!', '<', '>']);
    let has_padding = list.split(',').any(|value| value.trim() != value);
    // A backslash shows that the author knows the syntax, and is the way to test for such a value.
    let is_foreign = !parameter.contains('\\') && (has_operator || has_padding || list.starts_with(QUOTES));
    (has_quotes || is_foreign).then(|| {
        let rule = "Write has-user-attribute(name:one,two), without quotes, other operators or spaces around a value";
        WorkflowFlaw::mistake(FlawImpact::Stops, format!("{rule}, instead of has-user-attribute({parameter})."))
    })
}

/// Whether neither `:` nor `=` follows the attribute's `name` in a parameter of `has-user-attribute`.
fn is_split_at_space(parameter: &str, name: &str) -> bool {
    let unescaped = parameter.trim_start().replace('\\', "");
    unescaped.strip_prefix(name).is_none_or(|rest| !rest.trim_start().starts_with([':', '=']))
}
