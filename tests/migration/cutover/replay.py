"""Moves the recorded Keycloak."""

from pathlib import Path

from recorder.client import CLIENT_SECRET, HOSTNAME

from . import actions, realms, rehearsal
from .checks import Checks
from .database import has_waiting_reader, locked, new_database
from .keyraft import Keyraft
from .network import LogoutReceiver, wait_until
from .recording import restored
from .verdicts import Verdicts, expect


def first_start(verdicts: Verdicts, binary: Path) -> None:
    """One run, for a node that has never started."""
    keyraft, receiver = Keyraft(binary), LogoutReceiver()
    with restored("final", receiver) as source:
        before = source.database.dump()
        with verdicts.check("nothing in the export blocks the move"):
            keyraft.migrate("check", f"--export={source.export}")
        keyraft.migrate(*source.arguments, "--final")
        with verdicts.check("Keycloak's database is unchanged"):
            assert source.database.dump() == before
    with verdicts.check("the output has no secret"):
        output = Path("migrate.log").read_text()
        expect([secret for secret in [CLIENT_SECRET, "eyJ", "operator-only"] if secret in output], [])
    checks = Checks(keyraft.port, source.held, receiver)
    with keyraft.running():
        keyraft.wait_until_open(*realms.NAMES)
        checks.run(verdicts, "final")
    with keyraft.running(), verdicts.check("a crash loses no session and undoes no logout"):
        checks.refresh_keeps_the_claims("password")
        checks.expect_ended(source.held["sessions"]["leaving"])
        checks.used_link_is_refused("used")
        checks.service_token_is_active_unless_revoked("revoked")


def rehearsed(verdicts: Verdicts, binary: Path) -> None:
    """A rehearsal that testers use, and the last run, both under three running nodes."""
    receiver = LogoutReceiver()
    with new_database() as database, (keyraft := Keyraft(binary, database)).running():
        with restored("rehearsal", receiver) as source:
            keyraft.migrate(*source.arguments)
        keyraft.wait_until_open(*realms.NAMES)
        testers = rehearsal.use(Checks(keyraft.port, source.held, receiver), verdicts)
        with restored("final", receiver) as source:
            keyraft.migrate(*source.arguments, "--final")
        keyraft.wait_until_open(*realms.NAMES)
        source.held["ended"] |= testers
        Checks(keyraft.port, source.held, receiver).run(verdicts, "final")


def interrupted(verdicts: Verdicts, binary: Path) -> None:
    """The last run is killed halfway through a realm, and repeated."""
    keyraft, receiver = Keyraft(binary), LogoutReceiver()
    with restored("rehearsal", receiver) as source:
        keyraft.migrate(*source.arguments)
    with restored("final", receiver) as source, keyraft.running():
        keyraft.wait_until_open(*realms.NAMES)
        checks = Checks(keyraft.port, source.held, receiver)
        arguments = [*source.arguments, "--final", "--realm=shop"]
        with locked(source.database, "event_entity"), keyraft.start_migrate(*arguments) as run:
            try:
                wait_until("the run reads events", lambda: has_waiting_reader(source.database))
            finally:
                run.kill()
        with verdicts.check("the half-written realm is closed"):
            session = source.held["sessions"]["password"]
            wait_until("shop is closed", lambda: actions.refresh(keyraft.port, session).status == 503, seconds=30)
        with verdicts.check("other realms serve"):
            checks.access_token_works("rotation_unused")
        keyraft.migrate(*source.arguments, "--final")
        keyraft.wait_until_open(*realms.NAMES)
        checks.run(verdicts, "repeated")


def refusals(verdicts: Verdicts, binary: Path) -> None:
    """Runs that would lose something say why they stop, and change nothing."""
    keyraft, receiver = Keyraft(binary), LogoutReceiver()
    with restored("final", receiver) as source, keyraft.running():
        checks = Checks(keyraft.port, source.held, receiver)

        def expect_refusal(name: str, reason: str, *arguments: str, **settings: str) -> None:
            with verdicts.check(f"refuses {name}"):
                message = keyraft.refusal(*source.arguments, *arguments, **settings)
                assert reason in message, message

        def set_version(version: str) -> None:
            source.database.execute(f"UPDATE migration_model SET version = '{version}'")

        expect_refusal("another issuer", f"{HOSTNAME}/auth/realms/", KC_HOSTNAME=f"{HOSTNAME}/auth")
        expect_refusal("a realm that the export lacks", "absent", "--realm=absent")
        (version,) = source.database.column("SELECT version FROM migration_model")
        for unknown, reason, arguments in [
            ("12.0.4", '"12.0.4" is older than 26.0', []),
            ("25.0.6", '"25.0.6" is older than 26.0', ["--newer-keycloak"]),
            ("26.9.0", "add --newer-keycloak", []),
            ("99.0.0", "Keycloak 99.0 is newer than 26.8", []),
        ]:
            set_version(unknown)
            expect_refusal(f"schema {unknown}", reason, *arguments)
        set_version(version)
        source.database.execute("UPDATE client SET enabled = false WHERE client_id = 'blog'")
        expect_refusal("an outdated export", "blog")
        source.database.execute("UPDATE client SET enabled = true WHERE client_id = 'blog'")
        with verdicts.check("the refused runs wrote no realm and closed none"):
            expect([keyraft.statuses(realm) for realm in realms.NAMES], [{200}, {404}, {404}, {404}])

        with verdicts.check("accepts schema 26.8"):
            set_version("26.8.2")
            keyraft.migrate(*source.arguments, "--realm=upstream")
        with verdicts.check("--newer-keycloak accepts a later schema, with a note"):
            set_version("26.9.0")
            notes = keyraft.migrate(*source.arguments, "--realm=upstream", "--newer-keycloak")["notes"]
            assert any("Keycloak 26.9 is newer than 26.8" in note for note in notes), notes
        set_version(version)

        keyraft.migrate(*source.arguments, "--final", "--realm=master", "--realm=shop")
        keyraft.migrate(*source.arguments, "--realm=strict")
        keyraft.wait_until_open("master", "shop", "strict")
        checks.admin.send("DELETE", "/strict")
        checks.admin.create("", {"realm": "strict", "enabled": True})
        expect_refusal("a realm that no migration made", "--replace", "--realm=strict")
        checks.offline_token_can_be_revoked()
        expect_refusal("a rehearsal after the last run", "--replace", "--realm=shop")
        expect_refusal("a second last run", "--replace", "--realm=shop", "--final")
        with verdicts.check("the refused runs undid no revocation"):
            checks.expect_ended(source.held["sessions"]["offline"])
        with verdicts.check("--replace overwrites both realms"):
            keyraft.migrate(*source.arguments, "--final", "--replace")
            keyraft.wait_until_open(*realms.NAMES)
            checks.refresh_keeps_the_claims("offline")
            checks.refresh_keeps_the_claims("rotation")


CASES = {case.__name__: case for case in [first_start, rehearsed, interrupted, refusals]}
