// Reads a container's termination message from its file or the tail of its log (Kubernetes
// documentation, "Determine the Reason for Pod Failure").

import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { resolve } from "node:path";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { containerInfo } from "../../pod/labels.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { openLog } from "./log-file.ts";
import { parseLogLine } from "./log-format.ts";

const MAX_FILE_BYTES = 4096;
const MAX_LOG_BYTES = 2048;
const MAX_LOG_LINES = 80;

/**
 * The path may be in a volume, where a container could create a symbolic link or a FIFO. The flags
 * prevent following or blocking.
 */
const openMessageFile = (path: string) =>
  open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);

async function tail(path: string, size: number, openFile = openMessageFile): Promise<string> {
  try {
    await checkMountResponsive(path);
    await using file = await openFile(path);
    const { size: length } = await file.stat();
    const buffer = Buffer.alloc(Math.min(size, length));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, Math.max(0, length - size));
    return buffer.subarray(0, bytesRead).toString("utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    return `Error on reading termination log ${path}: ${(error as Error).message}`;
  }
}

async function logTail(path: string): Promise<string> {
  // Each line carries a prefix of some 40 bytes.
  const text = await tail(path, MAX_LOG_BYTES + MAX_LOG_LINES * 48, openLog);
  const lines = text.split("\n").filter((l) => l !== "");
  const parsed = lines.map((l) => parseLogLine(Buffer.from(l))).filter((l) => l !== undefined);
  const content = parsed
    .slice(-MAX_LOG_LINES)
    .flatMap((l) => (l.partial ? [l.content] : [l.content, Buffer.from("\n")]));
  return Buffer.concat(content).subarray(-MAX_LOG_BYTES).toString("utf8");
}

async function containerMessage(status: pb.ContainerStatus): Promise<string> {
  const info = containerInfo(status.annotations);
  if (info.terminationMessagePath) {
    const mount = status.mounts.find(
      (m) => resolve("/", m.containerPath) === resolve("/", info.terminationMessagePath),
    );
    const text = mount ? await tail(mount.hostPath, MAX_FILE_BYTES) : "";
    if (text !== "") return text;
  }
  const fallsBackToLogs =
    info.terminationMessagePolicy === "FallbackToLogsOnError" &&
    status.exitCode !== 0 &&
    status.logPath !== "";
  return fallsBackToLogs ? await logTail(status.logPath) : "";
}

/** Returns the runtime's message for an exited container, followed by the container's. */
export async function terminationMessage(status: pb.ContainerStatus): Promise<string> {
  return [status.message, await containerMessage(status)].filter((text) => text !== "").join(": ");
}
