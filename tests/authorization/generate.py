"""Generates a policy set, its shares and its requests from a seed."""

import json
from random import Random
from typing import Any

Json = dict[str, Any]

USERS = ["alice", "bob", "carol", "dave"]
ROLES = ["reader", "writer", "auditor", "manager", "web/editor"]
GROUPS = ["/staff", "/staff/sales", "/staff/sales/north", "/staffing", "/partners", "/partners/sales"]
SCOPES = ["read", "write", "share", "print"]
TYPES = ["doc", "photo"]
STRATEGIES = ["UNANIMOUS", "AFFIRMATIVE", "CONSENSUS"]
# The name of a requester, with their username, client and optional client scopes. `server` is the resource server.
REQUESTERS = {
    "alice": ("alice", "web", "orders"),
    "alice-narrow": ("alice", "narrow", "orders billing"),
    "bob": ("bob", "web", "billing"),
    "carol-narrow": ("carol", "narrow", ""),
    "dave": ("dave", "web", ""),
    "robot": ("service-account-robot", "robot", "orders"),
    "server": ("", "", ""),
}
# Each has the same result at any time from 2020 to 2199.
TIMES = [
    {"nbf": "2001-02-03 04:05:06"},
    {"nbf": "2200-01-01"},
    {"noa": "2019-12-31 23:59:59"},
    {"nbf": "2001-01-01", "noa": "2200-13-40 00:00:00"},
    {"year": "2020", "yearEnd": "2199", "month": "1", "monthEnd": "12"},
    {"year": "2001"},
    {"hour": "0", "hourEnd": "23", "minute": "0", "minuteEnd": "59"},
    {"hour": "23", "hourEnd": "0"},
    {"dayMonth": "1", "dayMonthEnd": "31"},
    {"minuteEnd": "-1"},
]
# A claim, a pattern, and whether the claim is in the request's context.
PATTERNS = [
    ("preferred_username", "a.*|bob", False),
    ("preferred_username", "^(?!service-).+$", False),
    ("preferred_username", "o", False),
    ("office.city", "(?i)oslo", False),
    ("office.city", r"\p{Lu}\p{Ll}+", False),
    ("office", r'\{"city":"Bern"\}', False),
    ("level", r"\d{2}", False),
    (r"example\.com", "a", False),
    ("resource_access.web.roles[0]", "editor", False),
    ("resource_access.web.roles", r"\[editor\]", False),
    ("missing", ".*", False),
    ("tenant", "acme|globex", True),
    ("tenant", "acme", False),
]


def some(rng: Random, items: list[str], least: int, most: int) -> list[str]:
    """Picks between `least` and `most` items."""
    return rng.sample(items, min(len(items), rng.randint(least, most)))


def required(rng: Random, names: list[str]) -> str:
    """Returns the roles or client scopes of a policy."""
    return json.dumps([{"id": name, "required": rng.random() < 0.3} for name in some(rng, names, 1, 3)])


def rule(rng: Random, kind: str, earlier: list[str]) -> dict[str, str]:
    """Returns the `config` of a policy."""
    claim, pattern, in_context = rng.choice(PATTERNS)
    groups = [{"path": path, "extendChildren": rng.random() < 0.5} for path in some(rng, GROUPS, 1, 3)]
    return {
        "role": {"roles": required(rng, ROLES), "fetchRoles": rng.choice(["true", "false"])},
        "user": {"users": json.dumps(some(rng, [*USERS, "service-account-robot"], 1, 4))},
        "group": {"groups": json.dumps(groups), **rng.choice([{}, {"groupsClaim": "groups"}])},
        "client": {"clients": json.dumps(some(rng, ["web", "narrow", "robot"], 1, 2))},
        "client-scope": {"clientScopes": required(rng, ["identity", "orders", "billing"])},
        "time": rng.choice(TIMES),
        "regex": {"targetClaim": claim, "pattern": pattern, "targetContextAttributes": json.dumps(in_context)},
        "aggregate": {"applyPolicies": json.dumps(some(rng, earlier[-4:], 0 if rng.random() < 0.1 else 1, 3))},
    }[kind]


