// Reads a container's termination message from its file or the tail of its log (Kubernetes
// documentation, "Determine the Reason for Pod Failure").

import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { resolve } from "node:path";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { containerInfo } from "../../pod/labels.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { openLog } from "./log-file.ts";
import { printedText } from "./log-lines.ts";
import { findLogStart } from "./log-tail.ts";

const MAX_FILE_BYTES = 4096;
const MAX_LOG_BYTES = 2048;
const MAX_LOG_LINES = 80;

/**
 * The path may be in a volume, where a container could create a symbolic link or a FIFO. The flags
 * prevent following or blocking.
 */
const openMessageFile = (path: string) =>
  open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);

/** Returns the message that `read` finds in a file, or why the file cannot be read. */
async function readMessage(
  path: string,
  openFile: (path: string) => Promise<FileHandle>,
  read: (file: FileHandle, path: string) => Promise<Buffer>,
): Promise<string> {
  try {
    await checkMountResponsive(path);
    await using file = await openFile(path);
    return (await read(file, path)).toString("utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    return `Error on reading termination log ${path}: ${(error as Error).message}`;
  }
}

async function fileTail(file: FileHandle): Promise<Buffer> {
  const { size } = await file.stat();
  const buffer = Buffer.alloc(Math.min(MAX_FILE_BYTES, size));
  const { bytesRead } = await file.read(buffer, 0, buffer.length, size - buffer.length);
  return buffer.subarray(0, bytesRead);
}

async function logTail(file: FileHandle, path: string): Promise<Buffer> {
  const { offset, unfinished } = await findLogStart(file, path, { tail: MAX_LOG_LINES }, true);
  const log = file.createReadStream({ start: offset, autoClose: false });
  let tail: Buffer = Buffer.alloc(0);
  for await (const text of printedText(log, unfinished))
    tail = Buffer.concat([tail, text]).subarray(-MAX_LOG_BYTES);
  return tail;
}

async function containerMessage(status: pb.ContainerStatus): Promise<string> {
  const info = containerInfo(status.annotations);
  if (info.terminationMessagePath) {
    const mount = status.mounts.find(
      (m) => resolve("/", m.containerPath) === resolve("/", info.terminationMessagePath),
    );
    const text = mount ? await readMessage(mount.hostPath, openMessageFile, fileTail) : "";
    if (text !== "") return text;
  }
  const fallsBackToLogs =
    info.terminationMessagePolicy === "FallbackToLogsOnError" &&
    status.exitCode !== 0 &&
    status.logPath !== "";
  return fallsBackToLogs ? await readMessage(status.logPath, openLog, logTail) : "";
}

/** Returns the runtime's message for an exited container, followed by the container's. */
export async function terminationMessage(status: pb.ContainerStatus): Promise<string> {
  return [status.message, await containerMessage(status)].filter((text) => text !== "").join(": ");
}
