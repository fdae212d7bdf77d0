// Watches the node's own Node object, and restores it if it is deleted or loses the labels and
// annotations that kubun set.
import { join } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import type { PolicySupport, ProxyMode } from "../../api/rules/proxy-mode.ts";
import { Informer } from "../../client/informer.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Resync } from "../../network/resync.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import {
  type MachineNetworkStatus,
  nodePatch,
  type UserMetadata,
  userMetadataOf,
} from "./node-patch.ts";
import { podCidrsOf } from "./registration.ts";

const log = logger("kubun");

export interface NodeReconcilerOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The node's directory. */
  dir: string;
  labels: Readonly<Record<string, string>> | undefined;
  /**
   * The machine's addresses and pod network outage. Undefined until they are known, and for a node
   * in a network namespace.
   */
  machineNetworkStatus(): MachineNetworkStatus | undefined;
  /** The value of FIREWALL_ANNOTATION. */
  firewallReport(): string | undefined;
  /** kube-proxy's setting. */
  nodePortAddresses?: readonly string[] | undefined;
  proxyMode(): ProxyMode;
  allowsUnenforcedPolicies: boolean;
  hasFlannel: boolean;
  /** Makes the kubelet register the Node, or correct its status. */
  syncNode(): void;
  /** Called with the Node's pod CIDRs, also if they are unchanged. */
  onPodCidrsAssigned(podCidrs: readonly string[]): void;
}

export class NodeReconciler implements Component {
  readonly name = "node object";
  readonly #failureLog = new FailureLog({ log, recovery: "Updated this node's Node object" });
  readonly #options: NodeReconcilerOptions;
  readonly #informer: Informer<core.Node>;
  readonly #abort = new AbortController();
  readonly #file: string;
  #saved: UserMetadata | undefined;
  #machine: MachineNetworkStatus | undefined;
  #firewall: string | undefined;
  #resync: Resync | undefined;
  #failure: string | undefined;

  constructor(options: NodeReconcilerOptions) {
    this.#options = options;
    this.#informer = new Informer(options.transport, nodes, {
      fieldSelector: `metadata.name=${options.nodeName}`,
    });
    this.#file = join(options.dir, "node-metadata.json");
    this.#saved = readJson(this.#file);
  }

  async start(): Promise<void> {
    const { machineNetworkStatus, firewallReport, syncNode, onPodCidrsAssigned } = this.#options;
    const changed = (): boolean =>
      !deepEqual(machineNetworkStatus(), this.#machine) || firewallReport() !== this.#firewall;
    const options = {
      clock: realClock,
      changed,
      failed: () => this.#failure !== undefined,
      period: Number.POSITIVE_INFINITY,
    };
    this.#resync = new Resync(options, () => this.#sync(), this.#abort.signal);
    const onNode = (node: core.Node): void => {
      if (podCidrsOf(node).length > 0) onPodCidrsAssigned(podCidrsOf(node));
      if (condition(node, "Ready")?.status === "Unknown") syncNode();
      this.syncNow();
    };
    this.#informer.on({ add: onNode, update: (_, node) => onNode(node), delete: syncNode });
    this.#informer.start();
  }

  syncNow(): void {
    this.#resync?.requestSync();
  }

  notReady(): string | undefined {
    return this.#failure;
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#informer.stop();
  }

  async #sync(): Promise<void> {
    const { transport, nodeName, machineNetworkStatus, proxyMode } = this.#options;
    const node = this.#informer.lister.get(nodeName);
    this.#machine = machineNetworkStatus();
    this.#firewall = this.#options.firewallReport();
    if (!node) return;
    try {
      const patch = nodePatch(
        node,
        this.#saved,
        this.#machine,
        realClock.now(),
        proxyMode(),
        this.#policySupport(),
        this.#firewall,
        this.#options.nodePortAddresses,
      );
      // The agent may update only its Node's status, but that subresource also carries the
      // metadata.
      if (patch)
        await resource(transport, nodes).patch(nodeName, "strategic", patch, {
          subresource: "status",
        });
      else this.#save(userMetadataOf(node, this.#options.labels));
      this.#failure = undefined;
      this.#failureLog.succeeded();
    } catch (error) {
      const { message } = error as Error;
      this.#failureLog.failed("Failed to update this node's Node object; will retry", error);
      this.#failure = message;
    }
  }

  #policySupport(): PolicySupport | undefined {
    const { proxyMode, allowsUnenforcedPolicies, hasFlannel } = this.#options;
    if (proxyMode() === "userspace") return allowsUnenforcedPolicies ? "optional" : undefined;
    return hasFlannel ? "enforced" : undefined;
  }

  #save(metadata: UserMetadata): void {
    if (deepEqual(metadata, this.#saved ?? { uid: metadata.uid, labels: {}, annotations: {} }))
      return;
    writeDurable(this.#file, JSON.stringify(metadata));
    this.#saved = metadata;
  }
}
