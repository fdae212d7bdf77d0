// The fault rules of a test cluster. The API server's port and the library's clients both pass their requests through it.
import type { StatusError } from "../../api/status.ts";
import { checkFaultRule, type FaultRule, type InjectedFault } from "../../client/fault-rule.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import { errorOf, type FaultTarget, matches } from "./rules.ts";

interface Active {
  readonly id: number;
  readonly rule: FaultRule;
  matched: number;
  hits: number;
  /** What is waiting out the rule's delay. Each runs early when the rule is removed. */
  readonly waiting: Set<() => void>;
}

interface OpenWatch {
  readonly request: FaultTarget;
  end(error: StatusError | undefined): void;
}

const endsWatches = ({ type }: FaultRule): boolean => type === "drop" || type === "expire";

const snapshot = ({ id, rule, hits }: Active): InjectedFault => ({ id, rule, hits });

/** Counts a matching request, and returns whether the fault hits it. */
function hits(fault: Active, request: FaultTarget): boolean {
  const { times, every } = fault.rule;
  if ((times && fault.hits >= times) || !matches(fault.rule, request) || ++fault.matched % (every || 1) !== 0) return false;
  fault.hits++;
  return true;
}

export class FaultInjector {
  readonly #faults = new Map<number, Active>();
  readonly #watches = new Set<OpenWatch>();
  readonly #clock: Clock;
  #lastId = 0;

  /** @param clock measures delays */
  constructor(clock: Clock = realClock) {
    this.#clock = clock;
  }

  /** Throws a RangeError for a rule that is not valid. */
  add(rule: FaultRule): InjectedFault {
    checkFaultRule(rule);
    const fault: Active = { id: ++this.#lastId, rule: structuredClone(rule), matched: 0, hits: 0, waiting: new Set() };
    this.#faults.set(fault.id, fault);
    const open = endsWatches(rule) ? [...this.#watches].filter(({ request }) => matches(rule, { ...request, resumes: true })) : [];
    if (open.length > 0) fault.hits++;
    for (const watch of open) this.#end(fault, watch);
    return snapshot(fault);
  }

  list(): InjectedFault[] {
    return [...this.#faults.values()].map(snapshot);
  }

  /** Undefined for an unknown ID. */
  remove(id: number): InjectedFault | undefined {
    const fault = this.#faults.get(id);
    if (!fault) return undefined;
    this.#faults.delete(id);
    for (const release of [...fault.waiting]) release();
    return snapshot(fault);
  }

  clear(): void {
    for (const id of [...this.#faults.keys()]) this.remove(id);
  }

  /** Applies the rules to a request before it is handled: waits out their delays, and rejects with the first error. */
  async admit(request: FaultTarget): Promise<void> {
    for (const fault of this.#faults.values()) {
      if ((request.verb === "watch" && endsWatches(fault.rule)) || !hits(fault, request)) continue;
      if (fault.rule.delayMs) await new Promise<void>((resolve) => this.#delay(fault, resolve));
      const error = errorOf(fault.rule, request);
      if (error) throw error;
    }
  }

  /**
   * Lets rules end a watch that was admitted. Call the result when the watch is over.
   * @param end called at most once, possibly before this returns; without an error for a dropped watch
   */
  follow(request: FaultTarget, end: OpenWatch["end"]): () => void {
    const watch = { request, end };
    this.#watches.add(watch);
    const fault = [...this.#faults.values()].find((each) => endsWatches(each.rule) && hits(each, request));
    if (fault) this.#end(fault, watch);
    return () => void this.#watches.delete(watch);
  }

  #end(fault: Active, watch: OpenWatch): void {
    const end = () => {
      if (this.#faults.has(fault.id) && this.#watches.delete(watch)) watch.end(errorOf(fault.rule, watch.request));
    };
    if (fault.rule.delayMs) this.#delay(fault, end);
    else end();
  }

  #delay(fault: Active, then: () => void): void {
    const release = () => {
      timer.cancel();
      fault.waiting.delete(release);
      then();
    };
    const timer: Timer = this.#clock.after(fault.rule.delayMs ?? 0, release);
    fault.waiting.add(release);
  }
}