def policy(rng: Random, name: str, kind: str, config: dict[str, str]) -> Json:
    """Returns a policy or permission with a random logic and strategy."""
    logic = "NEGATIVE" if rng.random() < 0.3 else "POSITIVE"
    strategy = rng.choice([*STRATEGIES, "AFFIRMATIVE"])
    return {"name": name, "type": kind, "logic": logic, "decisionStrategy": strategy, "config": config}


def resource(rng: Random, seed: int, number: int) -> Json:
    """Returns a resource. Resources of different owners may have the same name."""
    made: Json = {"_id": f"set-{seed}-{number}", "name": f"r{number}"}
    made["scopes"] = [{"name": name} for name in some(rng, SCOPES[:3], 0, 3)]
    if rng.random() < 0.6:
        made["type"] = rng.choice(TYPES)
    if number > 0 and rng.random() < 0.5:
        made |= {"owner": {"name": rng.choice(USERS[:3])}, "ownerManagedAccess": rng.random() < 0.7}
    return made


def permission(rng: Random, name: str, resources: list[Json], policies: list[str]) -> Json:
    """Returns a permission on resources, on a type or on scopes alone."""
    ids = [each["_id"] for each in resources]
    owned = [each["_id"] for each in resources if "owner" in each]
    scopes = {"scopes": json.dumps(some(rng, SCOPES, 1, 3))}
    of_type = {"defaultResourceType": rng.choice(TYPES)}
    choices = [
        *[("resource", {"resources": json.dumps(some(rng, ids, 1, 3))})] * 3,
        *[("scope", {"resources": json.dumps(some(rng, ids, 1, 2)), **scopes})] * 2,
        *[("resource", of_type), ("scope", scopes)] * 2,
        ("scope", of_type | scopes),
    ]
    if owned:
        choices.append(("uma", {"resources": json.dumps([rng.choice(owned)]), **rng.choice([{}, scopes, scopes])}))
    kind, config = rng.choice(choices)
    applied = some(rng, policies, 0 if rng.random() < 0.1 else 1, rng.choice([1, 2, 3]))
    return policy(rng, name, kind, {**config, "applyPolicies": json.dumps(applied)})


def listed(permission: Json, key: str) -> list[str]:
    """Returns a list in the `config` of a policy or permission."""
    return list(json.loads(permission["config"].get(key, "[]")))


def remove_dependence_on_row_order(resources: list[Json], permissions: list[Json]) -> None:
    """Gives a resource each inherited scope for which Keycloak's answer would depend on the order of database rows.

    A scope permission that grants an inherited scope cancels the denials that were read before it.
    """
    for each in resources:
        if "owner" not in each or "type" not in each:
            continue
        parents = {other["_id"] for other in resources if other.get("type") == each["type"] and "owner" not in other}
        queries = [
            [one for one in permissions if each["_id"] in listed(one, "resources")],
            [one for one in permissions if one["config"].get("defaultResourceType") == each["type"]],
            [one for one in permissions if parents & set(listed(one, "resources"))],
            [one for one in permissions if not {"resources", "defaultResourceType"} & set(one["config"])],
        ]
        for scope in SCOPES[:3]:
            for found in queries:
                rivals = [one for one in found if one["type"] == "resource" or scope in listed(one, "scopes")]
                is_open = len(rivals) > 1 and any(one["type"] == "scope" for one in rivals)
                if is_open and {"name": scope} not in each["scopes"]:
                    each["scopes"].append({"name": scope})


def shares(rng: Random, resources: list[Json]) -> list[Json]:
    """Returns the permission tickets of at most one resource, most of them granted."""
    managed = [each for each in resources if each.get("ownerManagedAccess")]
    if not managed or rng.random() < 0.4:
        return []
    shared = rng.choice(managed)
    user = rng.choice([name for name in USERS if name != shared["owner"]["name"]])
    scopes = some(rng, [scope["name"] for scope in shared["scopes"]], 1, 2)
    return [
        {"resource": shared["_id"], "requesterName": user, "scopeName": scope, "granted": rng.random() < 0.85}
        for scope in scopes
    ]


