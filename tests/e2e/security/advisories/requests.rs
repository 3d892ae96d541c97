//! Malformed and oversized input.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent,
    saml::{ServiceProvider, post_form},
};
use serde_json::json;

use super::token_of;
use crate::{
    in_process,
    support::shop::{SECRET, Shop, reply},
    tokens::eligibility::admin,
};

#[crate::ci_test]
async fn a_wildcard_redirect_uri_keeps_its_host_in_every_mode() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    Shop::open_with(&realm, "shop", json!({ "redirectUris": ["https://shop.test/*"] })).await?;
    for (uri, status) in [
        ("https://shop.test/cb", 200),
        ("https://shop.test@@other.test/", 400),
        ("https://shop.test&%2364;other.test/", 400),
    ] {
        let query = [
            ("client_id", "shop"),
            ("response_type", "code"),
            ("response_mode", "form_post.jwt"),
            ("redirect_uri", uri),
        ];
        let url = url::Url::parse_with_params(&realm.endpoint("auth"), query)?;
        assert_eq!(Agent::new(&keyraft).open(url.as_str()).await?.status, status, "{uri}");
    }
    Ok(())
}

#[crate::ci_test]
async fn long_attributes_scopes_and_searches_are_bounded() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let token = token_of(&shop, "alice", &[]).await?;
    let account = format!("{}/account/", realm.issuer());
    for (name, status) in [("A".to_owned(), 204), ("A".repeat(3_000), 400)] {
        let profile = json!({ "username": "alice", "email": "a@example.com", "firstName": name, "lastName": "B", "attributes": { "extra": ["x"] } });
        assert_eq!(
            reply(keyraft.http().post(&account).bearer_auth(&token).json(&profile)).await?.status,
            status
        );
    }
    for query in ["extra:x".to_owned(), format!("extra:{}", "%5C%22".repeat(1_000))] {
        assert_eq!(keyraft.read(&realm.path(&format!("/users?q={query}"))).await?, json!([]));
    }
    // An unknown scope is refused, but a parameter beyond the limit is not even read.
    for (words, status) in [(1, 400), (20_000, 200)] {
        assert_eq!(
            shop.token(&[("grant_type", "client_credentials"), ("scope", &"a ".repeat(words))]).await?.status,
            status
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn settings_and_queries_do_not_become_headers_variables_or_messages() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "baseUrl": "https://shop.test/", "name": "${env.PATH} ${PATH}", "redirectUris": ["https://shop.test/*"] })).await?;
    admin(
        &realm,
        Method::PUT,
        &format!("/clients/{}", shop.uuid),
        json!({ "baseUrl": "https://shop.test/${env.PATH}" }),
    )
    .await?;
    admin(
        &realm,
        Method::PUT,
        "",
        json!({ "browserSecurityHeaders": { "xRobotsTag": "none\r\nX-Planted: 1" } }),
    )
    .await?;
    let page = keyraft
        .http()
        .get(format!("{}?client_id=shop&redirect_uri=x", realm.endpoint("auth")))
        .send()
        .await?;
    assert!(page.status() == 400 && !page.headers().contains_key("x-planted"));
    assert!(!page.text().await?.contains("/bin"));

    let page = Agent::new(&keyraft)
        .open(&format!("{}/account/?error=planted&error_description=planted", realm.issuer()))
        .await?;
    assert!(page.status == 403 && !page.body.contains("planted"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn a_tab_separates_no_token_and_a_disabled_api_has_no_path() -> Result<()> {
    let keyraft = in_process(&["--features-disabled=account,account-api"]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let token = token_of(&Shop::open(&realm, "shop").await?, "alice", &["view-users"]).await?;
    for (separator, status) in [(' ', 200), ('\t', 401)] {
        let request = keyraft.http().get(format!("{}{}", keyraft.url(), realm.path("/users")));
        assert_eq!(
            reply(request.header("authorization", format!("Bearer{separator}{token}"))).await?.status,
            status
        );
    }
    for path in ["", "sessions", "credentials", "v1alpha1/", "v1alpha1/credentials"] {
        let request = keyraft
            .http()
            .get(format!("{}/account/{path}", realm.issuer()))
            .header("accept", "application/json");
        assert_eq!(reply(request.bearer_auth(&token)).await?.status, 404, "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn request_text_creates_no_metric_series() -> Result<()> {
    let server = crate::storage::raft_command_counts::Counted::start().await?;
    let realm = server.keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    for url in [
        shop.authorize(&[("scope", "planted")])?,
        format!("{}/broker/planted/endpoint?error=planted", realm.issuer()),
    ] {
        Agent::new(&server.keyraft).open(&url).await?;
    }
    let metrics = server.metrics().await?;
    assert!(metrics.contains("keyraft_user_events_total") && !metrics.contains("planted"), "{metrics}");
    Ok(())
}

#[tokio::test]
async fn a_name_in_a_proxy_header_is_not_resolved() -> Result<()> {
    for (kind, header, chain) in [
        ("xforwarded", "x-forwarded-for", "198.51.100.1, "),
        ("forwarded", "forwarded", "for=198.51.100.1, for="),
    ] {
        let option = format!("--proxy-headers={kind}");
        let keyraft = in_process(&[&option, "--proxy-trusted-addresses=127.0.0.1,::1"]).await?;
        let realm = keyraft.realm("advisory", json!({ "sslRequired": "none" })).await?;
        Shop::open(&realm, "shop").await?;
        // Resolved, the name would be a trusted proxy too, and the entry before it would count.
        for (name, proxy, is_believed) in [("alice", "127.0.0.1", true), ("bob", "localhost", false)] {
            let person = realm.person(name).await?;
            let form = [("grant_type", "password"), ("username", name), ("password", &person.password)];
            let request = keyraft.http().post(realm.endpoint("token")).basic_auth("shop", Some(SECRET));
            assert_eq!(
                reply(request.header(header, format!("{chain}{proxy}")).form(&form)).await?.status,
                200
            );
            let sessions = keyraft.read(&realm.path(&format!("/users/{}/sessions", person.id))).await?;
            assert_eq!(sessions[0]["ipAddress"] == "198.51.100.1", is_believed, "{sessions}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn an_anonymous_saml_request_is_bounded_in_size_depth_and_attributes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let wiki =
        ServiceProvider::create(&realm, "wiki", json!({ "saml.client.signature": "false" }), json!({}))
            .await?;
    let request =
        |content: &str| wiki.authn_request("", &format!("<samlp:Extensions>{content}</samlp:Extensions>"));
    let nested = |depth: usize| ["<a>".repeat(depth), "</a>".repeat(depth)].concat();
    let wide = |count: usize| {
        format!("<a {}/>", (0..count).map(|number| format!("a{number}=''")).collect::<Vec<_>>().join(" "))
    };

    for (content, status) in [(" ".repeat(1_000), 200), (" ".repeat(200_000), 400)] {
        assert_eq!(
            Agent::new(&keyraft).open(&wiki.redirect(&request(&content), None)?).await?.status,
            status
        );
    }
    for (content, status) in [(nested(10), 200), (nested(2_000), 400), (wide(10), 200), (wide(2_000), 400)] {
        let form = post_form(&wiki.endpoint, &request(&content), None)?;
        assert_eq!(Agent::new(&keyraft).send(&form).await?.status, status, "{} bytes", content.len());
    }
    Ok(())
}

#[crate::ci_test]
async fn the_session_log_is_private_in_a_data_folder_that_others_can_read() -> Result<()> {
    use std::os::unix::fs::PermissionsExt as _;

    let folder = crate::operations::start_and_stop::Folder::new()?;
    let data = folder.path().join("data");
    std::fs::create_dir(&data)?;
    std::fs::set_permissions(&data, std::fs::Permissions::from_mode(0o755))?;

    let _server = crate::operations::start_and_stop::Server::start_with(&folder, &[], &[]).await?;

    assert_eq!(data.join("cluster").metadata()?.permissions().mode() & 0o077, 0);
    Ok(())
}
