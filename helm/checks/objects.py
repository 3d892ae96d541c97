"""Objects beside each other: what one names, another must have."""

from .chart import Release


def selects(selector: dict, labels: dict) -> bool:
    return bool(selector) and all(labels.get(key) == value for key, value in selector.items())


def selectors(release: Release):
    """Every selector of a release: whose it is, and the labels."""
    for thing in release.of("Service"):
        yield f"Service {thing['metadata']['name']}", thing["spec"]["selector"]
    for kind in ("PodDisruptionBudget", "StatefulSet"):
        yield kind, release.one(kind)["spec"]["selector"]["matchLabels"]
    for policy in release.of("NetworkPolicy"):
        if not policy["metadata"]["name"].endswith(("-from-keycloak", "-apply")):
            yield "NetworkPolicy", policy["spec"]["podSelector"]["matchLabels"]
    for spread in release.pod["spec"]["topologySpreadConstraints"]:
        yield "topologySpreadConstraints", spread["labelSelector"]["matchLabels"]
    for kind in release.pod["spec"].get("affinity", {}).values():
        for term in kind.get("preferredDuringSchedulingIgnoredDuringExecution", []):
            if "podAffinityTerm" in term:
                yield "affinity", term["podAffinityTerm"]["labelSelector"]["matchLabels"]


def checks(chart):
    def selected():
        """Every selector finds the nodes, no other pod, and outlives an upgrade."""

        def judge(release):
            others = [job["spec"]["template"] for job in release.of("Job")] + release.of("Pod")
            for whose, selector in selectors(release):
                if not selects(selector, release.pod["metadata"]["labels"]):
                    yield f"{whose} does not find the nodes: {selector}"
                if any(selects(selector, pod["metadata"]["labels"]) for pod in others):
                    yield f"{whose} finds a pod that is no node"
                if any("version" in key or "chart" in key for key in selector):
                    yield f"{whose} selects a version: {selector}"

        return chart.each(judge)

    def ports():
        """Every port of the server is let through by the network policy, and no other."""

        def judge(release):
            has = {port["name"] for port in release.container["ports"]}
            numbers = {port["name"]: port["containerPort"] for port in release.container["ports"]}
            rules = release.one("NetworkPolicy")["spec"]
            lets = {port["port"] for rule in rules["ingress"] for port in rule["ports"]}
            if has != lets:
                yield f"the server has {sorted(has)}, the policy lets through {sorted(lets)}"
            out = {port["port"] for rule in rules["egress"] for port in rule.get("ports", [])}
            needed = {53, *([numbers["cluster"], release.settings["db"]["port"]] if "cluster" in has else [])}
            if not needed <= out:
                yield f"the server calls {sorted(needed)}, the policy lets out {sorted(out)}"

        return chart.each(judge)

    def services():
        """Services, probes and monitors name ports that the server has."""

        def judge(release):
            has = {port["name"]: port["containerPort"] for port in release.container["ports"]}
            for service in release.of("Service"):
                for port in service["spec"]["ports"]:
                    if port["targetPort"] not in has:
                        yield f"{service['metadata']['name']} leads to {port['targetPort']}"
            for probe in ("livenessProbe", "readinessProbe"):
                if release.container[probe]["httpGet"]["port"] != "management":
                    yield f"{probe} asks another port than management"
            sections = {"http": "http", "https": "https", "management": "management", "cluster": "cluster"}
            for name, number in has.items():
                if release.settings[sections[name]]["port"] != number:
                    yield f"{name} is {number}, and the server listens on another"
            nodes = release.one("Service", "-nodes")
            if release.one("StatefulSet")["spec"]["serviceName"] != nodes["metadata"]["name"]:
                yield "the nodes have no names in DNS"
            if nodes["spec"]["clusterIP"] != "None" or not nodes["spec"]["publishNotReadyAddresses"]:
                yield "nodes that are not ready cannot be found"
            for monitor in release.of("ServiceMonitor"):
                if not selects(monitor["spec"]["selector"]["matchLabels"], nodes["metadata"]["labels"]):
                    yield "the monitor does not find the nodes' service"

        return chart.each(judge)

    def routes():
        """Ingress and HTTPRoute lead to the service's own port."""

        def judge(release):
            service = min(release.of("Service"), key=lambda each: len(each["metadata"]["name"]))
            place = (service["metadata"]["name"], service["spec"]["ports"][0]["port"])
            for ingress in release.of("Ingress"):
                for rule in ingress["spec"]["rules"]:
                    for path in rule["http"]["paths"]:
                        to = path["backend"]["service"]
                        if (to["name"], to["port"]["number"]) != place:
                            yield f"{rule['host']}{path['path']} leads to {to}"
            for route in release.of("HTTPRoute"):
                for to in (to for rule in route["spec"]["rules"] for to in rule["backendRefs"]):
                    if (to["name"], to["port"]) != place:
                        yield f"{route['spec']['hostnames']} leads to {to}"

        return chart.each(judge)

    def hardened():
        """No container may do more than the server needs, and no secret is a variable."""

        def judge(release):
            jobs = [job["spec"]["template"]["spec"] for job in release.of("Job")]
            for pod in [release.pod["spec"], *jobs, *(pod["spec"] for pod in release.of("Pod"))]:
                if pod["automountServiceAccountToken"] or not pod["securityContext"]["runAsNonRoot"]:
                    yield "a pod has a token or root"
                own = [each for each in pod["containers"] if "securityContext" in each]
                for context in (each["securityContext"] for each in own):
                    if not context["readOnlyRootFilesystem"] or context["capabilities"] != {"drop": ["ALL"]}:
                        yield f"a container may do too much: {context}"
                if not own:
                    yield "a pod has no container that is hardened"
            if release.name != "everything-extra" and "secretKeyRef" in str(release.container["env"]):
                yield "a secret is a variable"

        return chart.each(judge)

    def unmoved():
        """Another number of replicas restarts nobody and reaches the nodes' file."""
        values = chart.values(next(file for file in chart.files if file.stem == "cockroachdb"))
        three, five = (Release(f"{n}", chart.render({**values, "replicas": n})) for n in (3, 5))
        if three.pod != five.pod:
            yield "the pods' template differs"
        if five.one("ConfigMap", "-replicas")["data"]["replicas"] != "5":
            yield "the file does not say 5"

    def verified():
        """Over HTTPS, `helm test` reaches the Service under the certificate's name and has its CA."""
        release = next(each for each in chart.releases if each.name == "https")
        pod = release.one("Pod")["spec"]
        service = release.one("StatefulSet")["metadata"]["name"]
        for argument in ("--server=https://id.example.com:8443", f"--connect-to={service}"):
            if argument not in pod["containers"][0]["args"]:
                yield f"no {argument}"
        if "id-ca" not in str(pod["volumes"]):
            yield "the CA is not mounted"

    return selected, ports, services, routes, hardened, unmoved, verified
