"""The realm, the calls and the grants of the role matrix of fine-grained admin permissions."""

from typing import Any

Json = dict[str, Any]
# A method, a path below the realm, a body, and the variables to take from the answer by JSON pointer.
Step = tuple[str, str, Any, dict[str, str]]
# A resource type, an entity ("" for all), scopes separated by spaces, and whether its policy grants the administrator.
Grant = tuple[str, str, str, bool]

USERS = {"ann": [], "bob": ["/staff"], "cyd": ["/staff/night"], "dan": ["/guests"], "eve": ["/staff", "/guests"]}
GROUPS = ["staff", "night", "guests", "empty"]
CLIENTS = ["shop", "blog"]
ROLES = {"reader": "", "writer": "", "buyer": "shop", "author": "blog"}
ORGANIZATIONS = ["acme", "zeta"]


def ref(name: str) -> Json:
    """An entity with the id that the calls use."""
    return {"id": f"matrix-{name}", "name": name}


def realm(version: str) -> Json:
    """The realm. Its administrator is the service account of `helper`, with the `query-*` roles."""
    queries = ["query-users", "query-groups", "query-clients", "query-organizations"]
    helper = {
        "id": "matrix-admin",
        "username": "service-account-helper",
        "enabled": True,
        "serviceAccountClientId": "helper",
        "clientRoles": {"realm-management": queries},
    }
    users = [{"id": f"matrix-{name}", "username": name, "enabled": True, "groups": of} for name, of in USERS.items()]
    clients: list[Json] = [{"id": f"matrix-{name}", "clientId": name, "fullScopeAllowed": False} for name in CLIENTS]
    clients.append({"id": "matrix-helper", "clientId": "helper", "secret": "secret", "serviceAccountsEnabled": True})
    return {
        "enabled": True,
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
        "adminPermissionsEnabled": version == "v2",
        "organizationsEnabled": True,
        "users": [helper, *users],
        "groups": [{**ref("staff"), "subGroups": [ref("night")]}, ref("guests"), ref("empty")],
        "clients": clients,
        "roles": {
            "realm": [ref("reader"), ref("writer")],
            "client": {"shop": [ref("buyer"), ref("bundle")], "blog": [ref("author")]},
        },
        "organizations": [{**ref(name), "alias": name, "domains": [{"name": f"{name}.test"}]} for name in ORGANIZATIONS],
    }


def calls() -> dict[str, list[tuple[str, str, Any]]]:
    """The calls of each area. None changes a later answer: what they create exists, and what they remove does not."""
    users: list[tuple[str, str, Any]] = [
        ("GET", "/users", None),
        ("GET", "/users?first=1&max=2", None),
        ("GET", "/users?search=*n*", None),
        ("GET", "/users/count", None),
        ("POST", "/users", {"username": "ann"}),
        ("GET", "/groups/matrix-staff/members", None),
    ]
    users += [("GET", f"/users/matrix-{name}", None) for name in USERS]
    users += [("PUT", f"/users/matrix-{name}", {"enabled": True}) for name in USERS]
    for name in ["ann", "cyd"]:
        users += [
            ("PUT", f"/users/matrix-{name}/reset-password", {"type": "password", "value": "secret"}),
            ("POST", f"/users/matrix-{name}/impersonation", None),
            ("DELETE", f"/users/matrix-{name}/groups/matrix-empty", None),
            ("POST", f"/users/matrix-{name}/role-mappings/realm", [ref("reader")]),
        ]
    groups: list[tuple[str, str, Any]] = [
        ("GET", "/groups", None),
        ("GET", "/groups/count", None),
        ("GET", "/groups/matrix-staff/children", None),
        ("GET", "/users/matrix-eve/groups", None),
        ("POST", "/groups", {"name": "staff"}),
        ("POST", "/groups/matrix-staff/children", {"name": "night"}),
    ]
    for name in GROUPS[:3]:
        groups += [("GET", f"/groups/matrix-{name}", None), ("PUT", f"/groups/matrix-{name}", ref(name))]
    clients: list[tuple[str, str, Any]] = [
        ("GET", "/clients", None),
        ("GET", "/clients?clientId=shop", None),
        ("POST", "/clients", {"clientId": "shop"}),
        ("GET", "/clients/matrix-shop/roles", None),
        ("POST", "/clients/matrix-shop/roles", {"name": "buyer"}),
        ("GET", "/clients/matrix-shop/protocol-mappers/models", None),
    ]
    for name in CLIENTS:
        clients += [("GET", f"/clients/matrix-{name}", None), ("PUT", f"/clients/matrix-{name}", {"clientId": name})]
    roles: list[tuple[str, str, Any]] = []
    for name, client in ROLES.items():
        container = f"clients/matrix-{client}" if client else "realm"
        roles += [
            ("POST", f"/users/matrix-dan/role-mappings/{container}", [ref(name)]),
            ("POST", "/roles-by-id/matrix-bundle/composites", [ref(name)]),
            ("POST", f"/clients/matrix-shop/scope-mappings/{container}", [ref(name)]),
        ]
    organizations: list[tuple[str, str, Any]] = [("GET", "/organizations", None), ("GET", "/organizations/count", None)]
    for name in ORGANIZATIONS:
        body = {**ref(name), "alias": name, "domains": [{"name": f"{name}.test"}]}
        organizations += [("GET", f"/organizations/matrix-{name}", None), ("PUT", f"/organizations/matrix-{name}", body)]
    return {"users": users, "groups": groups, "clients": clients, "roles": roles, "organizations": organizations}


