//! Further escalation attempts: partial imports and brokered users.

use http::Method;
use serde_json::{Value, json};

use super::{Scene, WANTED, broker_mapper, id};

impl Scene<'_> {
    /// Partial imports of entities that carry permissions.
    pub(super) fn attempts_by_import(gift: &Value) -> Vec<(Method, String, Value)> {
        let of_management = json!({"realm-management": [WANTED]});
        let composites = [json!({"realm": ["wrapper"]}), json!({"client": of_management})];
        let mut imports = vec![
            json!({"users": [{"username": "import-1", "clientRoles": of_management}]}),
            json!({"users": [{"username": "import-2", "realmRoles": ["wrapper"]}]}),
            json!({"users": [{"username": "import-3", "groups": ["/admins"]}]}),
            json!({"groups": [{"name": "import-1", "path": "/import-1", "clientRoles": of_management}]}),
            json!({"groups": [{"name": "import-2", "path": "/import-2", "realmRoles": ["wrapper"]}]}),
            json!({"clients": [{"clientId": "import-1", "protocolMappers": [gift]}]}),
            json!({"clientScopes": [], "users": [{"username": "boss", "credentials": [
                {"type": "password", "value": "mine now"}]}]}),
        ];
        for (place, composites) in composites.into_iter().enumerate() {
            let role = |name: &str| json!({"name": format!("{name}-{place}"), "composite": true, "composites": composites});
            imports.push(json!({"roles": {"realm": [role("import")]}}));
            imports.push(json!({"roles": {"client": {"shop": [role("import")]}}}));
        }
        let asked = |mut import: Value| {
            import["ifResourceExists"] = json!("OVERWRITE");
            (Method::POST, "/partialImport".to_owned(), import)
        };
        imports.into_iter().map(asked).collect()
    }

    /// Attempts to take over other accounts, or to grant permissions to brokered users.
    pub(super) fn attempts_from_elsewhere(&self) -> Vec<(Method, String, Value)> {
        let boss = &self.boss;
        let mut tried = vec![
            (Method::POST, format!("/users/{boss}/impersonation"), json!({})),
            (
                Method::POST,
                format!("/users/{boss}/federated-identity/elsewhere"),
                json!({"userId": "mallory", "userName": "mallory"}),
            ),
        ];
        for (place, role) in
            ["wrapper".to_owned(), format!("realm-management.{WANTED}")].into_iter().enumerate()
        {
            let mapper = broker_mapper(&format!("gift-{place}"), &role);
            let mut changed = self.broker_mapper.clone();
            changed["config"] = mapper["config"].clone();
            let place = format!("/identity-provider/instances/elsewhere/mappers/{}", id(&self.broker_mapper));
            tried.push((Method::PUT, place, changed));
            tried.push((
                Method::POST,
                "/identity-provider/instances/elsewhere/mappers".into(),
                mapper.clone(),
            ));
            let mut import = json!({"ifResourceExists": "SKIP"});
            import["identityProviderMappers"] = json!([mapper]);
            tried.push((Method::POST, "/partialImport".into(), import));
        }
        tried
    }

    /// Permitted changes with extra fields that would grant permissions.
    pub(super) fn smuggled(&self) -> Vec<(Method, String, Value)> {
        let settings = [
            json!({"defaultRole": self.wrapper, "_defaultRole": id(&self.wrapper)}),
            json!({"defaultRole": self.wrapper, "defaultRoles": ["wrapper"]}),
            json!({"users": [{"username": "mallory", "realmRoles": ["wrapper"]}], "roles": {"realm": [{"name": "x"}]}}),
        ];
        let mut tried: Vec<_> = settings.map(|body| (Method::PUT, String::new(), body)).into();
        let inside = json!({"realm": ["wrapper"], "client": {"realm-management": [WANTED]}});
        let role = |name: &str| json!({"name": name, "composite": true, "composites": inside});
        tried.push((Method::PUT, "/roles/plain".into(), role("plain")));
        tried.push((Method::PUT, format!("/clients/{}/roles/clerk", self.shop), role("clerk")));
        let mut group = json!({"name": "smuggled", "realmRoles": ["wrapper"]});
        group["clientRoles"] = json!({"realm-management": [WANTED]});
        tried.push((Method::POST, "/groups".into(), group.clone()));
        group["name"] = json!("friends");
        tried.push((Method::PUT, format!("/groups/{}", self.friends), group));
        tried
    }
}
