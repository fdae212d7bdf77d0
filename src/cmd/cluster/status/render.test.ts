import { expect, test } from "bun:test";
import type { ClusterFile } from "../../../cluster/model/cluster-file.ts";
import { problem } from "../../../cluster/model/problems.ts";
import type { ComponentStatus, NodeStatus } from "../../../cluster/processes/status-socket.ts";
import { renderStatus } from "./render.ts";

const MIB = 2 ** 20;
const cluster = { id: "0badcafe", name: "dev", kubernetesVersion: "1.37" } as ClusterFile;

const component = (name: string, node: string, pid: number, mib: number): ComponentStatus => ({
  name,
  node,
  pid,
  healthy: true,
  message: "",
  version: "0.2.0",
  address: "",
  memory: 3 * mib * MIB,
  proportionalMemory: mib * MIB,
});
const node = (name: string, ready: boolean): NodeStatus => ({
  name,
  ready,
  address: "10.0.0.1",
  version: "v1",
  runtime: "r",
  pods: 2,
});

test("1000 nodes fit a screen, problems come first, and the figures add up", () => {
  const nodes = Array.from({ length: 1000 }, (_, i) => node(`simulated-${i}`, i < 600));
  const components = [
    ...["etcd", "kube-apiserver", "kube-scheduler"].map((name) => component(name, "", 1, 100.4)),
    ...nodes
      .slice(0, 20)
      .flatMap(({ name }, i) =>
        ["kubelet", "kube-proxy"].map((part) => component(part, name, i + 2, 40.4)),
      ),
  ];
  const problems = [
    problem("NodeFull", "simulated-0", "2"),
    ...nodes.slice(600).map(({ name }) => problem("NodeNotReady", name, "off")),
  ];
  const text = renderStatus(
    { id: cluster.id, ready: false, server: "https://127.0.0.1:6443", components, nodes, problems },
    cluster,
  );
  const lines = text.trimEnd().split("\n");
  expect(lines.length).toBeLessThan(24);
  expect(lines.slice(0, 4)).toEqual([
    "cluster dev (0badcafe) at https://127.0.0.1:6443: not ready",
    expect.stringMatching(/^error NodeNotReady: node simulated-600 /),
    expect.stringContaining("→"),
    "  and 399 more like it; -o json lists them",
  ]);
  const total = (pattern: RegExp) =>
    [...text.matchAll(pattern)].reduce((sum, [, n]) => sum + Number(n), 0);
  expect(text).toMatch(/^Kubernetes v1\.37\.\d+ on kubun 0\.2\.0, 900 MiB in 21 processes$/m);
  expect(total(/(\d+) MiB$/gm)).toBe(900);
  expect(text).toMatch(/^kubelet +20 nodes +ok/m);
  expect(text).toMatch(
    /^simulated-602 +NotReady .*\n397 more +NotReady +794\n600 more +Ready +1200$/m,
  );
  expect(total(/Ready .* (\d+)$/gm)).toBe(2000);
});
