//! What administrators change, written by the transaction that makes the change.
//!
//! Whoever lets an administrator's request in opens an [`Audit`] around its operation. Operations of this room know
//! nothing of it: [`Core::write`](crate::Core) writes the event into the first transaction that they commit, so that
//! there is no change without its event, and no event without its change. What changes no row is told of afterwards.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use keyraft_model::{AdminEvent, Attributes};
use keyraft_store::{Error as StoreError, Tx, admin_events};
use serde_json::Value;

use crate::{Core, Error};

tokio::task_local! {
    static AUDIT: Arc<Audit>;
}

/// The events of one operation.
#[derive(Debug)]
pub struct Audit {
    /// Whether what was sent is kept as well.
    details: bool,
    /// Whether the path ends with the id of what was made.
    names_made: bool,
    /// Where the id of what was made stands in what is kept of the body.
    shows_made: Option<Place>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    events: Vec<AdminEvent>,
    given: Option<Value>,
    made: Option<String>,
    named: Option<String>,
    is_written: bool,
}

/// How an operation's event is put together.
#[derive(Clone, Copy, Debug, Default)]
pub struct Shape {
    /// Whether what was sent is kept as well.
    pub details: bool,
    /// Whether the path ends with the id of what was made.
    pub names_made: bool,
    /// Where the id of what was made stands in what is kept of the body, if it does.
    pub shows_made: Option<Place>,
}

/// A place among the members of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Before the others.
    First,
    /// Behind the others.
    Last,
}

impl Audit {
    /// Around an operation that this event tells of.
    pub fn new(event: AdminEvent, shape: Shape) -> Arc<Self> {
        let state = State { events: vec![event], given: None, made: None, named: None, is_written: false };
        Arc::new(Self {
            details: shape.details,
            names_made: shape.names_made,
            shows_made: shape.shows_made,
            state: Mutex::new(state),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The events as they are now; empty once they are written.
    fn due(&self) -> Vec<AdminEvent> {
        let state = self.state();
        if state.is_written {
            return Vec::new();
        }
        let mut events = state.events.clone();
        let Some(first) = events.first_mut() else { return events };
        let mut given = state.given.clone();
        if let (Some(path), Some(name), true) =
            (&mut first.resource_path, state.named.as_ref().or(state.made.as_ref()), self.names_made)
        {
            *path = format!("{path}/{name}");
        }
        if let (Some(Value::Object(members)), Some(id), Some(place)) =
            (&mut given, &state.made, self.shows_made)
        {
            members.shift_remove("id");
            let place = if place == Place::First { 0 } else { members.len() };
            members.shift_insert(place, "id".to_owned(), id.as_str().into());
        }
        if let Some(given) = given.filter(|_| self.details) {
            first.representation = Some(given.to_string());
        }
        events
    }

    async fn write(&self, tx: &Tx) -> Result<(), StoreError> {
        for event in &self.due() {
            admin_events::insert(tx, event).await?;
        }
        Ok(())
    }

    fn written(&self) {
        self.state().is_written = true;
    }

    /// Writes what the operation did not: it changed no row.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn finish(&self, core: &Core) -> Result<(), Error> {
        if self.due().is_empty() {
            return Ok(());
        }
        core.store.write(async |tx| self.write(&tx).await).await?;
        self.written();
        Ok(())
    }
}

fn current<T>(then: impl FnOnce(&Arc<Audit>) -> T) -> Option<T> {
    AUDIT.try_with(then).ok()
}

/// Does an operation whose changes are told of.
pub async fn around<F: Future>(audit: Arc<Audit>, operation: F) -> F::Output {
    AUDIT.scope(audit, operation).await
}

/// Says what was sent, without its secrets.
pub fn given(value: impl FnOnce() -> Value) {
    current(|audit| {
        if audit.details {
            audit.state().given = Some(value());
        }
    });
}

/// Says the id of what is made.
pub fn made(id: &str) {
    current(|audit| audit.state().made = Some(id.to_owned()));
}

/// Says by which name a path leads to what is made, where that is not its id.
pub fn named(name: &str) {
    current(|audit| audit.state().named = Some(name.to_owned()));
}

/// Says more about the event.
pub fn detail(name: &str, value: &str) {
    current(|audit| {
        if let Some(event) = audit.state().events.first_mut() {
            event.details.insert(name.to_owned(), value.to_owned());
        }
    });
}

/// Changes what kind of thing the event is about, or leaves it out: `None`.
pub fn about(resource: Option<&str>) {
    current(|audit| {
        let mut state = audit.state();
        match resource {
            None => state.events.clear(),
            Some(resource) => {
                if let Some(event) = state.events.first_mut() {
                    resource.clone_into(&mut event.resource_type);
                }
            }
        }
    });
}

/// Says that several things were done instead: each with operation, path and what is kept of it.
pub fn several(done: impl IntoIterator<Item = (&'static str, String, Value)>) {
    current(|audit| {
        let mut state = audit.state();
        let Some(first) = state.events.first().cloned() else { return };
        let event = |(operation, path, given): (&str, String, Value)| AdminEvent {
            id: keyraft_crypto::random::uuid(),
            operation_type: operation.to_owned(),
            resource_path: Some(path),
            representation: audit.details.then(|| given.to_string()),
            details: Attributes::default(),
            ..first.clone()
        };
        state.events = done.into_iter().map(event).collect();
        state.given = None;
    });
}

impl Core {
    /// Runs a transaction as [`keyraft_store::Db::write`] does, and with it writes the event of the operation that it
    /// belongs to.
    pub(crate) async fn write<T, E, F, R>(&self, body: F) -> Result<T, E>
    where
        F: Fn(Tx) -> R + Send + Sync,
        R: Future<Output = Result<T, E>> + Send,
        T: Send + 'static,
        E: From<StoreError> + Send + 'static,
    {
        let audit = current(Arc::clone);
        let with_event = |tx: Tx| {
            let (work, audit) = (body(tx.clone()), audit.as_deref());
            async move {
                let value = work.await?;
                if let Some(audit) = audit {
                    audit.write(&tx).await?;
                }
                Ok(value)
            }
        };
        let done = self.store.write(with_event).await;
        if let (Ok(_), Some(audit)) = (&done, &audit) {
            audit.written();
        }
        done
    }
}
