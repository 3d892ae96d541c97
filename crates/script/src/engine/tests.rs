use serde_json::{Value, json};

use super::*;
use crate::syntax::to_standard;

mod check;
#[path = "../../../../tests/fixtures/java-patterns/cases.rs"]
mod java_patterns;

/// A realm in which no lookup finds anything.
struct EmptyRealm;

impl Host for EmptyRealm {
    fn send(&self, _: &Message) -> io::Result<()> {
        Ok(())
    }

    fn receive(&self) -> io::Result<String> {
        Ok("null".to_owned())
    }
}

fn run_within(time: Duration, call: &Value, source: &str) -> Result<Output, Fault> {
    let input = json!({
        "name": "Test",
        "realm": {"properties": {"id": "r", "name": "eng"}, "attributes": {"hidden": null}},
        "user": {"properties": {"id": "u", "username": "ann"}, "attributes": {}, "requiredActions": [],
            "credentials": [{"id": "1", "type": "otp", "userLabel": "phone", "createdDate": 5}]},
        "request": {"headers": {"cookie": [], "x-plan": ["gold"]}},
        "call": call,
    });
    execute(&to_standard(source), &input, time)
}

fn execute(source: &str, input: &Value, time: Duration) -> Result<Output, Fault> {
    let limits = CallLimits { time, memory_bytes: 4 << 20 };
    Engine::new(Rc::new(EmptyRealm)).unwrap().run(source, &input.to_string(), limits)
}

fn run(call: &Value, source: &str) -> Result<Output, Fault> {
    run_within(Duration::from_mins(1), call, source)
}

fn mapper(source: &str) -> Result<Output, Fault> {
    let claims = json!({"sub": "u", "aud": "a", "realm_access": {"roles": ["z", "a"]}, "old": 1, "kept": {"z": 1, "a": [2]}});
    run(&json!({"kind": "token", "input": claims}), source)
}

fn authenticator(body: &str) -> Result<Output, Fault> {
    let call = json!({"kind": "authenticate", "input": {"authNotes": {}, "sessionNotes": {}}});
    run(&call, &format!("function authenticate(context) {{ {body} }}"))
}

#[test]
fn memory_may_run_out_while_a_binding_is_loaded() {
    let input = json!({
        "name": "Test",
        "realm": {"properties": {"id": "r", "name": "eng"}, "attributes": {}},
        "call": {"kind": "token", "input": {}},
    });
    let source = "exports = Java.type('java.time.LocalDate').of(2026, 1, 2).toString()";

    let mut results = Vec::new();
    for kibibytes in (0..1_500).step_by(3) {
        let limits = CallLimits { time: Duration::from_mins(1), memory_bytes: 1 + (kibibytes << 10) };
        results.push(Engine::new(Rc::new(EmptyRealm)).unwrap().run(source, &input.to_string(), limits));
    }

    assert!(results[0].is_err() && results.last().unwrap().is_ok(), "{:?}", results.last());
    assert!(results.iter().flatten().all(|output| output.value == "2026-01-02"));
}

#[test]
fn stack_may_run_out_while_a_binding_is_loaded() {
    // A `catch` would not run after a stack overflow, but `finally` does, at every depth.
    let source = "function deepest() { try { deepest() } finally { return Java.type('java.util.UUID') } }
        exports = typeof deepest()";

    assert_eq!(
        mapper(source).unwrap().value,
        mapper("exports = typeof Java.type('java.util.UUID')").unwrap().value
    );
}

/// Runs the recorded mappers, and describes those whose result differs.
fn differences(recorded: &str) -> String {
    let cases = recorded.lines().skip(1).map(|line| line.split_once(" ⇒ ").unwrap());
    let differences = cases.filter_map(|(source, expected)| {
        let result = mapper(source);
        let value = match &result {
            Ok(output) => output.value.clone(),
            Err(fault) if fault.message.contains("not available") => json!("not available"),
            Err(_) => json!("throws"),
        };
        let is_same = value == serde_json::from_str::<Value>(expected).unwrap();
        (!is_same).then(|| format!("{source}\n  {expected}\n  {result:?}\n"))
    });
    differences.collect()
}

