// Keeps the mirror pods of one process's components in the API. The main process and each node
// process run their own publisher.
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { isComponentPod } from "../../../api/rules/pods.ts";
import { timestamp } from "../../../api/rules/time.ts";
import { isAlreadyExists, isConflict, isNotFound } from "../../../api/status.ts";
import { Informer } from "../../../client/informer.ts";
import { nodes, pods } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { Resync } from "../../../network/resync.ts";
import type { Component, ComponentStatus } from "../../../platform/component.ts";
import { FailureLog } from "../../../platform/failure-log.ts";
import { logger } from "../../../platform/log.ts";
import { realClock } from "../../../platform/time/clock.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import { instancesOf, mirrorPod, podStatus, type SystemPodInstance } from "./pods.ts";
import { NAMESPACE, type SystemPod } from "./table.ts";

/** Milliseconds between health checks. */
const PERIOD = 2000;
/** Milliseconds that a start waits for the pods. An admission webhook may delay them for longer. */
const START_TIMEOUT = 2000;

const systemPods = { ...pods, namespace: NAMESPACE };

export interface PublisherOptions {
  /** The API, with the permissions of the node's kubelet or more. */
  transport: ApiTransport;
  nodeName: string;
  /** The address at which the components listen. */
  ip: string;
  templates: readonly SystemPod[];
  health(): Promise<ComponentStatus[]>;
}

const deletePod = (api: ApiTransport, { metadata: { name, uid } }: core.Pod): Promise<unknown> =>
  api.delete({ ...systemPods, name: name! }, { gracePeriodSeconds: 0, preconditions: { uid } });

/**
 * Logs the health check result, so that `kubectl logs` is not empty for a healthy component, which
 * otherwise logs almost nothing.
 */
function logHealth({ name: pod, statuses }: SystemPodInstance): void {
  const { name, healthy, message, version } = statuses.find((row) => !row.healthy) ?? statuses[0]!;
  if (healthy) logger(name).info("Health check passed", { pod, version });
  else logger(name).info("Health check failed", { pod, err: message });
}

export class SystemPodPublisher implements Component {
  readonly name = "system-pods";
  readonly #failureLog = new FailureLog({
    log: logger("kubun"),
    recovery: "Published the system pods",
  });
  readonly #options: PublisherOptions;
  readonly #informer: Informer<core.Pod>;
  readonly #stopped = new AbortController();

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#informer = new Informer(options.transport, pods, {
      namespace: NAMESPACE,
      fieldSelector: `spec.nodeName=${options.nodeName}`,
    });
  }

  async start(): Promise<void> {
    const published = Promise.withResolvers<void>();
    const sync = (): Promise<void> => this.#sync().then(published.resolve);
    this.#informer.start();
    new Resync(
      { clock: realClock, changed: () => false, period: PERIOD },
      sync,
      this.#stopped.signal,
    );
    await waitAtMost(published.promise, START_TIMEOUT);
  }

  /** The cluster works without these pods, so a policy that refuses them is only logged. */
  notReady(): undefined {}

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#informer.stop();
  }

  async #sync(): Promise<void> {
    const { transport, nodeName, templates, health } = this.#options;
    try {
      await this.#informer.synced;
      const desired = instancesOf(templates, await health(), nodeName);
      const isOwn = (pod: core.Pod): boolean =>
        isComponentPod(pod) &&
        templates.some(({ prefix }) => pod.metadata.name!.startsWith(`${prefix}-`));
      const current = new Map<string | undefined, core.Pod>();
      for (const pod of this.#informer.lister.list().filter(isOwn)) {
        const { name, deletionTimestamp } = pod.metadata;
        if (deletionTimestamp || !desired.some((instance) => instance.name === name))
          await deletePod(transport, pod);
        else current.set(name, pod);
      }
      await Promise.all(
        desired.map((instance) => this.#publish(instance, current.get(instance.name))),
      );
      this.#failureLog.succeeded();
    } catch (error) {
      // The cache was stale, or the Node is not registered yet.
      if (isConflict(error) || isAlreadyExists(error) || isNotFound(error)) return;
      this.#failureLog.failed("Failed to publish the system pods; will retry", error);
    }
  }

  async #publish(instance: SystemPodInstance, current: core.Pod | undefined): Promise<void> {
    const { transport, nodeName, ip } = this.#options;
    const pod =
      current ??
      (await transport.create<core.Pod>(
        systemPods,
        mirrorPod(instance, await transport.get<core.Node>({ ...nodes, name: nodeName })),
      ));
    const status = podStatus(instance, pod, ip, timestamp(realClock.now()));
    if (deepEqual(status, pod.status)) return;
    await transport.update(
      { ...systemPods, name: instance.name, subresource: "status" },
      { ...pod, status },
    );
    logHealth(instance);
  }
}

export async function removeSystemPods(api: ApiTransport): Promise<void> {
  const { items } = await api.list<core.Pod>(systemPods);
  await Promise.all(items.filter(isComponentPod).map((pod) => deletePod(api, pod)));
}
