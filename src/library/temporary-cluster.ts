// Runs the `kubun` command for a cluster with real nodes. The cluster is that of `kubun run`, whose
// command waits for the end of its standard input. So it is deleted however this process ends.

// biome-ignore lint/style/noRestrictedImports: this also runs on Node.js
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { sourceFile } from "../platform/program.ts";

const HOLD = "printenv KUBUN_CLUSTER; exec cat >/dev/null";

/**
 * Runs its arguments as an orphan, which survives an editor that kills a test with all its
 * descendants. Without npm's variable, kubun does not exit when it loses its parent.
 */
const AS_ORPHAN = `unset npm_lifecycle_event; exec 3<&0 4>&1
code=$( (/bin/sh "$@" <&3 >&4 3<&- 4>&-; echo $?) & ); exit "\${code:-1}"`;

/** Warnings with their remedies, and the notices of steps that take long. */
const SHOWN_AT_ONCE = /^(!|(kubun: )?warning:| +→)| \.\.\.$/;

interface Command {
  child: ChildProcessWithoutNullStreams;
  /** Resolves once the command has exited, with its messages if it has failed. */
  failure: Promise<string | undefined>;
}

/** @param shellArgs come before the program in the arguments of sh */
function spawnKubun(args: readonly string[], shellArgs: readonly string[] = []): Command {
  const program = sourceFile("../bin/kubun");
  if (!existsSync(program))
    throw new Error("real pods need the installed package: do not bundle kubun into this program");
  // Use a new session, so that a test still has its cluster while it handles Ctrl-C.
  const child = spawn("/bin/sh", [...shellArgs, program, ...args], { detached: true });
  // The exit code reports the failure.
  child.stdin.on("error", () => {});
  const messages: string[] = [];
  createInterface(child.stderr).on("line", (line) => {
    messages.push(line);
    if (SHOWN_AT_ONCE.test(line)) console.warn(line);
  });
  const failure = once(child, "close").then(([code, signal]) =>
    code === 0 ? undefined : messages.join("\n") || `kubun exited with ${signal ?? code}`,
  );
  return { child, failure };
}

/** Replaces the remedies that name the command line of `kubun run`, which the user never typed. */
const withLibraryRemedies = (text: string): string =>
  text
    .replace(/^kubun: /gm, "")
    .replace("--control-plane-only --simulated-nodes 1", "`simulated: true`")
    .replace(/ sudo .*printenv KUBUN_CLUSTER.*/, ' sudo env "PATH=$PATH" YOUR_TEST_COMMAND')
    .replace(
      / \S+ run .*printenv KUBUN_CLUSTER.*/,
      " Cluster.start({ nodes: 1, simulated: true })",
    );

export class TemporaryCluster {
  readonly dataDir: string;
  readonly #run: Command;

  private constructor(dataDir: string, run: Command) {
    this.dataDir = dataDir;
    this.#run = run;
  }

  /** @param flags those of `kubun run` */
  static async start(flags: readonly string[]): Promise<TemporaryCluster> {
    const run = spawnKubun(["run", ...flags, "--", "sh", "-c", HOLD], ["-c", AS_ORPHAN, "sh"]);
    for await (const dataDir of createInterface(run.child.stdout)) {
      run.child.stdout.resume();
      return new TemporaryCluster(dataDir, run);
    }
    const text = withLibraryRemedies((await run.failure) ?? "");
    throw new Error(`Cluster.start: ${text}\nFlags of kubun go in the option \`args\`.`);
  }

  /** Runs `kubun image COMMAND` on this cluster. Rejects with the command's messages. */
  async image(command: string, args: readonly string[]): Promise<void> {
    const { child, failure } = spawnKubun([
      "image",
      command,
      `--data-dir=${this.dataDir}`,
      ...args,
    ]);
    child.stdin.end();
    // The output of a failed RUN instruction may be in either stream.
    const output: string[] = [];
    createInterface(child.stdout).on("line", (line) => output.push(line));
    const messages = await failure;
    if (messages)
      throw new Error([`kubun image ${command} failed:`, ...output, messages].join("\n"));
  }

  /** Resolves once the cluster is deleted. */
  async delete(): Promise<void> {
    this.#run.child.stdin.end();
    const messages = await this.#run.failure;
    if (messages) throw new Error(`failed to delete the cluster:\n${messages}`);
  }
}
