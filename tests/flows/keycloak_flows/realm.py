"""Creates a temporary realm for a batch of trees, and keeps its users as they were imported."""

import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

from . import representation, users
from .client import Admin, ServerError
from .smtp import MailSink
from .tree import parse, walk

REALM_BINDINGS = {"reset": "resetCredentialsFlow", "registration": "registrationFlow"}


class ImportRefused(ServerError):
    """The server did not create the realm."""


@dataclass(frozen=True)
class BoundTree:
    """A tree that is ready to run."""

    client_id: str
    names: list[str]
    """The name of each execution by number; empty for a sub-flow."""
    numbers: dict[str, int]
    """The number of each execution by its id on the server."""


class Realm:
    """A realm that exists while it is open as a context manager."""

    def __init__(self, admin: Admin, mail: MailSink, binding: str, trees: Mapping[int, str]) -> None:
        self.admin, self.mail, self.binding = admin, mail, binding
        self.name = f"flows-{secrets.token_hex(4)}"
        self.endpoints = f"{admin.client.base}/realms/{self.name}/protocol/openid-connect"
        self.trees = {f"t{seed}": parse(tree) for seed, tree in trees.items()}

    def __enter__(self) -> Self:
        try:
            self.admin.call("POST", "", representation.realm(self.name, self.binding, self.trees, self.mail.port))
        except ServerError as error:
            raise ImportRefused(error) from error
        return self

    def __exit__(self, *_: object) -> None:
        self.admin.call("DELETE", f"/{self.name}")

    def bind(self, seed: int) -> BoundTree:
        """Activates a tree and reads the ids of its executions. Clients cannot override every binding."""
        alias = f"t{seed}"
        if self.binding in REALM_BINDINGS:
            self.admin.call("PUT", f"/{self.name}", {REALM_BINDINGS[self.binding]: alias})
        names = [execution.name for execution in walk(self.trees[alias])]
        listed = self.admin.call("GET", f"/{self.name}/authentication/flows/{alias}/executions")
        ids = [entry["id"] for entry in listed if entry.get("providerId") not in representation.FORM_ACTIONS]
        if len(ids) != len(names):
            raise ServerError(f"flow {alias} has {len(ids)} executions instead of {len(names)}")
        return BoundTree(alias, names, {execution_id: number for number, execution_id in enumerate(ids)})

    def remove_password(self, username: str) -> None:
        """Undoes a password reset for a user who had no password."""
        (user,) = self.admin.call("GET", f"/{self.name}/users?exact=true&username={username}")
        path = f"/{self.name}/users/{user['id']}/credentials"
        for credential in self.admin.call("GET", path):
            if credential["type"] == "password":
                self.admin.call("DELETE", f"{path}/{credential['id']}")

    def check_users_unchanged(self) -> None:
        """Fails if a run stored something on a user that could have influenced a later run."""
        if self.binding == "registration":
            return
        for user in self.admin.call("GET", f"/{self.name}/users"):
            credentials = self.admin.call("GET", f"/{self.name}/users/{user['id']}/credentials")
            types = [credential["type"] for credential in credentials]
            actions = user.get("requiredActions")
            if actions or types != users.of_binding(self.binding)[user["username"]]:
                raise ServerError(f"user {user['username']} now has credentials {types} and actions {actions}")
