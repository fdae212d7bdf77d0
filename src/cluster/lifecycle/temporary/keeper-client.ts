// The client through which `kubun run` controls the process that starts and deletes its cluster
// (keeper.ts).

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { identifyProcess } from "../../../platform/process.ts";
import { selfCommand } from "../../../platform/program.ts";
import type { ClusterRequest, KeeperMessage, Outcome, StartedCluster } from "./protocol.ts";

export class Keeper {
  /** Resolves with an exit code if the cluster did not start. The keeper has printed the reason. */
  readonly started: Promise<StartedCluster | number>;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #exited: Promise<number>;

  constructor(request: ClusterRequest) {
    const [program, ...args] = selfCommand("run", "--keeper");
    // The keeper gets its own session, so that it outlives Ctrl-C and the end of this process
    // group.
    this.#child = spawn(program!, args, { detached: true, stdio: ["pipe", "pipe", "inherit"] });
    this.#exited = new Promise((resolve, reject) =>
      this.#child.once("error", reject).once("exit", (code) => resolve(code ?? 1)),
    );
    // The keeper's exit code reports the failure.
    this.#child.stdin.on("error", () => {});
    const line = new Promise<string>((resolve) =>
      createInterface(this.#child.stdout).once("line", resolve),
    );
    this.started = Promise.race([
      line.then((text) => JSON.parse(text) as StartedCluster),
      this.#exited.then((code) => code || 1),
    ]);
    this.#send(request);
  }

  /** Asks the keeper to terminate the command if this process is killed. */
  trackCommand(pid: number): void {
    const command = identifyProcess(pid);
    if (command) this.#send({ command });
  }

  /** Resolves once the cluster is deleted, with false if that failed. */
  async finish(outcome: Outcome): Promise<boolean> {
    this.#send({ outcome });
    this.#child.stdin.end();
    return (await this.#exited) === 0;
  }

  #send(message: KeeperMessage): void {
    this.#child.stdin.write(`${JSON.stringify(message)}\n`);
  }
}
