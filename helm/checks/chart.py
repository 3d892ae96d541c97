"""The chart, rendered with each file of values in its folder `ci`."""

import functools
import pathlib
import tomllib

import helm_python
import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER = ROOT / "helm" / "keyraft"


class Release:
    """What one file of values makes."""

    def __init__(self, name: str, texts: dict[str, str]):
        self.name = name
        self.notes = texts.pop("keyraft/templates/NOTES.txt")
        documents = (document for text in texts.values() for document in yaml.safe_load_all(text))
        self.objects = [document for document in documents if document]

    def of(self, kind: str) -> list[dict]:
        """All objects of a kind."""
        return [thing for thing in self.objects if thing["kind"] == kind]

    def one(self, kind: str, ending: str = "") -> dict:
        """The object of a kind whose name ends so; of several the one with the shortest name."""
        fitting = [thing for thing in self.of(kind) if thing["metadata"]["name"].endswith(ending)]
        return min(fitting, key=lambda thing: len(thing["metadata"]["name"]))

    @property
    def pod(self) -> dict:
        """The template of the nodes' pods."""
        return self.one("StatefulSet")["spec"]["template"]

    @property
    def container(self) -> dict:
        """The server's container."""
        return next(each for each in self.pod["spec"]["containers"] if each["name"] == "keyraft")

    @functools.cached_property
    def settings(self) -> dict:
        """The server's settings."""
        return tomllib.loads(self.pod["metadata"]["annotations"]["keyraft.org/settings"])


class Chart:
    """The chart and its releases."""

    def __init__(self):
        self.files = sorted((FOLDER / "ci").glob("*.yaml"))
        self.releases = [Release(file.stem, self.render(self.values(file))) for file in self.files]

    @staticmethod
    def values(file: pathlib.Path) -> dict:
        """The values in a file."""
        return yaml.safe_load(file.read_text())

    @staticmethod
    def render(values: dict, **more) -> dict[str, str]:
        """Every template's text."""
        with helm_python.Chart.load(FOLDER) as chart:
            return chart.render(values, **{"name": "id", "namespace": "identity", "revision": 1, **more})

    def release(self, name: str) -> Release:
        """The release of a file."""
        return next(release for release in self.releases if release.name == name)

    def each(self, judge):
        """What `judge` finds in each release, with its name before it."""
        for release in self.releases:
            for problem in judge(release):
                yield f"{release.name}: {problem}"
