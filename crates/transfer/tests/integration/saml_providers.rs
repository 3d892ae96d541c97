//! The examination of a pasted SAML response, and the connection test of a SAML provider.

use keyraft_core::broker::saml::SamlCheck;
use keyraft_crypto::encoding;
use keyraft_management::{
    AdministrationExt as _,
    identity_providers::{IdentityProviderInput, connection::UpstreamTestOutcome},
};
use serde_json::json;

use crate::support::{Folder, TestDatabase, fill, node, stop, store};

const ISSUER: &str = "https://id.test";
const ENDPOINT: &str = "https://id.test/endpoint";
const RESPONSE: &str = r#"<p:Response xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol"
 xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="r" Version="2.0" IssueInstant="2020-01-01T00:00:00Z"
 InResponseTo="q" Destination="https://other.test/endpoint">
<p:Status><p:StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></p:Status>
<Assertion ID="a" Version="2.0" IssueInstant="2020-01-01T00:00:00Z"><Issuer>idp</Issuer>
<Subject><NameID>Ann</NameID></Subject>
<Conditions><AudienceRestriction><Audience>https://id.test</Audience></AudienceRestriction></Conditions>
</Assertion></p:Response>"#;

#[tokio::test(flavor = "multi_thread")]
async fn pasted_saml_response_is_explained_with_every_failed_check() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    fill(&store(&database).await).await;
    let core = node(&database, &folder.join(database.name()), None).await;
    let actor = core.system_actor();
    let realm = core.realm("lab").await.expect("reads").expect("exists");
    let config = json!({ "singleSignOnServiceUrl": "https://idp.test/sso" });
    let provider = json!({ "alias": "up", "providerId": "saml", "config": config });
    let provider: IdentityProviderInput = serde_json::from_value(provider).expect("is a provider");
    core.admin().create_identity_provider(&actor, &realm, &provider).await.expect("creates");
    let realm = core.realm("lab").await.expect("reads").expect("exists");

    let base64 = encoding::base64(RESPONSE.as_bytes());
    let form = format!("RelayState=x&SAMLResponse={}", base64.replace('+', "%2B"));
    for pasted in [RESPONSE, base64.as_str(), form.as_str()] {
        let found = core
            .examine_saml_response(&actor, &realm, "up", ISSUER, ENDPOINT, pasted)
            .await
            .expect("examines");
        let checks: Vec<_> = found.refusals.iter().map(|refusal| refusal.check).collect();

        assert_eq!(checks, [SamlCheck::Destination, SamlCheck::Confirmation, SamlCheck::Conditions]);
        assert_eq!(found.identity.expect("names a user").username, "ann");
    }
    let broken =
        core.examine_saml_response(&actor, &realm, "up", ISSUER, ENDPOINT, "<a").await.expect("examines");
    assert_eq!((broken.xml, broken.refusals[0].check), (None, SamlCheck::Document));

    let findings = core.admin().test_identity_provider(&actor, &realm, "up", ENDPOINT).await.expect("tests");
    assert_eq!(
        [findings[0].outcome, findings[2].outcome],
        [UpstreamTestOutcome::Passed, UpstreamTestOutcome::Doubtful]
    );
    stop(core).await;
}
