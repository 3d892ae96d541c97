//! The users or clients that a workflow can start for, before and after it is saved.

use keyraft_management::{
    workflow_runs::WorkflowPreview,
    workflows::{Definition, WorkflowDraft},
};
use keyraft_model::workflow::{NameKind, Workflow};

use super::{
    Stored, occasions,
    scheduled::{delay, nouns, resource_link},
};
use crate::admin::prelude::*;

/// Adds the button that shows who is affected to a form whose submission is a definition.
pub(super) fn with_preview<'a>(cx: &'a Context, form: Form<'a>) -> Form<'a> {
    form.test(
        "Show who is affected",
        move |submission| async move { notices(cx, &submission.input()?).await },
    )
}

async fn examine(cx: &Context, definition: &Definition) -> Result<(Workflow, WorkflowPreview), Error> {
    let workflow = WorkflowDraft::new(&cx.realm, &cx.parameter("id").into(), definition)?.workflow;
    let preview = cx.admin.preview_workflow(&workflow).await?;
    Ok((workflow, preview))
}

/// Returns a sentence for each name that leads nowhere, after its noun, which is also its field in a template.
fn missing(preview: &WorkflowPreview) -> impl Iterator<Item = (&'static str, String)> {
    preview.missing.iter().map(|(kind, name)| {
        let noun = match kind {
            NameKind::Role => "role",
            NameKind::Group => "group",
            NameKind::Client => "client",
        };
        (noun, format!("The realm has no {noun} {name}."))
    })
}

/// Refuses a definition that names a missing role, group or client.
pub(super) async fn require_known_names(cx: &Context, definition: &Definition) -> Result<(), Error> {
    let (_, preview) = examine(cx, definition).await?;
    missing(&preview).next().map_or(Ok(()), |(field, sentence)| Err(invalid(field, sentence)))
}

/// Validates a definition, and says whom it affects.
pub(super) async fn notices(cx: &Context, definition: &Definition) -> Result<Vec<Notice>, Error> {
    let (workflow, preview) = examine(cx, definition).await?;
    let names = |only_administrators: bool| {
        let listed = preview.first.iter().filter(|one| one.is_administrator || !only_administrators);
        let names: Vec<_> = listed.map(|one| one.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let start = if preview.count > preview.first.len() { "The first are" } else { "By name" };
    let all =
        summary(definition, &workflow, &preview) + names(false).map(|names| format!(" {start}: {names}."));
    let administrators =
        names(true).map(|names| Notice::warning(format!("Administrators among these: {names}.")));
    let warnings = missing(&preview).map(|(_, sentence)| Notice::warning(sentence));
    Ok(warnings.chain([Notice::success(all)]).chain(administrators).collect())
}

fn summary(definition: &Definition, workflow: &Workflow, preview: &WorkflowPreview) -> Text {
    let (one, many) = nouns(workflow);
    let least = if preview.is_complete { "" } else { "at least " };
    let first = workflow.steps.first().map(|step| format!(", and runs {} {}", step.kind, delay(step)));
    Text::from("Today it applies to ")
        + Text::strong(format!("{least}{}", count(preview.count, one, many)))
        + ". It starts "
        + occasions(definition)
        + first
        + "."
}

pub(super) async fn show(cx: Context) -> Result<Page, Error> {
    let stored = Stored::in_path(&cx).await?;
    let workflow = stored.valid(&cx)?;
    let preview = cx.admin.preview_workflow(workflow).await?;
    let rows = preview.first.iter().map(|one| {
        let name = Text::from(resource_link(&cx, workflow, &one.id, &one.name));
        Row::new(name + one.is_administrator.then(|| Text::meta("Administrator")))
            .cell(one.last_sign_in.map_or_else(|| "None recorded".into(), Text::time))
    });
    let table = Table::new("Affected", [Column::new("Name"), Column::new("Last sign-in")]).rows(rows);
    let shown = preview.first.len();
    let more = (preview.count > shown).then(|| format!(" These are the first {shown}."));
    Ok(stored
        .frame(&cx)
        .with(Paragraph::new(summary(&stored.definition, workflow, &preview) + more))
        .with_all((shown > 0).then_some(table)))
}
