"""An OpenID Connect application whose users come from a SAML identity provider."""

from urllib.parse import parse_qs, urlencode, urlsplit

from server import Realm


class Shop:
    def __init__(self, realm: Realm, callback: str) -> None:
        self.server, self.callback = realm.server, callback
        self.endpoints = f"{realm.issuer}/protocol/openid-connect"
        self.parameters = {"client_id": "shop", "redirect_uri": callback}
        realm.create("/clients", {"clientId": "shop", "publicClient": True, "redirectUris": [callback]})

    def login_url(self, provider: str = "") -> str:
        query = self.parameters | {"response_type": "code", "scope": "openid", "kc_idp_hint": provider}
        return f"{self.endpoints}/auth?{urlencode(query)}"

    def logout_url(self, callback: str) -> str:
        """Redeems the code of a login, and returns the URL that ends its session."""
        form = self.parameters | {
            "grant_type": "authorization_code",
            "code": parse_qs(urlsplit(callback).query)["code"][0],
        }
        tokens = self.server.request("POST", f"{self.endpoints}/token", data=form).json()
        query = {"id_token_hint": tokens["id_token"], "post_logout_redirect_uri": self.callback, "state": "bye"}
        return f"{self.endpoints}/logout?{urlencode(query)}"
