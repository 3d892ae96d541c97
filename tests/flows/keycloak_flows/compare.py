"""Replays recorded runs against a server and classifies each difference."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from .browser import Browser
from .client import Admin, ServerError
from .driver import Login, Move, direct_grant
from .realm import BoundTree, ImportRefused, Realm
from .recording import Outcome, RecordedTree, Request, Run
from .smtp import MailSink

MAIL_WAIT_SECONDS = 10.0
UNEXPECTED_MAIL_WAIT_SECONDS = 0.3


class Verdict(Enum):
    """How a replayed run relates to the recorded one."""

    SAME = "same"
    WORDING = "same except for the status or text of the error"
    DIFFERENT = "other difference"
    FAILED = "could not be replayed"
    WEAKER = "tokens or a higher acr that the recording lacks"


@dataclass(frozen=True)
class Result:
    """A replayed run."""

    tree: RecordedTree
    recorded: Run
    replayed: Outcome | str
    """The outcome, or why there is none."""

    def verdict(self) -> Verdict:
        """Compares the two outcomes."""
        recorded, replayed = self.recorded, self.replayed
        if isinstance(replayed, str):
            return Verdict.FAILED
        if replayed["end"] == "tokens" and (recorded["end"] != "tokens" or int(replayed["acr"]) > int(recorded["acr"])):
            return Verdict.WEAKER
        if any(recorded.get(key) != replayed.get(key) for key in ("steps", "actions", "end", "acr")):
            return Verdict.DIFFERENT
        if any(recorded.get(key) != replayed.get(key) for key in ("status", "error")):
            return Verdict.WORDING
        return Verdict.SAME


class RecordedUser:
    """Repeats recorded steps. Other pages get the right answer, unless the recorded user stopped early."""

    def __init__(self, steps: list[str], stopped: bool) -> None:
        self.recorded, self.stopped = steps, stopped
        self.pending = [step.split() for step in steps]
        self.target = -1

    def next_step(self, number: int) -> list[str]:
        """Consumes the next recorded step of an execution, with any steps that the server skipped before it."""
        for index, step in enumerate(self.pending):
            if step[0] == str(number):
                del self.pending[: index + 1]
                return step[1:]
        return []

    def move(self, number: int, name: str, steps: list[str], can_switch: bool) -> Move:
        match self.next_step(number):
            case ["right"]:
                return "right"
            case ["wrong"]:
                return "wrong"
            case ["switch", target, *_] if can_switch:
                self.target = int(target)
                return "switch"
            case [] if self.stopped and steps[-1:] == [f"{number} wrong"]:
                return "give up"
            case [] if f"{number} right" not in steps and (not self.stopped or f"{number} right" in self.recorded):
                return "right"
            case _:
                return "unanswerable"

    def select(self, number: int, offered: list[int]) -> int | None:
        return self.target if self.target in offered else None

    def mail_wait_seconds(self, number: int) -> float:
        return MAIL_WAIT_SECONDS if self.next_step(number) == ["link"] else UNEXPECTED_MAIL_WAIT_SECONDS


def replay(realm: Realm, tree: BoundTree, run: Run) -> Outcome | str:
    """Repeats one run, after its earlier login if it has one."""
    browser = Browser(realm.admin.client)
    try:
        if realm.binding == "direct-grant":
            return direct_grant(realm, tree, run)
        if session := run.get("session"):
            request: Request = {"user": run["user"]}
            if "level" in session:
                request["level"] = session["level"]
            earlier = Login(realm, tree, request, RecordedUser(session["steps"], stopped=False), browser).run()
            if earlier["end"] != "tokens":
                return f"the earlier login gave no tokens: {earlier}"
        return Login(realm, tree, run, RecordedUser(run["steps"], run["end"] == "stopped"), browser).run()
    except ServerError as error:
        return str(error)


def compare_batch(admin: Admin, mail: MailSink, binding: str, trees: list[RecordedTree]) -> Iterator[Result]:
    """Replays trees in one realm. If the server refuses the import, halves the batch to find the refused trees."""
    try:
        with Realm(admin, mail, binding, {tree["seed"]: tree["tree"] for tree in trees}) as realm:
            for tree in trees:
                bound = realm.bind(tree["seed"])
                yield from (Result(tree, run, replay(realm, bound, run)) for run in tree["runs"])
    except ImportRefused as error:
        if len(trees) == 1:
            yield from (Result(trees[0], run, f"import refused: {error}") for run in trees[0]["runs"])
        else:
            yield from compare_batch(admin, mail, binding, trees[: len(trees) // 2])
            yield from compare_batch(admin, mail, binding, trees[len(trees) // 2 :])
