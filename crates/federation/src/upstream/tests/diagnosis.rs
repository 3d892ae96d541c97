//! The step-by-step test of a provider.

use super::*;
use crate::upstream::UpstreamTestOutcome::{Doubtful, Failed, Passed, Skipped};

#[tokio::test(start_paused = true)]
async fn diagnosis_names_the_step_that_fails() {
    let missing = "https://op.test/missing";
    for (config, error, outcomes, reason) in [
        (json!({}), "invalid_grant", [Passed, Passed, Passed, Passed], "Usable signature keys: 1."),
        (json!({"clientId": ""}), "", [Failed, Skipped, Skipped, Skipped], "clientId is not set"),
        (json!({"tokenUrl": missing}), "", [Passed, Failed, Passed, Skipped], "token endpoint: no answer"),
        (
            json!({"jwksUrl": missing}),
            "invalid_grant",
            [Passed, Passed, Failed, Passed],
            "JWKS URL: no answer",
        ),
        (json!({}), "invalid_client", [Passed, Passed, Passed, Failed], "Check the client ID"),
        (
            json!({"issuer": null, "validateSignature": null}),
            "invalid_request",
            [Doubtful, Passed, Doubtful, Doubtful],
            "No issuer is set",
        ),
    ] {
        let mock = Mock::oidc(&config);
        mock.status(TOKEN, 400, &json!({"error": error}));

        let findings = mock.client().diagnose(EXCHANGE.redirect_uri).await;

        assert_eq!(findings.each_ref().map(|finding| finding.outcome), outcomes, "{findings:?}");
        assert!(findings.iter().any(|finding| finding.reason.contains(reason)), "{findings:?}");
    }
}
