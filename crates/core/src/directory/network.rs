//! Opens connections to directories and KDCs behind the outbound guard.

use std::{io, sync::Arc};

use futures::future::BoxFuture;
use keyraft_federation::network::{Network, Stream};

use crate::Core;

impl Core {
    /// The network for directories and KDCs.
    pub(crate) fn directory_network(&self) -> Arc<dyn Network> {
        todo!()
    }
}
