"""A resource server whose users share a resource, of which an export has neither the ids nor the grants."""

from urllib.parse import urlencode

from recorder.client import Admin, Client, Json, send
from recorder.realms import client, user

from .actions import bearer

PROTECTION = "/realms/shop/authz/protection"
USERS = ["owner", "friend", "asker", "named", "staff_member"]


def create(admin: Admin) -> Json:
    """Shares an album by a ticket and by a user-managed permission. Returns the ids and what `observe` finds."""
    photos = client("photos", serviceAccountsEnabled=True, authorizationServicesEnabled=True)
    path = f"clients/{admin.create('/shop/clients', photos)}"
    server = f"/shop/{path}/authz/resource-server"
    ids = {name: admin.create("/shop/users", user(name)) for name in USERS}
    admin.send("PUT", f"/shop/users/{ids['staff_member']}/groups/{admin.get('/shop/groups')[0]['id']}")
    protection = admin.get(f"/shop/{path}/roles/uma_protection")
    admin.send("POST", f"/shop/users/{ids['owner']}/role-mappings/{path}", [protection])
    scopes = [{"name": "view"}, {"name": "edit"}]
    album: Json = {
        "name": "album",
        "owner": {"id": ids["owner"]},
        "ownerManagedAccess": True,
        "attributes": {"year": ["2024"]},
    }
    album_id, till_id = (
        admin.send("POST", f"{server}/resource", resource | {"scopes": scopes}).json()["_id"]
        for resource in [album, {"name": "till", "uris": ["/till/*"]}]
    )
    admin.send("POST", f"{server}/policy/role", {"name": "sellers", "roles": [{"id": "seller", "required": True}]})
    admin.send(
        "POST", f"{server}/permission/resource", {"name": "till", "resources": [till_id], "policies": ["sellers"]}
    )

    owner = bearer(Client(admin.port, "shop", "photos").sign_in("owner")["access_token"])
    for name, granted in [("friend", True), ("asker", False)]:
        ticket = {"resource": album_id, "requester": ids[name], "scopeName": "view", "granted": granted}
        send(admin.port, "POST", f"{PROTECTION}/permission/ticket", owner, ticket).ok()
    for name, subjects in [("editors", {"scopes": ["edit"], "users": ["named"]}), ("staff", {"groups": ["/staff"]})]:
        send(admin.port, "POST", f"{PROTECTION}/uma-policy/{album_id}", owner, {"name": name, **subjects}).ok()
    held = {"album": album_id, "till": till_id}
    return held | {"observed": observe(admin.port, held)}


def observe(port: int, held: Json) -> Json:
    """Returns who may do what, and the tickets and permissions that the owner sees."""
    photos = Client(port, "shop", "photos")
    tokens = {name: bearer(photos.sign_in(name)["access_token"]) for name in USERS}

    def status(name: str, permission: str) -> int:
        form = {
            "grant_type": "urn:ietf:params:oauth:grant-type:uma-ticket",
            "audience": "photos",
            "permission": permission,
        }
        return send(port, "POST", photos.endpoint("token"), tokens[name], urlencode(form)).status

    def listed(path: str, *fields: str) -> Json:
        found = send(port, "GET", f"{PROTECTION}/{path}", tokens["owner"]).json()
        return {one["id"]: [one.get(field) for field in fields] for one in found}

    permissions = [f"{held['album']}#view", f"{held['album']}#edit", held["till"]]
    return {
        "decisions": {name: [status(name, permission) for permission in permissions] for name in USERS},
        "tickets": listed("permission/ticket", "resource", "scope", "requester", "granted"),
        "permissions": listed("uma-policy", "name", "owner", "users", "groups"),
    }
