// `down` stops the pods while DNS, the Ingress and the API still serve them.
//
// @long
// @reads src/cluster/take-down.ts src/cluster/node/ src/cluster/lifecycle/settle.ts
import { expect, test } from "bun:test";
import { containers, hosts, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { apply } from "../support/working-cluster.ts";

/** A request to /cgi-bin/slow ends only a second after the pod has been told to stop. */
const PROGRAM = `/busybox mkdir -p /bin /www/cgi-bin; /busybox --install -s /bin; export PATH=/bin
printf '#!/bin/sh\\ntouch /began; until [ -e /stopping ]; do sleep 0.1; done; echo; echo finished' >/www/cgi-bin/slow
chmod +x /www/cgi-bin/slow; echo hello >/www/index.html; httpd -h /www
stop() {
  sleep 1; touch /stopping
  nslookup -type=a kubernetes.default.svc.cluster.local. >/dev/null && echo "DNS answers"
  nc -w 1 $KUBERNETES_SERVICE_HOST 443 </dev/null && echo "the API listens"
  sleep 1; exit
}
trap stop TERM; touch /ready; while :; do sleep 0.1; done`;

const pod = (restartPolicy: string): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "app", labels: { app: "app" } },
  spec: {
    restartPolicy,
    containers: [{ name: "box", image: "box:local", command: ["/busybox", "sh", "-c", PROGRAM] }],
  },
});

async function startPod(host: TestHost, create: string, restartPolicy = "Never"): Promise<void> {
  await host.sh(`${create}; mkdir box; cp $(command -v busybox) box
    kubun image build box -t box:local --name dev`);
  await eventually(() => host.sh(apply(pod(restartPolicy))));
  const lookUp = "nslookup -type=a kubernetes.default.svc.cluster.local.";
  await eventually(() => host.sh(`kubectl exec app -- /busybox sh -ec 'ls /ready; ${lookUp}'`));
}

const needs = lacks(...containers, ...hosts, "kubectl", "slirp4netns");

test
  .skipIf(needs)
  .each([
    "kubun up --name dev --detach --nodes 2",
    "kubun up --name dev --detach --runtime containerd",
    "kubun kind create cluster --name dev",
  ])("a stopping pod has DNS and the API after %s", async (create) => {
  await using network = await TestNetwork.create();
  const host = await network.host("laptop");
  await startPod(host, create);
  await host.sh("kubun down --name dev; kubun up --name dev --detach");
  expect(await eventually(() => host.sh("kubectl logs app"))).toBe(
    "DNS answers\nthe API listens\n",
  );
});

test.skipIf(needs).each(["--nodes 2", "--nodes 2 --isolate-nodes"])(
  "a critical pod serves a stopping pod of another node, with %s",
  async (flags) => {
    await using network = await TestNetwork.create();
    const host = await network.host("laptop");
    await host.sh(`kubun up --name dev --detach ${flags}; mkdir box; cp $(command -v busybox) box
    kubun image build box -t box:local --name dev`);
    const nodes = (await host.sh("kubectl get nodes -o jsonpath={..metadata.name}")).split(" ");
    async function run(name: string, spec: object, setUp: string, atStop: string): Promise<void> {
      const script = `${setUp}; trap '${atStop}; exit' TERM; echo ready; while :; do /busybox sleep 0.1; done`;
      const containers = [{ name, image: "box:local", command: ["/busybox", "sh", "-c", script] }];
      const object = { ...pod("Never"), metadata: { name } };
      await eventually(() =>
        host.sh(apply({ ...object, spec: { ...spec, restartPolicy: "Never", containers } })),
      );
      await eventually(() => host.sh(`kubectl logs ${name} | grep ready`));
    }
    const critical = { nodeName: nodes[0], priorityClassName: "system-cluster-critical" };
    await run("server", critical, "echo served >/index.html; /busybox httpd -h /", ":");
    const ip = await eventually(() =>
      host.sh("kubectl get pod server -o jsonpath={.status.podIP} | grep ."),
    );
    const request = `/busybox wget -qO- ${ip.trim()}`;
    await run(
      "client",
      { nodeName: nodes[1] },
      `until ${request} >/dev/null 2>&1; do /busybox sleep 0.2; done`,
      `/busybox sleep 2; ${request}`,
    );
    await host.sh("kubun down --name dev; kubun up --name dev --detach");
    expect(await eventually(() => host.sh("kubectl logs client"))).toBe("ready\nserved\n");
  },
);

test.skipIf(needs)(
  "a request through the Ingress ends, and `up` finishes a killed stop",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("laptop");
    await startPod(host, "kubun up --name dev --detach", "Always");
    await host.sh(`kubectl expose pod app --port 80
    kubectl create ingress app --rule 'app.localhost/*=app:80'`);
    const get = (path: string) => host.sh(`curl -fsS -H 'Host: app.localhost' 127.0.0.1${path}`);
    await eventually(() => get("/"));
    const slow = get("/cgi-bin/slow");
    await eventually(() => host.sh("kubectl exec app -- /busybox ls /began"));
    const down = host.sh("kubun down --name dev & echo $! >pid; wait || true");
    expect(await slow).toBe("finished\n");
    await host.sh("kill -9 $(cat pid)");
    await down;
    expect(await host.sh("kubun up --name dev --detach")).toContain(
      "finishing the interrupted stop",
    );
    await eventually(() => get("/"));
  },
);
