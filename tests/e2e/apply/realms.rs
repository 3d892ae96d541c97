//! Generates realm files from a seed.
//!
//! All files draw their objects from the same few names and set the same fields, so that applying one with `--prune`
//! creates, changes and deletes objects of another.

use serde_json::{Map, Value, json};

const REGISTRATION_POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// A linear congruential generator.
struct Dice(u64);

impl Dice {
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
    let dice = &mut Dice(seed);
    let names = &Names {
        roles: dice.some(&["reader", "Reader", "writer", "sales manager"]),
        scopes: dice.some(&["parcel", "stock", "billing"]),
        clients: [vec!["shop"], dice.some(&["till", "depot"])].concat(),
        groups: dice.some(&["staff", "guests"]),
        users: dice.some(&["ann", "bob", "cem"]),
    };
    let mut realm = settings(dice, name);
    let paths: Vec<String> = names.groups.iter().map(|group| format!("/{group}")).collect();
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    let mappings = |dice: &mut Dice, roles: &[&str]| -> Value {
        let holders = names.scopes.iter().map(|scope| ("clientScope", scope));
        let holders = holders.chain(names.clients.iter().map(|client| ("client", client)));
        holders.map(|(key, holder)| json!({ key: holder, "roles": dice.some(roles) })).collect()
    };
    let sections = json!({
        "roles": roles(dice, names),
        "clientScopes": names.scopes.iter().map(|scope| client_scope(dice, scope)).collect::<Value>(),
        "clients": names.clients.iter().map(|id| client(dice, id, names)).collect::<Value>(),
        "scopeMappings": mappings(dice, &names.roles),
        "clientScopeMappings": { "shop": mappings(dice, &["refund"]) },
        "groups": names.groups.iter().map(|group| self::group(dice, group, names, 0)).collect::<Value>(),
        "defaultGroups": dice.some(&paths),
        "users": names.users.iter().map(|user| self::user(dice, user, names, &paths)).collect::<Value>(),
        "organizations": dice.some(&["acme", "globex"]).iter().map(|one| organization(dice, one, names)).collect::<Value>(),
        "components": components(dice),
    });
    for part in [sections, flows(dice), providers(dice), policies(dice)] {
        realm.extend(part.as_object().cloned().unwrap_or_default());
    }
    realm.into()
}

fn settings(dice: &mut Dice, name: &str) -> Map<String, Value> {
    let texts = |dice: &mut Dice| -> Map<String, Value> {
        [vec!["title"], dice.some(&["hello", "bye"])]
            .concat()
            .iter()
            .map(|key| ((*key).to_owned(), dice.word().into()))
            .collect()
    };
    let locales = [vec!["en"], dice.some(&["de", "fr"])].concat();
    let settings = json!({
        "realm": name, "enabled": true, "displayName": dice.word(), "sslRequired": dice.one(&["none", "external"]),
        "accessTokenLifespan": 60 * (1 + dice.below(5)), "bruteForceProtected": dice.flip(),
        "registrationAllowed": dice.flip(), "otpPolicyLookAheadWindow": dice.below(3), "organizationsEnabled": true,
        "oauth2DeviceCodeLifespan": 300 + dice.below(3), "passwordPolicy": dice.one(&["length(8)", "length(9) and digits(1)"]),
        "attributes": { "CreateDefaultClientScopes": "true", "colour": dice.word(), "parRequestUriLifespan": dice.one(&["30", "90"]) },
        "smtpServer": { "host": format!("{}.example", dice.word()), "from": "id@shop.example" },
        "browserSecurityHeaders": { "xFrameOptions": dice.one(&["DENY", "SAMEORIGIN"]) },
        "localizationTexts": locales.iter().map(|locale| ((*locale).to_owned(), texts(dice).into())).collect::<Map<_, _>>(),
    });
    settings.as_object().cloned().unwrap_or_default()
}

