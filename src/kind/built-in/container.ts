// A running container of a built-in image, as its component sees it through /proc.
import { closeSync, constants, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Component } from "../../platform/component.ts";
import type { Logger } from "../../platform/log.ts";
import { isProcessAlive, type ProcessId, signalProcess } from "../../platform/process.ts";
import { resolveInside } from "../../runtime/images/layer.ts";

/** Plain JSON, because the control plane may run in another process than the kubelet. */
export interface ContainerRecord {
  id: string;
  podUid: string;
  component: string;
  process: ProcessId;
}

export interface BuiltInContainer extends ContainerRecord {
  /** The command line without the program. */
  words: readonly string[];
  env: Readonly<Record<string, string>>;
  /** Writes to the container's log too. */
  log: Logger;
}

export interface ContainerComponent extends Component {
  /** Called after `stop` if the container has ended, and not if only this process does. */
  cleanUp?(): Promise<void>;
}

/** Makes a container's component, not yet started. Throws for an invalid configuration. */
export type ComponentFactory = (container: BuiltInContainer) => Promise<ContainerComponent>;

export const rootOf = ({ process }: ContainerRecord): string => `/proc/${process.pid}/root`;

/** Where this process finds a file of the container. It follows the links of a volume once. */
export const fileIn = (container: ContainerRecord, path: string): string =>
  resolveInside(rootOf(container), path);

/** Where the node's process records the containers of the control plane. */
export const recordsDir = (runDir: string): string => join(runDir, "static-pods");

/**
 * Writes to the container's standard error, from where the runtime takes its log. The pipe is
 * closed again, because the runtime waits for its end when the container exits.
 */
export function writeToLog(container: ContainerRecord, text: string): void {
  writeToFile(container, () => `/proc/${container.process.pid}/fd/2`, text);
}

function writeToFile({ process }: ContainerRecord, locate: () => string, text: string): void {
  try {
    if (!isProcessAlive(process)) return;
    const fd = openSync(locate(), constants.O_WRONLY | constants.O_NONBLOCK);
    try {
      writeSync(fd, text);
    } finally {
      closeSync(fd);
    }
  } catch {
    // The container has just ended, or its pipe is full. The process's own log has the text.
  }
}

/** Ends a container whose component has failed, so that the kubelet restarts it with back-off. */
export function endContainer(container: ContainerRecord, { message }: Error): void {
  writeToFile(container, () => fileIn(container, "/dev/termination-log"), message);
  signalProcess(container.process, "SIGKILL");
}
