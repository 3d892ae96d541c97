//! Generates realm files from a seed.
//!
//! All files draw their objects from the same few names and set the same fields, so that applying one with `--prune`
//! creates, changes and deletes objects of another.

use serde_json::{Map, Value, json};

const REGISTRATION_POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// A linear congruential generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap_or_default() % bound
    }

    fn flip(&mut self) -> bool {
        self.below(2) == 0
    }

    fn one<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[self.below(choices.len())]
    }

    /// About two thirds of the choices.
    fn some<'a>(&mut self, choices: &[&'a str]) -> Vec<&'a str> {
        choices.iter().copied().filter(|_| self.below(3) > 0).collect()
    }

    fn word(&mut self) -> &'static str {
        self.one(&["amber", "birch", "cedar"])
    }
}

/// The names that a file defines.
struct Names<'a> {
    roles: Vec<&'a str>,
    scopes: Vec<&'a str>,
    clients: Vec<&'a str>,
    groups: Vec<&'a str>,
    users: Vec<&'a str>,
}

pub(super) fn generate(name: &str, seed: u64) -> Value {
    let rng = &mut Rng(seed);
    let names = &Names {
        roles: rng.some(&["reader", "Reader", "writer", "sales manager"]),
        scopes: rng.some(&["parcel", "stock", "billing"]),
        clients: [vec!["shop"], rng.some(&["till", "depot"])].concat(),
        groups: rng.some(&["staff", "guests"]),
        users: rng.some(&["ann", "bob", "cem"]),
    };
    let mut realm = settings(rng, name);
    let paths: Vec<String> = names.groups.iter().map(|group| format!("/{group}")).collect();
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    let mappings = |rng: &mut Rng, roles: &[&str]| -> Value {
        let holders = names.scopes.iter().map(|scope| ("clientScope", scope));
        let holders = holders.chain(names.clients.iter().map(|client| ("client", client)));
        holders.map(|(key, holder)| json!({ key: holder, "roles": rng.some(roles) })).collect()
    };
    let sections = json!({
        "roles": roles(rng, names),
        "clientScopes": names.scopes.iter().map(|scope| client_scope(rng, scope)).collect::<Value>(),
        "clients": names.clients.iter().map(|id| client(rng, id, names)).collect::<Value>(),
        "scopeMappings": mappings(rng, &names.roles),
        "clientScopeMappings": { "shop": mappings(rng, &["refund"]) },
        "groups": names.groups.iter().map(|group| self::group(rng, group, names, 0)).collect::<Value>(),
        "defaultGroups": rng.some(&paths),
        "users": names.users.iter().map(|user| self::user(rng, user, names, &paths)).collect::<Value>(),
        "organizations": rng.some(&["acme", "globex"]).iter().map(|one| organization(rng, one, names)).collect::<Value>(),
        "components": components(rng),
    });
    for part in [sections, flows(rng), providers(rng), policies(rng)] {
        realm.extend(part.as_object().cloned().unwrap_or_default());
    }
    realm.into()
}

fn settings(rng: &mut Rng, name: &str) -> Map<String, Value> {
    let texts = |rng: &mut Rng| -> Map<String, Value> {
        [vec!["title"], rng.some(&["hello", "bye"])]
            .concat()
            .iter()
            .map(|key| ((*key).to_owned(), rng.word().into()))
            .collect()
    };
    let locales = [vec!["en"], rng.some(&["de", "fr"])].concat();
    let settings = json!({
        "realm": name, "enabled": true, "displayName": rng.word(), "sslRequired": rng.one(&["none", "external"]),
        "accessTokenLifespan": 60 * (1 + rng.below(5)), "bruteForceProtected": rng.flip(),
        "registrationAllowed": rng.flip(), "otpPolicyLookAheadWindow": rng.below(3), "organizationsEnabled": true,
        "oauth2DeviceCodeLifespan": 300 + rng.below(3), "passwordPolicy": rng.one(&["length(8)", "length(9) and digits(1)"]),
        "attributes": { "CreateDefaultClientScopes": "true", "colour": rng.word(), "parRequestUriLifespan": rng.one(&["30", "90"]) },
        "smtpServer": { "host": format!("{}.example", rng.word()), "from": "id@shop.example" },
        "browserSecurityHeaders": { "xFrameOptions": rng.one(&["DENY", "SAMEORIGIN"]) },
        "localizationTexts": locales.iter().map(|locale| ((*locale).to_owned(), texts(rng).into())).collect::<Map<_, _>>(),
    });
    settings.as_object().cloned().unwrap_or_default()
}

