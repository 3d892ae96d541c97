//! Finds the `${NAME}` placeholders that were not substituted, for the report.

use keyraft_model::JsonObject;
use serde_json::Value;

use super::files::is_variable;

/// Each such placeholder of an object, with its path below `root`. Message keys such as `${client_account}` are none.
pub(super) fn remaining(object: &JsonObject, root: &str) -> Vec<String> {
    in_fields(object).into_iter().map(|line| format!("{root}{line}")).collect()
}

fn in_fields(object: &JsonObject) -> Vec<String> {
    let mut found = Vec::new();
    for (name, value) in object {
        for line in in_value(value) {
            found.push(format!(".{}{line}", name.escape_debug()));
        }
    }
    found
}

fn in_value(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) if text.as_bytes().contains(&b'$') => {
            let mut names =
                text.split("${").skip(1).filter_map(|rest| rest.split_once('}')?.0.split(':').next());
            names.find(|name| is_variable(name)).map(|name| format!(": ${{{name}}}")).into_iter().collect()
        }
        Value::Array(items) => {
            let lines =
                |(index, item)| in_value(item).into_iter().map(move |line| format!("[{index}]{line}"));
            items.iter().enumerate().flat_map(lines).collect()
        }
        Value::Object(object) => in_fields(object),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unsubstituted_placeholders_are_listed_by_path() {
        let representation =
            json!({"clients": [{"name": "${client_account}", "rootUrl": "https://${APP_HOST}/"}]});

        let found = remaining(representation.as_object().expect("an object"), "$");

        assert_eq!(found, ["$.clients[0].rootUrl: ${APP_HOST}"]);
    }
}
