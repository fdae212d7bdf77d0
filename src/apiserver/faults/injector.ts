// Applies a test cluster's fault injection rules, both to HTTP requests and to requests from
// in-process clients.

import type { StatusError } from "../../api/status.ts";
import { checkFaultRule, type FaultRule, type InjectedFault } from "../../client/fault-rule.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import { DelayedReader, type WatchSource } from "./delayed-reader.ts";
import { errorOf, type FaultTarget, matches } from "./rules.ts";

interface ActiveFault {
  readonly id: number;
  readonly rule: FaultRule;
  matched: number;
  hits: number;
  /** Callbacks that wait for the rule's delay. They run early if the rule is removed. */
  readonly waiting: Set<() => void>;
}

/** The faults with their counts, as JSON. */
export interface SavedFaults {
  lastId: number;
  faults: Omit<ActiveFault, "waiting">[];
}

interface OpenWatch {
  readonly request: FaultTarget;
  /** The faults that delay its events. */
  readonly delayedBy: Set<ActiveFault>;
  readonly events: DelayedReader<unknown>;
  end(error: StatusError | undefined): void;
}

/** A watch that rules can end and delay. */
export interface RegisteredWatch<T> {
  /** Replaces the watch's own `next`. */
  next(): Promise<T | undefined>;
  /** Must be called when the watch ends. */
  unregister(): void;
}

const endsWatches = ({ type }: FaultRule): boolean => type === "drop" || type === "expire";
const actsOnWatches = (rule: FaultRule): boolean =>
  endsWatches(rule) || rule.type === "lag" || rule.type === "hold";

const lagOf = ({ rule }: ActiveFault): number =>
  rule.type === "hold" ? Number.POSITIVE_INFINITY : (rule.delayMs ?? 0);

function release(fault: ActiveFault, watch: OpenWatch): void {
  if (watch.delayedBy.delete(fault)) watch.events.wake();
}

const snapshot = ({ id, rule, hits }: ActiveFault): InjectedFault => ({ id, rule, hits });

/** Counts a matching request, and returns whether the fault hits it. */
function shouldInject(fault: ActiveFault, request: FaultTarget): boolean {
  const { nth, every } = fault.rule;
  const times = fault.rule.times || (nth ? 1 : Number.POSITIVE_INFINITY);
  if (fault.hits >= times || !matches(fault.rule, request)) return false;
  const sinceFirst = ++fault.matched - (nth || every || 1);
  if (sinceFirst < 0 || sinceFirst % (every || 1) !== 0) return false;
  fault.hits++;
  return true;
}

export class FaultInjector {
  /** The API server sets this, so that rules can name resources as kubectl does. */
  withPluralName = (resource: string): string => resource;
  /** The API server sets this too. It describes a resource that the cluster lacks. */
  whyUnknown = (_resource: string): string | undefined => undefined;
  readonly #faults = new Map<number, ActiveFault>();
  readonly #watches = new Set<OpenWatch>();
  readonly #clock: Clock;
  #lastId = 0;

  /** @param clock measures delays */
  constructor(clock: Clock = realClock) {
    this.#clock = clock;
  }

  /** Throws a RangeError for a rule that is not valid. */
  add(given: FaultRule): InjectedFault {
    checkFaultRule(given);
    const resources = given.resources?.map(this.withPluralName);
    const rule = resources ? { ...given, resources } : given;
    const fault: ActiveFault = {
      id: ++this.#lastId,
      rule: structuredClone(rule),
      matched: 0,
      hits: 0,
      waiting: new Set(),
    };
    this.#faults.set(fault.id, fault);
    const matchingWatches =
      actsOnWatches(rule) && !rule.nth
        ? [...this.#watches].filter(({ request }) =>
            matches(rule, { ...request, needsHistory: true }),
          )
        : [];
    if (matchingWatches.length > 0) fault.hits++;
    for (const watch of matchingWatches) this.#applyToWatch(fault, watch);
    return snapshot(fault);
  }

  /** An unknown resource is no error, because its CRD may come later. */
  warningsOf({ resources = [] }: FaultRule): string[] {
    const reasons = resources.flatMap((resource) => this.whyUnknown(resource) ?? []);
    return reasons.map((reason) => `the fault may never apply, because ${reason}`);
  }

