// Leader election candidates for one Lease, each on a different API server. No two may ever lead at
// once.
import type { RestConfig } from "../../src/client/http.ts";
import { HttpTransport } from "../../src/client/http.ts";
import { LeaderElector } from "../../src/client/leaderelection.ts";

const quiet = { info() {}, warn() {}, error() {} };
/** Milliseconds before a leader steps down. */
const TERM = 10_000;

export class Leaders {
  readonly #stop = new AbortController();
  readonly #leading = new Set<string>();
  readonly #running: Promise<void>[];
  readonly #violations: string[] = [];
  /** The number of times that a candidate became leader. */
  terms = 0;

  constructor(servers: readonly RestConfig[], namespace: string) {
    this.#running = servers.map((server, i) =>
      this.#campaign(new HttpTransport(server, { timeout: 5000 }), namespace, `candidate ${i}`),
    );
  }

  /** Throws an Error if two led at once. */
  async end(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
    if (this.#violations.length > 0) throw new Error(this.#violations.slice(0, 10).join("\n"));
  }

  async #campaign(api: HttpTransport, namespace: string, identity: string): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const stepDown = new AbortController();
      let timer: ReturnType<typeof setTimeout> | undefined;
      const elector = new LeaderElector(api, {
        namespace,
        name: "soak",
        identity,
        log: quiet,
        leaseDuration: 5000,
        renewDeadline: 3500,
        retryPeriod: 500,
        onStartedLeading: (leadership) => {
          this.#leading.add(identity);
          this.terms++;
          if (this.#leading.size > 1)
            this.#violations.push(
              `${new Date().toISOString()} several lead: ${[...this.#leading].join(", ")}`,
            );
          leadership.addEventListener("abort", () => this.#leading.delete(identity), {
            once: true,
          });
          timer = setTimeout(() => stepDown.abort(), TERM);
        },
        onStoppedLeading: () => {},
      });
      await elector.run(AbortSignal.any([this.#stop.signal, stepDown.signal]));
      clearTimeout(timer);
    }
    api.close();
  }
}
