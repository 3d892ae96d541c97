"""The chart's README: its first example, and its table of values, made of the comments in `values.yaml`."""

import functools
import json
import re

import yaml

from .chart import FOLDER

README = FOLDER / "README.md"
BEGIN, END = "<!-- values: helm/check --write -->\n", "<!-- /values -->"


def rows(text: str):
    """Path and comment of each value; the comment is empty where there is none."""
    path, comment = [], ""
    for line in text.splitlines():
        if said := re.match(r" *# -- (.*)", line):
            comment = said[1]
        elif key := re.match(r"( *)([A-Za-z]+):", line):
            path = [*path[: len(key[1]) // 2], key[2]]
            yield ".".join(path), comment
            comment = ""


def made() -> str:
    """The table as it should be."""
    text = (FOLDER / "values.yaml").read_text()
    values, lines = yaml.safe_load(text), ["| value | default | what it is |", "|---|---|---|"]
    for path, comment in rows(text):
        value = values
        for name in path.split("."):
            value = value[name]
        shown = json.dumps(value, ensure_ascii=False)
        shown = shown if len(shown) <= 60 else "see `values.yaml`"
        if comment:
            lines.append(f"| `{path}` | {shown if shown.startswith('see') else f'`{shown}`'} | {comment} |")
    return "\n".join(lines) + "\n"


def write():
    """Renews the table."""
    before, _, rest = README.read_text().partition(BEGIN)
    README.write_text(before + BEGIN + made() + END + rest.partition(END)[2])


def checks(chart):
    def current():
        """The README's table of values is current (`helm/check --write` renews it)."""
        table = README.read_text().partition(BEGIN)[2].partition(END)[0]
        if table != made():
            yield "it is not what the comments in values.yaml say"

    def complete():
        """Every value is explained, by a comment of its own or of what holds it."""
        explained, found = set(), list(rows((FOLDER / "values.yaml").read_text()))
        for path, comment in found:
            if comment or any(path.startswith(f"{above}.") for above in explained):
                explained.add(path)
        leaves = [path for path, _ in found if not any(other.startswith(f"{path}.") for other, _ in found)]
        yield from (path for path in leaves if path not in explained)

    def example():
        """The README's first example has the values of ci/cockroachdb.yaml, and creates every secret that it mounts."""
        text = README.read_text()
        command = text.partition("helm install keyraft ")[2].partition("helm test")[0]
        values: dict = {}
        for path, value in re.findall(r"--set ([\w.]+)=(\S+)", command):
            *folders, name = path.split(".")
            functools.reduce(lambda place, folder: place.setdefault(folder, {}), folders, values)[name] = value
        if values != chart.values(FOLDER / "ci" / "cockroachdb.yaml"):
            yield f"it sets {values}"
        for volume in chart.release("cockroachdb").pod["spec"]["volumes"]:
            for source in volume.get("projected", {}).get("sources", [volume]):
                if secret := source.get("secret"):
                    name = secret.get("name") or secret["secretName"]
                    creation = re.search(rf"create secret generic {name} (.*\\\n)*.*", text)
                    for item in secret.get("items", [{"key": "ca.crt"}]):
                        if not creation or f"--from-literal={item['key']}=" not in creation[0]:
                            yield f"it does not create {item['key']} in the secret {name}"

    return current, complete, example
