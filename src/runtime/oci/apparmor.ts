// What AppArmor keeps a container to, where the machine has it: the profile that the
// container names, or one that keeps it from setting the machine.
import { existsSync, writeFileSync } from "node:fs";
import { readText } from "../../platform/files.ts";
import type { Logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { type SecurityProfile, SecurityProfile_ProfileType as Type } from "../../rpc/gen/cri/runtime_pb.ts";

const FOLDER = "/sys/kernel/security/apparmor";

/** Patterns for all below a folder but what begins with some text: AppArmor has no other way to say that. */
export const allBut = (folder: string, text: string): string[] =>
  [...text].map((letter, i) => `${folder}${text.slice(0, i)}[^${letter}]**`);

/**
 * A profile that allows what root in a container needs, as apparmor_parser reads it.
 * @param name that it gets
 * @param daemon whose signals a container takes: the profile of whoever started it
 * @param abi the features that its rules were written for, where the machine has that file
 */
export function defaultProfile(name: string, daemon = "unconfined", abi?: string): string {
  const refused = [
    // All of /proc but processes, and the sizes of shared memory.
    "/proc/* w",
    ...["/proc/[^1-9s]**", "/proc/s[^y]**", "/proc/sy[^s]**", ...allBut("/proc/sys/", "kernel/shm")].map((path) => `${path} w`),
    ...["/proc/kcore", "/proc/sysrq-trigger"].map((path) => `${path} rwklx`),
    // All of /sys but cgroups.
    ...allBut("/sys/", "fs/cgroup").map((path) => `${path} wklx`),
    ...["/sys/firmware/**", "/sys/kernel/security/**", "/sys/devices/virtual/powercap/**"].map((path) => `${path} rwklx`),
    "mount",
  ];
  const senders = [...new Set(["unconfined", "runc", "crun", daemon])];
  // With no_new_privs the profile is stacked on that of the OCI runtime, and a stack's label lists both: "crun//&kubun-1".
  const own = [name, `**//&${name}`, `${name}//&**`, `**//&${name}//&**`];
  const rules = [
    ...["network", "capability", "file", "umount"],
    ...senders.map((peer) => `signal (receive) peer=${JSON.stringify(peer)}`),
    ...own.map((peer) => `signal (send, receive) peer="${peer}"`),
    ...own.map((peer) => `ptrace (trace, tracedby, read, readby) peer="${peer}"`),
    ...refused.map((what) => `deny ${what}`),
  ];
  const head = abi ? `abi <${abi}>,\n` : "";
  return `${head}profile ${name} flags=(attach_disconnected, mediate_deleted) {\n${rules.map((rule) => `  ${rule},\n`).join("")}}\n`;
}

const parser = () => which("apparmor_parser", "/usr/sbin", "/sbin");

/** Whether the kernel holds programs to profiles, and there is what loads them. */
const isEnabled = () => readText("/sys/module/apparmor/parameters/enabled")?.trim() === "Y" && existsSync(FOLDER) && parser() !== undefined;

/** What a cluster's default profile is called. */
export const profileName = (clusterId: string): string => `kubun-${clusterId}`;

export class AppArmor {
  readonly #name: string;
  readonly #log: Logger;
  /** Once for this process: whoever loads another one of that name means it. */
  #loading: Promise<void> | undefined;
  #isWarned = false;

  constructor(name: string, log: Logger) {
    this.#name = name;
    this.#log = log;
  }

  async #load(): Promise<void> {
    const [daemon] = (readText("/proc/self/attr/current") ?? "").trim().split(" (");
    const abi = "abi/3.0";
    const text = defaultProfile(this.#name, daemon || undefined, existsSync(`/etc/apparmor.d/${abi}`) ? abi : undefined);
    await mustRun([parser()!, "--skip-cache", "--replace"], { input: text });
  }

  /**
   * The loaded profile that a container runs under; undefined for none. Rejects in
   * containerd's words where it can't have the one that it asks for.
   */
  async profile(asked: SecurityProfile | undefined, privileged: boolean): Promise<string | undefined> {
    if (asked?.profileType === Type.Unconfined) return undefined;
    if (!isEnabled()) {
      if (asked) throw new Error("apparmor is not supported");
      return undefined;
    }
    if (asked?.profileType === Type.Localhost) {
      const name = asked.localhostRef.replace(/^localhost\//, "");
      const loaded = readText(`${FOLDER}/profiles`);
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
      // Within a container of somebody else's, the kernel may take no profiles.
      if (asked) throw error;
      if (!this.#isWarned)
        this.#log.warn("Failed to load the default AppArmor profile; containers run without it", { err: (error as Error).message });
      this.#isWarned = true;
      return undefined;
    }
  }
}

/** Takes a profile out of the kernel; fine if it is not there. Nobody may run under it any more. */
export function removeProfile(name: string): void {
  if (
    readText(`${FOLDER}/profiles`)
      ?.split("\n")
      .some((line) => line.startsWith(`${name} (`))
  )
    writeFileSync(`${FOLDER}/.remove`, name);
}
