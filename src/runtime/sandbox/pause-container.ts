// The process that keeps a shared PID namespace alive: the pause program as a
// container of its own, with nothing else in its root.
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../platform/log.ts";
import { identifyProcess, type ProcessId } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { spawnToFiles } from "../../platform/runtime/spawn.ts";
import { exposeRoot, removeExposedRoot } from "../oci/expose-root.ts";
import { oomScoreFloor } from "../oci/oom.ts";
import type { ProcessGroups } from "../oci/process-groups.ts";
import { lastMessage, type OciRuntime } from "../oci/runtime.ts";
import { sharedNamespaces } from "../oci/spec.ts";
import type { OciSpec } from "../oci/types.ts";
import { userSpec } from "../oci/users.ts";
import { pauseProgram } from "./pause.ts";
import type { SandboxRecord } from "./record.ts";
import { hostIdRangeOf } from "./users.ts";

/**
 * The UID of upstream's pause image. With a different UID, a container's root user cannot ptrace
 * the pause process by default.
 */
const PAUSE_USER = 65535;
/**
 * This is lower than any container's score, because all containers of the pod die with this
 * process.
 */
const OOM_SCORE_ADJ = -998;

const bundle = (dir: string) => join(dir, "holder");

/** Starts the pause container, named by the sandbox ID. */
export async function startPauseContainer(
  { oci: runtime, groups }: { oci: OciRuntime; groups: ProcessGroups },
  sandbox: SandboxRecord,
  dir: string,
  cgroupPath: string,
  log: Logger,
): Promise<ProcessId> {
  const { id, namespaces, config } = sandbox;
  const range = hostIdRangeOf(config.linux?.securityContext?.namespaceOptions);
  const users = userSpec(namespaces.user, range);
  const user = Math.min(PAUSE_USER, (range?.length ?? Number.POSITIVE_INFINITY) - 1);
  const rootfs = join(bundle(dir), "rootfs");
  mkdirSync(rootfs, { recursive: true });
  writeFileSync(join(rootfs, "pause"), pauseProgram(), { mode: 0o755 });
  const spec: OciSpec = {
    ociVersion: "1.0.2",
    process: {
      user: { uid: user, gid: user },
      args: ["/pause"],
      env: [],
      cwd: "/",
      noNewPrivileges: true,
      oomScoreAdj: Math.max(OOM_SCORE_ADJ, oomScoreFloor(log) ?? OOM_SCORE_ADJ),
    },
    root: { path: rootfs, readonly: true },
    mounts: [
      {
        destination: "/proc",
        type: "proc",
        source: "proc",
        options: ["nosuid", "noexec", "nodev"],
      },
      // crun requires a mount at /dev.
      {
        destination: "/dev",
        type: "tmpfs",
        source: "tmpfs",
        options: ["nosuid", "mode=755", "size=64k"],
      },
    ],
    linux: {
      ...users.mappings,
      namespaces: [
        ...users.namespaces,
        ...sharedNamespaces(namespaces),
        { type: "mount" },
        { type: "pid" },
      ],
      cgroupsPath: cgroupPath,
      resources: { cpu: { shares: 2 }, devices: [{ allow: false, access: "rwm" }] },
    },
  };
  for (const name of ["proc", "dev"]) mkdirSync(join(rootfs, name), { recursive: true });
  if (range) exposeRoot(spec, id, range.hostId);
  writeFileSync(join(bundle(dir), "config.json"), JSON.stringify(groups.adaptSpec(spec)));
  const pidFile = join(bundle(dir), "pid");
  const logFile = join(bundle(dir), "log");
  if (
    (await runToExit(
      runtime.command("create", "--bundle", bundle(dir), "--pid-file", pidFile, id),
      logFile,
    )) !== 0
  ) {
    throw new Error(
      `can't make the pod's PID namespace: ${lastMessage(readFileSync(logFile, "utf8"))}`,
    );
  }
  const pauseProcess = identifyProcess(Number(readFileSync(pidFile, "utf8")));
  if (pauseProcess === undefined)
    throw new Error("the init process of the pod's PID namespace exited immediately");
  await runtime.start(id, pauseProcess);
  return pauseProcess;
}

/**
 * Returns the exit code. stderr is a file, because the container inherits it and would keep a pipe
 * open.
 */
function runToExit(command: string[], log: string): Promise<number> {
  const stderr = openSync(log, "w");
  try {
    return spawnToFiles(command, { stderr }).exited;
  } finally {
    closeSync(stderr);
  }
}

export async function removePauseContainer(
  runtime: OciRuntime,
  id: string,
  dir: string,
): Promise<void> {
  await runtime.delete(id);
  removeExposedRoot(id);
  await removeTree(bundle(dir));
}
