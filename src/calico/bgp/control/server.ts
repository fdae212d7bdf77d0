// Serves the BIRD-compatible control socket for birdc, birdcl and calicoctl.
import { mkdirSync, rmSync } from "node:fs";
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { VERSION } from "../../../platform/version.ts";
import { runCommand } from "./commands.ts";
import type { ControlContext } from "./context.ts";
import type { ReplyLine } from "./format.ts";

const MAX_COMMAND_LENGTH = 4096;

const code = (n: number) => String(n).padStart(4, "0");

/** Adds BIRD's line prefixes. A "-" after the code means that more lines follow. */
export function* encodeLines(lines: Iterable<ReplyLine>): Generator<string> {
  let before: ReplyLine | undefined;
  for (const line of lines) {
    if (before) yield `${code(before.code)}-${before.text}\n`;
    before = line;
  }
  if (before) yield `${code(before.code)} ${before.text}\n`;
}

/** Rejects if another process is listening on the path. */
export async function serveControl(
  path: string,
  context: ControlContext,
): Promise<{ close(): Promise<void> }> {
  mkdirSync(dirname(path), { recursive: true });
  if (await hasListener(path)) throw new Error(`another daemon is listening on ${path}`);
  rmSync(path, { force: true });
  const clients = new Set<Socket>();
  const server: Server = createServer((socket) => {
    clients.add(socket);
    socket.on("close", () => clients.delete(socket));
    // The client has disconnected.
    socket.on("error", () => socket.destroy());
    socket.write(`0001 BIRD kubun ${VERSION} ready.\n`);
    let [text, queue] = ["", Promise.resolve()];
    socket.on("data", (data) => {
      text += data.toString();
      if (text.length > MAX_COMMAND_LENGTH) return socket.destroy();
      const lines = text.split("\n");
      text = lines.pop()!;
      for (const line of lines)
        if (line.trim() !== "")
          queue = queue.then(() => reply(socket, encodeLines(runCommand(context, line))));
    });
  });
  await new Promise<void>((resolve, reject) => server.once("error", reject).listen(path, resolve));
  return {
    close: async () => {
      for (const client of clients) client.destroy();
      await new Promise((resolve) => server.close(resolve));
      rmSync(path, { force: true });
    },
  };
}

/** The number of lines per write. */
const CHUNK = 500;

/** Streams a reply with backpressure, so that a million routes need not fit in memory. */
async function reply(socket: Socket, lines: Iterable<string>): Promise<void> {
  let chunk: string[] = [];
  for (const line of lines) {
    if (chunk.push(line) < CHUNK) continue;
    if (!socket.write(chunk.join("")))
      await new Promise<void>((resolve) => socket.once("drain", resolve).once("close", resolve));
    if (socket.destroyed) return;
    chunk = [];
  }
  socket.write(chunk.join(""));
}

const hasListener = (path: string) =>
  new Promise<boolean>((resolve) => {
    const socket = createConnection(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
