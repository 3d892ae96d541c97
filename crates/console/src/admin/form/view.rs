//! Renders a form.

use askama::Template;
use http::StatusCode;
use keyraft_web::csrf;

use super::{
    Form, Kind, api,
    draft::{Draft, Entry},
    field::{Choice, Control, Field},
    value,
};
use crate::admin::{
    context::Context,
    error::Problem,
    ui::{Code, Link, Text, count},
};

/// The reason why a form is shown.
pub(super) enum Outcome {
    /// It was opened.
    Shown,
    /// The user asked for the preview.
    Preview,
    /// The user has not seen the changes yet.
    Review,
    Unchanged,
    /// A changed field was also changed by another request.
    Conflict,
    /// The user must sign in again first.
    StaleSignIn,
    Failed(StatusCode, Vec<Problem>),
}

impl Outcome {
    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::Shown | Self::Preview | Self::Review | Self::Unchanged => StatusCode::OK,
            Self::Conflict => StatusCode::CONFLICT,
            Self::StaleSignIn => StatusCode::FORBIDDEN,
            Self::Failed(status, _) => *status,
        }
    }
}

#[derive(Template)]
#[template(path = "console/form.html")]
#[expect(clippy::struct_excessive_bools, reason = "each selects a part of the template")]
pub(super) struct FormView {
    kind: Kind,
    action: String,
    csrf_token: String,
    baseline: String,
    fingerprint: String,
    /// The class and the sentence of the notice above the form.
    notice: Option<(&'static str, String)>,
    /// The URL at which the user signs in again.
    sign_in: Option<String>,
    /// The errors, each with the id of its field.
    errors: Vec<(Option<String>, String)>,
    consequences: Vec<Text>,
    groups: Vec<(String, Vec<FieldView>)>,
    changes: Vec<Change>,
    api_call: Option<Code>,
    submit: String,
    cancel: Option<Link>,
    is_read_only: bool,
    has_file: bool,
    has_fields: bool,
    is_api_call_open: bool,
}

/// The lines that a change of one field removes and adds.
struct Change {
    label: String,
    removed: Vec<String>,
    added: Vec<String>,
}

#[derive(Template)]
#[template(path = "console/field.html")]
struct FieldView {
    id: String,
    field: Field,
    text: String,
    /// The options, each with whether it is selected.
    choices: Vec<(Choice, bool)>,
    error: Option<String>,
    is_read_only: bool,
}

impl askama::filters::HtmlSafe for FieldView {}

impl FormView {
    fn change_count(&self) -> String {
        match self.changes.len() {
            0 => "No changes".to_owned(),
            changes => count(changes, "change not saved", "changes not saved"),
        }
    }
}

impl FieldView {
    fn new(index: usize, entry: &Entry<'_>, error: Option<String>, is_read_only: bool) -> Self {
        let field = entry.field;
        let values = |text: &str| match field.control {
            Control::Checkboxes => text.lines().map(value::unquote).collect(),
            Control::Select => vec![text.to_owned()],
            Control::Radios if !text.is_empty() => vec![text.to_owned()],
            _ => Vec::new(),
        };
        // A stored value that the field does not offer stays available, so that saving does not replace it.
        let mut unknown = values(&entry.stored);
        unknown.retain(|value| field.choices.iter().all(|choice| choice.value != *value));
        let label = |value: &str| if value.is_empty() { "Not set".to_owned() } else { value.to_owned() };
        let choices =
            unknown.iter().map(|value| Choice::new(value, label(value))).chain(field.choices.clone());
        let selected = values(&entry.text);
        Self {
            id: format!("field-{index}"),
            field: field.clone(),
            text: entry.text.clone(),
            choices: choices.map(|choice| (choice.clone(), selected.contains(&choice.value))).collect(),
            error,
            is_read_only: is_read_only || field.is_read_only,
        }
    }

    /// The ids of the hint and the error.
    fn described_by(&self) -> String {
        let parts = [(!self.field.hint.is_empty(), "hint"), (self.error.is_some(), "error")];
        let ids =
            parts.iter().filter(|(is_there, _)| *is_there).map(|(_, part)| format!("{}-{part}", self.id));
        ids.collect::<Vec<_>>().join(" ")
    }

