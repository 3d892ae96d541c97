//! Keycloak's feature list, in which those that Keyraft has are enabled.

use keyraft_oidc::server_info::{Feature, features};
use serde_json::{Value, json};

/// The `features` field.
pub(super) fn all() -> Value {
    let shown = features().map(|feature| {
        json!({
            "name": feature.name,
            "label": feature.name.to_lowercase().replace('_', " "),
            "type": feature.kind,
            "dependencies": feature.dependencies,
            "enabled": feature.is_built,
        })
    });
    shown.collect()
}

/// The `profileInfo` field.
pub(super) fn profile() -> Value {
    let names =
        |keep: fn(&Feature) -> bool| features().filter(keep).map(|feature| feature.name).collect::<Value>();
    json!({
        "name": "default",
        "disabledFeatures": names(|feature| !feature.is_built),
        "previewFeatures": names(|feature| feature.kind == "PREVIEW"),
        "experimentalFeatures": names(|feature| feature.kind == "EXPERIMENTAL"),
    })
}
