// Reduces an OCI spec to what a container can notice, as values by path.
import { statSync } from "node:fs";
import { posix } from "node:path";
import type { OciMount, OciSeccomp, OciSpec } from "../../../src/runtime/oci/types.ts";

export type Observation = Record<string, unknown>;

const sorted = (list: readonly string[] = []): string[] => list.toSorted();

/** Above every socket family of Linux, and above the next ones to come. */
const SOCKET_FAMILIES = 64;

const comparisons: Readonly<Record<string, (argument: number, value: number) => boolean>> = {
  SCMP_CMP_EQ: (argument, value) => argument === value,
  SCMP_CMP_LT: (argument, value) => argument < value,
  SCMP_CMP_GT: (argument, value) => argument > value,
};

function observeSeccomp(profile: OciSeccomp | undefined): Observation {
  if (profile === undefined) return {};
  const { defaultAction, defaultErrnoRet = 1, architectures, syscalls = [] } = profile;
  const rules: Record<string, Set<string>> = {};
  const families = new Set<number>();
  for (const { names, action, errnoRet, args = [] } of syscalls)
    for (const name of names) {
      const [first] = args;
      if (name === "socket" && first) {
        for (let family = 0; family < SOCKET_FAMILIES; family++)
          if (comparisons[first.op]!(family, first.value)) families.add(family);
        continue;
      }
      const conditions = args.map((arg) => [arg.index, arg.op, arg.value, arg.valueTwo ?? 0]);
      rules[name] ??= new Set();
      rules[name].add([action, errnoRet, ...conditions].join(" "));
    }
  return {
    seccomp: [defaultAction, defaultErrnoRet, sorted(architectures)],
    "seccomp.socket": [...families].sort((a, b) => a - b).join(),
    ...Object.fromEntries(
      Object.entries(rules).map(([name, all]) => [`seccomp.${name}`, sorted([...all])]),
    ),
  };
}

/** A runtime keeps its own files where it likes. */
function observeMount({ type, source = "", options }: OciMount, volumes: string): unknown {
  const isOwn = type === "bind" && !source.startsWith(volumes) && source !== "/dev/shm";
  const own = () => (statSync(source).isDirectory() ? "a directory" : "a file");
  return [type, isOwn ? own() : source, sorted(options).join()];
}

const isBelow = (path: string, parent: string): boolean =>
  path.startsWith(`${parent.replace(/\/$/, "")}/`);

/** @param volumes the directory of the volumes' sources */
export function observe(
  { process, root, mounts, linux, annotations }: OciSpec,
  volumes: string,
): Observation {
  const { memory, cpu, devices: deviceRules } = linux.resources ?? {};
  const destinations = mounts.map(({ destination }) => destination);
  const observation: Observation = {
    args: process.args,
    // The OCI runtime keeps the last value of a name.
    env: [...new Map(process.env.map((pair) => [pair.split("=")[0], pair])).values()],
    cwd: process.cwd,
    terminal: process.terminal ?? false,
    user: [process.user.uid, process.user.gid],
    groups: process.user.additionalGids,
    noNewPrivileges: process.noNewPrivileges ?? false,
    oomScoreAdj: process.oomScoreAdj,
    rlimits: (process as { rlimits?: unknown }).rlimits,
    apparmor: process.apparmorProfile !== undefined,
    readonly: root.readonly ?? false,
    hiddenMounts: sorted(
      destinations.filter((path, i) => destinations.slice(i + 1).some((p) => isBelow(path, p))),
    ),
    rootfsPropagation: linux.rootfsPropagation,
    maskedPaths: sorted(linux.maskedPaths),
    readonlyPaths: sorted(linux.readonlyPaths),
    devices: sorted(
      linux.devices?.map((d) => [d.path, d.type, d.major, d.minor, d.uid, d.gid].join()),
    ),
    deviceRules: sorted(
      deviceRules?.map((r) => [r.allow, r.type, r.major, r.minor, r.access].join()),
    ),
    annotations: sorted(Object.keys(annotations ?? {})),
    ...observeSeccomp(linux.seccomp),
  };
  for (const set of ["bounding", "effective", "permitted", "inheritable", "ambient"] as const)
    observation[`capabilities.${set}`] = sorted(process.capabilities?.[set]).join();
  for (const mount of mounts)
    observation[`mount ${posix.resolve(mount.destination)}`] = observeMount(mount, volumes);
  for (const { type, path } of linux.namespaces)
    observation[`namespace.${type}`] = path === undefined ? "new" : namespaceAt(path, type);
  for (const [name, value] of Object.entries({ ...memory, ...cpu }))
    observation[`resources.${name}`] = value;
  return observation;
}

/** Undefined for this process's namespace, which a container also gets if its spec names none. */
function namespaceAt(path: string, type: string): string | undefined {
  const own = `/proc/self/ns/${type === "network" ? "net" : type}`;
  return statSync(path).ino === statSync(own).ino ? undefined : "the pod's";
}
