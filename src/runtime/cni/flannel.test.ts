import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { CniCall } from "../../network/cni.ts";
import { inProcessBridgePlugin } from "./bridge/plugin.ts";
import { addNetwork, delNetwork } from "./invoke.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-flannel-cni-"));
afterAll(() => rmSync(root, { recursive: true }));

function setUp(delegate: object) {
  const dir = mkdtempSync(join(root, "host-"));
  const subnetFile = join(dir, "subnet.env");
  const dataDir = join(dir, "data");
  writeFileSync(
    subnetFile,
    "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.7.1/24\nFLANNEL_MTU=1472\nFLANNEL_IPMASQ=true\n",
  );
  const calls: CniCall[] = [];
  const bridge = async (call: CniCall) => void calls.push(call);
  const config = {
    cniVersion: "1.0.0",
    name: "cbr0",
    plugins: [{ type: "flannel", subnetFile, dataDir, delegate }],
  };
  const target = {
    containerId: "c",
    netns: "",
    ifName: "eth0",
    args: {},
    portMappings: [],
    inProcessPlugins: new Map([["bridge", bridge]]),
  };
  const add = () => addNetwork(config, target, [dir]);
  const del = () => delNetwork(config, target, [dir]);
  return { dir, subnetFile, dataDir, calls, add, del };
}

test("Flannel's usual CNI configuration needs no executable", async () => {
  const { calls, add } = setUp({ hairpinMode: true, isDefaultGateway: true });
  await add();
  expect(calls[0]!.config).toMatchObject({
    name: "cbr0",
    bridge: "cni0",
    isGateway: true,
    mtu: 1472,
    ipam: {
      ranges: [[{ subnet: "10.5.7.0/24" }]],
      routes: [{ dst: "10.5.0.0/16" }, { dst: "0.0.0.0/0" }],
    },
  });
  expect(inProcessBridgePlugin(calls[0]!.config)).toBeDefined();
});

test("DEL uses the configuration of ADD after subnet.env is gone, and can be repeated", async () => {
  const { subnetFile, dataDir, calls, add, del } = setUp({});
  await add();
  rmSync(subnetFile);
  await del();
  await del();
  expect(calls.map(({ command }) => command)).toEqual(["ADD", "DEL"]);
  expect(calls[1]!.config.ipam).toEqual(calls[0]!.config.ipam);
  expect(readdirSync(dataDir)).toEqual([]);
  await expect(add()).rejects.toThrow(`no subnet in ${subnetFile}`);
});

test("an installed flannel plugin takes precedence", async () => {
  const { dir, calls, add } = setUp({});
  writeFileSync(join(dir, "flannel"), `#!/bin/sh\necho '{"ips": [{"address": "10.5.7.9/24"}]}'`, {
    mode: 0o755,
  });
  expect((await add()).ips).toMatchObject([{ address: "10.5.7.9/24" }]);
  expect(calls).toEqual([]);
});

test("FLANNEL_NETWORK can list several networks, and a missing variable is an error", async () => {
  const { subnetFile, calls, add } = setUp({});
  const lines = "FLANNEL_NETWORK=10.5.0.0/16,10.6.0.0/16\nFLANNEL_SUBNET=10.5.7.1/24\n";
  writeFileSync(subnetFile, lines);
  await expect(add()).rejects.toThrow("is missing FLANNEL_MTU, FLANNEL_IPMASQ");
  writeFileSync(subnetFile, `${lines}FLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n`);
  await add();
  expect(calls[0]!.config.ipam!.routes).toEqual([{ dst: "10.5.0.0/16" }, { dst: "10.6.0.0/16" }]);
});

test("DEL succeeds although a power cut has emptied the record of ADD", async () => {
  const { dataDir, add, del } = setUp({});
  await add();
  writeFileSync(join(dataDir, "c"), "");
  await del();
  expect(readdirSync(dataDir)).toEqual([]);
});
