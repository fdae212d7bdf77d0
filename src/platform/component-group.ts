// Components with one life cycle: started in order or concurrently, and stopped in reverse.
import type { Component } from "./component.ts";
import { logger } from "./log.ts";

const log = logger("kubun");

/** A {@link Component} or a background loop. `stop` must work after a failed `start`. */
export interface Member {
  readonly name: string;
  start(): unknown;
  stop(): unknown;
  notReady?(): string | undefined;
}

/** Reports the start of each member, as `Progress` of `kubun up` does. */
export interface StartReporter {
  run(name: string, work: () => Promise<void>, note: () => string): Promise<void>;
}

const silent: StartReporter = { run: (_name, work) => work() };

export class ComponentGroup<M extends Member = Component> {
  readonly #reporter: StartReporter;
  /** The stages, in start order. The members of one stage start and stop concurrently. */
  readonly #stages: (readonly M[])[] = [];
  #stopped: Promise<void> | undefined;
  readonly #stopping = new AbortController();

  constructor(reporter: StartReporter = silent) {
    this.#reporter = reporter;
  }

  /** Aborts before the first member stops. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** The members, in start order. */
  get members(): M[] {
    return this.#stages.flat();
  }

  /** Adds members that are already running, each as a separate stage. */
  adopt(...members: M[]): void {
    for (const member of members) this.#stages.push([member]);
  }

  /**
   * Starts a member and adds it to the group. Members are stopped in reverse start order.
   * @param note returns extra text that the reporter shows next to the member's name once it has
   *   started
   */
  async start<T extends M>(member: T, note?: (member: T) => string): Promise<T> {
    this.#addStage([member]);
    await this.#start(member, () => note?.(member) ?? "");
    return member;
  }

  /** Starts members concurrently. Rejects with the first failure. */
  async startTogether(members: readonly M[]): Promise<void> {
    this.#addStage(members);
    await Promise.all(members.map((member) => this.#start(member, () => "")));
  }

  /** Runs the startup steps. If they throw, stops the group and rethrows. */
  async rollBackOnError<T>(steps: () => Promise<T>): Promise<T> {
    try {
      return await steps();
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** The name and problem of the first member that is not ready. */
  notReady(): string | undefined {
    for (const member of this.members) {
      const problem = member.notReady?.();
      if (problem !== undefined) return `${member.name}: ${problem}`;
    }
    return undefined;
  }

  /**
   * Stops every member, even one that is still starting. If a member fails to stop, logs the error
   * and continues. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopping.abort();
    this.#stopped ??= this.#stopStages();
    return this.#stopped;
  }

  #addStage(members: readonly M[]): void {
    // One branch of a parallel start can get here after another has failed.
    if (this.#stopped)
      throw new Error(
        `${members.map(({ name }) => name).join(", ")} was not started: the group has stopped`,
      );
    this.#stages.push(members);
  }

  #start(member: M, note: () => string): Promise<void> {
    return this.#reporter.run(member.name, async () => void (await member.start()), note);
  }

  async #stopStages(): Promise<void> {
    for (const stage of this.#stages.toReversed()) await Promise.all(stage.map(stopMember));
  }
}

async function stopMember(member: Member): Promise<void> {
  const started = performance.now();
  try {
    await member.stop();
    log.info(
      "Stopped",
      { component: member.name, milliseconds: Math.round(performance.now() - started) },
      2,
    );
  } catch (error) {
    log.error("Failed to stop a component", error, { component: member.name });
  }
}
