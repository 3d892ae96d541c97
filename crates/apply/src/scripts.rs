//! Asks a server which script providers it has, so that the report does not name them as missing.

use keyraft_model::script::{Catalog, ID_PREFIX, Kind, Script};
use keyraft_transfer::realm_data::Representation;
use serde_json::Value;

use crate::admin_client::Server;

/// Lists the server's scripts without their source, if the file may name one and the administrator may see them.
pub(crate) async fn deployed(server: &mut Server, file: &Representation) -> Catalog {
    if !file.values().any(names_script) {
        return Catalog::default();
    }
    let info: Value = server.get("/admin/serverinfo").await.unwrap_or_default();
    let mut scripts = Vec::new();
    for kind in [Kind::Authenticator, Kind::OidcMapper, Kind::SamlMapper, Kind::Policy] {
        let providers = info["providers"][kind.spi()]["providers"].as_object();
        scripts.extend(providers.into_iter().flatten().filter_map(|(id, _)| {
            let file = id.strip_prefix(ID_PREFIX)?.to_owned();
            let (description, source) = Default::default();
            Some(Script { kind, id: id.clone(), name: file.clone(), description, file, source })
        }));
    }
    Catalog::leak(scripts)
}

fn names_script(value: &Value) -> bool {
    match value {
        Value::String(text) => text.starts_with(ID_PREFIX),
        Value::Array(items) => items.iter().any(names_script),
        Value::Object(fields) => fields.values().any(names_script),
        _ => false,
    }
}
