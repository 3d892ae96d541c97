"""Apache with mod_auth_mellon, configured from the client's installation archive."""

from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

from chromium import chromium
from processes import apache, free_port, write_config
from server import ALICE, Server, expect


def main() -> None:
    port = free_port()
    site = f"http://127.0.0.1:{port}"
    with Server().realm() as realm:
        attributes = {
            "saml_assertion_consumer_url_post": f"{site}/mellon/postResponse",
            "saml_single_logout_service_url_redirect": f"{site}/mellon/logout",
            "saml_name_id_format": "username",
            "saml_force_name_id_format": "true",
        }
        client = realm.saml_client("mellon", attributes, redirectUris=[f"{site}/*"], frontchannelLogout=True)
        archive = realm.admin("GET", f"{client}/installation/providers/mod-auth-mellon").content
        ZipFile(BytesIO(archive)).extractall()
        if not realm.server.is_keyraft:
            # Keycloak writes a PKCS #1 key under the label of PKCS #8, which mod_auth_mellon cannot load.
            key = Path("mellon/client-private-key.pem")
            key.write_text(key.read_text().replace("PRIVATE KEY", "RSA PRIVATE KEY"))
        config = write_config("mellon.conf", files=Path.cwd() / "mellon")
        with apache(port, config, ["REMOTE_USER", "mail", "sn"]), chromium() as browser:
            browser.go(f"{site}/private/")
            browser.sign_in(realm.issuer)
            browser.arrive(f"{site}/private/", f"alice | {ALICE['email']} | {ALICE['lastName']}")

            browser.go(f"{site}/mellon/logout?ReturnTo={site}/")
            browser.arrive(site, "public page")
            expect(realm.session_count(), 0)
            browser.go(f"{site}/private/?again")
            browser.expect_login_page(realm.issuer)


if __name__ == "__main__":
    main()
