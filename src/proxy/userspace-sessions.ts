// Keeps the relay's session affinity and UDP flows in a file, for the process that follows. In the
// nftables mode, the kernel keeps them.
import { mkdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import type { Sessions } from "../network/relay/model.ts";
import type { Relay } from "../network/relay/relay.ts";
import { readJson, writeAtomic } from "../platform/files.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock, Timer } from "../platform/time/clock.ts";

const VERSION = 1;
/** Milliseconds between saves of the affinities, for a process that is killed. */
const MIN_SAVE_PERIOD = 1000;

interface SavedSessions extends Sessions {
  version: number;
}

const isValid = (saved: Partial<SavedSessions> | null): saved is SavedSessions =>
  saved?.version === VERSION &&
  saved.affinities!.every(([, , usedAt]) => Number.isFinite(usedAt)) &&
  Object.values(saved.flows!).every((flows) =>
    flows.every(({ key, sourcePort }) => typeof key === "string" && sourcePort >>> 16 === 0),
  );

export class SessionFile {
  readonly #path: string;
  readonly #relay: Relay;
  readonly #clock: Clock;
  readonly #log: Logger;
  #timer: Timer | undefined;
  #written: string | undefined;
  #hasAffinity = false;
  #isClosed = false;

  /** Gives the saved sessions to the relay, which must not have started. */
  constructor(path: string, relay: Relay, { clock, log }: { clock: Clock; log: Logger }) {
    this.#path = path;
    this.#relay = relay;
    this.#clock = clock;
    this.#log = log;
    try {
      const saved = readJson<Partial<SavedSessions> | null>(path);
      if (saved === undefined) return;
      if (!isValid(saved)) throw new Error("unknown format");
      relay.restore(saved);
    } catch (err) {
      log.warn("Failed to read the saved sessions; clients may get other endpoints", { path, err });
    }
  }

  /** Starts the periodic saves. Call it for a Service with session affinity. */
  followAffinity(): void {
    if (!this.#hasAffinity) this.#schedule(MIN_SAVE_PERIOD);
    this.#hasAffinity = true;
  }

  /** Saves the flows too. Most are DNS queries, which would keep a periodic save busy. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#save("sessions");
  }

  #schedule(delay: number): void {
    if (this.#isClosed) return;
    this.#timer = this.#clock.after(delay, async () => {
      const clients = await this.#save("affinities");
      // A millisecond for each client keeps the cost at a constant share of the time.
      this.#schedule(Math.max(MIN_SAVE_PERIOD, clients));
    });
  }

  /** Returns the number of clients with affinity. */
  async #save(what: "sessions" | "affinities"): Promise<number> {
    try {
      const sessions = await this.#relay.sessions(what);
      if (sessions) this.#write(sessions);
      return sessions?.affinities.length ?? 0;
    } catch (err) {
      this.#log.info("Failed to save the sessions", { path: this.#path, err }, 2);
      return 0;
    }
  }

  #write(sessions: Sessions): void {
    const text = JSON.stringify({ version: VERSION, ...sessions } satisfies SavedSessions);
    if (text === this.#written) return;
    if (sessions.affinities.length + Object.keys(sessions.flows).length === 0)
      rmSync(this.#path, { force: true });
    else {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      writeAtomic(this.#path, text, 0o600);
    }
    this.#written = text;
  }
}
