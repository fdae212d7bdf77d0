// Gives generated pods to our kubelet and to upstream's, and compares what each asks of its
// runtime and reports in the status: after the start, after a change, and after the deletion.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { configMaps, namespaces, nodes, pods, runtimeClasses, secrets, serviceAccounts, services } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { isAccepted } from "../accepted.ts";
import { cases, upstreamProgram, versionsOf } from "../setup.ts";
import { type Case, generateCase, OBJECT, objectData } from "./generate.ts";
import { type Side, startOurs, startUpstream } from "./kubelets.ts";
import { type Difference, differences, observe } from "./observe.ts";
import { RUNTIME_HANDLER } from "./recording-runtime.ts";

/** Pods that run at once. Their requests fit a node with two CPUs. */
const BATCH = 100;
const POLL = 500;
/** Polls without a change after which both kubelets count as done if they agree. */
const QUIET_POLLS = 5;
/** Polls after which what still differs is a difference: without a change, and in all. */
const MAX_QUIET_POLLS = 30;
const MAX_POLLS = 240;

async function prepareNamespace(api: ApiTransport, { name: namespace }: Side, clusterIP: string): Promise<void> {
  const metadata = { name: OBJECT };
  const encoded = Object.fromEntries(Object.entries(objectData).map(([key, value]) => [key, btoa(value)]));
  await api.create(namespaces, { metadata: { name: namespace } });
  await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
  await api.create({ ...configMaps, namespace }, { metadata: { name: "kube-root-ca.crt" }, data: { "ca.crt": "" } });
  await api.create({ ...configMaps, namespace }, { metadata, data: objectData });
  await api.create({ ...secrets, namespace }, { metadata, data: encoded });
  await api.create({ ...services, namespace }, { metadata, spec: { clusterIP, ports: [{ name: "http-web", port: 80 }] } });
}

class Comparison {
  /** Kinds of differences. The first example of each is printed. */
  readonly found = new Set<string>();
  readonly #api: ApiTransport;
  readonly #sides: readonly [ours: Side, upstream: Side];
  readonly #version: string;
  /** Of the current batch, by pod name. A pod that has differed is not compared further. */
  #cases = new Map<string, Case>();

  constructor(api: ApiTransport, sides: readonly [Side, Side], upstreamVersion: string) {
    this.#api = api;
    this.#sides = sides;
    this.#version = upstreamVersion;
  }

  async run(batch: readonly Case[]): Promise<void> {
    const api = this.#api;
    this.#cases = new Map(batch.map((c) => [c.pod.metadata.name!, c]));
    await this.#each(batch, ({ pod }, { name }) =>
      api.create({ ...pods, namespace: name }, { ...pod, spec: { ...pod.spec, nodeName: name } }),
    );
    await this.#compare("start");
    await this.#each([...this.#cases.values()], async ({ change }, { runtime }, target) => {
      if (change?.type === "patch") await api.patch({ ...target, subresource: change.subresource }, "strategic", change.patch);
      else if (change) runtime.exit((await api.get<core.Pod>(target)).metadata.uid!, change.container, change.code);
    });
    await this.#compare("change");
    for (const { metadata, status } of (await api.list<core.Pod>(pods)).items)
      if (!status?.containerStatuses) this.#cases.delete(metadata.name!);
    await this.#each(batch, (_, __, target) => api.delete(target));
    await this.#compare("deletion");
    await this.#each(batch, async (_, __, target) => {
      await api.delete(target, { gracePeriodSeconds: 0 });
      await api.patch(target, "merge", { metadata: { finalizers: null } });
    });
    for (const { runtime } of this.#sides) runtime.prune();
  }

  async #each(
    batch: readonly Case[],
    act: (c: Case, side: Side, target: typeof pods & { namespace: string; name: string }) => Promise<unknown>,
  ) {
    await Promise.all(
      batch.map(async (c) => {
        for (const side of this.#sides) await act(c, side, { ...pods, namespace: side.name, name: c.pod.metadata.name! });
      }),
    );
  }

  #differing(all: readonly core.Pod[]): [name: string, Difference[]][] {
    return [...this.#cases.keys()].flatMap((name): [string, Difference[]][] => {
      const [ours, theirs] = this.#sides.map((side) =>
        observe(side, all.find(({ metadata: m }) => m.name === name && m.namespace === side.name)!),
      );
      const found = differences(ours!, theirs!).filter(
        (d) => !isAccepted("Kubelet", `${d.path}: ${d.ours} | ${d.upstream}`, this.#version),
      );
      return found.length > 0 ? [[name, found]] : [];
    });
  }

  /** What differs once both kubelets have nothing left to do. */
  async #settled(): Promise<[name: string, Difference[]][]> {
    for (let polls = 0, quiet = 0, last = ""; ; polls++) {
      await Bun.sleep(POLL);
      const { items } = await this.#api.list<core.Pod>(pods);
      const state = [...items.map((pod) => pod.metadata.resourceVersion), ...this.#sides.map(({ runtime }) => runtime.changes)].join();
      [quiet, last] = [state === last ? quiet + 1 : 0, state];
      if (quiet >= MAX_QUIET_POLLS || polls >= MAX_POLLS) return this.#differing(items);
      if (quiet === QUIET_POLLS && this.#differing(items).length === 0) return [];
    }
  }

  async #compare(step: string): Promise<void> {
    for (const [name, list] of await this.#settled()) {
      for (const { path, ours, upstream } of list) {
        const kind = `${step}: ${path.replace(/\[(app|init|debug|\d)[^\]]*\]/g, "[]")}`;
        if (this.found.has(kind)) continue;
        this.found.add(kind);
        console.log(`${name} after its ${step}: ${path}\n  ours:     ${ours}\n  upstream: ${upstream}`);
      }
      console.log(`seed ${seed}: ${JSON.stringify(this.#cases.get(name))}`);
      this.#cases.delete(name);
    }
  }
}

test.skipIf(lacks("root", upstreamProgram("kubelet")))(
  "generated pods get the same sandboxes, containers and statuses from both kubelets",
  async () => {
    const versions = versionsOf("kubelet");
    const kubernetesVersion = parseKubernetesVersion(versions.kubun);
    await using cleanUp = new AsyncDisposableStack();
    const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-kubelets-")), (path) => rmSync(path, { recursive: true, force: true }));
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    const theirs = cleanUp.use(await startUpstream(dir, server.kubeconfig));
    const ours = cleanUp.use(await startOurs(dir, api, kubernetesVersion));
    await prepareNamespace(api, ours, "10.96.1.1");
    await prepareNamespace(api, theirs, "10.96.1.2");
    const overhead = { podFixed: { cpu: "4m", memory: "8Mi" } };
    await api.create(runtimeClasses, { metadata: { name: RUNTIME_HANDLER }, handler: RUNTIME_HANDLER, overhead });
    const isReady = ({ status }: core.Node) => status?.conditions?.some((c) => c.type === "Ready" && c.status === "True");
    await until("both nodes are ready", async () => (await api.list<core.Node>(nodes)).items.filter(isReady).length === 2, 120_000).catch(
      (error: unknown) => Promise.reject(new Error(theirs.log().slice(-4000), { cause: error })),
    );

    const comparison = new Comparison(api, [ours, theirs], versions.upstream);
    const all = Array.from({ length: cases(10, 1000) }, (_, i) => generateCase(seed, i, versions.upstream));
    for (let i = 0; i < all.length; i += BATCH) await comparison.run(all.slice(i, i + BATCH));
    expect([...comparison.found]).toEqual([]);
  },
  3_600_000,
);