def entry(rng: Random, resources: list[Json], *, by_id: bool) -> str:
    """Returns a value of the `permission` parameter."""
    one = rng.choice(resources)
    prefix = rng.choice(["resource-type", "resource-type-any", "resource-type-instance", "resource-type-owner"])
    others = [one["name"]] * 4 + ["", "", f"{prefix}:{rng.choice(TYPES)}", rng.choice(["unknown", one["name"]])]
    target = rng.choice([one["_id"]] * 4 + ([""] if by_id else others))
    scopes = some(rng, SCOPES + (["unknown"] if rng.random() < 0.1 else []), 0 if target else 1, 2)
    return f"{target}#{','.join(scopes)}" if scopes else target


def request(rng: Random, kind: str, resources: list[Json], tickets: list[Json]) -> Json:
    """Returns a request of the UMA grant."""
    made: Json = {"by": rng.choice(list(REQUESTERS))}
    if tickets and rng.random() < 0.3:
        made["by"] = next(name for name, (user, _, _) in REQUESTERS.items() if user == tickets[0]["requesterName"])
    if rng.random() < 0.3:
        made["claims"] = {"tenant": rng.sample(["acme", "initech"], 2)}
    # Keycloak adds unevaluated scopes to a resource that is shared and requested by name. Keyraft does not.
    by_id = REQUESTERS[made["by"]][0] in [ticket["requesterName"] for ticket in tickets] and kind != "one"
    if kind in ("one", "several", "upgrade"):
        count = rng.randint(2, 3) if kind == "several" else 1
        made["permission"] = [entry(rng, resources, by_id=by_id) for _ in range(count)]
        if rng.random() < 0.1:
            made["scope"] = rng.choice(SCOPES)
    if kind == "several" and all(each.startswith(("set-", "r")) and ":" not in each for each in made["permission"]):
        made["limit"] = rng.randint(1, 2)
    if kind == "ticket":
        picked = rng.sample(resources, rng.randint(1, 2))
        made["ticket"] = [
            {"resource_id": one["_id"], "resource_scopes": some(rng, [each["name"] for each in one["scopes"]], 0, 2)}
            for one in picked
        ]
    if kind == "upgrade" or (kind == "ticket" and rng.random() < 0.4):
        made["upgrades"] = True
    return made


def generate(seed: int) -> Json:
    """Returns the policy set of a seed."""
    rng = Random(seed)
    resources = [resource(rng, seed, number) for number in range(rng.randint(2, 6))]
    if "owner" in resources[-1] and rng.random() < 0.4:
        resources[-1]["name"] = "r0"
    policies: list[Json] = []
    for number in range(rng.randint(3, 8)):
        kinds = ["role", "user", "group", "client", "client-scope", "time", "regex"] + ["aggregate"] * min(number, 4)
        kind = rng.choice(kinds)
        # Keycloak takes two paths to one aggregate for a cycle.
        applied = {name for each in policies for name in listed(each, "applyPolicies")}
        free = [each["name"] for each in policies if each["type"] != "aggregate" or each["name"] not in applied]
        policies.append(policy(rng, f"p{number}", kind, rule(rng, kind, free)))
    names = [each["name"] for each in policies]
    permissions = [permission(rng, f"q{number}", resources, names) for number in range(rng.randint(1, 6))]
    strategy = rng.choice(STRATEGIES[:2])
    if strategy != "AFFIRMATIVE":
        remove_dependence_on_row_order(resources, permissions)
    settings = {
        "allowRemoteResourceManagement": True,
        "policyEnforcementMode": rng.choices(["ENFORCING", "PERMISSIVE", "DISABLED"], [14, 5, 1])[0],
        "decisionStrategy": strategy,
        "scopes": [{"name": name} for name in SCOPES],
        "resources": resources,
        "policies": policies + permissions,
    }
    tickets = shares(rng, resources)
    kinds = ["all"] * 4 + ["one"] * 4 + ["several"] * 2 + ["ticket", "upgrade"]
    requests = [request(rng, kind, resources, tickets) for kind in kinds]
    return {"seed": seed, "settings": settings, "tickets": tickets, "requests": requests}
