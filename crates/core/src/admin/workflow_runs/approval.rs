//! Binds a workflow's definition to the administrator who saved it, or to the import that created its realm.
//!
//! The approval is sealed and is no part of the components. A definition that is written in any other way has none, so
//! nobody can put steps under another administrator's name.

use keyraft_crypto::digest::sha256_base64url;
use keyraft_model::{
    Component, ComponentId, RealmId, UnixMs,
    workflow::{MAX_WORKFLOWS, WORKFLOW_PROVIDER, Workflow},
};
use keyraft_store::{
    Tx, realm_parts,
    workflows::{self, Approval, NEVER, State},
};
use serde::{Deserialize, Serialize};

use super::{require_workflow_admin, resolved::Resolved};
use crate::{
    Core, Error, RealmView,
    admin::{
        Administration,
        user_jobs::{Submitter, author::Author},
    },
    identity::actor::Actor,
};

pub(super) const NOT_APPROVED: &str =
    "This workflow has no author in its current form. It runs once an administrator saves it.";

/// The sealed document of an approval.
#[derive(Serialize, Deserialize)]
struct Document {
    /// `None` for an import.
    author: Option<Author>,
    /// The SHA-256 of [`Workflow::outline`].
    digest: String,
    /// Each of [`Workflow::names`] with its id. One of the two must still match, so that a rename stops nothing.
    names: Vec<(String, Option<String>)>,
}

/// A workflow that is as its author saved it.
pub(super) struct Approved<'a> {
    pub(super) resolved: Resolved<'a>,
    pub(super) author: Option<Author>,
}

impl<'a> Approved<'a> {
    pub(super) async fn of(core: &Core, realm: &'a RealmView, state: &State) -> Result<Option<Self>, Error> {
        let saved = state.approval.as_deref().and_then(|text| serde_json::from_str::<Document>(text).ok());
        let Some((workflow, saved)) = realm.workflow(&state.id).zip(saved) else { return Ok(None) };
        let resolved = Resolved::of(core, realm, workflow).await?;
        let is_same = saved.digest == sha256_base64url(workflow.outline.as_bytes())
            && saved.names.iter().zip(names(&resolved)).all(|((saved_name, saved_id), (name, id))| {
                *saved_name == name || (id.is_some() && *saved_id == id)
            });
        Ok(is_same.then_some(Self { resolved, author: saved.author }))
    }

    /// Returns the author with their current permissions. The inner error says why the workflow is stopped.
    pub(super) async fn actor(&self, core: &Core) -> Result<Result<Actor, String>, Error> {
        if let Some(defect) = self.resolved.defect() {
            return Ok(Err(defect));
        }
        let realm = self.resolved.realm;
        let Some(author) = &self.author else { return Ok(Ok(core.importer(realm).await?)) };
        let reason = match author.current(core, realm, "workflow").await? {
            Ok(actor) if require_workflow_admin(&actor, realm).is_ok() => return Ok(Ok(actor)),
            Ok(_) => "The author of this workflow has lost an admin role.".to_owned(),
            Err(reason) => reason,
        };
        Ok(Err(format!("{reason} Save it to take it over from {}.", author.username)))
    }
}

fn names(resolved: &Resolved<'_>) -> Vec<(String, Option<String>)> {
    resolved
        .workflow
        .names
        .iter()
        .zip(&resolved.ids)
        .map(|((_, name), id)| (name.clone(), id.clone()))
        .collect()
}

fn approval(resolved: &Resolved<'_>, author: Option<Author>, now: UnixMs) -> Result<Approval, Error> {
    let workflow = resolved.workflow;
    let document =
        Document { author, digest: sha256_base64url(workflow.outline.as_bytes()), names: names(resolved) };
    Ok(Approval {
        workflow: workflow.id.clone(),
        doc: serde_json::to_string(&document).map_err(|error| Error::Internal(error.to_string()))?,
        search_at: workflow.schedule.map_or(NEVER, |schedule| now.plus(schedule.every)),
    })
}

/// Approves the workflows of a whole realm from a file, which could grant any of the realm's roles directly.
///
/// Call it after the users are written, who must cause no events.
pub(crate) async fn approve_imported(
    tx: &Tx,
    realm: &RealmId,
    components: &[Component],
    now: UnixMs,
) -> Result<(), Error> {
    if components.iter().any(|component| component.provider_type == WORKFLOW_PROVIDER)
        && let Some(parts) = realm_parts::load(tx, realm).await?
    {
        let view = Box::new(RealmView::of(parts));
        for workflow in view.workflows.iter().take(MAX_WORKFLOWS) {
            let approval = approval(&Resolved::within(tx, &view, workflow).await?, None, now)?;
            workflows::approve(tx, realm, &approval).await?;
        }
    }
    Ok(())
}

impl Administration<'_> {
    /// Returns the approval with which a workflow acts as the caller, to be stored with its components.
    pub(in crate::admin) async fn approve_workflow(
        &self,
        actor: &Actor,
        realm: &RealmView,
        submitter: Submitter<'_>,
        workflow: &Workflow,
    ) -> Result<Approval, Error> {
        require_workflow_admin(actor, realm)?;
        let now = self.sessions.view().await?.now();
        approval(&Resolved::of(self, realm, workflow).await?, Some(Author::new(actor, submitter)?), now)
    }

    /// Returns the reason why a workflow performs no steps even if it is enabled.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub async fn workflow_stop_reason(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &ComponentId,
    ) -> Result<Option<String>, Error> {
        require_workflow_admin(actor, realm)?;
        if realm.workflow(id).is_none() {
            let component = realm.components.iter().find(|component| component.id == *id);
            return Ok(component.and_then(|component| Workflow::parse(component, &realm.components).err()));
        }
        let state = workflows::list(&self.store, &realm.id).await?.into_iter().find(|state| state.id == *id);
        if let Some(state) = state
            && let Some(approved) = Approved::of(self, realm, &state).await?
        {
            return Ok(Box::pin(approved.actor(self)).await?.err());
        }
        Ok(Some(NOT_APPROVED.to_owned()))
    }
}
