// Compares how both kubelets pull images, report usage and free disk space.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/ src/pod/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { namespaces, serviceAccounts } from "../../../../src/client/resources.ts";
import { Pki } from "../../../../src/cluster/credentials/pki.ts";
import { detachAllUnder, mount } from "../../../../src/platform/linux/mount.ts";
import { startApiServer } from "../../../../src/testing/api-server.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { upstreamProgram, versionsOf } from "../../setup.ts";
import { startOurs, startUpstream } from "../kubelets.ts";
import { ScriptedImages } from "./image-service.ts";
import {
  afterPressure,
  beforePressure,
  ResourceNode,
  type Scenario,
  scenarios,
} from "./scenarios.ts";

const TIMEOUT = 300_000;
const isSkipped = lacks("root", upstreamProgram("kubelet"));
/** The test has a network namespace of its own. */
const PORTS = [20255, 20256];

const cleanUp = new AsyncDisposableStack();
let dir: string;
let nodes: ResourceNode[];
const results = new Map<string, Promise<unknown[]>>();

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
  dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-resources-")), (path) => {
    detachAllUnder(path);
    rmSync(path, { recursive: true, force: true });
  });
  mount("tmpfs", dir, "tmpfs", 0, "size=128m");
  const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
  const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
  const images = [new ScriptedImages(), new ScriptedImages()];
  for (const [i, each] of images.entries())
    cleanUp.use(await each.listen(join(dir, `images-${i}.sock`), dir));
  const settings = (i: number) => ({
    imageServiceEndpoint: `unix://${dir}/images-${i}.sock`,
    evictionHard: { "nodefs.available": "80Mi" },
    featureGates: { ImageVolume: true, KubeletCrashLoopBackOffMax: true },
  });
  const tls = Pki.open(join(dir, "pki")).leaf({ name: "k", commonName: "k", hosts: ["127.0.0.1"] });
  const ours = await startOurs(dir, api, kubernetesVersion, {
    ...settings(0),
    maxContainerRestartPeriod: 1000,
    serving: { host: "127.0.0.1", port: 0, readOnlyPort: PORTS[0], tls },
  });
  cleanUp.use(ours);
  const config = {
    ...settings(1),
    crashLoopBackOff: { maxContainerRestartPeriod: "1s" },
    address: "127.0.0.1",
    readOnlyPort: PORTS[1],
    eventRecordQPS: 0,
    imageMinimumGCAge: "1ms",
    volumeStatsAggPeriod: "1s",
  };
  const flags = { "minimum-container-ttl-duration": "0s" };
  const upstream = cleanUp.use(await startUpstream(dir, server.kubeconfig, config, flags));
  nodes = [ours, upstream].map((side, i) => new ResourceNode(api, side, images[i]!, PORTS[i]!));
  for (const { name: namespace } of [ours, upstream]) {
    await api.create(namespaces, { metadata: { name: namespace } });
    await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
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
  "DiskPressure removes finished pods' containers, and the images that can be removed",
  async () => {
    await Promise.all(results.values());
    expectEqual(await observe(beforePressure));
    writeFileSync(join(dir, "ballast"), Buffer.alloc(60 << 20, 1));
    expectEqual(await observe(afterPressure));
  },
  TIMEOUT,
);
