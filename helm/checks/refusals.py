"""Values that the schema must refuse, each by itself."""

import copy

import helm_python

from .chart import FOLDER

GOOD = {"hostname": {"url": "https://id.example.com"}, "database": {"host": "db"}}

# Path, value, and what is wrong with it.
BAD = [
    ("replicaCount", 3, "no such value"),
    ("replicas", 32, "more than the chart supports"),
    ("replicas", 0, "nobody serves"),
    ("replicas", "3", "a text"),
    ("autoscaling.minReplicas", 2, "too few to lose one"),
    ("autoscaling.maxReplicas", 32, "more than the chart supports"),
    ("autoscaling.enabled", "false", "a text that counts as true"),
    ("cluster.zoneFrom", "eu-west-1a", "a zone instead of its source"),
    ("database.kind", "mysql", "not a database of ours"),
    ("database.kind", "sqlite", "a file with three nodes"),
    ("database.tls.mode", "prefer", "clear text where an attacker wants it"),
    ("database.port", 70000, "no port"),
    ("database.password.value", "secret", "a secret among the values"),
    ("hostname.url", "http://id.example.com", "passwords in clear"),
    ("hostname.admin", "http://id-admin.example.com", "the administrator's in clear"),
    ("masterKey.existingSecret", "", "no master key"),
    ("masterKey.value", "c2VjcmV0", "a secret among the values"),
    ("proxy.trustedAddresses", ["0.0.0.0/0"], "everybody is believed"),
    ("proxy.trustedAddresses", [], "a proxy that nobody named"),
    ("proxy.headers", "", "neither a proxy nor https"),
    ("image.digest", "sha256:abc", "half a digest"),
    ("image.pullPolicy", "Sometimes", "no policy"),
    ("cluster.name", "My Cluster", "no part of a certificate's name"),
    ("gateway.enabled", True, "a route without a gateway"),
    ("realmImport", [{"configMap": "a", "secret": "b"}], "two sources in one"),
    ("realmImport", [{"secret": "a"}, {"volume": {"emptyDir": {}}}], "a volume beside another source"),
    ("realmApply.realms", [{"realm": "shop"}], "a list, which files of values cannot merge"),
    ("realmApply.from", [{"configMap": "a", "secret": "b"}], "two sources in one"),
    ("realmApply.prune", "false", "a text that counts as true"),
    ("realmApply.login.password.value", "secret", "a secret among the values"),
    ("keycloakMigration.revision", True, "a switch that would stay on"),
    ("keycloakMigration.final", "false", "a text that counts as true"),
    ("keycloakMigration.database.url", "postgres://keycloak:secret@db/keycloak", "a secret among the values"),
    ("keycloakMigration.database.url", "jdbc:mysql://db/keycloak", "another vendor"),
    ("keycloakMigration.keycloak.image", "registry.example.com:5000/keycloak", "no tag, so any release"),
    ("keycloakMigration.keycloak.image", "quay.io/keycloak/keycloak:latest", "a release that may upgrade the database"),
    ("keycloakMigration.keycloak.securityContext.privileged", True, "everything"),
    ("themes", {"../acme": {"emptyDir": {}}}, "a theme name that is a path"),
    ("themes", {"acme": {}}, "a theme without a volume"),
    ("providers", {"emptyDir": {}, "configMap": {"name": "jars"}}, "two volumes of providers"),
    ("shutdown.delay", "10", "no unit"),
    ("podSecurityContext.runAsNonRoot", False, "root"),
    ("securityContext.privileged", True, "everything"),
    ("networkPolicy.outboundPorts", ["https"], "a name of a port"),
    ("maxUnavailable", "50%", "more than a cluster bears"),
    ("extraEnv", {"NAME": "value"}, "not a list"),
    ("ingress.hosts", ["id.example.com"], "hosts are in hostname"),
]

# Two values that contradict each other: the schema names the second.
ELSEWHERE = {"sqlite": "/replicas", "": "/https/existingSecret", "True": "/gateway/parentRefs"}
# The schema names a wrong key, but not the map that holds it.
ELSEWHERE[str({"../acme": {"emptyDir": {}}})] = "invalid propertyName '../acme'"


def with_value(path: str, value) -> dict:
    """Good values but for one."""
    values = copy.deepcopy(GOOD)
    *folders, name = path.split(".")
    place = values
    for folder in folders:
        place = place.setdefault(folder, {})
    place[name] = value
    return values


def checks(_):
    def refused():
        """The schema takes good values and refuses each bad one."""
        with helm_python.Chart.load(FOLDER) as chart:
            chart.validate_schema(GOOD)
            for path, value, why in BAD:
                try:
                    chart.validate_schema(with_value(path, value))
                except helm_python.HelmValuesError as error:
                    place = ELSEWHERE.get(str(value), "")
                    if path.split(".")[-1] not in str(error) and (not place or place not in str(error)):
                        yield f"{path}={value!r} is refused for another reason: {error}"
                else:
                    yield f"{path}={value!r} is taken: {why}"

    return (refused,)
