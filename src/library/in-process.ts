// A cluster that runs in this process.
import { type FaultTarget, needsHistory } from "../apiserver/faults/rules.ts";
import type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import { builtin } from "../client/resources.ts";
import type { ApiTransport, ListOptions, Target } from "../client/transport.ts";
import { waitFor } from "../client/wait-for.ts";
import { createClasses, simulationOf } from "../cluster/addons/simulated-cluster.ts";
import type { Simulation } from "../simulation/mod.ts";
import { MemoryStore } from "../store/memory.ts";
import type { ExternalAccess } from "./access.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { type ControlPlane, startControlPlane } from "./control-plane.ts";
import { intercept, type Verb } from "./intercept.ts";
import type { InitialState } from "./snapshot.ts";
import { type SpecOptions, specOf } from "./spec.ts";

type StartOptions = InitialState & Pick<ClusterOptions, "stages" | "strict">;

class InProcessBackend implements Backend {
  readonly clock: OffsetClock;
  readonly #controlPlane: ControlPlane;
  readonly #simulation: Simulation | undefined;
  readonly #startOptions: StartOptions;
  #access: Promise<ExternalAccess> | undefined;

  constructor(plane: ControlPlane, nodes: Simulation | undefined, clock: OffsetClock, startOptions: StartOptions) {
    this.#startOptions = startOptions;
    this.#controlPlane = plane;
    this.#simulation = nodes;
    this.clock = clock;
  }

  transport(user: string, ...groups: string[]): ApiTransport {
    // Apply the fault rules here, because in-process requests bypass the API server's HTTP handler, which normally applies them.
    const { faults } = this.#controlPlane;
    const requestOf = (verb: Verb, target: Target, options: ListOptions = {}): FaultTarget => ({
      ...target,
      user,
      verb: verb.toLowerCase(),
      needsHistory: needsHistory(verb, options),
    });
    return intercept(this.#controlPlane.transport(user, ...groups), {
      before: (...request) => faults.admit(requestOf(...request)),
      after: (...request) => faults.afterWrite(requestOf(...request)),
      interceptWatch: (target, options, next, end) => faults.registerWatch(requestOf("watch", target, options), next, end),
    });
  }

  async addFault(rule: FaultRule): Promise<InjectedFault> {
    return this.#controlPlane.faults.add(rule);
  }

  async listFaults(): Promise<InjectedFault[]> {
    return this.#controlPlane.faults.list();
  }

  async removeFault(id: number): Promise<void> {
    this.#controlPlane.faults.remove(id);
  }

  async clearFaults(): Promise<void> {
    this.#controlPlane.faults.clear();
  }

  async kubeconfig(): Promise<string> {
    this.#access ??= import("./access.ts").then(({ openExternalAccess }) => openExternalAccess(this.#controlPlane));
    return (await this.#access).path;
  }

  async clone(): Promise<Backend> {
    const { copyStore } = await import("./snapshot.ts");
    const store = await copyStore(this.#startOptions.store, this.#startOptions.spec);
    const clock = new OffsetClock();
    await clock.advance(Math.max(0, this.clock.now() - clock.now()));
    return start({ ...this.#startOptions, store }, clock);
  }

  async stop(): Promise<void> {
    // A failure to open the port was already reported to the caller of kubeconfig().
    const access = await this.#access?.catch(() => undefined);
    access?.close();
    await this.#simulation?.stop();
    await this.#controlPlane.stop();
  }
}

async function start(from: StartOptions, clock: OffsetClock): Promise<Backend> {
  const { spec, store, dataDir, simulatedNodes, hadRealNodes, stages, strict } = from;
  const plane = await startControlPlane(spec, clock, store, dataDir);
  const admin = (user: string) => plane.transport(user, "system:masters");
  const hasNodes = simulatedNodes > 0 || hadRealNodes;
  const transport = admin("kubun:simulation");
  const nodes = hasNodes ? simulationOf(spec, { transport, clock, simulatedNodes, stages, strict }) : undefined;
  const backend = new InProcessBackend(plane, nodes, clock, from);
  try {
    // Pods are not admitted until the default service account exists.
    await Promise.all([
      nodes?.start(),
      nodes && createClasses(spec, transport),
      waitFor(admin("kubernetes-admin"), builtin("v1/ServiceAccount"), "default", () => true),
    ]);
  } catch (error) {
    await backend.stop();
    throw error;
  }
  return backend;
}

async function initialStateOf(from: string | undefined, specOptions: SpecOptions): Promise<InitialState> {
  if (from === undefined) return { spec: specOf(specOptions), store: new MemoryStore(), simulatedNodes: 0, hadRealNodes: false };
  const [other] = Object.entries(specOptions).find(([, value]) => value !== undefined) ?? [];
  if (other) throw new RangeError(`${other} can't be used with from: a clone has the settings of its source`);
  return (await import("./snapshot.ts")).readInitialState(from);
}

/** Resolves when the cluster is ready. Throws a RangeError for invalid options. */
export async function startBackend({
  nodes: count = 0,
  simulated,
  stages,
  strict,
  from,
  ...specOptions
}: ClusterOptions): Promise<Backend> {
  if (!Number.isInteger(count) || count < 0) throw new RangeError(`nodes must be a non-negative integer: got ${count}`);
  if (count > 0 && !simulated)
    throw new RangeError("the library supports only simulated nodes: set `simulated: true`, or start real ones with `kubun up`");
  if (stages && count === 0) throw new RangeError("stages require simulated nodes: set how many with `nodes`");
  if (strict && count === 0) throw new RangeError("strict requires simulated nodes: set how many with `nodes`");
  const origin = await initialStateOf(from, specOptions);
  return start({ ...origin, simulatedNodes: count || origin.simulatedNodes, stages, strict }, new OffsetClock());
}
