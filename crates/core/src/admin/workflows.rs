//! Creates, reads, updates and deletes workflows. [`super::workflow_runs`] runs them.
//!
//! As in Keycloak, a workflow is a component with a subcomponent for each step. Saving one makes the caller its author.

mod definition;
mod text;

use futures::future::BoxFuture;
use keyraft_model::{
    Component, ComponentId, Conflict, EntityKind, Operation, RealmId, ResourceType,
    workflow::{MAX_WORKFLOWS, STEP_PROVIDER, WORKFLOW_PROVIDER, Workflow, key, steps_of},
};
use keyraft_store::{Tx, components, workflows};

pub use self::{
    definition::{Concurrency, Definition, Schedule, State, Status, Step},
    text::Unreadable,
};
use super::{Administration, user_jobs::Submitter, workflow_runs::require_workflow_admin};
use crate::{Error, RealmView, identity::actor::Actor, representation::merge::invalid};

/// The `providerId` of every workflow.
pub const PROVIDER_ID: &str = "default";

/// The field that the errors of a definition name.
pub const DEFINITION: &str = "definition";

/// Whether components of this type are workflows or their steps, which the components API neither shows nor changes.
pub fn is_internal(provider_type: &str) -> bool {
    [WORKFLOW_PROVIDER, STEP_PROVIDER].contains(&provider_type)
}

/// Returns the workflows among components, valid or not.
pub fn among(all: &[Component]) -> impl Iterator<Item = &Component> {
    all.iter().filter(|component| component.provider_type == WORKFLOW_PROVIDER)
}

/// Finds a workflow among components.
///
/// # Errors
/// [`Error::NotFound`].
pub fn find<'a>(all: &'a [Component], id: &ComponentId) -> Result<&'a Component, Error> {
    among(all).find(|workflow| workflow.id == *id).ok_or(Error::NotFound(EntityKind::Workflow))
}

/// Returns the name of a workflow, or its id if an import left it without one.
pub fn name_of(workflow: &Component) -> &str {
    workflow.config(key::NAME).or(workflow.name.as_deref()).unwrap_or(workflow.id.as_str())
}

/// A valid definition with the components that would store it.
#[derive(Debug)]
pub struct Draft {
    /// The workflow as it would run.
    pub workflow: Workflow,
    component: Component,
    steps: Vec<Component>,
}

impl Draft {
    /// Validates a definition for the workflow with this id, which need not exist.
    ///
    /// # Errors
    /// [`Error::Invalid`] with Keycloak's message.
    pub fn new(realm: &RealmView, id: &ComponentId, definition: &Definition) -> Result<Self, Error> {
        let (mut component, mut steps) = definition.components(&realm.id, id);
        require_unique_name(&component, &realm.components)?;
        let stored = steps_of(&component, &realm.components);
        // Scheduled steps refer to these ids.
        if stored.iter().map(|step| &step.provider_id).eq(steps.iter().map(|step| &step.provider_id)) {
            for (step, stored) in steps.iter_mut().zip(stored) {
                step.id.clone_from(&stored.id);
            }
        }
        let workflow = Workflow::parse(&component, &steps).map_err(|rule| invalid(DEFINITION, rule))?;
        component.config.insert(key::SUPPORTS.to_owned(), vec![workflow.supports.to_string()]);
        Ok(Self { workflow, component, steps })
    }

    /// Inserts or replaces the components, after the checks that concurrent changes could invalidate.
    async fn store(&self, tx: &Tx, realm: &RealmId, operation: Operation) -> Result<(), Error> {
        let all: Vec<_> = components::list(tx, realm).await?.into_iter().map(|found| found.value).collect();
        require_unique_name(&self.component, &all)?;
        let id = &self.component.id;
        if operation == Operation::Update {
            let stored = find(&all, id)?;
            if workflows::runs::exist(tx, realm, id).await? {
                self.require_same_course(stored, &all)?;
            }
            components::delete(tx, realm, id).await?;
        } else if among(&all).count() >= MAX_WORKFLOWS {
            return Err(invalid(DEFINITION, format!("A realm has at most {MAX_WORKFLOWS} workflows.")));
        } else if all.iter().any(|other| other.id == *id || other.parent_id == id.as_str()) {
            // With the id of a parent, such as the realm, deleting the workflow would delete that parent's components.
            return Err(Error::Conflict { what: Conflict::Component, name: id.to_string() });
        }
        components::insert(tx, realm, &self.component).await?;
        for step in &self.steps {
            components::insert(tx, realm, step).await?;
        }
        Ok(())
    }

