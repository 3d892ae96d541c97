#!/usr/bin/env python3
"""Records how Keycloak runs generated authentication flows, and compares another server with the recording."""

import argparse
import itertools
import json
import os
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from keycloak_flows import generator, recording
from keycloak_flows.client import Admin, Client
from keycloak_flows.compare import Result, Verdict, compare_batch
from keycloak_flows.realm import REALM_BINDINGS, Realm
from keycloak_flows.record import record_batch
from keycloak_flows.recording import RecordedTree
from keycloak_flows.smtp import MailSink
from keycloak_flows.templates import BINDINGS

THREADS = 2
TREES_PER_REALM = 50
TREES_PER_REBOUND_REALM = 25
"""Lower, because Keycloak reloads every flow of a realm when a binding changes."""


def in_batches[Item, Output](
    items: Mapping[str, list[Item]], work: Callable[[str, list[Item]], Output]
) -> Iterator[tuple[str, Output]]:
    """Runs `work` on one realm's worth of items at a time, taking the bindings in turn."""
    batches = []
    for binding, all_items in items.items():
        size = TREES_PER_REBOUND_REALM if binding in REALM_BINDINGS else TREES_PER_REALM
        batches += [(start, binding, all_items[start : start + size]) for start in range(0, len(all_items), size)]
    batches.sort(key=lambda batch: batch[0])
    with ThreadPoolExecutor(THREADS) as pool:
        yield from pool.map(lambda batch: (batch[1], work(batch[1], batch[2])), batches)


def connect(url: str) -> Admin:
    """Opens a connection for one batch."""
    return Admin(Client(url), os.environ.get("FLOWS_ADMIN", "admin"), os.environ.get("FLOWS_ADMIN_PASSWORD", "admin"))


def record(url: str, folder: Path, bindings: list[str], limit: int | None, mail: MailSink) -> int:
    """Replaces the recordings, and writes them after every batch."""

    def work(binding: str, batch: list[tuple[int, str]]) -> list[RecordedTree]:
        return record_batch(Realm(connect(url), mail, binding, dict(batch)), dict(batch))

    counts = {name: limit or BINDINGS[name].tree_count for name in bindings}
    trees = {name: list(itertools.islice(generator.trees(name), count)) for name, count in counts.items()}
    recorded: dict[str, list[RecordedTree]] = {name: [] for name in bindings}
    folder.mkdir(parents=True, exist_ok=True)
    for binding, batch in in_batches(trees, work):
        recorded[binding] += batch
        recording.write(folder, binding, recorded[binding])
        print(f"{binding}: {len(recorded[binding])} of {len(trees[binding])} trees", file=sys.stderr)
    for binding, done in recorded.items():
        ends = Counter(run["end"] for tree in done for run in tree["runs"])
        print(f"{binding}: {len(done)} trees, {ends.total()} runs, {dict(ends.most_common())}")
    return 0


def compare(url: str, folder: Path, bindings: list[str], limit: int | None, mail: MailSink, verbose: bool) -> int:
    """Prints the runs in which the server is weaker. Fails if there is one, or if nothing could be replayed."""

    def work(binding: str, batch: list[RecordedTree]) -> list[Result]:
        return list(compare_batch(connect(url), mail, binding, batch))

    def sample(trees: list[RecordedTree]) -> list[RecordedTree]:
        count = min(limit or len(trees), len(trees))
        return [trees[index * len(trees) // count] for index in range(count)]

    counts: Counter[Verdict] = Counter()
    for binding, results in in_batches({name: sample(recording.read(folder, name)) for name in bindings}, work):
        for result in results:
            verdict = result.verdict()
            counts[verdict] += 1
            if verdict is Verdict.WEAKER or (verbose and verdict is not Verdict.SAME):
                print(f"{verdict.name} {binding} seed {result.tree['seed']}: {result.tree['tree']}")
                print(f"  recorded {json.dumps(result.recorded)}\n  replayed {json.dumps(result.replayed)}", flush=True)
    for verdict in Verdict:
        print(f"{counts[verdict]:6} {verdict.value}")
    return int(counts[Verdict.WEAKER] > 0 or counts[Verdict.FAILED] == counts.total())


def main() -> int:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["record", "compare"])
    parser.add_argument("--url", required=True, help="base URL of a server on this machine")
    parser.add_argument("--folder", type=Path, default=Path(__file__).parent / "recorded", help="folder of recordings")
    parser.add_argument("--binding", action="append", choices=list(BINDINGS), help="repeatable (default: all)")
    parser.add_argument("--trees", type=int, help="trees per binding: the first for record, a sample for compare")
    parser.add_argument("--verbose", action="store_true", help="compare: print every difference")
    arguments = parser.parse_args()
    if arguments.trees is not None and arguments.trees < 1:
        parser.error("--trees must be at least 1")
    bindings = arguments.binding or list(BINDINGS)
    with MailSink() as mail:
        if arguments.command == "record":
            return record(arguments.url, arguments.folder, bindings, arguments.trees, mail)
        return compare(arguments.url, arguments.folder, bindings, arguments.trees, mail, arguments.verbose)


if __name__ == "__main__":
    sys.exit(main())
