"""Chooses the users, options and answers that matter for a tree, and records its runs."""

import sys
from collections.abc import Iterator
from random import Random

from .browser import Browser
from .client import ServerError
from .driver import WEBAUTHN_TYPES, Login, Move, answerable, direct_grant
from .realm import BoundTree, Realm
from .recording import RecordedTree, Request, Run, Session
from .templates import BINDINGS, SECOND_FACTORS
from .users import CREDENTIAL_TYPES, of_binding

RUNS_PER_TREE = 5
RUNS_PER_TEMPLATE = 18
MAX_SWITCHES = 3


class RandomUser:
    """Answers correctly, apart from at most one mistake, and switches to other alternatives at random."""

    def __init__(self, random: Random, names: tuple[str, ...], mistake_chance: float, switch_chance: float) -> None:
        self.answerable = names
        self.random, self.mistake_chance, self.switch_chance = random, mistake_chance, switch_chance

    def move(self, number: int, name: str, steps: list[str], can_switch: bool) -> Move:
        if steps[-1:] == [f"{number} wrong"] and self.random.random() < 0.25:
            return "give up"
        # A page that comes back after the user's best attempt cannot be answered.
        stuck = name not in self.answerable or steps[-1:] == [f"{number} right"]
        switches = sum("switch" in step for step in steps)
        chance = self.switch_chance * (1.5 if stuck else 1 / (1 + 3 * switches))
        if can_switch and switches < MAX_SWITCHES and self.random.random() < chance:
            return "switch"
        if stuck:
            return "unanswerable"
        # The reset form accepts any name; the user `unknown` covers that case.
        if name != "choose" and name not in WEBAUTHN_TYPES and self.random.random() < self.mistake_chance:
            self.mistake_chance = 0
            return "wrong"
        return "right"

    def select(self, number: int, offered: list[int]) -> int | None:
        return self.random.choice([other for other in offered if other != number] or offered)

    def mail_wait_seconds(self, number: int) -> float:
        # Keycloak delivers the mail before it responds.
        return 0


