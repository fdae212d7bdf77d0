// Under envtest, the API server runs in etcd's process (the host), and the kube-apiserver process
// only relays its arguments, signals, output and exit code. This file defines how the two find each
// other, and their messages: lines of JSON on a Unix socket.
import { lstatSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shortLivedEngineOptions } from "../../../platform/runtime/engine-options.ts";

export interface StartMessage {
  readonly type: "start";
  readonly args: readonly string[];
  /** The relay's {@link processContext}. */
  readonly context: string;
}

export type RelayMessage = StartMessage | { readonly type: "stop" };

/** If the connection closes without an `exit` message, the relay runs the API server itself. */
export type HostMessage =
  | { readonly type: "stderr"; readonly text: string }
  | { readonly type: "exit"; readonly code: number };

/** macOS's limit, which is lower than Linux's. */
const MAX_SOCKET_PATH_BYTES = 103;

/**
 * Returns the host's socket for an etcd client URL, or undefined unless the URL is a single plain
 * HTTP one on loopback.
 */
export function hostSocketPath(etcdUrl: string): string | undefined {
  const port = /^http:\/\/(?:127\.0\.0\.1|\[::1\]):(\d+)$/.exec(etcdUrl)?.[1];
  if (port === undefined) return undefined;
  return [tmpdir(), "/tmp"]
    .map((parent) => join(parent, `kubun-envtest-${process.geteuid!()}`, `${port}.sock`))
    .find((path) => Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES);
}

/**
 * Whether a path is a directory that only this user can access. Both sides check, because another
 * user could have created it first.
 */
export function isPrivateDirectory(path: string): boolean {
  try {
    const stats = lstatSync(path);
    return stats.isDirectory() && stats.uid === process.geteuid!() && (stats.mode & 0o077) === 0;
  } catch {
    return false;
  }
}

/**
 * Environment variables that shells set differently for each command, or that etcd sets for itself.
 */
const ignoredVariables = new Set(["_", "SHLVL", "OLDPWD", ...Object.keys(shortLivedEngineOptions)]);

/**
 * Describes what affects an API server besides its arguments. The host accepts only a relay whose
 * context equals its own.
 */
export function processContext(): string {
  const variables = Object.entries(process.env).filter(([name]) => !ignoredVariables.has(name));
  const namespaces = ["net", "mnt"].map(
    (name) => statSync(`/proc/self/ns/${name}`, { throwIfNoEntry: false })?.ino,
  );
  return JSON.stringify([
    process.execPath,
    process.argv[1],
    process.cwd(),
    namespaces,
    variables.sort(),
  ]);
}

/** Sends a message, unless the connection has closed. */
export function sendMessage(socket: Socket, message: RelayMessage | HostMessage): void {
  if (socket.writable) socket.write(`${JSON.stringify(message)}\n`);
}

/**
 * Passes each message to `handle`, and resolves when the connection closes. An error or an invalid
 * message closes it.
 */
export function receiveMessages<Message>(
  socket: Socket,
  handle: (message: Message) => void,
): Promise<void> {
  let partialLine = "";
  socket.setEncoding("utf8");
  socket.on("data", (text: string) => {
    const lines = (partialLine + text).split("\n");
    partialLine = lines.pop()!;
    try {
      for (const line of lines) handle(JSON.parse(line));
    } catch {
      socket.destroy();
    }
  });
  socket.on("error", () => socket.destroy());
  return new Promise((resolve) => socket.once("close", () => resolve()));
}
