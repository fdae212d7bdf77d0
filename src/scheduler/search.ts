// Finds a node for a pod that is looked at by itself, or says why there is none and who
// could make room. Writes nothing.
import type * as policyV1 from "../api/gen/policy/v1.ts";
import type { Lister } from "../client/store.ts";
import { Rejected } from "./binder.ts";
import type { Cache } from "./cache.ts";
import type { Cycle } from "./cycle.ts";
import { asKubeletSees, diagnoseResize } from "./deferred-resize.ts";
import { NAME as DEVICES } from "./devices/profile.ts";
import { type Diagnosis, diagnose } from "./diagnosis.ts";
import type { Attempt } from "./framework/plugin.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Nominator } from "./nominator.ts";
import { type Opinion, type OwnPlugins, ownRefusal, running } from "./own-plugins.ts";
import type { PodInfo } from "./pod-info.ts";
import { type Candidate, ineligible, type Preemptions, preemptions } from "./preemption.ts";
import { type Topology, topologyRefusal } from "./topology.ts";
import type { Volumes } from "./volumes.ts";

/** What others were asked about a pod. */
export interface Asked {
  attempt: Attempt;
  opinion: Opinion;
}

/** Why a pod has no node, and what could be done about it. */
export interface Outcome extends Diagnosis {
  found?: Candidate[];
  why?: string;
  /** The place that it is nominated to stays its own. */
  keep?: boolean;
  underWay?: boolean;
}

export interface SearchParts {
  cache: Cache;
  cycle: Cycle;
  topology: Topology;
  volumes: Volumes;
  own: OwnPlugins;
  nominator: Nominator;
  preemptions: Preemptions;
  budgets: Lister<policyV1.PodDisruptionBudget>;
  random: () => number;
}

export class Search {
  readonly #parts: SearchParts;

  constructor(parts: SearchParts) {
    this.#parts = parts;
  }

  /** What plugins of the user's and extenders say of its nodes. Throws a Rejected when none will do for one of them. */
  async ask(info: PodInfo, attempt: Attempt): Promise<Opinion> {
    const { cache, cycle, own } = this.#parts;
    for (const { name, plugin } of info.profile.own.preFilter) {
      const why = await running(`PreFilter plugin ${JSON.stringify(name)}`, () => plugin.preFilter!(attempt));
      if (why === undefined) continue;
      const { why: more } = this.#preempt(info, { nodes: cache.size, candidates: [] }, () => undefined);
      throw new Rejected(name, `0/${cache.size} nodes are available: ${why}.${more ? ` ${withDevices(info, more)}` : ""}`);
    }
    this.find(info);
    return own.ask(info, attempt, cycle.feasible());
  }

  /** Counts pods nominated to nodes, of the same or higher priority, as if they were there. */
  find(info: PodInfo): NodeInfo | undefined {
    return this.#parts.nominator.counting(info, this.#parts.cache, () => this.#parts.cycle.run([info], false)[0]);
  }

  /** Candidates for preemption that the extenders agree to. */
  async agreed({ pod }: PodInfo, found: Candidate[]): Promise<Candidate[]> {
    for (const extender of this.#parts.own.extendersFor(pod)) {
      if (!extender.preempts || found.length === 0) continue;
      const victims = new Map(found.map((c) => [c.at.name, { pods: c.victims.map((v) => v.pod), violations: c.violations }]));
      try {
        const left = await extender.preempt(pod, victims);
        found = found.flatMap((c) => {
          const uids = left.get(c.at.name);
          return uids ? [{ ...c, victims: c.victims.filter((v) => uids.includes(v.pod.metadata.uid!)) }] : [];
        });
      } catch (error) {
        if (!extender.ignorable) throw error;
      }
    }
    return found;
  }

