// The calls that a kubelet makes to its runtime and its drivers, in one sequence for each pod.
import { Code, RpcError } from "../../../src/rpc/model/types.ts";

export interface Call {
  readonly method: string;
  /** Absent for a call about the whole pod. */
  readonly container?: string;
  /** As JSON, where it is compared. */
  readonly request?: unknown;
}

export interface Fault {
  readonly method: string;
  /** Otherwise it lasts until it is repaired. */
  readonly once: boolean;
}

/** By pod name. Servers leave out a repeated call that changes nothing. */
export class Calls {
  readonly #calls = new Map<string, Call[]>();
  readonly faults = new Map<string, Fault>();
  /**
   * By the ID of a sandbox, mount or claim: the call that a power cut has made necessary. These may
   * come in any order before the next sandbox.
   */
  readonly owed = new Map<string, { pod: string; method: string }>();

  owedFor(pod: string): string[] {
    return [...this.owed.values()]
      .flatMap((call) => (call.pod === pod ? [call.method] : []))
      .sort();
  }

  of(pod: string): readonly Call[] {
    return this.#calls.get(pod) ?? [];
  }

  /** Throws if the pod has a fault for this method. How often a kubelet retries is not recorded. */
  record(pod: string, call: Call): void {
    const [earlier, fault] = [this.of(pod), this.faults.get(pod)];
    if (fault?.method !== call.method) return void this.#calls.set(pod, [...earlier, call]);
    if (fault.once) this.faults.delete(pod);
    const failed = { method: `${call.method} (failed)`, container: call.container };
    if (!earlier.some((other) => Bun.deepEquals(other, failed)))
      this.#calls.set(pod, [...earlier, failed]);
    throw new RpcError(Code.Internal, "injected fault");
  }
}
