// Runs commands in containers. The OCI runtime stays a child of this process, so exec sessions, unlike containers, do
// not survive a restart.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { identifyProcess, signalProcess } from "../../platform/process.ts";
import { spawnPiped } from "../../platform/runtime/spawn.ts";
import { MAX_TIMER_DELAY } from "../../platform/time/clock.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { newId } from "../model/ids.ts";
import { lastMessage, type OciRuntime } from "../oci/runtime.ts";
import type { OciProcess, OciSpec } from "../oci/types.ts";

const log = logger("cri-runtime");

export interface ExecTarget {
  id: string;
  /** The directory for the session's temporary files. */
  bundle: string;
  spec: OciSpec;
  runtime: OciRuntime;
}

export interface Session {
  /** The command line of the OCI runtime. */
  argv: string[];
  /** Kills the command itself, not just the OCI runtime. Never throws, because timers and abort handlers call it. */
  kill(): void;
  /** Returns the error if the command could not be started. */
  startError(code: number): string | undefined;
  cleanup(): void;
}

/** Prepares an exec session. Its process spec is the container's, with `cmd` as the arguments. */
export function prepareExec(target: ExecTarget, cmd: readonly string[], tty: boolean): Session {
  if (cmd.length === 0) throw new RpcError(Code.InvalidArgument, "exec needs a command");
  const dir = join(target.bundle, `exec-${newId().slice(0, 16)}`);
  mkdirSync(dir, { mode: 0o700 });
  const env = tty && !target.spec.process.env.some((e) => e.startsWith("TERM=")) ? [...target.spec.process.env, "TERM=xterm"] : undefined;
  const process: OciProcess = { ...target.spec.process, args: [...cmd], terminal: tty, ...(env === undefined ? {} : { env }) };
  const pidFile = join(dir, "pid");
  const runtimeLog = join(dir, "log");
  writeFileSync(join(dir, "process.json"), JSON.stringify(process), { mode: 0o600 });
  const { runtime } = target;
  return {
    argv: [
      runtime.path,
      ...[...runtime.globalFlags, ...runtime.logFlags(runtimeLog)],
      ...["exec", "--process", join(dir, "process.json"), "--pid-file", pidFile, target.id],
    ],
    kill() {
      try {
        const found = identifyProcess(Number(readOr(pidFile, "NaN")));
        if (found !== undefined) signalProcess(found, "SIGKILL");
      } catch (error) {
        log.error("Failed to kill exec process", error, { containerID: target.id });
      }
    },
    startError(code) {
      // A PID file shows that the command started. Otherwise, the runtime's log has the error.
      if (code === 0 || readOr(pidFile, "") !== "") return undefined;
      return lastMessage(readOr(runtimeLog, "")) || `exec failed with exit code ${code}`;
    },
    cleanup: () => rmSync(dir, { recursive: true, force: true }),
  };
}

function readOr(path: string, fallback: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return fallback;
    throw error;
  }
}

export interface ExecResult {
  stdout: Uint8Array;
  stderr: Uint8Array;
  exitCode: number;
}

/** The byte limit per output stream, the same as the kubelet's. */
const MAX_OUTPUT = 16 << 20;

async function collect(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of stream) {
    if (size < MAX_OUTPUT) chunks.push(chunk.subarray(0, MAX_OUTPUT - size));
    size += chunk.length;
  }
  return Buffer.concat(chunks);
}

/** Runs a command to its end. `timeout` in milliseconds, 0 for none. @throws RpcError DeadlineExceeded. */
export async function execSync(target: ExecTarget, cmd: readonly string[], timeout: number): Promise<ExecResult> {
  const session = prepareExec(target, cmd, false);
  let timedOut = false;
  try {
    const child = spawnPiped(session.argv);
    const timer =
      timeout > 0
        ? setTimeout(
            () => {
              timedOut = true;
              session.kill();
              // The command's children could keep the pipes open forever.
              child.kill("SIGKILL");
            },
            Math.min(timeout, MAX_TIMER_DELAY),
          )
        : undefined;
    const [stdout, stderr, exitCode] = await Promise.all([collect(child.stdout), collect(child.stderr), child.exited]);
    clearTimeout(timer);
    if (timedOut) {
      throw new RpcError(
        Code.DeadlineExceeded,
        `failed to exec in container: timeout ${timeout / 1000}s exceeded: context deadline exceeded`,
      );
    }
    const failure = session.startError(exitCode);
    if (failure !== undefined)
      throw new RpcError(Code.Unknown, `failed to exec in container: OCI runtime exec failed: ${failure}: unknown`);
    return { stdout, stderr, exitCode };
  } finally {
    session.cleanup();
  }
}
