// One leader election for the operators of a program, as a controller-runtime manager has one for
// its controllers.
import { dns1123Subdomain } from "../../api/names.ts";
import type { Settings } from "../../api/options/settings.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { logger } from "../../platform/log.ts";
import { hostname } from "../../platform/process-info.ts";
import { randomUUID } from "../../platform/uuid.ts";
import type { Client } from "../client.ts";
import type { ClientEnvironment } from "../environment.ts";
import { LeaderElector } from "../leaderelection.ts";
import type { electionOptions } from "../settings.ts";

type Durations = Partial<Settings<typeof electionOptions>>;

/** Replicas of different releases must agree on this, so the result for a name must never change. */
function leaseName(clientName: string): string {
  // What follows a slash in a User-Agent is a version.
  const name = clientName.replace(/\/v?\d.*/, "");
  if (dns1123Subdomain(name).length === 0) return name;
  const words =
    name
      .slice(0, 50)
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? [];
  return [...words, fnv32a(name).toString(16)].join("-");
}

class SharedElection {
  /** The name of the client. */
  readonly name: string;
  /** What the members reconcile. */
  readonly #subjects = new Set<string>();
  readonly #leave = new AbortController();
  /** Resolves with a signal that aborts when leadership ends. */
  readonly #elected = Promise.withResolvers<AbortSignal>();
  readonly #running: Promise<void>;
  readonly #elector: LeaderElector;
  #hasSeenLease = false;
  #hasEnded = false;

  constructor(
    { transport, namespace, name, environment }: Client,
    durations: Durations | undefined,
  ) {
    this.name = name;
    const identity = `${hostname()}_${randomUUID()}`;
    this.#elector = new LeaderElector(transport, {
      namespace,
      name: leaseName(name),
      identity,
      clock: environment.clock,
      isOnlyCandidate: () =>
        !electionsByEnvironment
          .get(environment)
          ?.some((other) => other !== this && other.name === name && !other.hasEnded),
      onStartedLeading: this.#elected.resolve,
      onStoppedLeading: () => {
        this.#hasEnded = true;
      },
      onNewLeader: (holder) => {
        this.#hasSeenLease = true;
        if (holder && holder !== identity)
          logger(name).warn("Waiting for the Lease, which another replica holds", {
            lock: `${namespace}/${leaseName(name)}`,
            holder,
          });
      },
      ...durations,
    });
    this.#running = this.#elector.run(this.#leave.signal);
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get problem(): string | undefined {
    return (
      this.#elector.problem ?? (this.#hasSeenLease ? undefined : "the Lease has not been read yet")
    );
  }

  has(subject: string): boolean {
    return this.#subjects.has(subject);
  }

  async join(
    subject: string,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    this.#subjects.add(subject);
    const aborted = Promise.withResolvers<undefined>();
    const onAbort = (): void => aborted.resolve(undefined);
    signal.addEventListener("abort", onAbort);
    try {
      const leading = await Promise.race([this.#elected.promise, aborted.promise]);
      if (leading) await work(AbortSignal.any([signal, leading]));
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#subjects.delete(subject);
      // All work ends before the Lease is released, because another replica may then take over.
      if (this.#subjects.size === 0) await this.#end();
    }
  }

  #end(): Promise<void> {
    this.#hasEnded = true;
    this.#leave.abort();
    return this.#running;
  }
}

const electionsByEnvironment = new WeakMap<ClientEnvironment, SharedElection[]>();

/** Why this client's operators could not take over from the leader. */
export const electionProblem = ({ environment, name }: Client): string | undefined =>
  electionsByEnvironment.get(environment)?.findLast((election) => election.name === name)?.problem;

/**
 * Calls `work` once this program leads, with a signal that aborts with `signal` or when leadership
 * is lost.
 * @param subject what `work` reconciles. A second caller with the same subject is another replica,
 *   and waits for the first.
 * @param durations have no effect if the election is already running
 */
export function runWhileLeading(
  client: Client,
  subject: string,
  durations: Durations | undefined,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  if (!client.environment.needsElection) return work(signal);
  const elections = (electionsByEnvironment.get(client.environment) ?? []).filter(
    ({ hasEnded }) => !hasEnded,
  );
  electionsByEnvironment.set(client.environment, elections);
  const candidates = elections.filter(({ name }) => name === client.name);
  let election = candidates.find((each) => !each.has(subject));
  if (!election) {
    if (candidates.length > 0)
      console.warn(
        `kubun: operate: another operator has ${subject}, so this one waits until that one stops; to run both, give each its own client.named(…)`,
      );
    election = new SharedElection(client, durations);
    elections.push(election);
  }
  return election.join(subject, signal, work);
}