class Recorder:
    """Records the runs of one tree."""

    def __init__(self, realm: Realm, seed: int) -> None:
        self.realm, self.seed = realm, seed
        self.tree: BoundTree = realm.bind(seed)
        self.random = Random(f"{realm.binding} runs {seed}")
        self.kinds = {name.removeprefix("!") for name in self.tree.names}
        self.levels = sorted(int(name[3]) for name in self.kinds if name.startswith("loa"))

    def runs(self) -> list[Run]:
        """Returns distinct runs. A tree that refuses before it knows the user gets fewer."""
        is_template = self.seed < len(BINDINGS[self.realm.binding].templates)
        wanted = RUNS_PER_TEMPLATE if is_template else RUNS_PER_TREE + (self.realm.binding == "direct-grant")
        runs: list[Run] = []
        for attempt, user in zip(range(wanted + 2), self.users(is_template)):
            try:
                run = self.grant(user, attempt) if self.realm.binding == "direct-grant" else self.login(user, attempt)
            except ServerError as error:
                print(f"{self.realm.binding} seed {self.seed}: run left out: {error}", file=sys.stderr)
                continue
            if run not in runs:
                runs.append(run)
            no_pages = self.realm.binding != "direct-grant" and not any(run["steps"] for run in runs)
            if len(runs) == wanted or (no_pages and attempt >= 2):
                break
        return runs

    def users(self, everyone: bool) -> Iterator[str]:
        """Yields the users whom the tree tells apart, then one or two others, and repeats."""
        while self.realm.binding == "registration":
            yield "new"
        has_otp = bool(self.kinds & {"otp", "cotp", "dg-otp", "reset-otp"})
        relevant = ["plain"]
        if has_otp:
            relevant.append("otp-first" if self.kinds & {"pw", "dg-pw"} and self.chance(0.5) else "otp")
        if self.kinds & {"role", "attr", "cotp"}:
            relevant += ["staff", "staff-otp"] if has_otp else ["staff"]
        if "webauthn" in self.kinds:
            relevant += ["passkey", "passkey-otp"] if has_otp else ["passkey"]
        if self.realm.binding == SECOND_FACTORS:
            relevant += ["all", "all"]
            if "recovery" in self.kinds:
                relevant.append("otp-codes" if has_otp else "codes")
            if "passwordless" in self.kinds:
                relevant.append("passwordless")
        if everyone:
            relevant = [*of_binding(self.realm.binding), "unknown"]
        while True:
            yield from self.random.sample(relevant, len(relevant))
            if not everyone and self.chance(0.7):
                yield self.random.choice([*CREDENTIAL_TYPES, "nopw", "nopw", "nopw", "unknown", "unknown", "unknown"])

    def chance(self, probability: float) -> bool:
        """Returns true with the given probability."""
        return self.random.random() < probability

    def request(self, user: str) -> Request:
        """Starts a request, with the optional scope if the tree looks at it."""
        request: Request = {"user": user}
        if "scope" in self.kinds and self.chance(0.5):
            request["scope"] = True
        return request

    def grant(self, user: str, attempt: int) -> Run:
        """Records a password grant. The first three have the right password."""
        request = self.request(user)
        request["password"] = "right" if attempt < 3 else self.random.choice(["right", "wrong", "wrong", "absent"])
        has_otp = "otp" in CREDENTIAL_TYPES.get(user, [])
        request["otp"] = self.random.choice(["right", "right", "wrong", "absent"] + ["absent"] * (0 if has_otp else 8))
        return {**request, **direct_grant(self.realm, self.tree, request)}

    def login(self, user: str, attempt: int) -> Run:
        """Records a pass through the pages. The first has no mistake and no earlier session."""
        request = self.request(user)
        if self.chance(0.7 if self.levels else 0.08):
            request["level"] = self.random.choice([1, 2, 2, 3, *self.levels, *self.levels])
            if self.chance(0.35):
                request["essential"] = True
        browser = Browser(self.realm.admin.client)
        is_browser = self.realm.binding in ("browser", SECOND_FACTORS)
        if attempt and is_browser and self.chance(0.45 if "cookie" in self.kinds else 0.06):
            if session := self.earlier_session(user, browser):
                if self.chance(0.3):
                    request["login"] = True
                request["session"] = session
            else:
                browser.cookies.clear()
        if self.realm.binding == "reset" and self.chance(0.3):
            request["elsewhere"] = True
        can_err = attempt > 0 and user not in ("unknown", "nopw") and self.chance(0.45)
        names = answerable(self.realm.binding, user)
        strategy = RandomUser(self.random, names, mistake_chance=0.55 if can_err else 0, switch_chance=0.45)
        outcome = Login(self.realm, self.tree, request, strategy, browser).run()
        if not any(step.endswith("link") for step in outcome["steps"]):
            request.pop("elsewhere", None)
        return {**request, **outcome}

    def earlier_session(self, user: str, browser: Browser) -> Session | None:
        """Signs in, unless a maximum age of 0 would make the next login depend on the clock."""
        if user == "unknown" or any(name.endswith("-0") for name in self.kinds):
            return None
        request: Request = {"user": user}
        if self.levels and self.chance(0.6):
            request["level"] = self.random.choice(self.levels)
        strategy = RandomUser(self.random, answerable(self.realm.binding, user), mistake_chance=0, switch_chance=0.2)
        outcome = Login(self.realm, self.tree, request, strategy, browser).run()
        if outcome["end"] != "tokens":
            return None
        if "level" in request:
            return {"level": request["level"], "steps": outcome["steps"]}
        return {"steps": outcome["steps"]}


def record_batch(realm: Realm, trees: dict[int, str]) -> list[RecordedTree]:
    """Records every tree of a realm."""
    with realm:
        recorded = [RecordedTree(seed=seed, tree=trees[seed], runs=Recorder(realm, seed).runs()) for seed in trees]
        realm.check_users_unchanged()
    return recorded