def grant(kind: str, entity: str, scopes: str) -> Grant:
    """A permission whose policy grants the administrator."""
    return (kind, entity, scopes, True)


def deny(kind: str, entity: str, scopes: str) -> Grant:
    """A permission whose policy denies the administrator."""
    return (kind, entity, scopes, False)


def cases(version: str) -> list[tuple[str, list[Grant]]]:
    """The areas to call, separated by spaces, with the permissions in force."""
    is_v2 = version == "v2"
    # Mapping a role also needs a permission for the user or client that gets it.
    mapper = [grant("Users", "", "map-roles"), grant("Clients", "shop", "manage")]
    joiner = [grant("Groups", "empty", "manage-membership"), grant("Roles", "reader", "map-role")]
    user_scopes = ["view", "manage", "impersonate", "map-roles", "manage-group-membership"]
    member_scopes = ["view-members", "manage-members"]
    client_scopes = ["view", "manage"]
    if is_v2:
        user_scopes.append("reset-password")
        member_scopes += ["impersonate-members", "manage-membership-of-members"]
    else:
        client_scopes.append("configure")

    def of(entity: str) -> list[str]:
        return [entity, ""] if is_v2 else [entity]

    every: list[tuple[str, list[Grant]]] = [("users groups clients roles organizations", [])]
    every += [("users", [grant("Users", e, s), *joiner]) for s in user_scopes for e in (of("ann") if is_v2 else [""])]
    every += [("users", [grant("Groups", e, s), *joiner]) for s in member_scopes for e in of("staff")]
    every += [("groups", [grant("Groups", e, s)]) for s in ["view", "manage"] for e in ["night", *of("staff")]]
    every += [("clients", [grant("Clients", e, s)]) for s in client_scopes for e in of("shop")]
    for suffix in ["", "-composite", "-client-scope"]:
        every += [("roles", [grant("Roles", e, f"map-role{suffix}"), *mapper]) for e in ["author", *of("reader")]]
        every.append(("roles", [grant("Clients", "blog", f"map-roles{suffix}"), *mapper]))
    every += [
        ("users", [grant("Groups", "night", "view-members")]),
        ("users", [grant("Users", "", "manage-group-membership map-roles")]),
        ("users", [grant("Users", "", "view"), deny("Users", "", "manage")]),
        ("users", [grant("Users", "", "view"), deny("Groups", "staff", "view-members")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Groups", "guests", "view-members")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Groups", "night", "view-members")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Users", "", "view")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Users", "", "manage")]),
        ("users groups", [grant("Users", "", "view"), grant("Groups", "staff", "view")]),
    ]
    if not is_v2:
        return [
            *every,
            ("users", [grant("Users", "", "impersonate"), grant("Users", "", "user-impersonated")]),
            ("users", [grant("Users", "", "impersonate"), deny("Users", "", "user-impersonated")]),
        ]
    every += [("organizations", [grant("Organizations", e, s)]) for s in ["view", "manage", "view manage"] for e in of("acme")]
    return [
        *every,
        ("users", [grant("Users", "", "view manage"), deny("Users", "ann", "view")]),
        ("users", [grant("Users", "ann", "view manage"), deny("Users", "", "view manage")]),
        ("users", [grant("Users", "ann", "view"), deny("Users", "ann", "view")]),
        ("users", [grant("Users", "", "manage"), deny("Users", "ann", "reset-password")]),
        ("users", [grant("Users", "ann", "manage"), deny("Users", "", "reset-password")]),
        ("users", [grant("Users", "bob", "view"), deny("Groups", "staff", "view-members")]),
        ("users", [grant("Users", "bob", "view"), deny("Groups", "", "view-members")]),
        ("users", [grant("Users", "", "view"), deny("Groups", "", "view-members")]),
        ("users", [grant("Users", "", "view manage"), deny("Groups", "staff", "view")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Groups", "", "view-members")]),
        ("users", [grant("Groups", "", "view-members"), deny("Groups", "guests", "view-members")]),
        ("users", [grant("Groups", "staff", "view-members"), deny("Users", "bob", "view")]),
        ("users", [grant("Groups", "staff", "view-members"), grant("Users", "ann", "view")]),
        ("groups", [grant("Groups", "", "view manage"), deny("Groups", "staff", "view")]),
        ("groups", [grant("Groups", "staff", "view"), deny("Groups", "", "view")]),
        ("clients", [grant("Clients", "", "view manage"), deny("Clients", "shop", "view")]),
        ("clients", [grant("Clients", "shop", "view"), deny("Clients", "", "view")]),
        ("clients", [grant("Clients", "", "view"), deny("Clients", "", "manage")]),
        ("roles", [grant("Roles", "", "map-role"), deny("Roles", "reader", "map-role"), *mapper]),
        ("roles", [grant("Clients", "blog", "map-roles"), deny("Roles", "author", "map-role"), *mapper]),
        ("organizations", [grant("Organizations", "", "view"), deny("Organizations", "acme", "view")]),
    ]
