"""Creates the Deployment and ConfigMap that the chart would install."""

from tests.cli.shop import FILE, Shop

ZONE = "timezone: Europe/Berlin\n"


def install(shop: Shop, text: str = ZONE + FILE, *, secret_at: str = "", **environ: str) -> None:
    """What the chart makes: a Deployment that mounts the file from a ConfigMap."""
    labels = {"app.kubernetes.io/name": "chaosd"}
    container = {
        "name": "chaosd",
        "image": "chaosd",
        "args": ["run", "/etc/chaosd/chaosd.yaml"],
        "env": [{"name": name, "value": value} for name, value in environ.items()],
    }
    volumes = [{"name": "config", "configMap": {"name": "chaosd-config"}}]
    container["volumeMounts"] = [{"name": "config", "mountPath": "/etc/chaosd"}]
    if secret_at:
        volumes.append({"name": "own", "secret": {"secretName": "own"}})
        container["volumeMounts"].append({"name": "own", "mountPath": secret_at})
    pod = {"containers": [container], "volumes": volumes}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    meta = {"name": "chaosd", "namespace": "chaosd", "labels": labels}
    shop.cluster.add("deployments.apps", {"metadata": meta, "spec": spec})
    meta = {"name": "chaosd-config", "namespace": "chaosd"}
    shop.cluster.add("configmaps", {"metadata": meta, "data": {"chaosd.yaml": text}})
