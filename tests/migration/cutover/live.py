"""Moves a running Keycloak to three nodes, as the runbook does."""

from contextlib import ExitStack
from pathlib import Path

from recorder.client import ADMIN_PASSWORD
from recorder.listeners import Listeners

from . import applications, directory, limits, openldap, realms, rehearsal
from .checks import Checks
from .database import new_database
from .keycloak import Keycloak
from .keyraft import Keyraft
from .network import LoadBalancer, LogoutReceiver, free_ports
from .recording import Source
from .scenario import Scenario
from .verdicts import Verdicts, expect

TWO_HOURS = 7200
NAMES = [*realms.NAMES, applications.REALM, *directory.REALMS]
CREDENTIALS = {"KEYRAFT_MIGRATE_USERNAME": "admin", "KEYRAFT_MIGRATE_PASSWORD": ADMIN_PASSWORD}


def promised(version: str, persistent_sessions: bool) -> type[Checks]:
    if not persistent_sessions:
        return limits.WithoutSessionNotes
    return limits.WithoutStoredLinks if version.startswith("26.4.") else Checks


def move(verdicts: Verdicts, binary: Path, version: str, packages: Path, persistent_sessions: bool) -> None:
    """Checks, rehearses, stops Keycloak, runs for the last time, and switches the load balancer."""
    with ExitStack() as stack:
        database, receiver = stack.enter_context(new_database()), LogoutReceiver()
        keycloak = Keycloak(version, database, persistent_sessions)
        keyraft = Keyraft(binary, stack.enter_context(new_database()))
        front, mail = LoadBalancer([keycloak.port]), stack.enter_context(Listeners(free_ports(2)))
        ldap = stack.enter_context(openldap.running())
        serving = stack.enter_context(ExitStack())
        serving.enter_context(keycloak.running())
        scenario = Scenario(keycloak.port, mail, receiver.url, TWO_HOURS)
        visitor = stack.enter_context(applications.visitor(scenario.admin, front.port, packages))
        federation = directory.Directory(scenario.admin, ldap, TWO_HOURS)
        admin_api = f"--keycloak-url={keycloak.url}"

        def run(source: Source, *more: str) -> Checks:
            keyraft.migrate(*source.arguments, *more, *([] if persistent_sessions else [admin_api]), **CREDENTIALS)
            keyraft.wait_until_open(*NAMES)
            return promised(version, persistent_sessions)(keyraft.port, source.held, receiver)

        held = scenario.before_rehearsal()
        # Keyraft reads the entries of the tested users during the rehearsal, and of all others only after the last run.
        tested, early = federation.sign_in_users("tested"), federation.sign_in_users("early")
        with verdicts.check("nothing on the running Keycloak blocks the move"):
            report = keyraft.migrate("check", admin_api, **CREDENTIALS)
            expect(sorted(realm["realm"] for realm in report["realms"]), sorted(NAMES))
        export = keycloak.export("rehearsal", "skip")
        stack.enter_context(keyraft.running())
        checks = run(Source(database, export, held))
        directory.check(verdicts, "rehearsal", checks.admin, tested)
        testers = rehearsal.use(checks, verdicts)

        held = scenario.after_rehearsal()
        held["ended"] |= testers
        late = federation.sign_in_users("late")
        export = keycloak.export("final", "skip")
        with verdicts.check("Chromium: a user signs in to both applications at Keycloak"):
            visitor.sign_in_to_both()
        if persistent_sessions:
            with verdicts.check("refuses a last run while Keycloak is running"):
                message = keyraft.refusal(*Source(database, export, held).arguments, "--final")
                assert "connect" in message, message
            serving.close()
        checks = run(Source(database, export, held), "--final")
        serving.close()
        front.switch_to(keyraft.ports)
        checks.run(verdicts, "final")
        directory.check(verdicts, "final", checks.admin, [*tested, *early, *late])
        visitor.check(verdicts, knows_name_id=persistent_sessions)
