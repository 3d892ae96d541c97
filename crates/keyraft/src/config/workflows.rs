//! Settings for workflows.

use std::time::Duration;

use super::section::section;

section! {
    /// The runner of workflows.
    pub Workflows in "workflows" {
        /// Interval at which a node looks for due steps. A value above one minute counts as one minute.
        ///
        /// Default `1s`. Env `KEYRAFT_WORKFLOWS_INTERVAL`, Keycloak's
        /// `KC_SPI_EVENTS_LISTENER__WORKFLOW_EVENT_LISTENER__STEP_RUNNER_TASK_INTERVAL` and
        /// `KC_SPI_EVENTS_LISTENER_WORKFLOW_EVENT_LISTENER_STEP_RUNNER_TASK_INTERVAL`.
        interval: Duration = "WORKFLOWS_INTERVAL"
            / "KC_SPI_EVENTS_LISTENER__WORKFLOW_EVENT_LISTENER__STEP_RUNNER_TASK_INTERVAL"
            / "KC_SPI_EVENTS_LISTENER_WORKFLOW_EVENT_LISTENER_STEP_RUNNER_TASK_INTERVAL", "1s";
    }
}
