//! Tests of the protocol lookup.

use super::*;

/// A protocol that has only an id.
struct Named(&'static str);

impl LoginProtocol for Named {
    fn id(&self) -> &'static str {
        self.0
    }

    fn grant(
        &self,
        _: &BrowserContext,
        _: &LoginRequest,
        _: &FinishedLogin,
        _: &InternalSid,
    ) -> Result<SessionGrant, AbortReason> {
        Err(AbortReason::NotAllowed)
    }

    fn browser_flow(&self, _: &BrowserContext, _: &LoginRequest) -> Option<(String, Option<i64>)> {
        None
    }

    fn default_request(&self, _: &BrowserContext, _: Option<&str>) -> LoginRequest {
        LoginRequest::default()
    }

    fn minimum_level(&self, _: &BrowserContext) -> Option<i64> {
        None
    }

    fn organizations(&self, _: &BrowserContext, _: &LoginRequest) -> Vec<String> {
        Vec::new()
    }

    fn event_details(&self, _: &LoginRequest) -> EventDetails {
        Vec::new()
    }

    fn respond<'a>(
        &'a self,
        _: &'a BrowserContext,
        _: &'a LoginRequest,
        _: &'a FinishedLogin,
        _: GrantedSession<'a>,
    ) -> BoxFuture<'a, (Response, EventDetails)> {
        Box::pin(async { Default::default() })
    }

    fn notify_logout<'a>(
        &'a self,
        _: &'a RealmView,
        _: &'a ClientView,
        _: &'a LogoutNotification,
        _: PublicSid<'a>,
        _: UnixMs,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    fn refuse<'a>(
        &'a self,
        _: &'a BrowserContext,
        _: &'a LoginRequest,
        _: AbortReason,
    ) -> BoxFuture<'a, Response> {
        Box::pin(async { Response::default() })
    }
}

#[test]
fn protocol_is_found_by_the_client_setting() {
    let protocols = LoginProtocols::new(Arc::new(Named("openid-connect"))).with(Arc::new(Named("saml")));
    let found = |name: Option<&str>| {
        protocols.of(&Client { protocol: name.map(str::to_owned), ..Client::default() }).id()
    };

    assert_eq!(found(Some("saml")), "saml");
    for name in [Some("openid-connect"), None, Some("docker-v2")] {
        assert_eq!(found(name), "openid-connect", "{name:?}");
    }
}

#[test]
fn kc_action_splits_into_name_and_parameter() {
    for (action, name, parameter) in [
        (None, None, None),
        (Some("UPDATE_EMAIL"), Some("UPDATE_EMAIL"), None),
        (Some("delete_credential:"), Some("delete_credential"), None),
        (Some("delete_credential:7"), Some("delete_credential"), Some("7")),
        (Some("delete_credential:7:8"), Some("delete_credential"), Some("7")),
    ] {
        let request = LoginRequest { action: action.map(str::to_owned), ..LoginRequest::default() };
        assert_eq!((request.action_name(), request.action_parameter()), (name, parameter));
    }
}
