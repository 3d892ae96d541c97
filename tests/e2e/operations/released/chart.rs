//! The Helm chart's values, in `values.yaml` and in its schema.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::Value;

use super::{List, in_repository};

#[crate::ci_test]
fn released_chart_values_still_have_defaults() -> Result<()> {
    let values = std::fs::read_to_string(in_repository("helm/keyraft/values.yaml"))?;
    List::read("chart-values.txt")?.require_all_in(&yaml_paths(&values))
}

#[crate::ci_test]
fn released_chart_values_are_still_in_the_schema() -> Result<()> {
    let schema = std::fs::read(in_repository("helm/keyraft/values.schema.json"))?;
    let schema: Value = serde_json::from_slice(&schema)?;
    let mut paths = BTreeSet::new();
    add_schema_paths(&schema, &schema, "", &mut paths);
    List::read("chart-schema.txt")?.require_all_in(&paths)
}

/// The dotted paths of all keys in block mappings and one-line flow mappings. Lists are not entered.
fn yaml_paths(yaml: &str) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    let mut parents: Vec<(usize, &str)> = Vec::new();
    for line in yaml.lines() {
        let text = line.trim_start();
        let Some((key, value)) = text.split_once(':').filter(|_| !text.starts_with(['#', '-'])) else {
            continue;
        };
        let indent = line.len() - text.len();
        parents.retain(|(outer, _)| *outer < indent);
        parents.push((indent, key));
        let path = parents.iter().map(|(_, key)| *key).collect::<Vec<_>>().join(".");
        if let Some(flow) = value.trim().strip_prefix('{') {
            let keys = flow.split(',').filter_map(|pair| pair.split_once(':'));
            paths.extend(keys.map(|(key, _)| format!("{path}.{}", key.trim())));
        }
        paths.insert(path);
    }
    paths
}

/// Adds the path of every property below `node`, and `path=value` for every value of an enum.
fn add_schema_paths(schema: &Value, node: &Value, path: &str, paths: &mut BTreeSet<String>) {
    if let Some(target) = node["$ref"].as_str().and_then(|link| schema.pointer(link.strip_prefix('#')?)) {
        add_schema_paths(schema, target, path, paths);
    }
    if let Some(items) = node.get("items") {
        add_schema_paths(schema, items, &format!("{path}[]"), paths);
    }
    paths.extend(node["enum"].as_array().into_iter().flatten().map(|value| format!("{path}={value}")));
    for (name, property) in node["properties"].as_object().into_iter().flatten() {
        let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        add_schema_paths(schema, property, &path, paths);
        paths.insert(path);
    }
}
