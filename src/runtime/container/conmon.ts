// conmon monitors one container. It holds the standard streams, writes the CRI log and the exit
// code, and outlives the runtime.

import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  symlinkSync,
  writeSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { connectSeqpacket, streamOf } from "../../platform/ffi.ts";
import { readText } from "../../platform/files.ts";
import { identifyProcess, type ProcessId } from "../../platform/process.ts";
import { commandLineOf } from "../../platform/process-table.ts";
import { spawnWithChannel } from "../../platform/runtime/spawn.ts";
import { which } from "../../platform/runtime/which.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { lastMessage, type OciRuntime } from "../oci/runtime.ts";

export interface ConmonOptions {
  id: string;
  /** The bundle directory, with config.json and conmon's pipes and attach socket. */
  bundle: string;
  exitDir: string;
  persistDir: string;
  logPath?: string;
  terminal: boolean;
  stdin: boolean;
  /** Closes the container's input when the first client that attached leaves. */
  stdinOnce: boolean;
  runtime: OciRuntime;
}

export const pidFile = (bundle: string): string => join(bundle, "pid");
export const conmonPidFile = (bundle: string): string => join(bundle, "conmon.pid");

/**
 * Identifies the conmon of a container that was created since the last boot. Returns "gone" if it
 * has exited, and undefined if it has not written its PID.
 */
export function identifyConmon(bundle: string, id: string): ProcessId | "gone" | undefined {
  const pid = Number(readText(conmonPidFile(bundle)));
  if (!pid) return undefined;
  // The PID may have been reused while the runtime was down.
  return (commandLineOf(pid)?.includes(id) && identifyProcess(pid)) || "gone";
}

let conmonPath: string | undefined;

function findConmon(): string {
  conmonPath ??= which("conmon", "/usr/libexec/podman", "/usr/local/sbin", "/usr/sbin");
  if (conmonPath === undefined)
    throw new Error("conmon not found: install the Debian package conmon");
  return conmonPath;
}

/** The OCI runtime failed to create a container. */
export class CreateError extends Error {
  override name = "CreateError";
}

/**
 * conmon splits its log argument at colons. A log path with a colon is therefore passed via a
 * symlink in the bundle, conmon's cwd.
 */
function logArgument(bundle: string, path: string): string {
  if (!path.includes(":")) return path;
  symlinkSync(dirname(path), join(bundle, "logs"));
  return join("logs", basename(path));
}

/**
 * Creates the container under a new conmon; returns the pid of its first process, which waits to be
 * started.
 */
export async function createUnderConmon(options: ConmonOptions): Promise<number> {
  const { id, bundle, runtime } = options;
  const log = join(bundle, "conmon.log");
  const argv = [
    ...[findConmon(), "--api-version", "1", "-c", id, "-u", id, "-n", id, "-b", bundle],
    ...runtime.commandForCreate(bundle).flatMap((word, i) => [i ? "--runtime-arg" : "-r", word]),
    ...[
      "-p",
      pidFile(bundle),
      "-P",
      conmonPidFile(bundle),
      "--exit-dir",
      options.exitDir,
      "--persist-dir",
      options.persistDir,
    ],
    ...[
      "-l",
      options.logPath === undefined ? "none" : `k8s-file:${logArgument(bundle, options.logPath)}`,
      "--full-attach",
      "--no-sync-log",
    ],
    ...(options.terminal ? ["-t"] : []),
    ...(options.stdin ? ["-i"] : []),
    ...(options.stdin && !options.stdinOnce ? ["--leave-stdin-open"] : []),
  ];
  const stderr = openSync(log, "a", 0o600);
  let channel: number;
  try {
    channel = spawnWithChannel(argv, {
      stderr,
      cwd: bundle,
      // conmon rejects arguments that are invalid in its locale.
      env: {
        PATH: process.env.PATH ?? "/usr/sbin:/usr/bin:/sbin:/bin",
        LC_ALL: "C.UTF-8",
        _OCI_SYNCPIPE: "3",
      },
    });
  } finally {
    closeSync(stderr);
  }
  const response = await readFirstLine(channel);
  const { data, message } = parseResponse(response);
  if (data !== undefined && data > 0) return data;
  const reported = message ?? (existsSync(log) ? readFileSync(log, "utf8") : "");
  throw new CreateError(lastMessage(reported) || "conmon exited before the container was created");
}

const syncInfo = struct("oci.syncInfo", { data: "int", message: "string" });

function parseResponse(text: string): { data?: number; message?: string } {
  try {
    return decodeReply(text.split("\n").find((line) => line !== "") ?? "{}", syncInfo);
  } catch (error) {
    throw new CreateError(`conmon's response is not JSON: ${text.slice(0, 200)}`, { cause: error });
  }
}

/** Reads up to the first whole line: conmon keeps the channel open while the container runs. */
function readFirstLine(fd: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = streamOf(fd);
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
      if (text.includes("\n")) socket.destroy();
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(text));
  });
}

/**
 * The byte with which conmon marks a packet of an attached container's stderr. It marks stdout
 * with 2.
 */
export const STDERR = 3;

/** Connects to a container's standard streams. The caller owns the descriptor. */
export function connectAttach(bundle: string): number {
  const path = join(bundle, "attach");
  if (Buffer.byteLength(path) <= 107) return connectSeqpacket(path);
  const dir = openSync(bundle, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    return connectSeqpacket(`/proc/self/fd/${dir}/attach`);
  } finally {
    closeSync(dir);
  }
}

const RESIZE = 1;
const REOPEN = 2;

function control(bundle: string, kind: number, a: number, b: number): void {
  const fd = openSync(join(bundle, "ctl"), constants.O_WRONLY | constants.O_NONBLOCK);
  try {
    writeSync(fd, `${kind} ${a} ${b}\n`);
  } finally {
    closeSync(fd);
  }
}

/** Resizes the container's terminal, to at most 1000 rows and columns. */
export const resizeTerminal = (bundle: string, height: number, width: number): void =>
  control(bundle, RESIZE, Math.min(height, 1000), Math.min(width, 1000));

/** Milliseconds until conmon must have opened a new log. */
const REOPEN_TIMEOUT = 10_000;

/**
 * Makes conmon open the log file again, after it was renamed; resolves when the new one is there.
 * Rejects with ENXIO if conmon is gone.
 */
export async function reopenLog(bundle: string, path: string): Promise<void> {
  control(bundle, REOPEN, 0, 0);
  if (!(await pollUntil(() => existsSync(path), { interval: 1, timeout: REOPEN_TIMEOUT })))
    throw new Error(`conmon did not reopen the log at ${path}`);
}