fn roles(dice: &mut Dice, names: &Names<'_>) -> Value {
    let role = |dice: &mut Dice, name: &str| json!({ "name": name, "description": dice.word(), "attributes": { "level": [dice.word()] } });
    let mut realm = Vec::new();
    for (index, name) in names.roles.iter().enumerate() {
        let mut role = role(dice, name);
        role["composites"] = json!({ "realm": dice.some(&names.roles[..index]), "client": { "shop": dice.some(&["refund"]) } });
        realm.push(role);
    }
    let mut clients = Map::new();
    for client in &names.clients {
        let own = [vec!["refund"], dice.some(&["audit"])].concat();
        clients.insert((*client).to_owned(), own.iter().map(|name| role(dice, name)).collect());
    }
    json!({ "realm": realm, "client": clients })
}

fn mappers(dice: &mut Dice) -> Value {
    let names = dice.some(&["floor", "desk"]);
    let mapper = |name: &&str| {
        let config = json!({ "claim.name": name, "claim.value": dice.word(), "access.token.claim": "true" });
        json!({ "name": name, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper", "config": config })
    };
    names.iter().map(mapper).collect()
}

fn client_scope(dice: &mut Dice, name: &str) -> Value {
    json!({
        "name": name, "protocol": "openid-connect", "description": dice.word(), "protocolMappers": mappers(dice),
        "attributes": { "include.in.token.scope": dice.flip().to_string() },
    })
}

fn client(dice: &mut Dice, id: &str, names: &Names<'_>) -> Value {
    let scopes = dice.some(&[&names.scopes[..], &["email", "phone"]].concat());
    let (default, optional): (Vec<&str>, Vec<&str>) = scopes.iter().partition(|_| dice.flip());
    json!({
        "clientId": id, "protocol": "openid-connect", "secret": dice.word(), "name": dice.word(),
        "redirectUris": [format!("https://{}.example/*", dice.word())], "webOrigins": dice.some(&["+"]),
        "fullScopeAllowed": dice.flip(), "attributes": { "pkce.code.challenge.method": dice.one(&["S256", "plain"]) },
        "protocolMappers": mappers(dice), "defaultClientScopes": default, "optionalClientScopes": optional,
        "authenticationFlowBindingOverrides": if dice.flip() { json!({ "browser": "main" }) } else { json!({}) },
    })
}

fn group(dice: &mut Dice, name: &str, names: &Names<'_>, depth: usize) -> Value {
    let children = if depth < 2 { dice.some(&["north"]) } else { Vec::new() };
    json!({
        "name": name, "attributes": { "city": [dice.word()] }, "realmRoles": dice.some(&names.roles),
        "clientRoles": { "shop": dice.some(&["refund"]) },
        "subGroups": children.iter().map(|child| group(dice, child, names, depth + 1)).collect::<Value>(),
    })
}

fn user(dice: &mut Dice, name: &str, names: &Names<'_>, groups: &[&str]) -> Value {
    let otp = json!({
        "type": "otp", "createdDate": 1, "secretData": r#"{"value":"seed"}"#,
        "credentialData": r#"{"subType":"totp","digits":6,"period":30,"algorithm":"HmacSHA1"}"#,
    });
    json!({
        "username": name, "enabled": dice.flip(), "email": format!("{name}@{}.example", dice.word()),
        "firstName": dice.word(), "lastName": dice.word(), "attributes": { "floor": [dice.word()] },
        "requiredActions": dice.some(&["VERIFY_EMAIL"]), "credentials": [otp], "groups": dice.some(groups),
        "realmRoles": dice.some(&names.roles), "clientRoles": { "shop": dice.some(&["refund"]) },
    })
}

fn organization(dice: &mut Dice, name: &str, names: &Names<'_>) -> Value {
    let members = dice.some(&names.users).into_iter().map(|user| json!({ "username": user }));
    json!({
        "members": members.collect::<Value>(), "name": name, "description": dice.word(),
        "domains": [{ "name": format!("{name}.{}.example", dice.word()), "verified": dice.flip() }],
    })
}

fn components(dice: &mut Dice) -> Value {
    let mut policies = Vec::new();
    for sub_type in ["anonymous", "authenticated"] {
        let config = json!({ "max-clients": [dice.one(&["5", "50", "500"])] });
        policies.push(
            json!({ "name": "Limit", "providerId": "max-clients", "subType": sub_type, "config": config }),
        );
        if dice.flip() {
            policies.push(json!({ "name": "Consent Required", "providerId": "consent-required", "subType": sub_type, "config": {} }));
        }
    }
    let attribute =
        |name: &str| json!({ "name": name, "permissions": { "view": ["admin"], "edit": ["admin"] } });
    let attributes =
        [vec!["username", "email", "firstName", "lastName", "floor"], dice.some(&["desk"])].concat();
    let profile = json!({ "attributes": attributes.into_iter().map(attribute).collect::<Value>() });
    let mapper = |dice: &mut Dice, name: &str| {
        let config = json!({ "ldap.attribute": [dice.word()], "user.model.attribute": [name] });
        json!({ "name": name, "providerId": "user-attribute-ldap-mapper", "config": config })
    };
    let mappers: Value = dice.some(&["floor", "desk"]).iter().map(|name| mapper(dice, name)).collect();
    json!({
        REGISTRATION_POLICY: policies,
        "org.keycloak.userprofile.UserProfileProvider": [{
            "providerId": "declarative-user-profile", "config": { "kc.user.profile.config": [profile.to_string()] },
        }],
        "org.keycloak.storage.UserStorageProvider": [{
            "name": "directory", "providerId": "ldap",
            "config": { "enabled": ["false"], "editMode": ["READ_ONLY"], "usersDn": [format!("ou={}", dice.word())] },
            "subComponents": { "org.keycloak.storage.ldap.mappers.LDAPStorageMapper": mappers },
        }],
    })
}

fn flows(dice: &mut Dice) -> Value {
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
    let mut main: Vec<Value> = dice
        .some(&["auth-cookie", "identity-provider-redirector"])
        .iter()
        .map(|name| step(name, dice.one(&["ALTERNATIVE", "DISABLED"])))
        .collect();
    main.push(below("main forms", "ALTERNATIVE"));
    let forms = vec![
        step("auth-username-password-form", "REQUIRED"),
        below("main otp", dice.one(&["CONDITIONAL", "DISABLED"])),
    ];
    let mut flows = vec![
        flow("main", true, main),
        flow("main forms", false, forms),
        flow("main otp", false, vec![condition, step("auth-otp-form", "REQUIRED")]),
    ];
    if dice.flip() {
        flows.push(flow("spare", true, vec![step("auth-cookie", "REQUIRED")]));
    }
    json!({
        "authenticationFlows": flows, "browserFlow": dice.one(&["main", "browser"]),
        "authenticatorConfig": [{ "alias": "privileged", "config": { "condUserRole": dice.word() } }],
    })
}

fn providers(dice: &mut Dice) -> Value {
    let (mut providers, mut mappers) = (Vec::new(), Vec::new());
    for alias in dice.some(&["partner", "parent"]) {
        let config = json!({
            "clientId": dice.word(), "clientSecret": "between us", "authorizationUrl": "https://idp.example/auth",
            "tokenUrl": "https://idp.example/token",
        });
        providers.push(json!({
            "alias": alias, "providerId": "oidc", "enabled": dice.flip(), "trustEmail": dice.flip(), "config": config,
            "postBrokerLoginFlowAlias": "main",
        }));
        for name in dice.some(&["floor", "desk"]) {
            mappers.push(json!({
                "name": name, "identityProviderAlias": alias, "identityProviderMapper": "hardcoded-attribute-idp-mapper",
                "config": { "attribute": name, "attribute.value": dice.word() },
            }));
        }
    }
    json!({ "identityProviders": providers, "identityProviderMappers": mappers })
}

fn policies(dice: &mut Dice) -> Value {
    let names = dice.some(&["strict", "stricter"]);
    let executors = json!([{ "executor": "pkce-enforcer", "configuration": { "auto-configure": false } }]);
    let profiles: Value = names
        .iter()
        .map(|name| json!({ "name": name, "description": dice.word(), "executors": executors }))
        .collect();
    let conditions = json!([{ "condition": "client-roles", "configuration": { "roles": ["regulated"] } }]);
    let policies: Value = names.iter().map(|name| json!({ "name": name, "enabled": dice.flip(), "conditions": conditions, "profiles": [name] })).collect();
    json!({ "clientProfiles": { "profiles": profiles }, "clientPolicies": { "policies": policies } })
}
