// Limits the cgroups of system daemons and Kubernetes components to their reservations, if
// --enforce-node-allocatable names them.
import { existsSync } from "node:fs";
import { list, type Option, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { toBytes, toMilli, toValue } from "../../api/quantity.ts";
import { cgroupDir } from "../../platform/linux/cgroup.ts";
import { type CgroupLimits, limitCgroup } from "../../platform/linux/cgroup-limits.ts";
import { cpuShares } from "../../pod/resources.ts";
import { type CgroupDriver, rootCgroup } from "../model/cgroup-names.ts";
import type { ResourceList } from "./reserved.ts";

const owners = ["system", "kube"] as const;
const levels: readonly string[] = [
  "pods",
  ...owners.flatMap((owner) => [`${owner}-reserved`, `${owner}-reserved-compressible`]),
  "none",
];

const enforceNodeAllocatable: Option<readonly string[]> = {
  ...list(
    "LEVEL,…",
    ["pods"],
    `what is limited to its share of the node: ${levels.join(", ")}; compressible limits only CPU`,
  ),
  parse(s) {
    const named = s.split(",").filter((level) => level !== "");
    if (named.some((level) => !levels.includes(level)))
      throw new Error(`must be some of ${levels.join(", ")}`);
    return named.filter((level) => level !== "none");
  },
};

const cgroupOption = (owner: string): Option<string> =>
  text(
    "PATH",
    "",
    `existing cgroup that is limited to --${owner}-reserved, if --enforce-node-allocatable says so`,
  );

const qosReserved: Option<Readonly<{ memory?: string }>> = {
  placeholder: "memory=PERCENT",
  fallback: {},
  help: "share of each QoS class's memory requests that the lower classes cannot use; needs the feature gate QOSReserved",
  parse(s) {
    if (s === "") return {};
    const [, memory] = /^memory=((?:100|\d\d?)%)$/.exec(s.trim()) ?? [];
    if (memory === undefined) throw new Error("must be memory=0% to memory=100%");
    return { memory };
  },
  merge: (before, next) => ({ ...before, ...next }),
};

export const reservationOptions = {
  qosReserved,
  enforceNodeAllocatable,
  systemReservedCgroup: cgroupOption("system"),
  kubeReservedCgroup: cgroupOption("kube"),
};

type ReservationSettings = Settings<typeof reservationOptions> &
  Record<"systemReserved" | "kubeReserved", ResourceList>;

interface ReservedCgroup {
  owner: string;
  path: string;
  limits: CgroupLimits;
}

/** The cgroups to limit. Throws if a level has no cgroup, or conflicts with another. */
export function reservedCgroups(settings: ReservationSettings): ReservedCgroup[] {
  const paths = { system: settings.systemReservedCgroup, kube: settings.kubeReservedCgroup };
  return owners.flatMap((owner) => {
    const level = `${owner}-reserved`;
    const isWhole = settings.enforceNodeAllocatable.includes(level);
    const isCompressible = settings.enforceNodeAllocatable.includes(`${level}-compressible`);
    if (!isWhole && !isCompressible) return [];
    if (isWhole && isCompressible)
      throw new Error(
        `--enforce-node-allocatable must not have both ${level} and ${level}-compressible`,
      );
    const path = paths[owner];
    if (!path)
      throw new Error(`--enforce-node-allocatable has ${level}, which needs --${level}-cgroup`);
    const { cpu, memory, pid } = settings[`${owner}Reserved`];
    const limits: CgroupLimits = {
      cpuShares: cpu === undefined ? undefined : cpuShares(toMilli(cpu)),
      // A limit of 0 would end every process in the cgroup.
      memory: (isWhole && toBytes(memory ?? "0")) || undefined,
      pids: (isWhole && toValue(pid ?? "0")) || undefined,
    };
    return [{ owner, path, limits }];
  });
}

/** Throws if a cgroup does not exist, or refuses its limits. */
export async function limitReservedCgroups(
  settings: ReservationSettings,
  cgroupDriver: CgroupDriver,
): Promise<void> {
  const exists = (path: string): boolean => existsSync(cgroupDir("cpu", path) ?? "");
  for (const { owner, path, limits } of reservedCgroups(settings)) {
    // With systemd, /system means /system.slice.
    const found = [rootCgroup({ cgroupRoot: path, cgroupDriver }), path].find(exists);
    if (found === undefined)
      throw new Error(`--${owner}-reserved-cgroup: the cgroup ${path} does not exist`);
    await limitCgroup(found, limits).catch((cause: Error) => {
      throw new Error(`--${owner}-reserved-cgroup: failed to limit ${found}: ${cause.message}`, {
        cause,
      });
    });
  }
}
