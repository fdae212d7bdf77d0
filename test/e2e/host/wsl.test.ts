// An imitation of WSL2's mirrored networking: see support/wsl-loopback.ts.
//
// @long
// @peers helm
// @reads src/proxy src/network/mirrored-loopback.ts src/runtime/cni/hostport
// @not-on-deno the README's kubun runs the executable
import { expect, test } from "bun:test";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster } from "../support/cluster.ts";
import { followOnCluster } from "../support/manual.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { root } from "../support/tools.ts";

const UNRELATED_PORT = 18_765;

const mirror = (machine: OwnMachine): Promise<void> =>
  machine.serve([
    process.execPath,
    fileURLToPath(import.meta.resolve("../support/wsl-loopback.ts")),
    String(UNRELATED_PORT),
  ]);

const get = (machine: OwnMachine, address: string): Promise<string> =>
  machine.ok(["curl", "-sSf", "--noproxy", "*", "-m5", `http://${address}/`]);

test("the README passes, and an unrelated server on localhost answers throughout", async () => {
  await using machine = await OwnMachine.boot();
  await mirror(machine);
  const rules = await machine.ok(["ip", "rule"]);
  await followOnCluster([...blocksOf("README.md"), blocksOf("docs/images.md")[0]!], machine);
  expect(await machine.ok(["ip", "rule"])).toBe(rules);
  expect(await get(machine, `127.0.0.1:${UNRELATED_PORT}`)).toBe("0");
});

test("the smoke test's restricted pod answers at its node port, its hostPort and its cluster IP", async () => {
  await using machine = await OwnMachine.boot();
  await mirror(machine);
  await using cluster = await TestCluster.up([], { machine });
  const kubectl = (...args: string[]): Promise<string> =>
    cluster.kubectl(["-n", "restricted", ...args]);
  const answers = (address: string): Promise<void> =>
    eventually(async () => expect(await get(machine, address)).toBe("restricted\n"));
  await kubectl("apply", "-f", join(root, "release/restricted.yaml"));
  const { spec } = JSON.parse(await kubectl("get", "service/server", "-o", "json"));
  for (const host of ["127.0.0.1", machine.address])
    await answers(`${host}:${spec.ports[0].nodePort}`);
  await answers(`${spec.clusterIP}:8080`);
  expect(
    await machine.ok(["curl", "-sk", "--noproxy", "*", "-m5", "https://10.96.0.1/livez"]),
  ).toBe("ok");

  await kubectl("label", "namespace/restricted", "pod-security.kubernetes.io/enforce-");
  const containers = [{ name: "server", ports: [{ containerPort: 8080, hostPort: 8088 }] }];
  await kubectl(
    "patch",
    "deploy/server",
    "-p",
    JSON.stringify({ spec: { template: { spec: { containers } } } }),
  );
  await answers("127.0.0.1:8088");
  const status = await cluster.kubun(["status", `--data-dir=${cluster.dataDir}`]);
  expect(status.code).toBe(0);
  expect(status.stdout).not.toMatch(/Conflict|PodTraffic|NotTested/);
  expect(await get(machine, `127.0.0.1:${UNRELATED_PORT}`)).toBe("0");
});