    fn rows(&self) -> usize {
        (self.text.lines().count() + 1).clamp(3, 24)
    }
}

impl Change {
    fn of(entry: &Entry<'_>) -> Self {
        let (before, after) = (entry.field.describe(&entry.stored), entry.field.describe(&entry.text));
        let only_in = |lines: &[String], other: &[String]| -> Vec<String> {
            let other: std::collections::HashSet<_> = other.iter().collect();
            lines.iter().filter(|line| !other.contains(line)).cloned().collect()
        };
        let (removed, added) = (only_in(&before, &after), only_in(&after, &before));
        let is_reordered = removed.is_empty() && added.is_empty();
        let (removed, added) = if is_reordered { (before, after) } else { (removed, added) };
        Self { label: entry.field.label.clone(), removed, added }
    }
}

/// The error to show at a field.
fn error_of(entry: &Entry<'_>, outcome: &Outcome) -> Option<String> {
    if entry.is_conflict {
        let theirs = entry.field.describe(&entry.stored).join(", ");
        let theirs = if theirs.is_empty() { "nothing" } else { &theirs };
        return Some(format!("This was changed to {theirs} while you were editing. Your version is below."));
    }
    let Outcome::Failed(_, problems) = outcome else { return None };
    let messages: Vec<_> = problems
        .iter()
        .filter(|problem| is_at(problem, entry.field))
        .map(|problem| problem.message.as_str())
        .collect();
    (!messages.is_empty()).then(|| messages.join(" "))
}

fn is_at(problem: &Problem, field: &Field) -> bool {
    problem.field == field.key || problem.field == field.name()
}

fn notice(outcome: &Outcome, has_conflict: bool) -> Option<(&'static str, String)> {
    let (class, sentence) = match outcome {
        _ if has_conflict => (
            "notice error",
            "Another change was saved while you were editing. Look at both versions, then save.",
        ),
        Outcome::Shown | Outcome::Preview | Outcome::Conflict => return None,
        Outcome::Review => ("notice warn", "Nothing is saved yet. Check what saving will change, then save."),
        Outcome::Unchanged => ("notice warn", "You have not changed anything."),
        Outcome::StaleSignIn => {
            ("notice error", "This needs a sign-in of the last 15 minutes. Nothing was changed.")
        }
        Outcome::Failed(status, _) if status.is_server_error() => {
            ("notice error", "This may not have been saved.")
        }
        Outcome::Failed(..) => ("notice error", "This did not work."),
    };
    Some((class, sentence.to_owned()))
}

/// Renders a form with the state of its fields.
pub(super) fn render(cx: &Context, form: &Form<'_>, draft: &Draft<'_>, outcome: &Outcome) -> FormView {
    let is_read_only = form.is_read_only || !cx.route.write.is_some_and(|write| cx.has(write));
    let view = |(index, entry)| FieldView::new(index, entry, error_of(entry, outcome), is_read_only);
    let fields: Vec<_> = draft.entries.iter().enumerate().map(view).collect();
    let at_field = |view: &FieldView| {
        Some((Some(view.id.clone()), format!("{}: {}", view.field.label, view.error.as_ref()?)))
    };
    let mut errors: Vec<_> = fields.iter().filter_map(at_field).collect();
    if let Outcome::Failed(_, problems) = outcome {
        let elsewhere =
            problems.iter().filter(|problem| !form.all_fields().any(|field| is_at(problem, field)));
        errors.extend(elsewhere.map(|problem| (None, problem.message.clone())));
    }
    let mut fields = fields.into_iter();
    let groups = form.groups.iter().filter(|group| !group.fields.is_empty());
    FormView {
        kind: form.kind,
        action: cx.url(&cx.here_with(&[])),
        csrf_token: csrf::token(&cx.session.ticket.csrf),
        baseline: draft.baseline(),
        fingerprint: draft.fingerprint(),
        notice: notice(outcome, draft.entries.iter().any(|entry| entry.is_conflict)),
        sign_in: matches!(outcome, Outcome::StaleSignIn).then(|| cx.fresh_sign_in_url("home")),
        errors,
        consequences: form.consequences.clone(),
        groups: groups
            .map(|group| (group.heading.clone(), fields.by_ref().take(group.fields.len()).collect()))
            .collect(),
        changes: draft.changes().map(Change::of).collect(),
        api_call: api::commands(cx, form, draft, is_read_only)
            .map(|commands| Code::new("the API call", commands)),
        submit: form.submit.clone(),
        cancel: form.cancel.clone(),
        is_read_only,
        has_file: form.all_fields().any(|field| field.control == Control::File),
        has_fields: !draft.entries.is_empty(),
        is_api_call_open: matches!(outcome, Outcome::Preview),
    }
}
