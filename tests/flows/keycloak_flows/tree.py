"""Parses and prints the notation for flow trees, such as `A cookie, A { R up, C { R role, R otp } }`."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field

MAIL_STEPS = ("mail", "mail-force")


@dataclass(eq=False)
class Execution:
    """An authenticator or condition, or a sub-flow if `name` is empty."""

    requirement: str
    name: str = ""
    children: list[Execution] = field(default_factory=list)


Flow = list[Execution]


def parse(text: str) -> Flow:
    """Reads a tree."""
    tokens = deque([*text.replace(",", " ").split(), "}"])

    def until_closing_brace() -> Flow:
        flow = []
        while (requirement := tokens.popleft()) != "}":
            name = tokens.popleft()
            if name == "{":
                flow.append(Execution(requirement, children=until_closing_brace()))
            else:
                flow.append(Execution(requirement, name))
        return flow

    return until_closing_brace()


def render(flow: Flow) -> str:
    """Writes a tree."""

    def body(execution: Execution) -> str:
        return execution.name or (f"{{ {render(execution.children)} }}" if execution.children else "{ }")

    return ", ".join(f"{execution.requirement} {body(execution)}" for execution in flow)


def walk(flow: Flow) -> Iterator[Execution]:
    """Yields the executions in pre-order, which is the order of their numbers."""
    for execution in flow:
        yield execution
        yield from walk(execution.children)


def depth(flow: Flow) -> int:
    """Returns how deeply sub-flows are nested."""
    return max((1 + depth(execution.children) for execution in flow if not execution.name), default=0)
