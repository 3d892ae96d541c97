"""Collects the results of checks, so that one failure hides no other."""

import re
import traceback
from collections.abc import Iterator
from contextlib import contextmanager

MARKUP = re.compile(r"<head>.*?</head>|</?[a-z][^>]*>", re.DOTALL)


def expect(actual: object, expected: object) -> None:
    assert actual == expected, f"{actual!r} instead of {expected!r}"


class Verdicts:
    def __init__(self) -> None:
        self.passed = self.failed = 0

    @contextmanager
    def check(self, name: str) -> Iterator[None]:
        """Reports a failure of its block, and goes on."""
        try:
            yield
            self.passed += 1
        except Exception as error:  # noqa: BLE001
            self.failed += 1
            frames = traceback.extract_tb(error.__traceback__)[1:]
            path = " > ".join(f"{frame.name}:{frame.lineno}" for frame in frames)
            message = " ".join(MARKUP.sub(" ", str(error)).split())
            if len(message) > 1200:
                message = f"{message[:400]} … {message[-800:]}"
            print(f"FAILED {name}\n  at {path}\n  {type(error).__name__}: {message}", flush=True)
