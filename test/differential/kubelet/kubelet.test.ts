// Gives generated pods to our kubelet and to upstream's, and compares what each asks of its
// runtime and its drivers, in which order, and what it reports in the status.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/ src/pod/
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import type * as storage from "../../../src/api/gen/storage/v1.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { csiNodes, nodes } from "../../../src/client/resources.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { Findings } from "../findings.ts";
import { cases, upstreamProgram, versionsOf } from "../setup.ts";
import { Comparison } from "./comparison.ts";
import { compareEvents } from "./events.ts";
import { generateCase } from "./generate.ts";
import { startOurs, startUpstream } from "./kubelets.ts";
import { defineCsiDriver, defineRuntimeClass, prepareNamespace } from "./objects.ts";

/** Pods that run at once. Their requests fit a node with two CPUs. */
const PODS_AT_ONCE = 40;
const count = cases(10, 1000);

test.skipIf(lacks("root", upstreamProgram("kubelet")))(
  "pods get the same Events, calls and statuses from both kubelets",
  async () => {
    const versions = versionsOf("kubelet");
    const kubernetesVersion = parseKubernetesVersion(versions.kubun);
    await using cleanUp = new AsyncDisposableStack();
    const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-kubelets-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    const theirs = cleanUp.use(await startUpstream(dir, server.kubeconfig));
    const ours = cleanUp.use(await startOurs(dir, api, kubernetesVersion));
    await prepareNamespace(api, ours, "10.96.1.1", versions.upstream);
    await prepareNamespace(api, theirs, "10.96.1.2", versions.upstream);
    await defineRuntimeClass(api);
    const withUpstreamLog = (cause: unknown): Promise<never> =>
      Promise.reject(new Error(theirs.log().slice(-4000), { cause }));
    const isReady = ({ status }: core.Node) =>
      status?.conditions?.some((c) => c.type === "Ready" && c.status === "True");
    await until(
      "both nodes are ready",
      async () => (await api.list<core.Node>(nodes)).items.filter(isReady).length === 2,
    ).catch(withUpstreamLog);

    await compareEvents(api, [ours, theirs]);

    await defineCsiDriver(api);
    for (const { drivers } of [ours, theirs]) {
      cleanUp.use(await drivers.serveCsi());
      cleanUp.use(await drivers.serveDra());
    }
    // Upstream backs off for minutes from a mount that came before the registration.
    const hasDriver = (node: storage.CSINode): boolean => Boolean(node.spec.drivers?.length);
    const isRegistered = async (): Promise<boolean> =>
      (await api.list<storage.CSINode>(csiNodes)).items.filter(hasDriver).length === 2;
    await until("both nodes have the CSI driver", isRegistered, { productDelay: 200_000 }).catch(
      withUpstreamLog,
    );

    const comparison = cleanUp.use(new Comparison(api, [ours, theirs], versions.upstream));
    const findings = new Findings();
    const all = Array.from({ length: count }, (_, i) => generateCase(seed, i, versions.upstream));
    while (all.length > 0)
      for (const [next, found] of await comparison.run(all.splice(0, PODS_AT_ONCE)))
        findings.add(`${next.pod.metadata.name} of seed ${seed}`, next, found);
    expect(findings.summary()).toEqual([]);
  },
  600_000 + 6000 * count,
);
