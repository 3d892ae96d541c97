"""Generates distinct flow trees from seeds: the templates, mutations of them, and arbitrary trees."""

import itertools
from collections.abc import Iterator
from random import Random

from .templates import BINDINGS, Binding
from .tree import MAIL_STEPS, Execution, Flow, depth, parse, render, walk

MAX_DEPTH = 4
MAX_EXECUTIONS = 14
ARBITRARY_SHARE = 0.25

LEVELS = ["loa1", "loa2", "loa2", "loa3", "loa1-0", "loa2-0", "loa3-0"]
NEGATABLE = ["role", "role", "attr", "scope", "used-otp", "used-pw", "ran"]
CONDITIONS = ["configured"] * 5 + NEGATABLE + [f"!{name}" for name in NEGATABLE] + LEVELS


def trees(binding_name: str) -> Iterator[tuple[int, str]]:
    """Yields seeds with their trees, without end. Skips a seed whose tree is a repeat or exceeds a limit."""
    binding = BINDINGS[binding_name]
    seen = set()
    for seed in itertools.count():
        random = Random(f"{binding_name} tree {seed}")
        if seed < len(binding.templates):
            flow = parse(binding.templates[seed])
        else:
            flow = arbitrary(random, binding) if random.random() < ARBITRARY_SHARE else mutated(random, binding)
            choose_checked_sub_flows(random, flow)
        text = render(flow)
        if within_limits(flow) and text not in seen:
            seen.add(text)
            yield seed, text


def within_limits(flow: Flow) -> bool:
    """Checks the size, and that each level, the mail step and the registration form appear at most once."""
    names = [execution.name for execution in walk(flow)]
    unique = [name[:4] for name in names if name.startswith("loa") or name in (*MAIL_STEPS, "form")]
    return 0 < len(names) <= MAX_EXECUTIONS and depth(flow) <= MAX_DEPTH and len(unique) == len(set(unique))


def choose_checked_sub_flows(random: Random, flow: Flow) -> None:
    """Points each `ran` condition at a sub-flow, usually one that ends before the condition."""
    executions = list(walk(flow))
    sub_flows = [number for number, execution in enumerate(executions) if not execution.name]
    for number, execution in enumerate(executions):
        kind = execution.name.partition(":")[0]
        if kind in ("ran", "!ran"):
            earlier = [n for n in sub_flows if n < number and execution not in walk(executions[n].children)]
            candidates = earlier if earlier and random.random() < 0.85 else sub_flows
            execution.name = f"{kind}:{random.choice(candidates)}" if candidates else "configured"


def arbitrary(random: Random, binding: Binding) -> Flow:
    """Builds a tree with any requirement anywhere. Most identify the user first, or little of them would run."""

    def executions(level: int, count: int) -> Flow:
        return [execution(level) for _ in range(count)]

    def execution(level: int) -> Execution:
        if level < MAX_DEPTH and random.random() < 0.42 - 0.05 * level:
            requirement = random.choice("RRRAAACCCCD")
            children = executions(level + 1, random.choice([0, 1, 1, 2, 2, 2, 3]))
            if requirement == "C" and random.random() < 0.75:
                children.insert(random.randint(0, len(children)), condition(random))
            return Execution(requirement, children=children)
        names = CONDITIONS if random.random() < 0.15 else binding.first_steps + binding.later_steps
        return Execution(random.choice("RRRRRAAAAD"), random.choice(names))

    flow = executions(0, random.randint(1, 4))
    if random.random() < 0.7:
        start = parse(random.choice(binding.starts))
        return start + (flow if random.random() < 0.5 else [Execution("R", children=flow)])
    return flow


def condition(random: Random) -> Execution:
    """Builds a condition, usually a required one."""
    return Execution(random.choice("RRRRRRRRRRAD"), random.choice(CONDITIONS))


def fragment(random: Random, binding: Binding, level: int = 0) -> Execution:
    """Builds what an administrator might add once the user is known: a step, a choice or a conditional sub-flow."""
    kind = random.random()
    if kind < 0.2 + 0.35 * level:
        return Execution("R", random.choice(binding.later_steps))
    if random.random() < 0.45:
        body = [as_alternative(random, fragment(random, binding, level + 1)) for _ in range(random.choice([2, 2, 3]))]
    else:
        body = [fragment(random, binding, level + 1) for _ in range(random.choice([1, 1, 1, 2]))]
    if random.random() < 0.3:
        return Execution("R", children=body)
    return Execution("C", children=[condition(random) for _ in range(random.choice([1, 1, 1, 2]))] + body)


def as_alternative(random: Random, execution: Execution) -> Execution:
    """Makes an execution an alternative, directly or inside a new sub-flow."""
    if execution.requirement == "C" or random.random() < 0.3:
        return Execution("A", children=[execution])
    execution.requirement = "A"
    return execution


def mutated(random: Random, binding: Binding) -> Flow:
    """Applies one to three edits to a template."""
    flow = parse(random.choice(binding.templates))
    for _ in range(random.choice([1, 1, 2, 2, 3])):
        if flow:
            mutate(random, binding, flow)
    return flow


def mutate(random: Random, binding: Binding, flow: Flow) -> None:
    """Applies one edit in place."""
    lists = [flow] + [execution.children for execution in walk(flow)]
    siblings, index = random.choice([(siblings, index) for siblings in lists for index in range(len(siblings))])
    target = siblings[index]
    match random.choices(["insert", "replace", "wrap", "requirement", "delete", "swap"], [8, 5, 2, 2, 1, 2])[0]:
        case "insert":
            added = fragment(random, binding)
            siblings.insert(index + 1, as_alternative(random, added) if target.requirement == "A" else added)
        case "replace" if target.name in CONDITIONS or "ran" in target.name or "used" in target.name:
            target.name = random.choice(CONDITIONS)
        case "replace" if target.name in MAIL_STEPS:
            target.name = random.choice(MAIL_STEPS)
        case "replace" if target.name:
            first = target.name in binding.first_steps
            target.name = random.choice(binding.first_steps if first else binding.later_steps)
        case "replace":
            target.children.insert(0, condition(random))
        case "wrap":
            siblings[index] = Execution("A" if target.requirement == "A" else "R", children=[target])
            if target.requirement != "C":
                target.requirement = random.choice("RRA")
        case "requirement":
            target.requirement = random.choice(("RAD" if target.name else "RACD").replace(target.requirement, ""))
        case "delete":
            del siblings[index]
        case _:
            siblings[index - 1], siblings[index] = target, siblings[index - 1]
