// A program that runs on in a host of the lab, and what it wrote.
import { closeSync, openSync, readFileSync } from "node:fs";
import { until } from "../cluster.ts";

export class Daemon implements AsyncDisposable {
  readonly title: string;
  readonly #logFile: string;
  readonly #child: Bun.Subprocess;

  /**
   * @param command how this process starts it; nsenter is in front, and has it as its only child
   */
  constructor(
    title: string,
    command: readonly string[],
    logFile: string,
    env: Record<string, string> = {},
  ) {
    this.title = title;
    this.#logFile = logFile;
    const log = openSync(logFile, "a");
    this.#child = Bun.spawn([...command], {
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
  }

  log(): string {
    return readFileSync(this.#logFile, "utf8");
  }

  get ended(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Throws with the log where the program ended or time is over. */
  async until(what: string, probe: () => Promise<boolean>): Promise<void> {
    try {
      await until(`${this.title}: ${what}`, async () => this.ended || (await probe()));
      if (this.ended) throw new Error(`${this.title} ended with code ${this.#child.exitCode}`);
    } catch (error) {
      throw new Error(
        `${(error as Error).message}\n${this.log().split("\n").slice(-30).join("\n")}`,
      );
    }
  }

  /** Waits until it has ended by itself. */
  async ends(): Promise<void> {
    await until(`${this.title} to end`, () => this.ended);
  }

  /** Ends the program itself, and returns its exit code. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<number> {
    if (!this.ended) {
      const { pid } = this.#child;
      // nsenter waits for its child, and passes no signal on.
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
      process.kill(children === "" ? pid : Number(children), signal);
    }
    return this.#child.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
  }
}
