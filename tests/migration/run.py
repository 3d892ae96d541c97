#!/usr/bin/env python3
"""Records a Keycloak, or moves the recorded or a live one to Keyraft. See README.md."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from cutover import recording, replay
from cutover.verdicts import Verdicts

# Whatever today's date is, a replay happens on the evening of the recording.
DATES = {"record": "2025-01-15 12:00 UTC", "replay": "2025-01-15 18:00 UTC"}


def absolute(path: str) -> Path:
    return Path(path).resolve()


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    record, recorded, live = (commands.add_parser(name) for name in ["record", "replay", "live"])
    for command in [recorded, live]:
        command.add_argument("binary", type=absolute, help="the keyraft binary")
    for command in [record, live]:
        command.add_argument("version", help="a release of Keycloak on Maven Central")
    recorded.add_argument("case", choices=replay.CASES)
    live.add_argument("--packages", type=absolute, required=True, help="a folder with keycloak-js in node_modules")
    live.add_argument("--volatile", action="store_true", help="switch persistent-user-sessions off")
    return parser.parse_args()


def run(options: argparse.Namespace, verdicts: Verdicts) -> None:
    if options.command == "record":
        recording.record(verdicts, options.version)
    elif options.command == "replay":
        replay.CASES[options.case](verdicts, options.binary)
    else:
        # Only this needs more than the standard library.
        from cutover import live

        live.move(verdicts, options.binary, options.version, options.packages, not options.volatile)


def main() -> None:
    options = parse()
    if options.command in DATES and "DATEFUDGE" not in os.environ:
        os.execvp("datefudge", ["datefudge", DATES[options.command], *sys.orig_argv])
    # The servers must end with the program.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    verdicts, work = Verdicts(), tempfile.mkdtemp(prefix="keyraft-test-migration-")
    os.chdir(work)
    with verdicts.check("the test reaches its end"):
        run(options, verdicts)
    if verdicts.failed:
        sys.exit(f"{verdicts.failed} checks failed and {verdicts.passed} passed; the logs are in {work}")
    print(f"{verdicts.passed} checks passed")
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