  /** A node after all, or why there is none. */
  look(info: PodInfo, asked?: Asked): NodeInfo | Outcome {
    return this.#parts.nominator.counting(info, this.#parts.cache, () => {
      const [at] = this.#parts.cycle.run([info], false, asked?.opinion.verdict);
      if (at) return at;
      const topology = this.#parts.topology.rules(info);
      const volumes = info.hasClaims ? this.#parts.volumes.needs(info.pod, info.profile.on.filter) : undefined;
      const own = asked?.opinion.refused;
      const limits = info.hasClaims ? this.#parts.volumes.limits(info.pod, info.profile) : undefined;
      const diagnosis = diagnose(info, this.#parts.cache, { volumes, limits, topology, own });
      // DynamicResources has no notes of the pod then; upstream ends the attempt with that error, and preempts nobody.
      if (diagnosis.isEarly && info.profile.on.postFilter.has(DEVICES)) return { ...diagnosis, why: "not found", keep: true };
      const others = (node: NodeInfo) =>
        limits?.(node) ??
        volumes?.refusal(node.node!) ??
        topologyRefusal(topology, node)?.reason ??
        (asked && ownRefusal(info, asked.attempt, node)?.reasons.join(", "));
      const outcome = { ...diagnosis, ...this.#preempt(info, diagnosis, others) };
      // Nobody else is asked whether it has devices to take back.
      if (outcome.why && !info.profile.own.postFilter.some(({ name }) => name === DEVICES)) outcome.why = withDevices(info, outcome.why);
      return outcome;
    });
  }

  /** Why the deferred resize of a pod does not fit on its node, and who could make room. Undefined if it fits. */
  lookAtResize(info: PodInfo): Outcome | undefined {
    const { cache, nominator } = this.#parts;
    const name = info.pod.spec.nodeName!;
    const at = cache.node(name);
    if (!at?.node) return { nodes: 0, plugins: new Set(["NodeName"]), message: `node "${name}" not found`, candidates: [] };
    return asKubeletSees(info, at, cache, () =>
      nominator.counting(info, cache, () => {
        const diagnosis = diagnoseResize(info, at, cache);
        return diagnosis && { ...diagnosis, ...this.#preempt(info, diagnosis, () => undefined) };
      }),
    );
  }

  /** Lets plugins change what keeps the pod away, and adds what they say of that. */
  async postFilter({ profile }: PodInfo, { attempt, opinion }: Asked, outcome: Outcome): Promise<void> {
    if (outcome.isEarly) return;
    const refused = new Map([...opinion.refused].map(([node, r]) => [node.name, r.reasons.join(", ")]));
    for (const { name, plugin } of profile.own.postFilter) {
      const said = await plugin.postFilter!(attempt, refused);
      if (said === undefined) continue;
      const { why } = outcome;
      // The built-in one has its place before preemption.
      outcome.why = !why ? said : name === DEVICES ? `${said}, ${why}` : `${why}, ${said}`;
    }
  }

  /** Where others may leave for the pod, or why none do. */
  #preempt(
    info: PodInfo,
    { nodes, candidates }: Pick<Diagnosis, "nodes" | "candidates">,
    others: (at: NodeInfo) => string | undefined,
  ): Partial<Outcome> {
    if (nodes === 0 || !info.profile.on.postFilter.has("DefaultPreemption")) return {};
    if (this.#parts.preemptions.isUnderWay(info.key)) return { underWay: true };
    const why = ineligible(info, candidates);
    if (why) return { why, keep: true };
    const found = preemptions(info, candidates, this.#parts.cache, this.#parts.budgets.list(), others, this.#parts.random);
    return typeof found === "string" ? { why: found } : { found };
  }
}

/** What preemption says, after what DynamicResources says of a pod that has no devices (nothing since 1.37). */
const withDevices = ({ profile }: PodInfo, why: string) =>
  profile.on.postFilter.has(DEVICES) && !profile.gates.atLeast("1.37") ? `no new claims to deallocate, ${why}` : why;
