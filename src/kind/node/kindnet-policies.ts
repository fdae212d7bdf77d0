// Enforces network policies for as long as kindnet should run. If they ended with its pod, then a
// rollout, an eviction or an admission policy would open every pod on the node.

import { UnenforcedPolicies } from "../../calico/felix/unenforced.ts";
import { InformerFactory } from "../../client/informer.ts";
import { daemonSets } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { PolicyAgent } from "../../cluster/node/datapath.ts";
import { cleanup } from "../../network/policy-tables.ts";
import { logger } from "../../platform/log.ts";

const log = logger("felix");

export interface KindnetPoliciesOptions {
  transport: ApiTransport;
  nodeName: string;
  tableName: string;
  /** Whether the cluster was created with kindnet, so that policies without it get an Event. */
  expectsKindnet: boolean;
  createAgent(): PolicyAgent;
}

export class KindnetPolicies implements PolicyAgent {
  readonly name = "kindnet policies";
  readonly #informers: InformerFactory;
  readonly #options: KindnetPoliciesOptions;
  #warnings: UnenforcedPolicies | undefined;
  #agent: PolicyAgent | undefined;
  /** Settles when the agent has started. */
  #started: Promise<void> = Promise.resolve();
  /** Resolves when the previous agent's rules are gone. */
  #removed: Promise<void> = Promise.resolve();
  #hasDaemonSet = false;
  #containers = 0;
  #stopped = false;

  constructor(options: KindnetPoliciesOptions) {
    this.#options = options;
    this.#informers = new InformerFactory(options.transport, { log });
  }

  get hasHostEndpoints(): boolean {
    return this.#agent?.hasHostEndpoints ?? false;
  }

  get policedNamespaces(): string[] {
    return this.#agent?.policedNamespaces ?? [];
  }

  async start(): Promise<void> {
    const informer = this.#informers.for(daemonSets, {
      fieldSelector: "metadata.name=kindnet,metadata.namespace=kube-system",
    });
    const onChange = (): void => {
      // A node selector that matches nothing is a common way to turn a DaemonSet off.
      this.#hasDaemonSet = informer.lister
        .list()
        .some(({ status }) => status?.desiredNumberScheduled);
      this.#reconcile();
    };
    informer.on({ add: onChange, update: onChange, delete: onChange });
    this.#informers.start();
    void informer.synced.then(onChange);
  }

  get agent(): PolicyAgent | undefined {
    return this.#agent;
  }

  /** Runs the agent for a container of kindnet until `release`. Resolves when it has started. */
  acquire(): Promise<void> {
    this.#containers++;
    this.#reconcile();
    return this.#started;
  }

  release(): void {
    this.#containers--;
    // Until the DaemonSet is known, it must not count as deleted.
    void this.#informers.settled().then(() => this.#reconcile());
  }

  readonly admit: PolicyAgent["admit"] = async (pod, addresses) => {
    if (!this.#agent) await this.#informers.settled();
    await this.#agent?.admit(pod, addresses);
  };

  /** Kindnet's pod reports the agent's state. */
  notReady(): undefined {}

  /** The rules stay. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all([
      this.#informers.stop(),
      this.#removed,
      this.#agent?.stop(),
      this.#warnings?.stop(),
    ]);
  }

  #reconcile(): void {
    if (this.#stopped) return;
    const isWanted = this.#hasDaemonSet || this.#containers > 0;
    if (isWanted && !this.#agent) this.#startAgent();
    else if (!isWanted && this.#agent) this.#removeAgent(this.#agent);
    if (isWanted) {
      void this.#warnings?.stop();
      this.#warnings = undefined;
    } else if (this.#options.expectsKindnet) this.#warnings ??= this.#startWarnings();
  }

  #startWarnings(): UnenforcedPolicies {
    const { transport, nodeName } = this.#options;
    const message = `kindnet does not run on node ${nodeName}, so network policies are not enforced there unless another agent does that`;
    const warnings = new UnenforcedPolicies(transport, nodeName, undefined, message);
    warnings.start().catch((error) => log.error("Failed to watch network policies", error));
    return warnings;
  }

  #startAgent(): void {
    const agent = this.#options.createAgent();
    this.#agent = agent;
    const isCurrent = (): boolean => this.#agent === agent && !this.#stopped;
    this.#started = this.#removed.then(() => (isCurrent() ? agent.start() : undefined));
    this.#started.catch((error) => {
      log.error("Failed to start enforcing network policies", error);
      // The container fails too, and its restart tries again.
      if (isCurrent()) this.#agent = undefined;
      return agent.stop();
    });
  }

  #removeAgent(agent: PolicyAgent): void {
    this.#agent = undefined;
    this.#removed = this.#removed
      .then(() => agent.stop())
      .then(() => cleanup(this.#options.tableName))
      .catch((error) => log.error("Failed to remove the rules of network policies", error));
  }
}
