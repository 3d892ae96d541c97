//! Keycloak's feature list, in which those that Keyraft has are enabled.

use serde_json::{Value, json};

struct Feature {
    is_built: bool,
    name: &'static str,
    kind: &'static str,
    dependencies: Vec<&'static str>,
}

fn features() -> impl Iterator<Item = Feature> {
    include_str!("features.txt").lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let mut words = line.split(' ');
        let (is_built, name, kind) = (words.next()? == "+", words.next()?, words.next()?);
        Some(Feature { is_built, name, kind, dependencies: words.collect() })
    })
}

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
