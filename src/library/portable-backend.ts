// A control plane with simulated nodes, which needs only Web APIs. Both `kubun` and `kubun/web` run
// their clusters on it.

import { type FaultTarget, nameInBody, needsHistory } from "../apiserver/faults/rules.ts";
import type { LocalWebhook } from "../apiserver/model/local-webhooks.ts";
import type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import { builtin } from "../client/resources.ts";
import { type OnWarning, printWarning } from "../client/server-warnings.ts";
import type { ApiTransport, Target } from "../client/transport.ts";
import { waitFor } from "../client/wait-for.ts";
import { createClasses, createSimulation } from "../cluster/addons/simulated-cluster.ts";
import type { PlanePki } from "../cluster/credentials/plane-pki.ts";
import type { ClusterSpec } from "../cluster/model/spec.ts";
import type { SpecDir } from "../components/model/paths.ts";
import type { Simulation } from "../simulation/mod.ts";
import type { MemoryStore } from "../store/memory.ts";
import type { BaseBackend, ClusterOptions } from "./backend.ts";
import { type ControlPlane, startControlPlane } from "./control-plane.ts";
import { intercept, type RequestDetails, type Verb } from "./intercept.ts";
import { withJsonBodies } from "./serializable.ts";

export interface InitialState {
  spec: ClusterSpec;
  /** The directory against which relative file paths in the spec are resolved. */
  dir?: SpecDir | undefined;
  store: MemoryStore;
  simulatedNodes: number;
  /**
   * Whether the source cluster had nodes with a real container runtime. The clone simulates those
   * nodes.
   */
  hadRealNodes?: boolean;
}

export interface StartOptions
  extends InitialState,
    Pick<ClusterOptions, "stages" | "strict" | "skipSimulatedWebhooks"> {
  clock: OffsetClock;
  /** The keys of a cluster that restarts. By default, new keys are generated. */
  pki?: PlanePki | undefined;
  /** How many simulated nodes a cluster that restarts has already created. */
  createdNodes?: number | undefined;
}

/** @throws RangeError if the options for nodes are invalid */
export function checkNodeOptions({
  nodes: count = 0,
  simulated,
  args,
  stages,
  strict,
}: ClusterOptions): void {
  if (!Number.isInteger(count) || count < 0)
    throw new RangeError(`nodes must be a non-negative integer: got ${count}`);
  if (count > 0 && !simulated)
    throw new RangeError("kubun/web has only simulated nodes: set `simulated: true`");
  if (args) throw new RangeError("args requires real nodes: set `nodes`, without `simulated`");
  if (stages && count === 0)
    throw new RangeError("stages require simulated nodes: set how many with `nodes`");
  if (strict && count === 0)
    throw new RangeError("strict requires simulated nodes: set how many with `nodes`");
}

export abstract class PortableBackend implements BaseBackend {
  readonly clock: OffsetClock;
  onWarning: OnWarning = printWarning;
  readonly #options: StartOptions;
  /** Set by `start`. */
  protected controlPlane!: ControlPlane;
  #simulation: Simulation | undefined;

  constructor(options: StartOptions) {
    this.#options = options;
    this.clock = options.clock;
  }

  /** Resolves when the cluster is ready. A failed start leaves nothing running. */
  async start(): Promise<this> {
    const { spec, store, clock, pki, dir, simulatedNodes, hadRealNodes, stages, strict } =
      this.#options;
    this.controlPlane = await startControlPlane(spec, clock, store, dir, pki);
    const admin = (user: string): ApiTransport =>
      this.controlPlane.transport(user, "system:masters");
    const transport = admin("kubun:simulation");
    try {
      if (simulatedNodes > 0 || hadRealNodes)
        this.#simulation = createSimulation(spec, {
          transport,
          clock,
          simulatedNodes,
          createdNodes: this.#options.createdNodes,
          stages,
          strict,
          skipSimulatedWebhooks: this.#options.skipSimulatedWebhooks,
        });
      // Pods are not admitted until the default service account exists.
      await Promise.all([
        this.#simulation?.start(),
        this.#simulation && createClasses(spec, transport),
        waitFor(admin("kubernetes-admin"), builtin("v1/ServiceAccount"), "default", () => true),
      ]);
    } catch (error) {
      await this.stop();
      throw error;
    }
    return this;
  }

  transport(user: string, ...groups: string[]): ApiTransport {
    // Apply the fault rules here, because in-process requests bypass the API server's HTTP handler,
    // which normally applies them.
    const { faults } = this.controlPlane;
    const requestOf = (
      verb: Verb,
      target: Target,
      { options = {}, body }: RequestDetails = {},
    ): FaultTarget => ({
      ...target,
      name: target.name ?? nameInBody(body),
      user,
      verb: verb.toLowerCase(),
      needsHistory: needsHistory(verb, options),
    });
    const direct = this.controlPlane.programTransport(user, groups, this.onWarning);
    const transport = intercept(direct, {
      before: (...request) => faults.admit(requestOf(...request)),
      after: (...request) => faults.afterWrite(requestOf(...request)),
      interceptWatch: (target, options, source, end) =>
        faults.registerWatch(requestOf("watch", target, { options }), source, end),
    });
    return withJsonBodies(transport);
  }

  async serveWebhooks(service: string, answer: LocalWebhook): Promise<void> {
    this.controlPlane.localWebhooks.set(service, answer);
  }

  async addFault(rule: FaultRule): Promise<InjectedFault> {
    const { faults } = this.controlPlane;
    const fault = faults.add(rule);
    for (const warning of faults.warningsOf(fault.rule)) this.onWarning(warning);
    return fault;
  }

  async listFaults(): Promise<InjectedFault[]> {
    return this.controlPlane.faults.list();
  }

  async removeFault(id: number): Promise<void> {
    this.controlPlane.faults.remove(id);
  }

  async clearFaults(): Promise<void> {
    this.controlPlane.faults.clear();
  }

  abstract clone(): Promise<PortableBackend>;

  /** Returns the options that start a copy of this cluster, in memory and with new keys. */
  protected async cloneOptions(): Promise<StartOptions> {
    const { copyStore } = await import("./copy-store.ts");
    const store = await copyStore(this.#options.store, this.#options.spec);
    const clock = new OffsetClock();
    await clock.advance(Math.max(0, this.clock.now() - clock.now()));
    return { ...this.#options, store, clock, pki: undefined };
  }

  async stop(): Promise<void> {
    await this.#simulation?.stop();
    await this.controlPlane.stop();
  }
}
