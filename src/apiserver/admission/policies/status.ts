// Writes type checking warnings to the status of each ValidatingAdmissionPolicy.
import type { ValidatingAdmissionPolicy } from "../../../api/gen/admissionregistration/v1.ts";
import { ignoreNotFound } from "../../../api/status.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { WorkQueue } from "../../../client/workqueue.ts";
import { logger } from "../../../platform/log.ts";
import type { Resource, Resources } from "../../registry/registry.ts";

const NAME = "validatingadmissionpolicy-status";

export class PolicyStatusController {
  readonly #resources: Resources;
  readonly #policies: Resource;
  readonly #transport: ApiTransport;
  readonly #queue: WorkQueue;
  #unsubscribers: (() => void)[] = [];

  constructor(resources: Resources, transport: ApiTransport) {
    this.#transport = transport;
    this.#resources = resources;
    this.#policies = resources.mustFind(
      "admissionregistration.k8s.io",
      "v1",
      "validatingadmissionpolicies",
    );
    this.#queue = new WorkQueue(NAME, (name) => this.#check(name), {
      log: logger("kube-apiserver"),
    });
  }

  /**
   * Starts the controller. The watch cache of ValidatingAdmissionPolicies must already be loaded.
   */
  start(): void {
    const { watchCache, storage } = this.#policies;
    const enqueueAll = () => {
      for (const { key } of watchCache.all()) this.#queue.add(key);
    };
    this.#unsubscribers = [
      watchCache.listen(({ entry }) => this.#queue.add(entry.key)),
      storage.onReset(enqueueAll),
    ];
    enqueueAll();
    this.#queue.start();
  }

  async stop(): Promise<void> {
    for (const undo of this.#unsubscribers.splice(0)) undo();
    await this.#queue.stop();
  }

  async #check(name: string): Promise<void> {
    const { watchCache, info } = this.#policies;
    const policy = watchCache.get(name)?.object as ValidatingAdmissionPolicy | undefined;
    const { generation, uid } = policy?.metadata ?? {};
    if (!policy || policy.status?.observedGeneration === generation) return;
    // Loaded lazily, because CEL is large.
    const { expressionWarnings: check } = await import("./type-check.ts");
    const expressionWarnings = check(policy, this.#resources);
    const typeChecking = expressionWarnings.length ? { expressionWarnings } : {};
    const { group, version, plural: resource, kind } = info;
    const applied = {
      apiVersion: `${group}/${version}`,
      kind,
      metadata: { name, uid },
      status: { observedGeneration: generation, typeChecking },
    };
    const target = { group, version, resource, name, subresource: "status" };
    await this.#transport
      .patch(target, "apply", applied, { fieldManager: NAME, force: true })
      .catch(ignoreNotFound);
  }
}
