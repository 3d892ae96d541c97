"""SimpleSAMLphp as a service provider of one realm, and as the identity provider of another."""

import json
from pathlib import Path

from chromium import Browser, chromium
from keys import OAEP_MGF1P, KeyPair
from processes import free_port, landing_page, running
from server import ALICE, OIDS, PASSWORD, Json, Realm, Server, expect
from shop import Shop

ALIAS = "simplesamlphp"
KEYS = {"privatekey": "site.key", "certificate": "site.crt"}
SIGNED_MESSAGES = {"redirect.sign": True, "redirect.validate": True, "sign.logout": True, "validate.logout": True}


def write_php(name: str, variable: str, value: Json) -> None:
    Path(f"{name}.php").write_text(f"<?php\n${variable} = json_decode(<<<'JSON'\n{json.dumps(value)}\nJSON, true);\n")


def configure(site: str, issuer: str) -> None:
    folder = f"{Path.cwd()}/"
    config = {
        **dict.fromkeys(["certdir", "loggingdir", "datadir", "tempdir", "metadatadir"], folder),
        "baseurlpath": f"{site}/",
        "secretsalt": "a salt of this test",
        "auth.adminpassword": "not used",
        "admin.checkforupdates": False,
        "logging.handler": "stderr",
        "showerrors": True,
        "enable.saml20-idp": True,
        "module.enable": {"exampleauth": True},
        "session.phpsession.savepath": folder,
        "session.cookie.secure": False,
        "trusted.url.domains": [],
        "metadata.sources": [{"type": "flatfile"}, {"type": "xml", "file": f"{folder}peers.xml"}],
    }
    write_php("config", "config", config)
    alice = {oid: [ALICE[field]] for field, oid in OIDS.items()}
    sources = {
        "realm": {"0": "saml:SP", "entityID": f"{site}/sp", "idp": issuer, **KEYS, **SIGNED_MESSAGES},
        "users": {"0": "exampleauth:UserPass", f"alice:{PASSWORD}": alice},
    }
    write_php("authsources", "config", sources)
    hosted = {
        "host": "__DEFAULT__",
        "auth": "users",
        "assertion.encryption": True,
        "attributes.NameFormat": "urn:oasis:names:tc:SAML:2.0:attrname-format:uri",
        "NameIDFormat": "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress",
        "simplesaml.nameidattribute": OIDS["email"],
    }
    write_php("saml20-idp-hosted", "metadata", {f"{site}/idp": hosted | KEYS | SIGNED_MESSAGES})


def check_service_provider(browser: Browser, site: str, realm: Realm) -> None:
    Path("peers.xml").write_text(realm.descriptor())
    metadata = realm.server.request("GET", f"{site}/module.php/saml/sp/metadata.php/realm").text
    realm.client_from_metadata(metadata, OAEP_MGF1P)
    page = f"{site}/module.php/core/authenticate.php?as=realm"
    browser.go(page)
    browser.sign_in(realm.issuer)
    browser.arrive(page, ALICE["lastName"])

    browser.go(f"{page}&logout")
    browser.arrive(f"{site}/logout.php")
    expect(realm.session_count(), 0)
    browser.go(page)
    browser.expect_login_page(realm.issuer)


def check_identity_provider(browser: Browser, site: str, realm: Realm) -> None:
    metadata = realm.server.request("GET", f"{site}/saml2/idp/metadata.php").text
    config = {"entityId": realm.issuer, "wantAssertionsSigned": "true", "wantAssertionsEncrypted": "true"}
    realm.provider_from_metadata(
        ALIAS, metadata, config | {"wantAuthnRequestsSigned": "true", "postBindingResponse": "true"}
    )
    Path("peers.xml").write_text(realm.document(f"/broker/{ALIAS}/endpoint/descriptor"))
    shop = Shop(realm, landing_page())
    browser.go(shop.login_url(ALIAS))
    browser.sign_in(site)
    callback = browser.arrive(shop.callback)
    realm.expect_brokered_alice()

    browser.go(shop.logout_url(callback))
    browser.arrive(f"{shop.callback}?state=bye")
    expect(realm.session_count(), 0)
    browser.go(shop.login_url(ALIAS))
    browser.sign_in(site)
    browser.arrive(shop.callback)

    expect(realm.session_count(), 1)
    browser.go(f"{site}/saml2/idp/SingleLogoutService.php?ReturnTo={site}/logout.php")
    browser.arrive(f"{site}/logout.php")
    expect(realm.session_count(), 0)


def main() -> None:
    server, port = Server(), free_port()
    site = f"http://127.0.0.1:{port}"
    KeyPair(Path.cwd(), "site")
    php = ["php", "-q", "-d", "display_errors=0", "-S", f"127.0.0.1:{port}", "-t", "/usr/share/simplesamlphp/www"]
    with server.realm() as realm, server.realm(users=[]) as broker:
        configure(site, realm.issuer)
        with running(port, *php, SIMPLESAMLPHP_CONFIG_DIR=str(Path.cwd())), chromium() as browser:
            check_service_provider(browser, site, realm)
            check_identity_provider(browser, site, broker)


if __name__ == "__main__":
    main()
