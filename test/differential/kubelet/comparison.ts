// Takes one pod through its start, its change and its deletion on both kubelets.
import type * as core from "../../../src/api/gen/core/v1.ts";
import { condition } from "../../../src/api/rules/conditions.ts";
import { isSidecar, isTerminal } from "../../../src/api/rules/pods.ts";
import { InformerFactory } from "../../../src/client/informer.ts";
import { pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import type { Difference } from "../findings.ts";
import { isAccepted } from "./accepted.ts";
import type { Case } from "./generate.ts";
import type { Side } from "./kubelets.ts";
import { differences, observe, prunedInitContainers } from "./observe.ts";

// Time is counted in rounds, in each of which both kubelets list their containers. That takes a second, or longer on a busy machine.
/** Rounds without a change after which the kubelets are done with a pod if they agree. */
const EQUAL_AFTER = 3;
/** Rounds without a change after which a difference stays. Upstream retries a failed sync after 10 to 15 seconds. */
const DIFFERENT_AFTER = 40;
const MAX_ROUNDS = 200;

const targetOf = ({ name: namespace }: Side, name: string) => ({ ...pods, namespace, name });

/** Whether the status shows that the kubelet has more to do. Two kubelets that are equally far behind would look equal. */
function isBusy(pod: core.Pod): boolean {
  const { metadata, spec, status = {} } = pod;
  if (isTerminal(pod)) return false;
  if (metadata.deletionTimestamp || status.observedGeneration !== metadata.generation) return true;
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = status;
  const isCreating = ({ state }: core.ContainerStatus) => ["ContainerCreating", "PodInitializing"].includes(state?.waiting?.reason ?? "");
  const blocking = initContainerStatuses.find(({ started, ready }, i) => !(isSidecar(spec.initContainers![i]!) ? started : ready));
  return [...(blocking ? [blocking] : containerStatuses), ...ephemeralContainerStatuses].some(isCreating);
}

/** See the accepted differences. */
function resizesStoppedContainer(before: core.Pod, after: core.Pod): boolean {
  const containersOf = ({ spec }: core.Pod): core.Container[] => [...(spec.initContainers ?? []), ...spec.containers];
  const statuses = [...(before.status?.initContainerStatuses ?? []), ...(before.status?.containerStatuses ?? [])];
  return containersOf(before).some(
    ({ name, resources }, i) =>
      !Bun.deepEquals(resources, containersOf(after)[i]!.resources) && !statuses.find((status) => status.name === name)?.state?.running,
  );
}

/** See the accepted differences. */
const resizesInitializingPod = (before: core.Pod, after: core.Pod): boolean =>
  !Bun.deepEquals(before.spec.resources, after.spec.resources) && condition(before, "Initialized")?.status === "False";

export class Comparison implements AsyncDisposable {
  readonly #api: ApiTransport;
  readonly #sides: readonly [ours: Side, upstream: Side];
  readonly #version: string;
  readonly #informers: InformerFactory;

  constructor(api: ApiTransport, sides: readonly [Side, Side], upstreamVersion: string) {
    this.#api = api;
    this.#sides = sides;
    this.#version = upstreamVersion;
    this.#informers = new InformerFactory(api);
    this.#informers.for(pods);
    this.#informers.start();
  }

  /** The differences after the first step that has any. */
  async run(generated: Case): Promise<Difference[]> {
    const [api, { pod }] = [this.#api, generated];
    const created = await this.#onBoth(({ name }) =>
      api.create<core.Pod>({ ...pods, namespace: name }, { ...pod, spec: { ...pod.spec, nodeName: name } }),
    );
    const found = await this.#steps(generated);
    await this.#onBoth(async (side, i) => {
      const target = targetOf(side, pod.metadata.name!);
      await api.delete(target, { gracePeriodSeconds: 0 });
      await api.patch(target, "merge", { metadata: { finalizers: null } });
      side.runtime.forget(created[i]!.metadata.uid!);
    });
    return found;
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#informers[Symbol.asyncDispose]();
  }

  async #steps({ pod, change }: Case): Promise<Difference[]> {
    const name = pod.metadata.name!;
    let found = await this.#compare(name, "start");
    // See the accepted differences for pods that were rejected.
    if (found.length > 0 || !this.#pod(this.#sides[0], name)!.status?.containerStatuses) return found;
    if (change) {
      const before = this.#pod(this.#sides[0], name)!;
      await this.#onBoth(async (side) => {
        if (change.type === "exit") side.runtime.exit(this.#pod(side, name)!.metadata.uid!, change.container, change.code);
        else await this.#api.patch({ ...targetOf(side, name), subresource: change.subresource }, "strategic", change.patch);
      });
      found = await this.#compare(name, "change");
      if (resizesStoppedContainer(before, this.#pod(this.#sides[0], name)!))
        found = found.filter(({ path }) => !path.startsWith("change: status.resources."));
      if (resizesInitializingPod(before, this.#pod(this.#sides[0], name)!))
        found = found.filter(({ path, ours }) => ours !== undefined || !path.includes("[PodResizeInProgress]"));
      if (found.length > 0) return found;
    }
    await this.#onBoth((side) => this.#api.delete(targetOf(side, name)));
    return this.#compare(name, "deletion");
  }

  #onBoth<T>(act: (side: Side, index: number) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#sides.map(act));
  }

  #pod(side: Side, name: string): core.Pod | undefined {
    return this.#informers.for(pods).lister.get(`${side.name}/${name}`);
  }

  /** What differs once both kubelets have nothing left to do. */
  async #compare(name: string, step: string): Promise<Difference[]> {
    let found: Difference[] | undefined;
    for (let rounds = 0, quiet = 0, last = ""; rounds < MAX_ROUNDS && quiet < DIFFERENT_AFTER; rounds++, quiet++) {
      await this.#onBoth(({ runtime }) => runtime.listed());
      const both = this.#sides.map((side) => ({ side, pod: this.#pod(side, name) }));
      const state = both
        .map(({ side, pod }) => pod && `${pod.metadata.resourceVersion} ${side.runtime.changesOf(pod.metadata.uid!)}`)
        .join();
      // A kubelet that has not reported yet is not done, however long it takes.
      if (state !== last || both.some(({ pod }) => !pod?.status?.startTime)) [quiet, last, found] = [0, state, undefined];
      if (quiet < EQUAL_AFTER) continue;
      const pruned = found ? [] : prunedInitContainers(both[1]!.side, both[1]!.pod!);
      const [ours, theirs] = found ? [] : both.map(({ side, pod }) => observe(side, pod!, pruned));
      found ??= differences(ours!, theirs!).filter((d) => !isAccepted(`${d.path}: ${d.ours} | ${d.upstream}`, this.#version));
      if (found.length === 0 && !both.some(({ pod }) => isBusy(pod!))) break;
    }
    found ??= [{ path: "changes that do not end", ours: undefined, upstream: undefined }];
    return found.map((difference) => ({ ...difference, path: `${step}: ${difference.path}` }));
  }
}
