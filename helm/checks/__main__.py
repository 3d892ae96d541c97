"""Runs every check and counts."""

import sys

from . import files, from_keycloak, keycloak_export, monitoring, objects, realm_apply, refusals, scaling, server, shapes, table, zones
from .chart import Chart


def main() -> int:
    if sys.argv[1:] == ["--write"]:
        table.write()
        return 0
    failed = passed = 0
    chart = Chart()
    for module in (shapes, refusals, objects, scaling, zones, files, from_keycloak, keycloak_export, realm_apply, server, monitoring, table):
        for check in module.checks(chart):
            problems = list(check())
            passed, failed = passed + (not problems), failed + bool(problems)
            name = check.__doc__.split("\n")[0].rstrip(".")
            print(f"{'FAIL' if problems else 'ok  '} {name}")
            for problem in problems:
                print(f"     {problem}")
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


sys.exit(main())
