// Gives both kubelets CSI drivers that fail, hang and restart, and compares the calls, the Events
// and the PVCs.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/volumes/ src/kubelet/plugins/ src/kubelet/pod/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { csiDrivers, namespaces, serviceAccounts } from "../../../../src/client/resources.ts";
import { Kubelet } from "../../../../src/kubelet/kubelet.ts";
import {
  bindMount,
  detachAllUnder,
  MountFlag,
  mount,
} from "../../../../src/platform/linux/mount.ts";
import { run } from "../../../../src/platform/process.ts";
import { ifReadable } from "../../../../src/platform/process-table.ts";
import { startApiServer } from "../../../../src/testing/api-server.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { upstreamProgram, versionsOf } from "../../setup.ts";
import { NODE_IP, startOurs, startUpstream } from "../kubelets.ts";
import { CsiNode, drivers } from "./node.ts";
import { restartOfKubelet, type Scenario, scenarios } from "./scenarios.ts";

const TIMEOUT = 600_000;
const isSkipped = lacks("root", "losetup", upstreamProgram("kubelet"), [
  "loop devices",
  existsSync("/dev/loop-control"),
]);

const cleanUp = new AsyncDisposableStack();
let nodes: CsiNode[];
/** Starts our kubelet with the directory and the runtime of upstream's. */
let takeOver: () => Promise<Kubelet>;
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
  // Upstream's kubelet has a mount namespace of its own, and must see the mounts of the scenarios.
  bindMount(dir, dir);
  cleanUp.defer(() => void detachAllUnder(dir));
  mount(null, dir, null, MountFlag.SHARED);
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
  takeOver = async () => {
    const { name } = sides[1]!;
    const kubelet = new Kubelet({
      transport: api,
      kubernetesVersion,
      containerRuntimeEndpoint: `unix://${dir}/${name}/cri.sock`,
      rootDir: join(dir, name, "root"),
      nodeName: name,
      nodeIP: NODE_IP,
      cgroupRoot: `/${name}`,
      podLogsDir: join(dir, name, "logs"),
      evictionHard: { "memory.available": "1Mi" },
    });
    await kubelet.start();
    return kubelet;
  };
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

test.skipIf(isSkipped)(
  "our kubelet holds, and then releases, the block volumes that upstream's has mapped",
  async () => {
    const node = nodes[1]!;
    const { plain } = node.drivers;
    const matchExpressions = [{ key: "zone", operator: "DoesNotExist" as const }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    const local = { csi: undefined, local: { path: plain.device }, nodeAffinity };
    const uids: string[] = [];
    for (const [name, spec] of Object.entries({ stays: {}, leaves: {}, local })) {
      await node.bind(name, { spec: { volumeMode: "Block", ...spec } });
      uids.push((await node.start(name, { asDevice: true })).metadata.uid!);
    }
    const loopDevices = async (): Promise<number> => {
      const { stdout } = await run(["losetup", "--list", "-O", "BACK-FILE"]);
      return uids.filter((uid) => stdout.includes(uid)).length;
    };
    const isHeld = (): boolean =>
      readdirSync("/proc/self/fd").some((fd) =>
        ifReadable(() => readlinkSync(`/proc/self/fd/${fd}`))?.endsWith(uids[0]!),
      );
    expect(await loopDevices()).toBe(3);
    await node.side.restart(async () => {
      await node.delete("leaves", 0);
      await using stack = new AsyncDisposableStack();
      stack.adopt(await takeOver(), (kubelet) => kubelet.stop());
      await node.called("leaves", "Unstage");
      await node.until("the device is held", isHeld);
      for (const name of ["stays", "local"]) await node.stop(name);
      await node.called("stays", "Unstage");
      expect([await loopDevices(), isHeld()]).toEqual([0, false]);
      expect(["leaves", "stays"].map((name) => plain.callsOf(name).join(" "))).toEqual([
        "Stage Publish Unpublish Unstage",
        "Stage Publish Stage Publish Unpublish Unstage",
      ]);
    });
  },
  TIMEOUT,
);
