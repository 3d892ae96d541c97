"""The format of the recordings: one tree with its runs on each line. README.md describes the fields."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Required, TypedDict


class Session(TypedDict, total=False):
    """An earlier login in the same browser."""

    level: int
    steps: Required[list[str]]


class Request(TypedDict, total=False):
    """What is decided before a run starts."""

    user: Required[str]
    level: int
    essential: bool
    scope: bool
    login: bool
    session: Session
    elsewhere: bool
    password: str
    otp: str


class Outcome(TypedDict, total=False):
    """What the server showed, what was answered, and how the run ended."""

    steps: Required[list[str]]
    actions: Required[list[str]]
    end: Required[str]
    acr: str
    status: int
    error: str


class Run(Request, Outcome):
    """A request with its outcome."""


class RecordedTree(TypedDict):
    """One line of a recording."""

    seed: int
    tree: str
    runs: list[Run]


def read(folder: Path, binding: str) -> list[RecordedTree]:
    """Reads the recording of a binding."""
    return [json.loads(line) for line in (folder / f"{binding}.jsonl").read_text().splitlines()]


def write(folder: Path, binding: str, trees: Iterable[RecordedTree]) -> None:
    """Replaces the recording of a binding."""
    lines = (json.dumps(tree, separators=(",", ":")) + "\n" for tree in sorted(trees, key=lambda tree: tree["seed"]))
    (folder / f"{binding}.jsonl").write_text("".join(lines))
