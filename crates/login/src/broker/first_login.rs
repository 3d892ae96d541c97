//! Runs the first broker login flow, which creates or links the user of an unknown identity.

use axum::response::Response;
use keyraft_core::Error;
use serde::{Deserialize, Serialize};

use crate::auth_context::AuthContext;

/// The state of the flow.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FirstLogin {}

impl AuthContext {
    /// The alias of the provider's first broker login flow.
    pub(crate) fn first_login_flow(&self) -> String {
        todo!()
    }

    /// Starts the flow for [`AuthContext::brokered`]. It ends in [`AuthContext::continue_as_linked`].
    pub(crate) async fn begin_first_login(&mut self) -> Result<Response, Error> {
        todo!()
    }
}
