// Runs generated pods under our kubelet on the embedded runtime, and under upstream's on containerd.
// The test holds each hook, start and stop signal open in turn. After every move, it compares the
// statuses and the order in which they changed, the endpoints, and what the containers have seen.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/ src/pod/
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { condition } from "../../../../src/api/rules/conditions.ts";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { namespaces, nodes, serviceAccounts, services } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { ControllerManager } from "../../../../src/controllers/mod.ts";
import { startContainerd } from "../../../../src/kubelet/testing/containerd.ts";
import type { TestRuntime } from "../../../../src/kubelet/testing/node.ts";
import { startApiServer } from "../../../../src/testing/api-server.ts";
import { startEmbedded } from "../../../../src/testing/embedded-runtime.ts";
import { containerdContainers, containers, lacks } from "../../../../src/testing/needs.ts";
import { seed } from "../../../../src/testing/seed.ts";
import { until } from "../../../../src/testing/until.ts";
import { Findings } from "../../findings.ts";
import { cases, upstreamProgram, versionsOf } from "../../setup.ts";
import { NODE_IP, startOurs, startUpstream } from "../kubelets.ts";
import { Comparison, type Result } from "./comparison.ts";
import { Journal } from "./journal.ts";
import { LABELS } from "./pods.ts";

const PODS_AT_ONCE = 30;
const count = cases(30, 300);

/** The runtimes choose their subnets at random. */
async function startEmbeddedBeside(other: TestRuntime): Promise<TestRuntime> {
  const runtime = await startEmbedded();
  if (runtime.prefix !== other.prefix) return runtime;
  await runtime[Symbol.asyncDispose]();
  return await startEmbeddedBeside(other);
}

const settingsFor = ({ socket }: TestRuntime) => ({ containerRuntimeEndpoint: `unix://${socket}` });

async function prepareNamespace(api: ApiTransport, namespace: string): Promise<void> {
  await api.create(namespaces, { metadata: { name: namespace } });
  await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
  const spec = { selector: LABELS, ports: [{ port: 8000 }] };
  await api.create({ ...services, namespace }, { metadata: { name: "all" }, spec });
}

/** Upstream has races of its own, so a pod that differs is judged by two of three runs. */
async function usualResult(comparison: Comparison, index: number): Promise<Result> {
  const run = (attempt: number): Promise<Result> =>
    comparison.run(`pod-${index}-${attempt}`, Math.imul(seed * 100_000 + index, 0x9e3779b1));
  const first = await run(0);
  if (first.differences.length === 0) return first;
  console.log(`pod-${index} differed once: ${JSON.stringify([first.moves, first.differences])}`);
  const others = await Promise.all([run(1), run(2)]);
  return others.find(({ differences }) => differences.length > 0) ?? others[0];
}

test.skipIf(lacks(...containers, ...containerdContainers, upstreamProgram("kubelet")))(
  "pods go through the same sequence of statuses, endpoints, hooks, probes and signals",
  async () => {
    const kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
    await using cleanUp = new AsyncDisposableStack();
    const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-sequences-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    const controllers = new ControllerManager({
      kubernetesVersion,
      transport: api,
      controllers: ["endpointslice"],
    });
    cleanUp.defer(() => controllers.stop());
    await controllers.start();
    const containerd = cleanUp.use(await startContainerd({ hostPorts: false }));
    const embedded = cleanUp.use(await startEmbeddedBeside(containerd));
    // Its periodic syncs add probes, so they keep their default period.
    const configuration = { ...settingsFor(containerd), syncFrequency: "1m" };
    // cAdvisor's polling only costs CPU time.
    const flags = { "housekeeping-interval": "1m" };
    const theirs = cleanUp.use(await startUpstream(dir, server.kubeconfig, configuration, flags));
    const ours = cleanUp.use(await startOurs(dir, api, kubernetesVersion, settingsFor(embedded)));
    for (const { name } of [ours, theirs]) await prepareNamespace(api, name);
    const isReady = (node: core.Node): boolean => condition(node, "Ready")?.status === "True";
    await until(
      "both nodes are ready",
      async () => (await api.list<core.Node>(nodes)).items.filter(isReady).length === 2,
      { details: () => theirs.log().slice(-4000) },
    );

    const journal = cleanUp.use(new Journal());
    const port = await journal.listen(NODE_IP);
    const places = [ours, theirs].map(({ name }) => ({ namespace: name, host: NODE_IP, port }));
    const comparison = cleanUp.use(new Comparison(api, journal, places));
    const findings = new Findings();
    const indexes = Array.from({ length: count }).keys();
    let moves = 0;
    const work = async (): Promise<void> => {
      for (const index of indexes) {
        const { differences, ...input } = await usualResult(comparison, index);
        moves += input.moves.length;
        findings.add(`pod-${index} of seed ${seed}`, input, differences);
      }
    };
    await Promise.all(Array.from({ length: PODS_AT_ONCE }, work));
    console.log(`${count} pods made ${moves} moves; ${findings.differing} differ`);
    expect(findings.summary()).toEqual([]);
  },
  900_000 + 20_000 * count,
);