#[test]
fn language_and_collections_agree_with_keycloak() {
    let differences = differences(include_str!("nashorn.txt"));

    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn jdk_helpers_agree_with_keycloak() {
    let differences = differences(include_str!("jdk.txt"));

    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn pattern_matches_as_in_java_or_is_refused() {
    java_patterns::assert_agrees_with_java("script", |pattern, text| {
        let source = format!(
            "var pattern = {}, text = {};
             JSON.stringify({{matches: text.matches(pattern), marked: text.replaceAll(pattern, '<$0>')}})",
            json!(pattern),
            json!(text)
        );
        match mapper(&source) {
            Ok(output) => Some(serde_json::from_str(output.value.as_str().unwrap()).unwrap()),
            Err(fault) if fault.message.contains("not available") => None,
            Err(fault) => panic!("{source}: {fault:?}"),
        }
    });
}

#[test]
fn matcher_and_quote_keep_a_surrogate_pair_together() {
    let source = "var P = java.util.regex.Pattern, m = P.compile('x*').matcher('😀'), ends = [];
        while (m.find() && ends.length < 9) ends.push(m.end());
        ends.join() + ' ' + P.matches(P.quote('😀.'), '😀.')";

    assert_eq!(mapper(source).unwrap().value, "0,2 true");
}

#[test]
fn what_is_not_imitated_fails_at_its_line_even_if_it_is_caught() {
    for source in [
        "user.locked",
        "realm.getClientById(7)",
        "user.enabled = false",
        "user.setSingleAttribute('a', 'b')",
        "user.getGroupsStream('a', 0, 1)",
        "user.attributes.put('a', null)",
        "Java.type('java.io.File')",
        "new java.net.Socket()",
        "java.lang.System.getenv('HOME')",
        "load('other.js')",
        "'a'.getBytes('UTF-16')",
        "Java.type('jakarta.ws.rs.core.UriBuilder')",
        "Java.type('com.acme.Helper')",
        "javax.naming.InitialContext",
        "java.security.MessageDigest.getInstance('SHA3-256')",
        "java.time.format.DateTimeFormatter.ofPattern('YYYY-ww')",
        "user.credentialManager().getStoredCredentialById('1').secretData",
        "user.credentialManager().getStoredCredentialById('1').credentialData",
        "org.keycloak.authorization.util.Tokens.getAccessToken('a.b.c', keycloakSession)",
        r"'a'.matches('\\p{Alpha}')",
        "realm.getAttribute('hidden')",
        "realm.attributes.hidden",
        "userSession.getNote('a')",
        "keycloakSession.context.requestHeaders.getHeaderString('Cookie')",
        "keycloakSession.context.requestHeaders.requestHeaders.getFirst('Cookie')",
        "keycloakSession.context.uri.queryParameters",
    ] {
        let fault = mapper(&format!("\ntry {{ {source} }} catch (e) {{}}\n'granted'")).expect_err(source);

        assert!(fault.message.contains("not available") && fault.line == Some(2), "{source}: {fault:?}");
    }
}

#[test]
fn errors_name_their_line() {
    for source in [
        "var = 1",
        "throw new Error('no')",
        "throw 'no'",
        "user.getFirstAttribute('a').trim()",
        "function f() { f() } f()",
    ] {
        let fault = mapper(&format!("// One\nvar two;\n{source}")).unwrap_err();

        assert_eq!(
            (fault.cause, fault.line),
            (ScriptFailureCause::Exception, Some(3)),
            "{source}: {fault:?}"
        );
    }
}

#[test]
fn call_of_something_that_is_no_function_names_it() {
    for (source, expected) in [
        ("user.getGroups().size()", "user.getGroups is not a function"),
        ("1;\n'é'; x = user.getAttribute('a')[0]", "user.getAttribute is not a function"),
        ("var all = [], a; if (all.contains(a, 1)) {}", "all.contains is not a function"),
        ("print([].stream(function (a) { return a }), user)", "stream is not a function"),
        ("var f = {}; f.g(' a'.trim())", "trim or f.g is not a function"),
        ("new javax.ws.rs.core.NewCookie('a')", "javax.ws.rs.core.NewCookie is not a constructor"),
    ] {
        assert_eq!(mapper(source).unwrap_err().message, format!("TypeError: {expected}"));
    }
}

#[test]
fn half_of_a_surrogate_pair_becomes_the_replacement_character() {
    let half = r"var half = '\ud842\udfb7'.substring(0, 1);";
    let source = r"print(half); realm.getRole(half); token.setOtherClaims(half, 1); [half, '\udfb7\ud842\udfb7', '\\ud842']";

    let output = mapper(&format!("{half}{source}")).unwrap();
    let fault = mapper(&format!("{half} throw new Error(half)")).unwrap_err();

    assert_eq!(output.value, json!(["\u{fffd}", "\u{fffd}\u{20bb7}", r"\ud842"]));
    assert_eq!(json!(output.effects), json!([{"claim": ["\u{fffd}", 1]}]));
    assert_eq!((fault.cause, fault.message.as_str()), (ScriptFailureCause::Exception, "Error: \u{fffd}"));
}

#[test]
fn token_knows_its_class() {
    let source = "var types = org.keycloak.representations;
        [token instanceof types.AccessToken, token instanceof types.IDToken, user instanceof types.IDToken].join()";
    for (claims, expected) in [(json!({"typ": "ID"}), "false,true,false"), (json!({}), "true,true,false")] {
        assert_eq!(run(&json!({"kind": "token", "input": claims}), source).unwrap().value, expected);
    }
}

#[test]
fn roles_of_a_token_become_effects_only_if_they_change() {
    let access = json!({"shop": {"roles": ["z", "a"]}, "account": {"roles": ["b"]}, "api": {}});
    let call = json!({"kind": "token", "input": {"resource_access": access}});
    for (source, expected) in [
        ("token.resourceAccess.shop.roles.size(); token.otherClaims", json!([])),
        ("token.setResourceAccess(new java.util.TreeMap(token.getResourceAccess()))", json!([])),
        ("token.setResourceAccess(null)", json!([{"claim": ["resource_access", null]}])),
        (
            "token.resourceAccess = {}; token.addAccess('a').addRole('b')",
            json!([{"claim": ["resource_access", {"a": {"roles": ["b"]}}]}]),
        ),
        ("token.setOtherClaims('resource_access', 1)", json!([{"claim": ["resource_access", 1]}])),
    ] {
        assert_eq!(json!(run(&call, source).unwrap().effects), expected, "{source}");
    }
}

#[test]
fn bearer_token_is_null_only_without_an_authorization_header() {
    let source = "var t = org.keycloak.authorization.util.Tokens.getAccessToken(keycloakSession);
        t && [t.subject, t.email, t.otherClaims, t.realmAccess.isUserInRole('a')].join()";
    let bearer = json!({"sub": "u", "email": "e", "plan": {"z": 1}, "realm_access": {"roles": ["a"]}});
    for (request, expected) in [
        (json!({"headers": {"authorization": []}, "bearer": bearer}), Some(json!("u,e,{plan={z=1}},true"))),
        (json!({"headers": {}}), Some(Value::Null)),
        (json!({"headers": {"authorization": []}}), None),
        (json!({}), None),
    ] {
        let input = json!({"request": request, "call": {"kind": "token", "input": {}}});

        assert_eq!(execute(source, &input, Duration::from_mins(1)).ok().map(|output| output.value), expected);
    }
}

#[test]
fn stored_credentials_are_listed_by_type() {
    let source = "var all = user.credentialManager(), otp = all.getStoredCredentialsByTypeStream('otp').findFirst().get();
        [otp.userLabel, otp.createdDate, all.getStoredCredentialsByTypeStream('webauthn').count(), all.isConfiguredFor('otp')]";

    assert_eq!(mapper(source).unwrap().value, json!(["phone", 5, 0, true]));
}

#[test]
fn limits_stop_a_script() {
    let saml = json!({"kind": "saml"});
    for source in ["for (;;) try { for (;;); } catch (e) {}", "/(a+)+b/.test('a'.repeat(99))"] {
        assert_eq!(
            run_within(Duration::from_millis(50), &saml, source).unwrap_err().cause,
            ScriptFailureCause::Timeout
        );
    }
    for source in ["for (var all = [];;) all.push({})", "'a'.repeat(1e8)"] {
        assert_eq!(mapper(source).unwrap_err().cause, ScriptFailureCause::Memory, "{source}");
        assert!(mapper(&format!("try {{ {source} }} catch (e) {{ all = null }}")).is_err(), "{source}");
    }
    assert!(mapper("function f() { f() } try { f() } catch {}").is_err());
    assert_eq!(mapper("try { throw 'a' } catch (e) { e }").unwrap().value, "a");
}

#[test]
fn only_changed_claims_become_effects() {
    let source = "token.subject = 'u'; token.otherClaims.remove('old'); token.setOtherClaims('new', user.username); token.addAudience('b')";

    let output = mapper(source).unwrap();

    let expected =
        json!([{"claim": ["aud", ["a", "b"]]}, {"claim": ["old", null]}, {"claim": ["new", "ann"]}]);
    assert_eq!(json!(output.effects), expected);
}

#[test]
fn authenticator_reports_its_last_verdict_and_its_changes() {
    let body = "context.success(); LOG.infof('%s', script.name);
        user.setSingleAttribute('plan', httpRequest.httpHeaders.getHeaderString('X-Plan'));
        authenticationSession.setUserSessionNote('plan', user.getFirstAttribute('plan'));
        context.failure(org.keycloak.authentication.AuthenticationFlowError.INVALID_USER,
            context.form().setError('no').createErrorPage(jakarta.ws.rs.core.Response.Status.FORBIDDEN))";

    let output = authenticator(body).unwrap();

    assert_eq!(
        json!(output.verdict),
        json!({"failure": {"error": "INVALID_USER", "message": "no", "status": 403}})
    );
    assert_eq!(
        json!(output.effects),
        json!([{"userAttribute": ["plan", ["gold"]]}, {"sessionNote": ["plan", "gold"]}])
    );
    assert_eq!(authenticator("").unwrap().verdict, None);
    assert!(authenticator("context.clearUser(); context.success()").is_err());
}

#[test]
fn policy_reads_its_evaluation_and_cannot_drop_a_scope_unnoticed() {
    let call = json!({"kind": "policy", "input": {
        "identity": {"id": "u", "attributes": {"kc.realm.roles": ["buyer"]}},
        "attributes": {"amount": ["12"]},
        "permission": {"scopes": [{"name": "pay"}], "claims": {}},
    }});
    let source = "var c = $evaluation.context;
        if (c.identity.hasRealmRole('buyer') && c.attributes.getValue('amount').asInt(0) === 12
            && !$evaluation.realm.isUserInGroup('u', '/none')) $evaluation.grant()";

    assert_eq!(json!(run(&call, source).unwrap().verdict), "allow");
    assert!(run(&call, "$evaluation.permission.scopes.clear(); $evaluation.grant()").is_err());
}