    /// Refuses the changes that Keycloak refuses while steps are scheduled.
    fn require_same_course(&self, stored: &Component, all: &[Component]) -> Result<(), Error> {
        let change = if stored.config(key::ON) != self.component.config(key::ON) {
            "update 'on' configuration"
        } else if steps_of(stored, all).iter().map(|step| &step.id).ne(self.steps.iter().map(|step| &step.id))
        {
            "change the number or order of steps"
        } else {
            return Ok(());
        };
        Err(invalid(
            DEFINITION,
            format!("Cannot {change} when there are scheduled resources for the workflow."),
        ))
    }
}

fn require_unique_name(workflow: &Component, all: &[Component]) -> Result<(), Error> {
    let name = name_of(workflow);
    if among(all).any(|other| other.id != workflow.id && name_of(other) == name) {
        let rule = format!("Workflow name must be unique. A workflow with name '{name}' already exists.");
        return Err(invalid(DEFINITION, rule));
    }
    Ok(())
}

/// Returns the id that a new workflow asks for, or a random one.
fn new_id(definition: &Definition) -> Result<ComponentId, Error> {
    let Some(id) = definition.id.as_deref().filter(|id| !id.is_empty()) else {
        return Ok(ComponentId::random());
    };
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if !is_plain || id.len() > 36 || id == "new" {
        return Err(invalid(
            DEFINITION,
            "A workflow's id has up to 36 letters, digits, - or _, and is not 'new'.",
        ));
    }
    Ok(id.into())
}

impl Administration<'_> {
    /// Returns a workflow, with the reason why it does not run, if there is one.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub async fn read_workflow(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &ComponentId,
    ) -> Result<Definition, Error> {
        require_workflow_admin(actor, realm)?;
        let mut definition = Definition::of(find(&realm.components, id)?, &realm.components);
        let reason = self.workflow_stop_reason(actor, realm, id).await?;
        definition.state = reason.map(|reason| State { errors: vec![reason] });
        Ok(definition)
    }

    /// Creates a workflow, and returns its id.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Invalid`] with Keycloak's message; [`Error::Conflict`] if the id is taken.
    pub async fn create_workflow(
        &self,
        actor: &Actor,
        realm: &RealmView,
        author: Submitter<'_>,
        definition: &Definition,
    ) -> Result<ComponentId, Error> {
        require_workflow_admin(actor, realm)?;
        let draft = Draft::new(realm, &new_id(definition)?, definition)?;
        self.save_workflow(actor, realm, author, &draft, Operation::Create).await?;
        Ok(draft.component.id)
    }

    /// Replaces a workflow. While steps are scheduled, its events and the sequence of its steps are fixed.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`]; [`Error::Invalid`] with Keycloak's message.
    pub async fn update_workflow(
        &self,
        actor: &Actor,
        realm: &RealmView,
        author: Submitter<'_>,
        id: &ComponentId,
        definition: &Definition,
    ) -> Result<(), Error> {
        require_workflow_admin(actor, realm)?;
        self.save_workflow(actor, realm, author, &Draft::new(realm, id, definition)?, Operation::Update).await
    }

    /// Deletes a workflow, and cancels its scheduled steps.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub async fn delete_workflow(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &ComponentId,
    ) -> Result<(), Error> {
        require_workflow_admin(actor, realm)?;
        let stored = Definition::of(find(&realm.components, id)?, &realm.components);
        let audit = actor.audit(realm, Operation::Delete, ResourceType::Workflow, format!("workflows/{id}"));
        let (audit, of) = (audit.verbatim(|| stored.to_json()), &realm.id);
        self.write_audited(&audit, async |tx| {
            if !components::delete(&tx, of, id).await? {
                return Err(Error::NotFound(EntityKind::Workflow));
            }
            workflows::retire(&tx, of, id).await?;
            Ok(())
        })
        .await
    }

    fn save_workflow<'a>(
        &'a self,
        actor: &'a Actor,
        realm: &'a RealmView,
        author: Submitter<'a>,
        draft: &'a Draft,
        operation: Operation,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let approval = &self.approve_workflow(actor, realm, author, &draft.workflow).await?;
            let (id, of) = (&draft.component.id, &realm.id);
            let audit = if operation == Operation::Create {
                actor.audit(realm, operation, ResourceType::Workflow, "workflows").created(id)
            } else {
                actor.audit(realm, operation, ResourceType::Workflow, format!("workflows/{id}"))
            };
            let audit = audit.verbatim(|| Definition::of(&draft.component, &draft.steps).to_json());
            self.write_audited(&audit, |tx| async move {
                draft.store(&tx, of, operation).await?;
                workflows::approve(&tx, of, approval).await?;
                Ok::<_, Error>(())
            })
            .await
        })
    }
}
