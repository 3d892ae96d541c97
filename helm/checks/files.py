"""The settings as a pod sees them: every file is mounted, and the server takes them."""

import base64
import json
import os
import pathlib
import re
import subprocess
import tempfile

import yaml

from .chart import ROOT, Release

MASTER_KEY = base64.b64encode(bytes(range(32))).decode()
# The server parses the CAs of client certificates when it checks its settings.
CERTIFICATE = (ROOT / "crates/wire/src/saml/tests/fixtures/p256.crt").read_text()


def binary() -> str:
    """The server, built if it has to be."""
    if "KEYRAFT_TEST_BIN" in os.environ:
        return os.environ["KEYRAFT_TEST_BIN"]
    # Of the whole workspace, as the tests build it: for one package alone libraries would be built once more.
    build = ["cargo", "build", "--locked", "--workspace", "--bin", "keyraft", "--message-format=json-render-diagnostics"]
    lines = subprocess.run(build, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return next(made for line in lines if (made := json.loads(line).get("executable")) and made.endswith("keyraft"))


def contents(volume: dict, release: Release):
    """Names and texts of the files in a volume; of a secret whose keys are not named, those of a certificate."""
    for source in volume.get("projected", {}).get("sources", [volume]):
        if "configMap" in source:
            name = source["configMap"]["name"]
            of_name = [each for each in release.of("ConfigMap") if each["metadata"]["name"] == name]
            yield from (of_name[0]["data"] if of_name else {}).items()
        elif "secret" in source:
            certificate = [{"path": name} for name in ("ca.crt", "tls.crt", "tls.key")]
            for item in source["secret"].get("items", certificate):
                yield item["path"], CERTIFICATE if item["path"] == "ca.crt" else MASTER_KEY
        elif "downwardAPI" in source:
            for item in source["downwardAPI"]["items"]:
                name = item["fieldRef"]["fieldPath"].removeprefix("metadata.annotations['").removesuffix("']")
                yield item["path"], release.pod["metadata"]["annotations"][name]
        elif "csi" in source:
            yield from ((name, "") for name in ("ca.crt", "tls.crt", "tls.key"))


def mount(release: Release, root: pathlib.Path) -> dict[str, str]:
    """Lays a pod's files out below `root`; returns the server's variables. Paths in both lead there."""
    volumes = {volume["name"]: volume for volume in release.pod["spec"]["volumes"]}
    places = [each["mountPath"] for each in release.container["volumeMounts"]]

    def moved(text: str) -> str:
        return re.sub("|".join(rf"(?<![\w/]){re.escape(place)}\b" for place in places), rf"{root}\g<0>", text)

    for each in release.container["volumeMounts"]:
        folder = root / each["mountPath"].lstrip("/")
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in contents(volumes.get(each["name"], {}), release):
            (folder / name).write_text(moved(text))
    variables = {each["name"]: each.get("value", "from elsewhere") for each in release.container["env"]}
    node = f"{release.one('StatefulSet')['metadata']['name']}-0"
    return {name: moved(text.replace("$(POD_NAME)", node)) for name, text in variables.items()}


def complaint(server: str, variables: dict[str, str]) -> list[str]:
    """What the server finds wrong with settings."""
    known = {name: text for name, text in variables.items() if name.startswith("KEYRAFT_")}
    check = subprocess.run([server, "config", "check"], env=known, capture_output=True, text=True, check=False)
    return [] if check.returncode == 0 else [check.stderr.strip()]


def checks(chart):
    server = binary()

    def taken():
        """The server takes every rendered configuration, and finds its files."""

        def judge(release):
            with tempfile.TemporaryDirectory() as folder:
                root = pathlib.Path(folder)
                variables = mount(release, root)
                yield from complaint(server, variables)
                text = pathlib.Path(variables["KEYRAFT_CONFIG_FILE"]).read_text()
                for path in re.findall(rf"{root}/(?:run|etc)/[^\"&\\]*", text):
                    if not pathlib.Path(path).exists():
                        yield f"the settings name {path.removeprefix(folder)}, which no volume has"

        return chart.each(judge)

    def composed():
        """The server takes the settings of docker/compose.yaml."""
        services = yaml.safe_load((ROOT / "docker" / "compose.yaml").read_text())["services"]
        nodes = [service for service in services.values() if "KEYRAFT_HOSTNAME" in service.get("environment", {})]
        if len(nodes) != 3:
            yield f"{len(nodes)} nodes"
        for node in nodes:
            given = {name: re.sub(r"\$\{.*\}", MASTER_KEY, text) for name, text in node["environment"].items()}
            yield from complaint(server, given)

    return taken, composed
