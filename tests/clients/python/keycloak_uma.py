"""A resource server with python-keycloak's UMA client. The arguments are the server's URL and a realm of ../uma."""

import json
import sys

from keycloak import KeycloakOpenID, KeycloakOpenIDConnection, KeycloakUMA
from keycloak.uma_permissions import UMAPermission

url, realm = sys.argv[1:]
openid = KeycloakOpenID(server_url=url, realm_name=realm, client_id="api", client_secret_key="secret")
uma = KeycloakUMA(
    KeycloakOpenIDConnection(server_url=url, realm_name=realm, client_id="api", client_secret_key="secret")
)


def sign_in(username: str) -> str:
    return str(openid.token(username, "walks")["access_token"])


def granted(token: str, permissions: str = "") -> list[str]:
    found = openid.uma_permissions(token, permissions)
    return sorted(f"{one['rsname']}#{','.join(one.get('scopes', []))}" for one in found)


alice, bob = sign_in("alice"), sign_in("bob")
view, edit = UMAPermission(resource="report", scope="view"), UMAPermission(resource="report", scope="edit")
note = uma.resource_set_create({"name": "note", "scopes": ["view"], "uris": ["/notes/1"]})["_id"]
uma.resource_set_update(note, {"name": "memo", "scopes": ["view"]})
found = {
    "everything": granted(alice),
    "one": granted(alice, "report#view"),
    "checks": [uma.permissions_check(token, [one]) for token, one in [(alice, view), (alice, edit), (bob, view)]],
    "access": [openid.has_uma_access(token, "status").is_authorized for token in (alice, bob)],
    "renamed": uma.resource_set_read(note)["name"],
    "listed": uma.resource_set_list_ids(name="memo") == [note],
}
ticket = uma.permission_ticket_create([view])["ticket"]
found["ticket"] = [uma.permissions_check(token, [edit], ticket=ticket) for token in (alice, bob)]
uma.resource_set_delete(note)
found["deleted"] = note not in uma.resource_set_list_ids()
print(json.dumps(found))
