// Gives generated pods to kubun's kubelet and to a strict simulated node, and compares their
// statuses: while a ConfigMap is missing, after the start, after a change, after the node was down,
// and after the deletion.
//
// @needs time

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import type * as storage from "../../../src/api/gen/storage/v1.ts";
import { isTerminal } from "../../../src/api/rules/pods.ts";
import { simulationAnnotationKey } from "../../../src/api/rules/simulated.ts";
import { FAKE_NODE_ANNOTATION } from "../../../src/api/rules/well-known.ts";
import { kubernetesVersions } from "../../../src/api/version.ts";
import { InformerFactory } from "../../../src/client/informer.ts";
import { OffsetClock } from "../../../src/client/offset-clock.ts";
import { configMaps, csiNodes, nodes, pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { Simulation } from "../../../src/simulation/mod.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { BASELINE_VERSION } from "../../../src/testing/default-version.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { type Difference, Findings } from "../findings.ts";
import { cases } from "../setup.ts";
import { type Case, type Change, generateCase } from "./generate.ts";
import { type Side, startOurs } from "./kubelets.ts";
import { createPod, defineCsiDriver, defineRuntimeClass, prepareNamespace } from "./objects.ts";
import { differences, flatten, type Observation } from "./observe.ts";
import { resourceOf } from "./recording-drivers.ts";
import { EXIT_CODES, FAILING_COMMAND } from "./recording-runtime.ts";

const SIMULATED = "side-two";
const PODS_AT_ONCE = 50;
/**
 * Polls of the real kubelet's runtime, without a change, after which two statuses are equal, or
 * stay different.
 */
const EQUAL_AFTER = 2;
const DIFFERENT_AFTER = 30;

/** The fields whose values each node chooses. Both must have them. */
const CHOSEN = /\.(containerID|imageID|podIPs?|hostIPs?)$/;
/** A container's user comes from its image, and the health of its devices from their driver. */
const UNREPORTED = /\]\.(user\.|allocatedResourcesStatus\[)/;

/** Ends the name of an image whose user is not root, as simulated nodes assume. */
const NON_ROOT = "-uid-1000:1";

const containersOf = ({ spec }: core.Pod): core.Container[] => [
  ...(spec.initContainers ?? []),
  ...spec.containers,
];
const isUnready = (container: core.Container): boolean =>
  container.readinessProbe?.exec?.command?.[0] === FAILING_COMMAND;
const behavior = (container: core.Container, exit: string): [string, string] => [
  simulationAnnotationKey("simulate", container.name),
  `${exit},${isUnready(container) ? "unready" : ""}`,
];

/**
 * Says in annotations what the recording runtime does, and leaves out what needs images, failing
 * calls or a power cut.
 */
function withoutMachine(generated: Case): Case {
  const pod = structuredClone(generated.pod);
  const { name, annotations } = pod.metadata as {
    name: string;
    annotations: Record<string, string>;
  };
  const exitCodes = JSON.parse(annotations[EXIT_CODES]!) as Record<string, number[]>;
  for (const container of containersOf(pod)) {
    container.image = `example.com/app${NON_ROOT}`;
    delete container.resources?.limits?.[resourceOf(name)];
    const codes = exitCodes[container.name];
    const [key, value] = behavior(
      container,
      !codes ? "" : codes.length === 0 ? "run-for=100h" : `exit=${codes[0]},times=1`,
    );
    annotations[key] = value;
  }
  // The kernel's limit for hostnames.
  if (name.length > 20) delete pod.spec.setHostnameAsFQDN;
  const outage: Change =
    generated.outage.type === "power cut" ? { type: "nothing" } : generated.outage;
  const change =
    generated.change &&
    (JSON.parse(JSON.stringify(generated.change).replace(':1"', `${NON_ROOT}"`)) as Change);
  return { ...generated, pod, change, outage, fault: undefined, devices: undefined };
}

function mountEmptyDir(
  pod: core.Pod,
  emptyDir: core.EmptyDirVolumeSource,
  mount: Partial<core.VolumeMount> = {},
): void {
  const container = pod.spec.containers[0]!;
  pod.spec.volumes = [...(pod.spec.volumes ?? []), { name: "invalid", emptyDir }];
  container.volumeMounts = [
    ...(container.volumeMounts ?? []),
    { name: "invalid", mountPath: "/invalid", ...mount },
  ];
}

/** Changes that the API server accepts, and for which a kubelet does not start or probe the pod. */
const mistakes: readonly ((pod: core.Pod) => void)[] = [
  ({ spec }) => Object.assign(spec.containers[0]!, { image: ":1.16.0" }),
  ({ spec }) => Object.assign(spec.containers.at(-1)!, { image: "Example.com/App:1" }),
  (pod) => mountEmptyDir(pod, {}, { subPathExpr: "$(UNDEFINED)" }),
  (pod) => mountEmptyDir(pod, { medium: "HugePages" }),
  ({ spec }) => {
    const hostname = {
      hostname: "h".repeat(60),
      subdomain: "s",
      setHostnameAsFQDN: true,
      hostnameOverride: undefined,
    };
    Object.assign(spec, hostname);
  },
  ...["readinessProbe", "startupProbe", "livenessProbe"].map((field) => ({ spec }: core.Pod) => {
    Object.assign(spec.containers[0]!, { [field]: { tcpSocket: { port: "undeclared" } } });
  }),
];

function withMistake(generated: Case, index: number): Case {
  mistakes[index % mistakes.length]!(generated.pod);
  return { ...generated, change: undefined, outage: { type: "nothing" } };
}

function observe(pod: core.Pod): Observation {
  const values = new Map<string, string>();
  flatten(
    { ...pod.status, conditionOrder: pod.status?.conditions?.map(({ type }) => type) },
    "status",
    "",
    values,
  );
  const anonymous = (text: string): string =>
    text
      .replaceAll(pod.metadata.uid!, "<uid>")
      .replaceAll(pod.metadata.namespace!, "<side>")
      .replace(/kube-api-access-\w{5}/g, "kube-api-access");
  return new Map(
    [...values].flatMap(([path, value]) =>
      UNREPORTED.test(path) ? [] : [[path, CHOSEN.test(path) ? "" : anonymous(value)]],
    ),
  );
}

class Comparison {
  constructor(
    readonly api: ApiTransport,
    readonly informers: InformerFactory,
    readonly real: Side,
    readonly clock: OffsetClock,
  ) {}

  /** For each case, the differences after the first step that has any. */
  async run(batch: readonly Case[]): Promise<Map<Case, Difference[]>> {
    await using cleanUp = new AsyncDisposableStack();
    const results = new Map<Case, Difference[]>(batch.map((generated) => [generated, []]));
    const step = (
      title: string,
      act: (generated: Case, name: string) => Promise<unknown> | undefined,
    ) =>
      Promise.all(
        [...results].map(async ([generated, found]) => {
          const name = generated.pod.metadata.name!;
          const acting = found.length === 0 && act(generated, name);
          if (acting) results.set(generated, await acting.then(() => this.#compare(name, title)));
        }),
      );
    await step("start", (generated) =>
      this.#onBoth((name) => createPod(this.api, { ...this.real, name }, generated, cleanUp)),
    );
    await step("ConfigMap", ({ lacksConfigMap }, name) =>
      lacksConfigMap
        ? this.#onBoth((namespace) =>
            this.api.create({ ...configMaps, namespace }, { metadata: { name }, data: { A: "" } }),
          )
        : undefined,
    );
    await step("change", ({ change }, name) => change && this.#apply(name, change));
    await this.#annotateNode(null);
    // A new kubelet reports again on a pod that has ended.
    const running = batch.filter(
      ({ pod }) => this.#pod(SIMULATED, pod.metadata.name!)!.status?.phase === "Running",
    );
    await this.real.restart(() =>
      Promise.all(running.map(({ pod, outage }) => this.#apply(pod.metadata.name!, outage))),
    );
    await this.#annotateNode("fake");
    // A new kubelet has no backoff.
    await this.clock.advance(30_000);
    await step("outage", async () => {});
    await step("deletion", (_, name) => this.#apply(name, { type: "deletion" }));
    return results;
  }

  #onBoth<T>(act: (side: string) => Promise<T>): Promise<T[]> {
    return Promise.all([this.real.name, SIMULATED].map(act));
  }

  #pod(side: string, name: string): core.Pod | undefined {
    return this.informers.for(pods).lister.get(`${side}/${name}`);
  }

  #annotateNode(value: string | null): Promise<unknown> {
    return this.api.patch({ ...nodes, name: SIMULATED }, "merge", {
      metadata: { annotations: { [FAKE_NODE_ANNOTATION]: value } },
    });
  }

  async #apply(name: string, change: Change): Promise<void> {
    const pod = this.#pod(this.real.name, name)!;
    const target = (namespace: string) => ({ ...pods, namespace, name });
    if (change.type === "deletion") await this.#onBoth((side) => this.api.delete(target(side)));
    if (isTerminal(pod)) return;
    if (change.type === "patch")
      await this.#onBoth((side) =>
        this.api.patch(
          { ...target(side), subresource: change.subresource },
          "strategic",
          change.patch,
        ),
      );
    if (change.type !== "exit") return;
    const status = pod.status?.containerStatuses?.find((each) => each.name === change.container);
    if (!status?.state?.running) return;
    this.real.runtime.exit(pod.metadata.uid!, change.container, change.code);
    const container = pod.spec.containers.find((each) => each.name === change.container)!;
    const annotations = Object.fromEntries([
      behavior(container, `exit=${change.code},times=${status.restartCount + 1}`),
    ]);
    await this.api.patch(target(SIMULATED), "merge", { metadata: { annotations } });
  }

  async #compare(name: string, step: string): Promise<Difference[]> {
    let found: Difference[] = [];
    for (let quiet = 0, last = ""; quiet < DIFFERENT_AFTER; quiet++) {
      await this.real.runtime.listed();
      const [real, simulated] = [this.#pod(this.real.name, name), this.#pod(SIMULATED, name)];
      const state = `${real?.metadata.resourceVersion} ${simulated?.metadata.resourceVersion}`;
      if (state !== last || !real?.status?.startTime) [quiet, last] = [0, state];
      if (quiet + 1 < EQUAL_AFTER) continue;
      found = differences(observe(simulated!), observe(real!));
      if (found.length === 0) break;
    }
    return found.map((difference) => ({ ...difference, path: `${step}: ${difference.path}` }));
  }
}

const count = cases(10, 500);

test.skipIf(lacks("root")).each([BASELINE_VERSION, kubernetesVersions.at(-1)!])(
  "generated pods get the same statuses from a simulated node and from the kubelet of %s",
  async (kubernetesVersion) => {
    await using cleanUp = new AsyncDisposableStack();
    const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-simulated-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
    const real = cleanUp.use(
      await startOurs(dir, api, kubernetesVersion, { allowedUnsafeSysctls: [] }),
    );
    await prepareNamespace(api, real, "10.96.1.1", kubernetesVersion);
    await prepareNamespace(api, { ...real, name: SIMULATED }, "10.96.1.2", kubernetesVersion);
    await Promise.all([defineRuntimeClass(api), defineCsiDriver(api)]);
    cleanUp.use(await real.drivers.serveCsi());
    cleanUp.use(await real.drivers.serveDra());
    await until(
      "the node has the CSI driver",
      async () => (await api.list<storage.CSINode>(csiNodes)).items[0]?.spec.drivers?.length,
    );

    const { capacity, allocatable } = (await api.get<core.Node>({ ...nodes, name: real.name }))
      .status!;
    const annotations = {
      [FAKE_NODE_ANNOTATION]: "fake",
      [simulationAnnotationKey("simulate")]: "strict",
    };
    await api.create(nodes, {
      metadata: { name: SIMULATED, annotations },
      spec: {},
      status: { capacity, allocatable },
    });
    const clock = new OffsetClock();
    const simulation = new Simulation({ transport: api, kubernetesVersion, clock });
    cleanUp.defer(() => simulation.stop());
    await simulation.start();
    await until(
      "the simulated node is ready",
      async () => (await api.get<core.Node>({ ...nodes, name: SIMULATED })).status?.features,
    );
    const informers = cleanUp.use(new InformerFactory(api));
    informers.for(pods);
    informers.start();

    const comparison = new Comparison(api, informers, real, clock);
    const findings = new Findings();
    // Each version gets other pods.
    const first = kubernetesVersion === BASELINE_VERSION ? 0 : 500;
    const generate = (index: number): Case =>
      withoutMachine(generateCase(seed, index, kubernetesVersion));
    const valid = Array.from({ length: count }, (_, i) => generate(first + i));
    const invalid = Array.from(
      { length: Math.max(mistakes.length, Math.ceil(count / 2)) },
      (_, i) => withMistake(generate(1000 + first + i), i),
    );
    const all = [...valid, ...invalid];
    while (all.length > 0)
      for (const [next, found] of await comparison.run(all.splice(0, PODS_AT_ONCE)))
        findings.add(`${next.pod.metadata.name} of seed ${seed}`, next, found);
    expect(findings.summary()).toEqual([]);
  },
  600_000 + 6000 * count,
);
