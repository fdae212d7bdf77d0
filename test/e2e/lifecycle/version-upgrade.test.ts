// An upgrade of the Kubernetes version, on one machine and on several, as docs/upgrade.md describes
// it.
import { expect, test } from "bun:test";
import { kubernetesVersions, releaseOf } from "../../../src/api/version.ts";
import { containers, exhaustive, hosts, lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { FAILOVER, kubectl, statusOf, untilHealthy } from "../support/control-plane-hosts.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { BOX, buildBox } from "../support/images.ts";

const poll = <T>(what: string, probe: () => Promise<T | false>): Promise<T> =>
  until(what, probe, FAILOVER);

const minorAt = async (host: TestHost): Promise<string> =>
  JSON.parse(await kubectl(host, "get --raw /version")).minor;

/** Ends kubun's main process, which leaves pods running, and starts it again. */
async function restart(host: TestHost, command: string): Promise<void> {
  const file = "$(find /var/lib/kubun -maxdepth 3 -name cluster.json)";
  const { pid } = JSON.parse(await host.sh(`cat ${file}`)) as { pid: number };
  await host.sh(`kill ${pid}; while [ -e /proc/${pid}/fd/0 ]; do sleep 0.1; done; ${command}`);
}

test.skipIf(lacks(...containers, ...hosts, "kubectl", "nft", exhaustive))(
  "three control plane machines and a worker go from 1.36 to 1.37 one at a time, with the same container",
  async () => {
    await using network = await TestNetwork.create();
    const [one, two, three] = [
      await network.host("one"),
      await network.host("two"),
      await network.host("three"),
    ];
    const worker = await network.host("worker");
    await one.sh("kubun up --name ha --detach --kubernetes-version 1.36");
    const tokenLine = async (flags: string): Promise<string> =>
      `${(await one.sh(`kubun token create ${flags}`)).trim()} --detach`;
    const line = await tokenLine("--control-plane");
    // A gate that 1.35 does not have.
    const gate = "--kubelet-arg feature-gates=ResourceHealthStatusMessage=false";
    for (const host of [two, three]) await host.sh(line);
    await worker.sh(`${await tokenLine("")} ${gate}`);
    await worker.sh(
      "mkdir -p box/bin; cp $(command -v busybox) box/bin; kubun image build box -t kubun.dev/box:local",
    );
    const overrides = JSON.stringify({
      spec: { nodeName: "worker", terminationGracePeriodSeconds: 0 },
    });
    await kubectl(
      one,
      `run box --image kubun.dev/box:local --overrides '${overrides}' -- /bin/busybox sleep 9999`,
    );
    const container = () =>
      kubectl(
        one,
        "get pod box -o jsonpath={.status.containerStatuses[?\\(@.ready==true\\)].containerID}",
      );
    const before = await poll("the pod", container);

    await one.sh("kubun up --name ha --detach --kubernetes-version 1.37");
    expect(await Promise.all([one, two, three].map(minorAt))).toEqual(["37", "36", "36"]);
    // An older API server has the new kinds in its discovery, and forwards requests for them.
    const bundles = () =>
      kubectl(two, "--cache-dir=$(mktemp -d -p .) get clustertrustbundles -o jsonpath={.kind}");
    expect(await poll("a forwarded request", bundles)).toBe("List");
    const tooEarly = await one.run([
      "kubun",
      "up",
      "--name",
      "ha",
      "--detach",
      "--kubernetes-version",
      "1.38",
    ]);
    expect(tooEarly.stderr).toContain("restart kubun on that machine first");

    for (const host of [two, three]) {
      await restart(host, "kubun join --detach");
      await untilHealthy([one, two, three]);
      expect(await minorAt(host)).toBe("37");
    }
    await restart(worker, "kubun join --detach");
    const kubelets = async () =>
      (await kubectl(three, "get nodes -o jsonpath={..kubeletVersion}")).split(" ");
    await poll("every kubelet", async () =>
      (await kubelets()).every((version) => version.startsWith(releaseOf("1.37"))),
    );
    expect((await statusOf(worker)).ready).toBe(true);
    expect(await container()).toBe(before);
  },
  900_000,
);

test.skipIf(lacks(...containers, "kubectl", exhaustive))(
  "a cluster goes from the oldest version to the newest, and its Deployment keeps its container",
  async () => {
    const [oldest, ...later] = kubernetesVersions;
    await using cluster = await TestCluster.up([`--kubernetes-version=${oldest}`]);
    await buildBox(cluster);
    await cluster.kubectl([
      "create",
      "deployment",
      "kept",
      `--image=${BOX}`,
      "--",
      "sleep",
      "3600",
    ]);
    await cluster.kubectl(["rollout", "status", "deployment/kept", "--timeout=100s"]);
    const state = () =>
      cluster.kubectl([
        "get",
        "deployments,replicasets,pods",
        "-o",
        "jsonpath={..metadata.generation} {..metadata.uid} {..containerID}",
      ]);
    const before = await state();
    for (const version of later) {
      const up = [
        "up",
        "--detach",
        `--data-dir=${cluster.dataDir}`,
        `--kubernetes-version=${version}`,
      ];
      const result = await cluster.kubun(up, { timeout: 180_000 });
      expect(result, result.stderr).toMatchObject({ code: 0 });
      await until(`the node at ${version}`, async () =>
        (await cluster.kubectl(["get", "nodes"])).includes(releaseOf(version)),
      );
      await cluster.kubectl(["label", "deployment/kept", `version=${version}`, "--overwrite"]);
    }
    expect(await state()).toBe(before);
  },
  900_000,
);
