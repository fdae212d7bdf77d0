"""Uses the official Python client as a program would. The pod "echo" must be running."""

import os
import threading
import unittest

from kubernetes import client, config, dynamic, watch
from kubernetes.stream import portforward, stream

config.load_kube_config()
core = client.CoreV1Api()
payload = os.urandom(5_000_000)


def shell(script, stdin=False, **options):
    streams = dict(stdin=stdin, stdout=True, stderr=True, tty=False)
    return stream(core.connect_get_namespaced_pod_exec, "echo", "default", command=["sh", "-c", script], **streams, **options)


class Client(unittest.TestCase):
    def test_exec(self):
        self.assertEqual(shell("echo hi"), "hi\n")
        session = shell("echo out; echo err >&2; exit 3", _preload_content=False)
        session.run_forever()
        self.assertEqual((session.read_stdout(), session.read_stderr(), session.returncode), ("out\n", "err\n", 3))

    def test_copy(self):
        # v4 can end stdin only by closing the connection. The command is slow to read, so input is still queued then.
        for size in (300_000, 1_000_000, len(payload)):
            upload = shell(f"sleep 0.3; cat >/tmp/{size}; echo >/tmp/{size}.done", stdin=True, _preload_content=False)
            for at in range(0, size, 50_000):
                upload.write_stdin(payload[at : at + 50_000])
            upload.close()
            copy = shell(f"until [ -e /tmp/{size}.done ]; do sleep 0.1; done; cat /tmp/{size}", binary=True, _preload_content=False)
            copy.run_forever()
            data = copy.read_stdout()
            self.assertEqual(len(data), size)
            self.assertTrue(data == payload[:size])

    def test_port_forward(self):
        socket = portforward(core.connect_get_namespaced_pod_portforward, "echo", "default", ports="7").socket(7)
        socket.setblocking(True)
        threading.Thread(target=socket.sendall, args=[payload], daemon=True).start()
        self.assertTrue(socket.makefile("rb").read(len(payload)) == payload)

    def test_watch(self):
        since = core.list_namespaced_secret("default").metadata.resource_version
        core.create_namespaced_secret("default", {"metadata": {"name": "watched"}})
        core.patch_namespaced_secret("watched", "default", {"data": {"a": "Yg=="}})
        core.delete_namespaced_secret("watched", "default")
        events = watch.Watch().stream(core.list_namespaced_secret, "default", resource_version=since)
        seen = [(event["type"], event["object"].data) for _, event in zip(range(3), events)]
        self.assertEqual(seen, [("ADDED", None), ("MODIFIED", {"a": "Yg=="}), ("DELETED", {"a": "Yg=="})])

    def test_apply(self):
        maps = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="ConfigMap")

        def apply(manager, force):
            body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "python"}, "data": {"manager": manager}}
            return maps.server_side_apply(body=body, namespace="default", field_manager=manager, force_conflicts=force).data.manager

        self.assertEqual(apply("one", False), "one")
        self.assertRaises(dynamic.exceptions.ConflictError, apply, "two", False)
        self.assertEqual(apply("two", True), "two")


unittest.main()
