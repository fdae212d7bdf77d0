// Keeps TCP connections, UDP flows and DNS queries open in a network namespace, for a test that
// changes the network under them.
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { Methods } from "./program.ts";

/** Milliseconds to wait for an answer that has to come. */
export const ANSWER_TIMEOUT = 20_000;

export class TrafficAgent implements AsyncDisposable {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>();
  #next = 0;

  /** @param inside returns the command that runs another in the namespace */
  constructor(inside: (command: string[]) => string[]) {
    const command = inside([process.execPath, join(import.meta.dirname, "program.ts")]);
    const env = { PATH: process.env.PATH };
    this.#child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "inherit", env });
    createInterface(Readable.from(this.#child.stdout)).on("line", (line) => {
      const { id, result, error } = JSON.parse(line);
      if (error) this.#calls.get(id)?.reject(new Error(error));
      else this.#calls.get(id)?.resolve(result);
      this.#calls.delete(id);
    });
    void this.#child.exited.then(() => {
      for (const { reject } of this.#calls.values()) reject(new Error("the agent has exited"));
    });
  }

  call<M extends keyof Methods>(
    method: M,
    ...args: Parameters<Methods[M]>
  ): Promise<Awaited<ReturnType<Methods[M]>>> {
    const id = this.#next++;
    const call = Promise.withResolvers<unknown>();
    this.#calls.set(id, call);
    this.#child.stdin.write(`${JSON.stringify([id, method, args])}\n`);
    this.#child.stdin.flush();
    return call.promise as Promise<Awaited<ReturnType<Methods[M]>>>;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#calls.clear();
    // A prefix such as nsenter passes no signal on.
    this.#child.stdin.end();
    await this.#child.exited;
  }
}
