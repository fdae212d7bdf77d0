// Gives both kubelets CSI drivers that fail, hang and restart, and compares the calls, the Events
// and the PVCs.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/volumes/ src/kubelet/plugins/ src/kubelet/pod/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { csiDrivers, namespaces, serviceAccounts } from "../../../../src/client/resources.ts";
import { run } from "../../../../src/platform/process.ts";
import { startApiServer } from "../../../../src/testing/api-server.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { upstreamProgram, versionsOf } from "../../setup.ts";
import { startOurs, startUpstream } from "../kubelets.ts";
import { CsiNode, drivers } from "./node.ts";
import { restartOfKubelet, type Scenario, scenarios } from "./scenarios.ts";

const TIMEOUT = 600_000;
const isSkipped = lacks("root", "losetup", upstreamProgram("kubelet"), [
  "loop devices",
  existsSync("/dev/loop-control"),
]);

const cleanUp = new AsyncDisposableStack();
let nodes: CsiNode[];
const results = new Map<string, Promise<unknown[]>>();

/** Upstream's kubelet holds a block volume open with a loop device of its own. */
async function detachLoopDevices(dir: string): Promise<void> {
  const { stdout } = await run(["losetup", "--list", "--noheadings", "-O", "NAME,BACK-FILE"]);
  for (const line of stdout.split("\n"))
    if (line.includes(`${basename(dir)}/`)) await run(["losetup", "-d", line.split(" ")[0]!]);
}

const observe = (scenario: Scenario): Promise<unknown[]> =>
  Promise.all(nodes.map((node) => scenario(node).catch((error: Error) => error)));

function expectEqual([ours, upstream]: unknown[]): void {
  if (upstream instanceof Error) throw upstream;
  if (ours instanceof Error) throw ours;
  expect(ours).toEqual(upstream);
}

beforeAll(async () => {
  if (isSkipped) return;
  const kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
  const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-csi-")), (path) =>
    rmSync(path, { recursive: true, force: true }),
  );
  const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
  const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
  for (const [name, { spec }] of Object.entries(drivers))
    await api.create(csiDrivers, { metadata: { name }, spec });
  const sides = [
    cleanUp.use(await startOurs(dir, api, kubernetesVersion)),
    cleanUp.use(await startUpstream(dir, server.kubeconfig, { eventRecordQPS: 0 })),
  ];
  cleanUp.defer(() => detachLoopDevices(dir));
  writeFileSync(join(dir, "disk"), Buffer.alloc(1 << 20));
  const device = (await run(["losetup", "-f", "--show", join(dir, "disk")])).stdout.trim();
  nodes = sides.map((side) => new CsiNode(api, side, dir));
  for (const node of nodes) {
    const namespace = node.side.name;
    await api.create(namespaces, { metadata: { name: namespace } });
    await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
    for (const driver of Object.values(node.drivers)) {
      driver.device = device;
      cleanUp.defer(() => driver.stop());
      await driver.start();
    }
    // Otherwise the first Event of a pod could be about a driver that has not registered yet.
    await node.bind("first");
    await node.start("first");
  }
  for (const [name, scenario] of Object.entries(scenarios)) results.set(name, observe(scenario));
}, TIMEOUT);
afterAll(() => cleanUp.disposeAsync(), TIMEOUT);

test.skipIf(isSkipped).each(Object.keys(scenarios))(
  "%s",
  async (name) => expectEqual(await results.get(name)!),
  TIMEOUT,
);

test.skipIf(isSkipped)(
  "the kubelet restarts, and pods are deleted and created meanwhile",
  async () => {
    await Promise.all(results.values());
    expectEqual(await observe(restartOfKubelet));
  },
  TIMEOUT,
);
