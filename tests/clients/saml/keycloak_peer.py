"""Keycloak as the identity provider of a realm, and as its service provider. `KEYCLOAK` names that server."""

from chromium import Browser, chromium
from processes import landing_page
from server import Server, expect
from shop import Shop

ALIAS = "peer"
PROVIDER = {"wantAssertionsSigned": "true", "wantAssertionsEncrypted": "true", "wantAuthnRequestsSigned": "true"}


def check_brokering(browser: Browser, upstream_server: Server, broker_server: Server) -> None:
    """Each side is configured from the other's metadata. Logout starts once on each side."""
    with upstream_server.realm() as upstream, broker_server.realm(users=[]) as broker:
        broker.provider_from_metadata(ALIAS, upstream.descriptor(), PROVIDER | {"entityId": broker.issuer})
        upstream.client_from_metadata(broker.document(f"/broker/{ALIAS}/endpoint/descriptor"), {})
        page = landing_page()
        shop, upstream_shop = Shop(broker, page), Shop(upstream, page)

        def sign_in() -> str:
            browser.go(shop.login_url(ALIAS))
            browser.sign_in(upstream.issuer)
            callback = browser.arrive(page)
            broker.expect_brokered_alice()
            return callback

        def sign_out(url: str) -> None:
            browser.go(url)
            browser.arrive(f"{page}?state=bye")
            expect((upstream.session_count(), broker.session_count()), (0, 0))

        sign_out(shop.logout_url(sign_in()))
        sign_in()
        browser.go(upstream_shop.login_url())
        sign_out(upstream_shop.logout_url(browser.arrive(page)))


def main() -> None:
    server, keycloak = Server(), Server("KEYCLOAK")
    with chromium() as browser:
        check_brokering(browser, keycloak, server)
        check_brokering(browser, server, keycloak)


if __name__ == "__main__":
    main()