  list(): InjectedFault[] {
    return [...this.#faults.values()].map(snapshot);
  }

  save(): SavedFaults {
    const faults = Array.from(this.#faults.values(), ({ waiting: _, ...fault }) => fault);
    return { lastId: this.#lastId, faults };
  }

  /** Continues the faults of an earlier API server. */
  restore({ lastId, faults }: SavedFaults): void {
    this.#lastId = Math.max(this.#lastId, lastId);
    for (const fault of faults) this.#faults.set(fault.id, { ...fault, waiting: new Set() });
  }

  /** Undefined for an unknown ID. */
  remove(id: number): InjectedFault | undefined {
    const fault = this.#faults.get(id);
    if (!fault) return undefined;
    this.#faults.delete(id);
    for (const run of [...fault.waiting]) run();
    for (const watch of this.#watches) release(fault, watch);
    return snapshot(fault);
  }

  clear(): void {
    for (const id of [...this.#faults.keys()]) this.remove(id);
  }

  /** Whether a rule that selects objects by name would match this request, if it had such a name. */
  needsName(request: FaultTarget): boolean {
    return this.#faults
      .values()
      .some(({ rule }) => rule.names?.length && matches({ ...rule, names: [] }, request));
  }

  /**
   * Applies the rules to a request before it is handled: waits out their delays, and rejects with
   * the first error.
   */
  async admit(request: FaultTarget): Promise<void> {
    for (const fault of this.#faults.values()) {
      const actsLater =
        fault.rule.type === "lost" || (request.verb === "watch" && actsOnWatches(fault.rule));
      if (actsLater || !shouldInject(fault, request)) continue;
      if (fault.rule.delayMs) await new Promise<void>((resolve) => this.#delay(fault, resolve));
      const error = errorOf(fault.rule, request);
      if (error) throw error;
    }
  }

  /**
   * Applies the rules to a write that has succeeded, and rejects if a "lost" rule simulates a lost
   * response.
   */
  async afterWrite(request: FaultTarget): Promise<void> {
    const fault = [...this.#faults.values()].find(
      (each) => each.rule.type === "lost" && shouldInject(each, request),
    );
    if (fault?.rule.delayMs) await new Promise<void>((resolve) => this.#delay(fault, resolve));
    if (fault) throw errorOf(fault.rule, request);
  }

  /**
   * Registers an open watch, so that fault rules can terminate it or delay its events.
   * @param end terminates the watch. Called at most once, possibly synchronously. The error is
   *   undefined for a "drop" rule.
   */
  registerWatch<T>(
    request: FaultTarget,
    source: WatchSource<T>,
    end: OpenWatch["end"],
  ): RegisteredWatch<T> {
    const delayedBy = new Set<ActiveFault>();
    const events = new DelayedReader(
      source,
      () => Math.max(0, ...Array.from(delayedBy, lagOf)),
      this.#clock,
    );
    const watch = { request, delayedBy, events, end };
    this.#watches.add(watch);
    for (const fault of this.#faults.values()) {
      if (!actsOnWatches(fault.rule) || !shouldInject(fault, request)) continue;
      this.#applyToWatch(fault, watch);
      if (endsWatches(fault.rule)) break;
    }
    return { next: () => events.next(), unregister: () => void this.#watches.delete(watch) };
  }

  #applyToWatch(fault: ActiveFault, watch: OpenWatch): void {
    if (endsWatches(fault.rule)) return this.#end(fault, watch);
    watch.delayedBy.add(fault);
    if (fault.rule.type === "hold" && fault.rule.delayMs)
      this.#delay(fault, () => release(fault, watch));
  }

  #end(fault: ActiveFault, watch: OpenWatch): void {
    const end = () => {
      if (!this.#faults.has(fault.id) || !this.#watches.delete(watch)) return;
      // The error must not wait behind delayed events.
      watch.delayedBy.clear();
      watch.events.discard();
      watch.end(errorOf(fault.rule, watch.request));
    };
    if (fault.rule.delayMs) this.#delay(fault, end);
    else end();
  }

  #delay(fault: ActiveFault, then: () => void): void {
    const run = () => {
      timer.cancel();
      fault.waiting.delete(run);
      then();
    };
    const timer: Timer = this.#clock.after(fault.rule.delayMs ?? 0, run);
    fault.waiting.add(run);
  }
}
