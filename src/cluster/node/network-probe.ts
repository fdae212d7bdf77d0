// Probes whether another machine is reachable over the pod network. A blocked overlay has no other
// symptom on the node: it is Ready, and its pods run without DNS.

import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { canConnect } from "../../platform/runtime/can-connect.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import type { Peer } from "./peers.ts";

/** Milliseconds between probes, by the state of the network. */
const intervals = { working: 10_000, failing: 500, broken: 2000 } as const;
/**
 * How long probes must fail before a problem is reported, in milliseconds. The peer needs time to
 * discover this machine.
 */
const GRACE = 20_000;

export class NetworkProbe {
  readonly #peer: () => Peer | undefined;
  readonly #requirement: string;
  readonly #isUp: (peer: Peer) => Promise<boolean>;
  readonly #abort = new AbortController();
  #firstResult: PromiseWithResolvers<void> | undefined;
  #problem: string | undefined;
  readonly #marker: string;

  /**
   * @param requirement what the pod network needs between machines, in words
   * @param isUp whether the peer responds outside the pod network. If it does not, a failed probe
   *   is not counted
   * @param marker a file that is created at the first success
   */
  constructor(
    peer: () => Peer | undefined,
    requirement: string,
    isUp: (peer: Peer) => Promise<boolean>,
    marker: string,
  ) {
    this.#isUp = isUp;
    this.#marker = marker;
    this.#peer = peer;
    this.#requirement = requirement;
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  /** False for a node whose pod network has never reached another machine, as behind NAT. */
  get hasEverWorked(): boolean {
    return existsSync(this.#marker);
  }

  /** Starts probing. Idempotent. */
  start(): void {
    if (this.#firstResult) return;
    this.#firstResult = Promise.withResolvers();
    void this.#run().finally(this.#firstResult.resolve);
  }

  /** Resolves with the problem, if any, after the first success or the grace period. */
  async waitForResult(): Promise<string | undefined> {
    await this.#firstResult?.promise;
    return this.#problem;
  }

  stop(): void {
    this.#abort.abort();
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    let failingSince: number | undefined;
    while (!signal.aborted) {
      const [peer, started] = [this.#peer(), realClock.elapsed()];
      const isReached = peer?.probeTarget && (await canConnect(peer.probeTarget));
      // On a full disk, the next success tries again.
      if (isReached && !this.hasEverWorked)
        await writeFile(this.#marker, "").catch(() => undefined);
      const works = !peer?.probeTarget || isReached || !(await this.#isUp(peer));
      failingSince = works ? undefined : (failingSince ?? started);
      const isBroken = realClock.elapsed() - (failingSince ?? Number.POSITIVE_INFINITY) >= GRACE;
      this.#problem = isBroken
        ? `pods here cannot reach node ${peer!.name} at ${peer!.address}: ${this.#requirement}`
        : undefined;
      if (works || isBroken) this.#firstResult!.resolve();
      await wait(
        realClock,
        works ? intervals.working : isBroken ? intervals.broken : intervals.failing,
        signal,
      );
    }
  }
}
