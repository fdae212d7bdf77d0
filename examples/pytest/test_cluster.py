"""Tests with the official Python client. Run them with: kubun run -- pytest"""

import time

import pytest
from kubernetes import client, config

POD = {
    "metadata": {"labels": {"app": "web"}},
    "spec": {"containers": [{"name": "web", "image": "web:1"}]},
}


@pytest.fixture(scope="session")
def api():
    with config.new_client_from_config() as api_client:  # reads KUBECONFIG
        yield api_client


@pytest.fixture
def namespace(api):
    core = client.CoreV1Api(api)
    name = core.create_namespace({"metadata": {"generateName": "test-"}}).metadata.name
    yield name
    call(api, "Faults/Clear")
    core.delete_namespace(name)


def call(api, method, **request):
    """Calls kubun's clock or fault injection."""
    headers = {"Content-Type": "application/json"}
    response = api.call_api(
        *api.param_serialize("POST", f"/kubun.test.v1.{method}", header_params=headers, body=request)
    )
    response.read()
    return api.response_deserialize(response, {"200": "object"}).data


def eventually(condition, timeout=60):
    deadline = time.monotonic() + timeout
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)


def test_pods_of_a_deployment_come_and_go(api, namespace):
    apps, core = client.AppsV1Api(api), client.CoreV1Api(api)
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": POD}
    apps.create_namespaced_deployment(namespace, {"metadata": {"name": "web"}, "spec": spec})
    eventually(lambda: apps.read_namespaced_deployment("web", namespace).status.ready_replicas == 2)

    apps.delete_namespaced_deployment("web", namespace)
    eventually(lambda: not core.list_namespaced_pod(namespace).items)


def test_a_cron_job_runs_when_its_time_has_come(api, namespace):
    batch = client.BatchV1Api(api)
    job = {"spec": {"template": {"spec": {**POD["spec"], "restartPolicy": "Never"}}}}
    spec = {"schedule": "*/10 * * * *", "jobTemplate": job}
    batch.create_namespaced_cron_job(namespace, {"metadata": {"name": "report"}, "spec": spec})

    call(api, "Clock/Advance", milliseconds=10 * 60 * 1000)
    eventually(lambda: batch.read_namespaced_cron_job("report", namespace).status.last_successful_time)


def test_a_conflict_can_be_injected(api, namespace):
    core = client.CoreV1Api(api)
    settings = core.create_namespaced_config_map(namespace, {"metadata": {"name": "settings"}})
    call(api, "Faults/Add", type="conflict", resources=["configmaps"], namespaces=[namespace], times=1)

    with pytest.raises(client.ApiException) as error:
        core.replace_namespaced_config_map("settings", namespace, settings)
    assert error.value.status == 409
    core.replace_namespaced_config_map("settings", namespace, settings)
