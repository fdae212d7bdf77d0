// Capabilities by number (linux/capability.h) and the sets a container gets.
import { readFileSync } from "node:fs";
import type { OciCapabilities } from "./types.ts";

const names =
  `CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST NET_ADMIN
NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME
SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON
BPF CHECKPOINT_RESTORE`
    .split(/\s+/)
    .map((name) => `CAP_${name}`);

/** The default capabilities of a container, the same as containerd's. */
const defaults =
  "CHOWN DAC_OVERRIDE FSETID FOWNER MKNOD NET_RAW SETGID SETUID SETFCAP SETPCAP NET_BIND_SERVICE SYS_CHROOT KILL AUDIT_WRITE"
    .split(" ")
    .map((name) => `CAP_${name}`);

let cachedCapabilities: ReadonlySet<string> | undefined;

/** Returns this process's capabilities, which bound those of containers. */
export function ownCapabilities(): ReadonlySet<string> {
  if (cachedCapabilities) return cachedCapabilities;
  const mask = BigInt(
    `0x${/^CapEff:\s*([0-9a-f]+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"}`,
  );
  cachedCapabilities = new Set(names.filter((_, i) => (mask >> BigInt(i)) & 1n));
  return cachedCapabilities;
}

export interface CapabilityRequest {
  privileged: boolean;
  add: readonly string[];
  drop: readonly string[];
  ambient: readonly string[];
}

const canonicalName = (name: string) =>
  name.toUpperCase().startsWith("CAP_") ? name.toUpperCase() : `CAP_${name.toUpperCase()}`;

/** Computes a container's capability sets. @throws Error for an unknown capability. */
export function capabilitySets(
  request: CapabilityRequest,
  available: ReadonlySet<string> = ownCapabilities(),
): OciCapabilities {
  const known = new Set([...names, "CAP_ALL"]);
  const unknown = [...request.add, ...request.drop, ...request.ambient]
    .map(canonicalName)
    .find((name) => !known.has(name));
  if (unknown !== undefined) throw new Error(`unknown capability ${JSON.stringify(unknown)}`);
  const add = request.add.map(canonicalName);
  const drop = request.drop.map(canonicalName);
  const requested = new Set(request.privileged || add.includes("CAP_ALL") ? names : defaults);
  if (drop.includes("CAP_ALL") && !request.privileged) requested.clear();
  for (const name of add) requested.add(name);
  if (!request.privileged) for (const name of drop) requested.delete(name);
  const set = names.filter((name) => requested.has(name) && available.has(name));
  const ambient = request.ambient.map(canonicalName).filter((name) => set.includes(name));
  return {
    bounding: set,
    effective: set,
    permitted: set,
    ...(ambient.length > 0 ? { inheritable: ambient, ambient } : {}),
  };
}
