// `down` stops the pods after the API server, which holds Calico's allocations.
//
// @slow-variants containerd
// @long
// @reads src/calico/cni/ src/calico/ipam/ src/components/calico/
import { expect, test } from "bun:test";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { OwnMachine } from "../support/own-machine.ts";

const pool = {
  apiVersion: "projectcalico.org/v3",
  kind: "IPPool",
  metadata: { name: "small" },
  spec: { cidr: "10.60.0.0/29", blockSize: 29, assignmentMode: "Manual" },
};

test("a restart leaks no pod's address, and running pods keep theirs after a crash", async () => {
  await using machine = await OwnMachine.boot();
  await using cluster = await TestCluster.up(["--network=calico"], { machine });
  const dataDir = `--data-dir=${cluster.dataDir}`;
  await buildBox(cluster);
  await cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(pool) });
  await cluster.kubectl([
    "annotate",
    "namespace/default",
    'cni.projectcalico.org/ipv4pools=["small"]',
  ]);
  // A grace period of 0 turns the garbage collector off.
  await cluster.kubectl([
    "patch",
    "kubecontrollersconfiguration/default",
    "--type=merge",
    `--patch=${JSON.stringify({ spec: { controllers: { node: { leakGracePeriod: "0s" } } } })}`,
  ]);
  const run = (name: string) =>
    cluster.kubectl(["run", name, `--image=${BOX}`, "--command", "--", "sleep", "1000"]);
  const expectAllocations = (count: number) =>
    eventually(async () => {
      const ips = await cluster.kubectl(["get", "pods", "-o=jsonpath={.items[*].status.podIP}"]);
      expect(new Set(ips.match(/\S+/g)).size).toBe(count);
      const { stdout } = await cluster.kubun(["calicoctl", "ipam", "check", dataDir]);
      expect(stdout).toContain("found 0 problems");
    });
  for (const name of ["a", "b", "c"]) await run(name);
  await expectAllocations(3);

  expect(await cluster.kubun(["down", "--grace-period=1", dataDir])).toMatchObject({ code: 0 });
  await cluster.start();
  await run("d");
  await expectAllocations(4);

  await machine.ok(["kill", "-9", String(cluster.state.pid)]);
  await cluster.start();
  await run("e");
  await expectAllocations(5);
});
