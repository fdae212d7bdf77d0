// Selects a container's AppArmor profile, and provides a default that protects host settings.
import { existsSync, writeFileSync } from "node:fs";
import { readText } from "../../platform/files.ts";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import type { Logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import {
  type SecurityProfile,
  SecurityProfile_ProfileType as Type,
} from "../../rpc/gen/cri/runtime_pb.ts";

const APPARMOR_FS = "/sys/kernel/security/apparmor";

/** Patterns that match everything in a directory except a prefix. AppArmor has no negation. */
export const globsExcept = (directory: string, text: string): string[] =>
  [...text].map((letter, i) => `${directory}${text.slice(0, i)}[^${letter}]**`);

/**
 * Returns the default profile in apparmor_parser's syntax.
 * @param daemon the runtime's profile, which may signal containers
 * @param abi the policy ABI file, if the machine has it
 */
export function defaultProfile(name: string, daemon = "unconfined", abi?: string): string {
  const denied = [
    // Deny writes to /proc, except for /proc/<pid>/ and /proc/sys/kernel/shm*.
    "/proc/* w",
    ...[
      "/proc/[^1-9s]**",
      "/proc/s[^y]**",
      "/proc/sy[^s]**",
      ...globsExcept("/proc/sys/", "kernel/shm"),
    ].map((path) => `${path} w`),
    ...["/proc/kcore", "/proc/sysrq-trigger"].map((path) => `${path} rwklx`),
    // Deny writes to /sys, except for /sys/fs/cgroup.
    ...globsExcept("/sys/", "fs/cgroup").map((path) => `${path} wklx`),
    ...["/sys/firmware/**", "/sys/kernel/security/**", "/sys/devices/virtual/powercap/**"].map(
      (path) => `${path} rwklx`,
    ),
    "mount",
    // The kernel's cryptography and a virtual machine's host. Pods have no seccomp profile by
    // default, so only this keeps them from these sockets.
    "network alg",
    "network vsock",
  ];
  const senders = [...new Set(["unconfined", "runc", "crun", daemon])];
  // With no_new_privs the profile is stacked on that of the OCI runtime, and a stack's label lists
  // both: "crun//&kubun-1".
  const ownLabels = [name, `**//&${name}`, `${name}//&**`, `**//&${name}//&**`];
  const rules = [
    ...["network", "capability", "file", "umount"],
    ...senders.map((peer) => `signal (receive) peer=${JSON.stringify(peer)}`),
    ...ownLabels.map((peer) => `signal (send, receive) peer="${peer}"`),
    ...ownLabels.map((peer) => `ptrace (trace, tracedby, read, readby) peer="${peer}"`),
    ...denied.map((what) => `deny ${what}`),
  ];
  const head = abi ? `abi <${abi}>,\n` : "";
  return `${head}profile ${name} flags=(attach_disconnected, mediate_deleted) {\n${rules.map((rule) => `  ${rule},\n`).join("")}}\n`;
}

const parser = () => which("apparmor_parser", "/usr/sbin", "/sbin");

/** In a container or a user namespace, the kernel may allow nobody to load a profile. */
const isNested = (): boolean =>
  isInUserNamespace() || ["/.dockerenv", "/run/.containerenv"].some((file) => existsSync(file));

/** Whether AppArmor is enabled and apparmor_parser is installed. */
const isEnabled = () =>
  readText("/sys/module/apparmor/parameters/enabled")?.trim() === "Y" &&
  existsSync(APPARMOR_FS) &&
  parser() !== undefined;

/** The name of a cluster's default profile. */
export const profileName = (clusterId: string): string => `kubun-${clusterId}`;

export class AppArmor {
  readonly #name: string;
  readonly #log: Logger;
  /** Loaded once per process, so that an administrator can replace the profile. */
  #loading: Promise<void> | undefined;
  #isWarned = false;

  constructor(name: string, log: Logger) {
    this.#name = name;
    this.#log = log;
  }

  async #load(): Promise<void> {
    const [daemon] = (readText("/proc/self/attr/current") ?? "").trim().split(" (");
    const abi = "abi/3.0";
    const text = defaultProfile(
      this.#name,
      daemon || undefined,
      existsSync(`/etc/apparmor.d/${abi}`) ? abi : undefined,
    );
    await mustRun([parser()!, "--skip-cache", "--replace"], { input: text });
  }

  /**
   * Returns the loaded profile for a container, if any. Rejects with containerd's message if the
   * requested profile is unavailable.
   */
  async profile(
    requested: SecurityProfile | undefined,
    privileged: boolean,
  ): Promise<string | undefined> {
    if (requested?.profileType === Type.Unconfined) return undefined;
    if (!isEnabled()) {
      if (requested) throw new Error("apparmor is not supported");
      return undefined;
    }
    if (requested?.profileType === Type.Localhost) {
      const name = requested.localhostRef.replace(/^localhost\//, "");
      const loaded = readText(`${APPARMOR_FS}/profiles`);
      if (loaded !== undefined && !loaded.split("\n").some((line) => line.startsWith(`${name} (`)))
        throw new Error(`apparmor profile not found ${name}`);
      return name;
    }
    if (privileged) return undefined;
    this.#loading ??= this.#load();
    try {
      await this.#loading;
      return this.#name;
    } catch (error) {
      if (requested || !isNested()) {
        this.#loading = undefined;
        throw new Error(`failed to load the default AppArmor profile: ${(error as Error).message}`);
      }
      if (!this.#isWarned)
        this.#log.warn("Failed to load the default AppArmor profile; containers run without it", {
          err: (error as Error).message,
        });
      this.#isWarned = true;
      return undefined;
    }
  }
}

/** Unloads a profile if it is loaded. No process may still use it. */
export function removeProfile(name: string): void {
  if (
    readText(`${APPARMOR_FS}/profiles`)
      ?.split("\n")
      .some((line) => line.startsWith(`${name} (`))
  )
    writeFileSync(`${APPARMOR_FS}/.remove`, name);
}
