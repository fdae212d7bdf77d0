// Spawns the child process that hosts a program's clusters, and sends RPC calls to it over stdin
// and stdout.

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { deepFreeze } from "../api/equal.ts";
import { printWarning } from "../client/server-warnings.ts";
import { libraryDirectory, noAutoloadFlags, sourceFile } from "../platform/program.ts";
import {
  type Call,
  decodeError,
  encode,
  type Progress,
  type Reply,
  readMessages,
} from "./child-protocol.ts";

interface Pending {
  resolve(value: unknown): void;
  reject(error: Error): void;
  progress?(progress: Progress, setPaused: (isPaused: boolean) => void): void;
}

export class Connection {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #pending = new Map<number, Pending>();
  #lastId = 0;
  #refCount = 0;
  #failure: Error | undefined;

  constructor() {
    const host = libraryDirectory
      ? join(libraryDirectory, "library/child-host.js")
      : sourceFile("library/child-host.ts");
    // Use a new session, so that Ctrl-C sends SIGINT only to the parent.
    this.#child = spawn("/bin/sh", [sourceFile("../bin/bun"), ...noAutoloadFlags, host], {
      stdio: ["pipe", "pipe", "inherit"],
      detached: true,
    });
    this.#child.once("error", (cause) =>
      this.#fail(new Error(`failed to start Bun for the cluster: ${cause.message}`, { cause })),
    );
    this.#child.once("close", (code, signal) =>
      this.#fail(
        new Error(`the process that runs the cluster exited with ${signal ?? `code ${code}`}`),
      ),
    );
    // The "close" event reports the failure.
    this.#child.stdin.on("error", () => {});
    readMessages<Reply>(this.#child.stdout, (reply) => this.#receive(deepFreeze(reply)));
  }

  get isClosed(): boolean {
    return this.#failure !== undefined;
  }

  /**
   * Keeps this process running until the returned function is called. Otherwise, the child does not
   * keep this process alive.
   */
  keepAlive(): () => void {
    // The pipes of a child process are sockets.
    const handles = [this.#child, this.#child.stdin as Socket, this.#child.stdout as Socket];
    if (this.#refCount++ === 0) for (const handle of handles) handle.ref?.();
    return () => {
      if (--this.#refCount === 0) for (const handle of handles) handle.unref?.();
    };
  }

  /** Rejects with what the method threw, or when the child exits. `signal` ends a watch. */
  async call<T>(call: Call, progress?: Pending["progress"], signal?: AbortSignal): Promise<T> {
    if (this.#failure) throw this.#failure;
    const id = ++this.#lastId;
    // JSON would turn an omitted argument into null.
    const args = call.args.slice(0, call.args.findLastIndex((arg) => arg !== undefined) + 1);
    this.#child.stdin.write(encode({ id, call: { ...call, args } }));
    const cancel = () => this.#child.stdin.write(encode({ id }));
    signal?.addEventListener("abort", cancel);
    const release = this.keepAlive();
    try {
      return await new Promise<T>((resolve, reject) =>
        this.#pending.set(id, { resolve, reject, progress }),
      );
    } finally {
      this.#pending.delete(id);
      signal?.removeEventListener("abort", cancel);
      release();
    }
  }

  #receive(reply: Reply): void {
    const pending = this.#pending.get(reply.id);
    if ("warning" in reply) printWarning(reply.warning);
    else if ("opened" in reply || "event" in reply)
      pending?.progress?.(reply, (isPaused) =>
        this.#child.stdin.write(encode({ id: reply.id, isPaused })),
      );
    else if ("error" in reply) pending?.reject(decodeError(reply.error));
    else pending?.resolve(reply.value);
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    for (const pending of this.#pending.values()) pending.reject(this.#failure);
  }
}
