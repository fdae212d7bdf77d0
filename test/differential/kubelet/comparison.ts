// Takes pods through their start, a change, a restart of the kubelet and their deletion, on both
// kubelets.
import type * as core from "../../../src/api/gen/core/v1.ts";
import { condition } from "../../../src/api/rules/conditions.ts";
import { isSidecar, isTerminal } from "../../../src/api/rules/pods.ts";
import { canRestartAll } from "../../../src/api/rules/restarts.ts";
import { InformerFactory } from "../../../src/client/informer.ts";
import { configMaps, pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import type { Difference } from "../findings.ts";
import { type Circumstances, isAccepted } from "./accepted.ts";
import type { Case, Change } from "./generate.ts";
import type { Side } from "./kubelets.ts";
import { createPod } from "./objects.ts";
import { differences, observe, prunedContainers } from "./observe.ts";
import { resourceOf } from "./recording-drivers.ts";

// Time is counted in rounds, in each of which both kubelets list their containers. That takes a
// second, or longer on a busy machine.
/** Rounds without a change after which the kubelets are done with a pod if they agree. */
const EQUAL_AFTER = 3;
/**
 * Rounds without a change after which a difference stays. Upstream retries a failed sync after 10
 * to 15 seconds.
 */
const DIFFERENT_AFTER = 40;
const MAX_ROUNDS = 200;

/**
 * The step in which a pod cannot start, so that the status shows what the kubelet does before the
 * obstacle.
 */
const BLOCKED = "blocked start";

const targetOf = ({ name: namespace }: Side, name: string) => ({ ...pods, namespace, name });

/**
 * Whether the status shows that the kubelet has more to do. Two kubelets that are equally far
 * behind would look equal.
 */
function isBusy(pod: core.Pod): boolean {
  const { metadata, spec, status = {} } = pod;
  if (isTerminal(pod)) return false;
  if (metadata.deletionTimestamp || status.observedGeneration !== metadata.generation) return true;
  const {
    initContainerStatuses = [],
    containerStatuses = [],
    ephemeralContainerStatuses = [],
  } = status;
  const isCreating = ({ state }: core.ContainerStatus) =>
    ["ContainerCreating", "PodInitializing", "CreateContainerError"].includes(
      state?.waiting?.reason ?? "",
    );
  const blocking = initContainerStatuses.find(
    ({ started, ready }, i) => !(isSidecar(spec.initContainers![i]!) ? started : ready),
  );
  return [...(blocking ? [blocking] : containerStatuses), ...ephemeralContainerStatuses].some(
    isCreating,
  );
}

function resizesStoppedContainer(before: core.Pod, after: core.Pod): boolean {
  const containersOf = ({ spec }: core.Pod): core.Container[] => [
    ...(spec.initContainers ?? []),
    ...spec.containers,
  ];
  const statuses = [
    ...(before.status?.initContainerStatuses ?? []),
    ...(before.status?.containerStatuses ?? []),
  ];
  return containersOf(before).some(
    ({ name, resources }, i) =>
      !Bun.deepEquals(resources, containersOf(after)[i]!.resources) &&
      !statuses.find((status) => status.name === name)?.state?.running,
  );
}

const resizesInitializingPod = (before: core.Pod, after: core.Pod): boolean =>
  !Bun.deepEquals(before.spec.resources, after.spec.resources) &&
  condition(before, "Initialized")?.status === "False";

/**
 * See the accepted differences: after a restart, upstream fails a pod if a container with devices
 * has ever exited.
 */
function survivesRestart({ metadata, spec, status }: core.Pod, outage: Change): boolean {
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return [...(spec.initContainers ?? []), ...spec.containers]
    .filter(({ resources }) => resources?.limits?.[resourceOf(metadata.name!)])
    .every(
      ({ name }) =>
        outage.type === "nothing" &&
        statuses.some((s) => s.name === name && s.state?.running && s.restartCount === 0),
    );
}

export class Comparison implements AsyncDisposable {
  readonly #api: ApiTransport;
  readonly #sides: readonly [ours: Side, upstream: Side];
  readonly #version: string;
  readonly #informers: InformerFactory;
  readonly #beforeChange = new Map<string, core.Pod>();

  constructor(api: ApiTransport, sides: readonly [Side, Side], upstreamVersion: string) {
    this.#api = api;
    this.#sides = sides;
    this.#version = upstreamVersion;
    this.#informers = new InformerFactory(api);
    this.#informers.for(pods);
    this.#informers.start();
  }

  /** For each case, the differences after the first step that has any. */
  async run(batch: readonly Case[]): Promise<Map<Case, Difference[]>> {
    await using cleanUp = new AsyncDisposableStack();
    const results = new Map<Case, Difference[]>();
    await Promise.all(
      batch.map(async (generated) => {
        await this.#onBoth((side) => createPod(this.#api, side, generated, cleanUp));
        const found = await this.#beforeRestart(generated);
        if (found) results.set(generated, found);
      }),
    );
    const left = batch.filter((generated) => !results.has(generated));
    await this.#onBoth((side) =>
      side.restart(() =>
        Promise.all(left.map(({ pod, outage }) => this.#apply(side, pod.metadata.name!, outage))),
      ),
    );
    await Promise.all(
      left.map(async (generated) => {
        const name = generated.pod.metadata.name!;
        const found = await this.#compare(name, `restart after ${generated.outage.type}`);
        results.set(generated, found.length > 0 ? found : await this.#delete(name));
      }),
    );
    return results;
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#informers[Symbol.asyncDispose]();
  }

  /** Undefined if the pod goes on to the restart. */
  async #beforeRestart({
    pod,
    change,
    fault,
    lacksConfigMap,
    outage,
  }: Case): Promise<Difference[] | undefined> {
    const name = pod.metadata.name!;
    const current = (): core.Pod => this.#pod(this.#sides[0], name)!;
    if (lacksConfigMap || fault?.once === false) {
      const found = await this.#compare(name, BLOCKED);
      if (found.length > 0) return found;
      await this.#onBoth(async ({ name: namespace, runtime }) => {
        if (!fault?.once) runtime.calls.faults.delete(name);
        await this.#api.create(
          { ...configMaps, namespace },
          { metadata: { name }, data: { A: "" } },
        );
      });
    }
    let found = await this.#compare(name, "start");
    // See the accepted differences for pods that were rejected.
    if (found.length > 0 || !current().status?.containerStatuses) return found;
    this.#beforeChange.set(name, current());
    if (change) {
      await this.#onBoth((side) => this.#apply(side, name, change));
      found = await this.#compare(name, "change");
      if (found.length > 0) return found;
    }
    return survivesRestart(current(), outage) ? undefined : this.#delete(name);
  }

  async #apply(side: Side, name: string, change: Change): Promise<void> {
    const [uid, target] = [this.#pod(side, name)!.metadata.uid!, targetOf(side, name)];
    if (change.type === "exit") side.runtime.exit(uid, change.container, change.code);
    else if (change.type === "patch")
      await this.#api.patch(
        { ...target, subresource: change.subresource },
        "strategic",
        change.patch,
      );
    else if (change.type === "deletion") await this.#api.delete(target);
    else if (change.type === "power cut") {
      side.runtime.cutPower(uid);
      side.drivers.cutPower(name);
    }
  }

  async #delete(name: string): Promise<Difference[]> {
    await this.#onBoth((side) => this.#api.delete(targetOf(side, name)));
    return this.#compare(name, "deletion");
  }

  #circumstances(pod: core.Pod): Circumstances {
    const before = this.#beforeChange.get(pod.metadata.name!) ?? pod;
    return {
      version: this.#version,
      hasEnded: isTerminal(pod),
      canRestartAll: canRestartAll(pod.spec),
      resizedStoppedContainer: resizesStoppedContainer(before, pod),
      resizedWhileInitializing: resizesInitializingPod(before, pod),
    };
  }

  #onBoth<T>(act: (side: Side) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#sides.map(act));
  }

  #pod(side: Side, name: string): core.Pod | undefined {
    return this.#informers.for(pods).lister.get(`${side.name}/${name}`);
  }

  /** What differs once both kubelets have nothing left to do. */
  async #compare(name: string, step: string): Promise<Difference[]> {
    let found: Difference[] | undefined;
    for (
      let rounds = 0, quiet = 0, last = "";
      rounds < MAX_ROUNDS && quiet < DIFFERENT_AFTER;
      rounds++, quiet++
    ) {
      await this.#onBoth(({ runtime }) => runtime.listed());
      const both = this.#sides.map((side) => ({ side, pod: this.#pod(side, name) }));
      const state = both
        .map(
          ({ side, pod }) =>
            pod &&
            `${pod.metadata.resourceVersion} ${side.runtime.changesOf(pod.metadata.uid!)} ${side.runtime.calls.of(name).length}`,
        )
        .join();
      // A kubelet that has not reported yet is not done, however long it takes.
      if (state !== last || both.some(({ pod }) => !pod?.status?.startTime))
        [quiet, last, found] = [0, state, undefined];
      if (quiet < EQUAL_AFTER) continue;
      const pruned = found ? [] : prunedContainers(both[1]!.side, both[1]!.pod!);
      const [ours, theirs] = found ? [] : both.map(({ side, pod }) => observe(side, pod!, pruned));
      found ??= differences(ours!, theirs!).filter(
        (d) => !isAccepted(d, this.#circumstances(both[0]!.pod!)),
      );
      if (found.length === 0 && (step === BLOCKED || !both.some(({ pod }) => isBusy(pod!)))) break;
    }
    found ??= [{ path: "changes that do not end", ours: undefined, upstream: undefined }];
    return found.map((difference) => ({ ...difference, path: `${step}: ${difference.path}` }));
  }
}
