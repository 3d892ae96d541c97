"""A SAML service provider that signs nothing and reads who is signed in."""

import base64
import time
import uuid
import zlib
from urllib.parse import urlencode
from xml.etree import ElementTree

from recorder.client import HOSTNAME, Json, Page, Response

ENTITY_ID = "https://wiki.example.test"
ENDPOINT = f"{HOSTNAME}/realms/shop/protocol/saml"
URN = "urn:oasis:names:tc:SAML:2.0"

CLIENT: Json = {
    "clientId": ENTITY_ID,
    "protocol": "saml",
    "redirectUris": [f"{ENTITY_ID}/*"],
    "frontchannelLogout": True,
    "attributes": {
        "saml.authnstatement": "true",
        "saml.client.signature": "false",
        "saml.force.post.binding": "true",
        "saml_name_id_format": "persistent",
        "saml_assertion_consumer_url_post": f"{ENTITY_ID}/acs",
        "saml_single_logout_service_url_post": f"{ENTITY_ID}/slo",
    },
}


def request_url(kind: str, content: str = "") -> str:
    """Returns a request in the redirect binding."""
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time()))
    xml = (
        f'<p:{kind} xmlns:p="{URN}:protocol" xmlns="{URN}:assertion" ID="_{uuid.uuid4().hex}" Version="2.0" '
        f'IssueInstant="{now}" Destination="{ENDPOINT}"><Issuer>{ENTITY_ID}</Issuer>{content}</p:{kind}>'
    )
    return f"{ENDPOINT}?{urlencode({'SAMLRequest': base64.b64encode(zlib.compress(xml.encode(), wbits=-15))})}"


def logout_url(login: Json) -> str:
    name_id = f'<NameID Format="{URN}:nameid-format:persistent">{login["name_id"]}</NameID>'
    return request_url("LogoutRequest", f"{name_id}<p:SessionIndex>{login['session_index']}</p:SessionIndex>")


def posted(page: Response, field: str) -> ElementTree.Element:
    """Returns the message that a page posts to the service provider."""
    fields = Page(page).fields
    assert field in fields, f"a form with {list(fields)} instead of {field}"
    return ElementTree.fromstring(base64.b64decode(fields[field]))


def subject(message: ElementTree.Element) -> Json:
    """Returns the user and session that a response or a logout request names."""
    statement = message.find(".//{*}AuthnStatement")
    index = message.findtext("{*}SessionIndex") if statement is None else statement.get("SessionIndex")
    assert index, "no SessionIndex"
    return {"name_id": message.findtext(".//{*}NameID"), "session_index": index}
