use serde_json::{Value, json};

use super::*;
use crate::syntax::to_standard;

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
        "user": {"properties": {"id": "u", "username": "ann"}, "attributes": {}, "requiredActions": []},
        "request": {"headers": {"cookie": [], "x-plan": ["gold"]}},
        "call": call,
    });
    let limits = CallLimits { time, memory_bytes: 4 << 20 };
    Engine::new(Rc::new(EmptyRealm)).unwrap().run(&to_standard(source), &input.to_string(), limits)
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
fn language_and_collections_agree_with_keycloak() {
    let cases = include_str!("nashorn.txt").lines().skip(1).map(|line| line.split_once(" ⇒ ").unwrap());
    let differences = cases.filter_map(|(source, expected)| {
        let result = mapper(source);
        let value = result.as_ref().map_or(json!("throws"), |output| output.value.clone());
        (value != serde_json::from_str::<Value>(expected).unwrap()).then(|| format!("{source}: {result:?}\n"))
    });

    assert_eq!(differences.collect::<String>(), "");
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
        "'a'.getBytes()",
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
