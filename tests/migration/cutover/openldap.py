"""Runs an OpenLDAP server on loopback, which Keycloak and Keyraft share."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from recorder.client import PASSWORD

from .network import free_ports, wait_until

SUFFIX = "dc=example,dc=test"
PEOPLE = f"ou=people,{SUFFIX}"
GROUPS = f"ou=groups,{SUFFIX}"
BIND_DN = f"cn=root,{SUFFIX}"
BIND_PASSWORD = "root-password"
CONFIGURATION = f"""\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
threads 4
database mdb
directory .
dbnosync
suffix "{SUFFIX}"
rootdn "{BIND_DN}"
rootpw {BIND_PASSWORD}
"""


@dataclass
class OpenLdap:
    """The administrator's client of a running server."""

    url: str

    def apply(self, dn: str, *lines: str) -> None:
        """Applies one LDIF record, which adds an entry unless it has a `changetype`."""
        command = ["ldapmodify", "-a", "-x", "-H", self.url, "-D", BIND_DN, "-w", BIND_PASSWORD]
        record = "\n".join([f"dn: {dn}", *lines, ""])
        done = subprocess.run(command, input=record, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def add_group(self, name: str) -> None:
        # A groupOfNames must have a member.
        self.apply(f"cn={name},{GROUPS}", "objectClass: groupOfNames", "member: cn=empty-membership-placeholder")

    def add_person(self, name: str, group: str) -> None:
        dn = f"uid={name},{PEOPLE}"
        profile = ["cn: First", "givenName: First", "sn: Last", f"mail: {name}@example.test"]
        self.apply(dn, "objectClass: inetOrgPerson", *profile, f"userPassword: {PASSWORD}")
        self.apply(f"cn={group},{GROUPS}", "changetype: modify", "add: member", f"member: {dn}")

    def delete_person(self, name: str) -> None:
        self.apply(f"uid={name},{PEOPLE}", "changetype: delete")


@contextmanager
def running() -> Iterator[OpenLdap]:
    """Starts a server with empty branches for people and groups, and kills it afterwards."""
    port, folder, log = free_ports(), Path("slapd"), Path("slapd.log")
    server = OpenLdap(f"ldap://127.0.0.1:{port}")
    folder.mkdir()
    (folder / "slapd.conf").write_text(CONFIGURATION)
    # With a debug level, it stays in the foreground.
    command = ["/usr/sbin/slapd", "-f", "slapd.conf", "-h", server.url, "-d", "stats"]
    with log.open("ab") as file, subprocess.Popen(command, cwd=folder, stdout=file, stderr=file) as slapd:

        def listens() -> bool:
            assert slapd.poll() is None, log.read_text()
            socket.create_connection(("127.0.0.1", port)).close()
            return True

        try:
            wait_until("slapd listens", listens)
            server.apply(SUFFIX, "objectClass: domain")
            for branch in [PEOPLE, GROUPS]:
                server.apply(branch, "objectClass: organizationalUnit")
            yield server
        finally:
            slapd.kill()
