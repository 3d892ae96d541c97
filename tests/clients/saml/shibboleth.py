"""Apache with Shibboleth SP. It validates against the schemas, and decrypts with the default algorithms."""

from pathlib import Path

from chromium import chromium
from keys import KeyPair
from processes import apache, free_port, running, write_config
from server import ALICE, Server, expect


def main() -> None:
    server, port, daemon_port = Server(), free_port(), free_port()
    site = f"http://127.0.0.1:{port}"
    for use in ("signing", "encryption"):
        KeyPair(Path.cwd(), use)
    with server.realm() as realm:
        Path("idp-metadata.xml").write_text(realm.descriptor())
        config = write_config("shibboleth2.xml", site=site, daemon_port=daemon_port, issuer=realm.issuer)
        with (
            running(daemon_port, "/usr/sbin/shibd", "-F", "-f", "-c", str(config), "-p", f"{Path.cwd()}/shibd.pid"),
            apache(port, write_config("shibboleth.conf"), ["REMOTE_USER", "sn"]),
            chromium() as browser,
        ):
            client = realm.client_from_metadata(server.request("GET", f"{site}/Shibboleth.sso/Metadata").text, {})
            expect(realm.admin("GET", client).json()["attributes"]["saml.encrypt"], "true")
            browser.go(f"{site}/private/")
            browser.sign_in(realm.issuer)
            browser.arrive(f"{site}/private/", f"{ALICE['email']} | {ALICE['lastName']}")

            browser.go(f"{site}/Shibboleth.sso/Logout?return={site}/")
            browser.arrive(site, "public page")
            expect(realm.session_count(), 0)
            browser.go(f"{site}/private/?again")
            browser.expect_login_page(realm.issuer)


if __name__ == "__main__":
    main()
