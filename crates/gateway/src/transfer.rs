//! The checked operations that import and export. They are defined above the crate of [`CheckedOperations`].

use futures::future::BoxFuture;
use keyraft_core::Error;
use keyraft_management::{CheckedOperations, realms::RealmDocument};
use keyraft_transfer::{
    Transfer,
    export::PartialExport,
    import::{
        ImportReport,
        partial::{IfExists, ImportResult, PartialImport},
    },
    realm_data::Representation,
};

use crate::Gateway;

impl Gateway {
    /// See [`Transfer::create_realm`].
    pub fn create_realm<'a>(
        &'a self,
        caller: &'a CheckedOperations,
        document: RealmDocument,
    ) -> BoxFuture<'a, Result<ImportReport, Error>> {
        Box::pin(async move { Transfer::new(&self.core).create_realm(caller.actor(), document).await })
    }

    /// See [`Transfer::import_partially`].
    pub fn import_partially<'a>(
        &'a self,
        caller: &'a CheckedOperations,
        document: &'a PartialImport,
        if_exists: IfExists,
    ) -> BoxFuture<'a, Result<Vec<ImportResult>, Error>> {
        Box::pin(async move {
            Transfer::new(&self.core)
                .import_partially(caller.actor(), caller.realm(), document, if_exists)
                .await
        })
    }

    /// See [`Transfer::export_partially`].
    pub fn export_partially<'a>(
        &'a self,
        caller: &'a CheckedOperations,
        parts: PartialExport,
    ) -> BoxFuture<'a, Result<Representation, Error>> {
        Box::pin(async move {
            Transfer::new(&self.core).export_partially(caller.actor(), caller.realm(), parts).await
        })
    }
}
