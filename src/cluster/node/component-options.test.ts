import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FORMAT } from "../../migrations/format.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import * as program from "../../platform/program.ts";
import { kubeletOptionsOf, proxyOptionsOf } from "./component-options.ts";
import type { NodeDescription } from "./context.ts";
import type { Networking } from "./networking.ts";
import type { NodeRuntime } from "./runtime.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-component-options-"));
afterAll(() => rmSync(root, { recursive: true }));

const id = "0123abcd";
const cidrs = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12" };
const hostCidr = "100.64.0.0/24";
const networking = { podCidrs: [], datapath: {}, network: {}, kernel: {} } as unknown as Networking;

function nodeOf(index: number, record: object = {}, settings: object = { hostCidr }) {
  const path = mkdtempSync(join(root, "cluster-"));
  const cluster = { format: FORMAT, id, ...cidrs, ...record };
  writeFileSync(join(path, "cluster.json"), JSON.stringify(cluster));
  const host = { id, index, dir: join(path, "node"), runDir: path, address: "192.0.2.1" };
  return {
    credentials: { serving: { onRenewed() {} } },
    host: { ...host, hostNetworks: [] },
    settings: { cluster: { ...cidrs, ...settings } },
  } as unknown as NodeDescription;
}

const kubeletOf = (node: NodeDescription) =>
  kubeletOptionsOf(node, networking, { kind: "embedded" } as NodeRuntime, () => true);

const ipv6 = { podCidr: "fd00:10:244::/56" };
const overIPv4 = (nodeIP: string) => ({ source: "100.64.0.1", nodeIP });
const overIPv6 = { source: "fd00:10:244:ff::1", nodeIP: "fd00:10:244::1" };

test.each<[string, NodeDescription, object[]]>([
  ["a worker", nodeOf(1), [overIPv4("10.244.0.1")]],
  ["a dual-stack worker", nodeOf(1, { ipv6 }), [overIPv4("10.244.0.1"), overIPv6]],
  ["a worker beside --node-ip", nodeOf(1, { ipv6, nodeIp: "192.0.2.9" }), [overIPv4("192.0.2.9")]],
  ["the first node", nodeOf(0), []],
  ["an isolated node", nodeOf(1, { firstNodeIp: "100.64.0.2" }), []],
  ["a node without a hosts' network", nodeOf(1, {}, {}), []],
])("the addresses from which the first node reaches %s", (_, node, neighbors) => {
  expect<unknown>(proxyOptionsOf(node, networking).neighbors).toEqual(neighbors);
});

test("kube-proxy avoids route_localnet only under a guard that a flush would open", () => {
  const node = nodeOf(0);
  const avoids = () => proxyOptionsOf(node, networking).avoidsRouteLocalnet;
  expect(avoids()).toBe(false);
  for (const hasFuse of [true, false]) {
    writeFileSync(join(node.host.runDir, "guard-settings.json"), JSON.stringify({ hasFuse }));
    expect(avoids()).toBe(!hasFuse);
  }
});

test.each([
  [0, [40_000]],
  [1, [40_000, 10249, 10256]],
])("node %d claims the ports %j once its kubelet listens", (index, ports) => {
  using listen = spyOn(PortClaims.prototype, "listen").mockReturnValue();
  const { onListening } = kubeletOf(nodeOf(index)).serving!;
  onListening!(undefined as never, { address: { port: 40_000 } } as never);
  expect(listen.mock.calls.flatMap(([, own]) => own.map(({ port }) => port))).toEqual(ports);
});

/** The response to a request for a node's volumes, with a script in place of `kubun backup`. */
async function volumeResponse(script: string, abortsOnOutput = false): Promise<string> {
  using command = spyOn(program, "selfCommand").mockReturnValue(["sh", "-c", script]);
  const abort = new AbortController();
  const node = nodeOf(0);
  let text = "";
  for await (const chunk of kubeletOf(node).handleVolumeRequest!("list", [1], abort.signal)) {
    text += Buffer.from(chunk).toString();
    if (abortsOnOutput) abort.abort();
  }
  expect(command).toHaveBeenCalledWith("backup", `--serve=${node.host.dir}`);
  return text;
}

test("a request for volumes has the child's output, and fails unless the child succeeds", async () => {
  expect(JSON.parse(await volumeResponse("cat"))).toEqual({ method: "list", args: [1] });
  await expect(volumeResponse("cat; echo 'kubun: no space' >&2; exit 1")).rejects.toThrow(
    /^no space$/,
  );
  await expect(volumeResponse("cat; exit 3")).rejects.toThrow("exit code 3");
});

test("the child ends when the client is gone", async () => {
  await expect(volumeResponse("cat; exec sleep 200", true)).rejects.toThrow("exit code");
});