fn roles(rng: &mut Rng, names: &Names<'_>) -> Value {
    let role = |rng: &mut Rng, name: &str| json!({ "name": name, "description": rng.word(), "attributes": { "level": [rng.word()] } });
    let mut realm = Vec::new();
    for (index, name) in names.roles.iter().enumerate() {
        let mut role = role(rng, name);
        role["composites"] =
            json!({ "realm": rng.some(&names.roles[..index]), "client": { "shop": rng.some(&["refund"]) } });
        realm.push(role);
    }
    let mut clients = Map::new();
    for client in &names.clients {
        let own = [vec!["refund"], rng.some(&["audit"])].concat();
        clients.insert((*client).to_owned(), own.iter().map(|name| role(rng, name)).collect());
    }
    json!({ "realm": realm, "client": clients })
}

fn mappers(rng: &mut Rng) -> Value {
    let names = rng.some(&["floor", "desk"]);
    let mapper = |name: &&str| {
        let config = json!({ "claim.name": name, "claim.value": rng.word(), "access.token.claim": "true" });
        json!({ "name": name, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper", "config": config })
    };
    names.iter().map(mapper).collect()
}

fn client_scope(rng: &mut Rng, name: &str) -> Value {
    json!({
        "name": name, "protocol": "openid-connect", "description": rng.word(), "protocolMappers": mappers(rng),
        "attributes": { "include.in.token.scope": rng.flip().to_string() },
    })
}

fn client(rng: &mut Rng, id: &str, names: &Names<'_>) -> Value {
    let scopes = rng.some(&[&names.scopes[..], &["email", "phone"]].concat());
    let (default, optional): (Vec<&str>, Vec<&str>) = scopes.iter().partition(|_| rng.flip());
    json!({
        "clientId": id, "protocol": "openid-connect", "secret": rng.word(), "name": rng.word(),
        "redirectUris": [format!("https://{}.example/*", rng.word())], "webOrigins": rng.some(&["+"]),
        "fullScopeAllowed": rng.flip(), "attributes": { "pkce.code.challenge.method": rng.one(&["S256", "plain"]) },
        "protocolMappers": mappers(rng), "defaultClientScopes": default, "optionalClientScopes": optional,
        "authenticationFlowBindingOverrides": if rng.flip() { json!({ "browser": "main" }) } else { json!({}) },
    })
}

fn group(rng: &mut Rng, name: &str, names: &Names<'_>, depth: usize) -> Value {
    let children = if depth < 2 { rng.some(&["north"]) } else { Vec::new() };
    json!({
        "name": name, "attributes": { "city": [rng.word()] }, "realmRoles": rng.some(&names.roles),
        "clientRoles": { "shop": rng.some(&["refund"]) },
        "subGroups": children.iter().map(|child| group(rng, child, names, depth + 1)).collect::<Value>(),
    })
}

fn user(rng: &mut Rng, name: &str, names: &Names<'_>, groups: &[&str]) -> Value {
    let otp = json!({
        "type": "otp", "createdDate": 1, "secretData": r#"{"value":"seed"}"#,
        "credentialData": r#"{"subType":"totp","digits":6,"period":30,"algorithm":"HmacSHA1"}"#,
    });
    json!({
        "username": name, "enabled": rng.flip(), "email": format!("{name}@{}.example", rng.word()),
        "firstName": rng.word(), "lastName": rng.word(), "attributes": { "floor": [rng.word()] },
        "requiredActions": rng.some(&["VERIFY_EMAIL"]), "credentials": [otp], "groups": rng.some(groups),
        "realmRoles": rng.some(&names.roles), "clientRoles": { "shop": rng.some(&["refund"]) },
    })
}

fn organization(rng: &mut Rng, name: &str, names: &Names<'_>) -> Value {
    let members = rng.some(&names.users).into_iter().map(|user| json!({ "username": user }));
    json!({
        "members": members.collect::<Value>(), "name": name, "description": rng.word(),
        "domains": [{ "name": format!("{name}.{}.example", rng.word()), "verified": rng.flip() }],
    })
}

fn components(rng: &mut Rng) -> Value {
    let mut policies = Vec::new();
    for sub_type in ["anonymous", "authenticated"] {
        let config = json!({ "max-clients": [rng.one(&["5", "50", "500"])] });
        policies.push(
            json!({ "name": "Limit", "providerId": "max-clients", "subType": sub_type, "config": config }),
        );
        if rng.flip() {
            policies.push(json!({ "name": "Consent Required", "providerId": "consent-required", "subType": sub_type, "config": {} }));
        }
    }
    let attribute =
        |name: &str| json!({ "name": name, "permissions": { "view": ["admin"], "edit": ["admin"] } });
    let attributes =
        [vec!["username", "email", "firstName", "lastName", "floor"], rng.some(&["desk"])].concat();
    let profile = json!({ "attributes": attributes.into_iter().map(attribute).collect::<Value>() });
    let mapper = |rng: &mut Rng, name: &str| {
        let config = json!({ "ldap.attribute": [rng.word()], "user.model.attribute": [name] });
        json!({ "name": name, "providerId": "user-attribute-ldap-mapper", "config": config })
    };
    let mappers: Value = rng.some(&["floor", "desk"]).iter().map(|name| mapper(rng, name)).collect();
    json!({
        REGISTRATION_POLICY: policies,
        "org.keycloak.userprofile.UserProfileProvider": [{
            "providerId": "declarative-user-profile", "config": { "kc.user.profile.config": [profile.to_string()] },
        }],
        "org.keycloak.storage.UserStorageProvider": [{
            "name": "directory", "providerId": "ldap",
            "config": {
                "enabled": ["false"], "editMode": ["READ_ONLY"], "usersDn": [format!("ou={}", rng.word())],
                "krbPrincipalAttribute": ["krb5PrincipalName"],
            },
            "subComponents": { "org.keycloak.storage.ldap.mappers.LDAPStorageMapper": mappers },
        }],
    })
}

fn flows(rng: &mut Rng) -> Value {
    let flow = |alias: &str, is_top: bool, mut steps: Vec<Value>| {
        for (step, priority) in steps.iter_mut().zip(1..) {
            step["priority"] = json!(10 * priority);
        }
        json!({
            "alias": alias, "description": alias, "providerId": "basic-flow", "topLevel": is_top, "builtIn": false,
            "authenticationExecutions": steps,
        })
    };
    let step = |name: &str, requirement: &str| json!({ "authenticator": name, "requirement": requirement });
    let below = |alias: &str, requirement: &str| json!({ "authenticatorFlow": true, "flowAlias": alias, "requirement": requirement });
    let mut condition = step("conditional-user-role", "REQUIRED");
    condition["authenticatorConfig"] = json!("privileged");
    let mut main: Vec<Value> = rng
        .some(&["auth-cookie", "identity-provider-redirector"])
        .iter()
        .map(|name| step(name, rng.one(&["ALTERNATIVE", "DISABLED"])))
        .collect();
    main.push(below("main forms", "ALTERNATIVE"));
    let forms = vec![
        step("auth-username-password-form", "REQUIRED"),
        below("main otp", rng.one(&["CONDITIONAL", "DISABLED"])),
    ];
    let mut flows = vec![
        flow("main", true, main),
        flow("main forms", false, forms),
        flow("main otp", false, vec![condition, step("auth-otp-form", "REQUIRED")]),
    ];
    if rng.flip() {
        flows.push(flow("spare", true, vec![step("auth-cookie", "REQUIRED")]));
    }
    json!({
        "authenticationFlows": flows, "browserFlow": rng.one(&["main", "browser"]),
        "authenticatorConfig": [{ "alias": "privileged", "config": { "condUserRole": rng.word() } }],
    })
}

fn providers(rng: &mut Rng) -> Value {
    let mut providers = Vec::new();
    let mut mappers = Vec::new();
    for alias in rng.some(&["partner", "parent"]) {
        let config = json!({
            "clientId": rng.word(), "clientSecret": "between us", "authorizationUrl": "https://idp.example/auth",
            "tokenUrl": "https://idp.example/token",
        });
        providers.push(json!({
            "alias": alias, "providerId": "oidc", "enabled": rng.flip(), "trustEmail": rng.flip(), "config": config,
            "postBrokerLoginFlowAlias": "main",
        }));
        for name in rng.some(&["floor", "desk"]) {
            mappers.push(json!({
                "name": name, "identityProviderAlias": alias, "identityProviderMapper": "hardcoded-attribute-idp-mapper",
                "config": { "attribute": name, "attribute.value": rng.word() },
            }));
        }
    }
    json!({ "identityProviders": providers, "identityProviderMappers": mappers })
}

fn policies(rng: &mut Rng) -> Value {
    let names = rng.some(&["strict", "stricter"]);
    let executors = json!([{ "executor": "pkce-enforcer", "configuration": { "auto-configure": false } }]);
    let profiles: Value = names
        .iter()
        .map(|name| json!({ "name": name, "description": rng.word(), "executors": executors }))
        .collect();
    let conditions = json!([{ "condition": "client-roles", "configuration": { "roles": ["regulated"] } }]);
    let policies: Value = names.iter().map(|name| json!({ "name": name, "enabled": rng.flip(), "conditions": conditions, "profiles": [name] })).collect();
    json!({ "clientProfiles": { "profiles": profiles }, "clientPolicies": { "policies": policies } })
}
