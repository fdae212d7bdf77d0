// Felix for a cluster's node. Its code is loaded once the cluster has a network policy, or a CRD of
// Calico or of the network policy API.

import type { Felix, FelixOptions } from "../../calico/felix/mod.ts";
import { InformerFactory } from "../../client/informer.ts";
import { builtin, networkPolicies } from "../../client/resources.ts";
import { cleanup } from "../../network/policy-tables.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";

const log = logger("felix");
const crds = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
const POLICY_CRD = /\.(projectcalico\.org|policy\.networking\.k8s\.io)$/;

export interface NodeFelixOptions extends FelixOptions {
  /** HOST:PORT of the API server, which no policy may cut off. */
  apiServer?: string | undefined;
}

export class FelixOnDemand implements Component {
  readonly name = "felix";
  readonly #options: NodeFelixOptions;
  readonly #informers: InformerFactory;
  /** Resolves once it is known whether Felix is needed, and no old table is being deleted. */
  readonly #decided = Promise.withResolvers<void>();
  #loading: Promise<void> | undefined;
  #starting: Promise<void> | undefined;
  #felix: Felix | undefined;
  #problem: string | undefined = "waiting for the policy caches to sync";
  #isStopped = false;

  constructor(options: NodeFelixOptions) {
    this.#options = options;
    this.#informers = new InformerFactory(options.transport, { log });
  }

  async start(): Promise<void> {
    const policies = this.#informers.for(networkPolicies);
    // A CRD's schemas can take megabytes.
    const definitions = this.#informers.for(crds, {
      keep: (crd) => ({ metadata: crd.metadata }) as typeof crd,
    });
    const wake = (): void => {
      this.#loading ??= this.#load();
      this.#loading.catch((error: Error) => this.#fail(error));
    };
    policies.on({ add: wake });
    definitions.on({ add: ({ metadata }) => POLICY_CRD.test(metadata.name!) && wake() });
    this.#informers.start();
    await Promise.all([policies.synced, definitions.synced]);
    // An earlier run may have left tables that are no longer needed.
    if (!this.#loading) await cleanup(this.#options.tableName, this.#options.commandPrefix);
    this.#problem = undefined;
    this.#decided.resolve();
    await this.#loading;
    await this.#starting;
  }

  async #load(): Promise<void> {
    await this.#decided.promise;
    const { Felix, failsafePortsFor, ownAddresses } = await import("../../calico/felix/mod.ts");
    await this.#informers.stop();
    if (this.#isStopped) return;
    const { apiServer, ...options } = this.#options;
    const failsafe = apiServer ? failsafePortsFor(apiServer, ownAddresses()) : {};
    this.#felix = new Felix({ ...options, ...failsafe });
    this.#starting = this.#felix.start();
    this.#starting.catch((error: Error) => this.#fail(error));
  }

  #fail(error: Error): void {
    log.error("Failed to start enforcing network policies", error);
    this.#problem = error.message;
  }

  /** A pod waits for a Felix that is being loaded, and does not start if that has failed. */
  readonly admit: Felix["admit"] = async (pod, addresses) => {
    await this.#decided.promise;
    await this.#loading;
    await this.#felix?.admit(pod, addresses);
  };

  get hasHostEndpoints(): boolean {
    return this.#felix?.hasHostEndpoints ?? false;
  }

  get policedNamespaces(): string[] {
    return this.#felix?.policedNamespaces ?? [];
  }

  get findings(): Component["findings"] {
    return this.#felix?.findings;
  }

  notReady(): string | undefined {
    if (this.#isStopped) return "stopped";
    if (this.#loading && !this.#felix) return this.#problem ?? "starting";
    return (this.#felix ? this.#felix.notReady() : this.#informers.trouble) ?? this.#problem;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#informers.stop(), this.#felix?.stop()]);
  }
}
