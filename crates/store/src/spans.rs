//! Trace spans for transactions and statements.
//!
//! A span names a statement, but has neither its arguments nor its error, which may quote them.

use tracing::{Instrument as _, Span, field::Empty};

use crate::{DbFlavor, erased::BoxFuture};

/// Runs a statement or transaction in a span of this name. Without trace export, `run` is returned unchanged.
pub(crate) fn traced<'a, T: 'a, E: Fault + 'a>(
    name: &'static str,
    flavor: DbFlavor,
    run: BoxFuture<'a, Result<T, E>>,
) -> BoxFuture<'a, Result<T, E>> {
    let span = span(name, flavor);
    if span.is_disabled() {
        return run;
    }
    Box::pin(async move {
        let result = run.instrument(span.clone()).await;
        if result.as_ref().is_err_and(Fault::is_of_store) {
            span.record("otel.status_code", "error");
        }
        result
    })
}

fn span(name: &'static str, flavor: DbFlavor) -> Span {
    tracing::info_span!(
        "store",
        otel.kind = "client",
        otel.name = name,
        otel.status_code = Empty,
        db.system.name = match flavor {
            DbFlavor::Cockroach => "cockroachdb",
            DbFlavor::Postgres => "postgresql",
            DbFlavor::Sqlite => "sqlite",
        },
    )
}

/// An error that may mark a span as failed.
pub(crate) trait Fault {
    /// Whether the store failed, as opposed to a caller that rolled back its transaction.
    fn is_of_store(&self) -> bool;
}

impl Fault for crate::Error {
    fn is_of_store(&self) -> bool {
        true
    }
}

impl Fault for crate::erased::Failed {
    fn is_of_store(&self) -> bool {
        matches!(self, Self::Store(_))
    }
}
