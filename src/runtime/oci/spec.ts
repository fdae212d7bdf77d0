// Builds a container's OCI spec from its CRI config, its image and its sandbox. Pure.
import { posix } from "node:path";
import {
  type ContainerConfig,
  MountPropagation,
  NamespaceMode,
  SecurityProfile_ProfileType,
} from "../../rpc/gen/cri/runtime_pb.ts";
import type { ImageConfig } from "../images/oci.ts";
import { capabilitySets } from "./capabilities.ts";
import { toOciResources } from "./resources.ts";
import { defaultProfile } from "./seccomp.ts";
import type { OciDevice, OciMount, OciNamespace, OciSeccomp, OciSpec } from "./types.ts";
import type { ResolvedUser } from "./user.ts";
import { userSpec } from "./users.ts";

export interface SandboxView {
  hostname: string;
  /**
   * The paths of the pod's bind-mounted namespace files. If an entry is absent, the pod uses the
   * host's namespace.
   */
  namespaces: { net?: string; ipc?: string; uts?: string; user?: string };
  /** The host ID range of the pod's user namespace, if any. */
  users?: { hostId: number; length: number } | undefined;
  /** The process whose PID namespace the pod shares. */
  pausePid?: number;
  /** A directory that all containers of the pod see as /dev/shm. */
  shm?: string;
  resolvConf: string;
  hostsFile: string;
  hostnameFile: string;
  privileged: boolean;
}

export interface SpecInput {
  id: string;
  config: ContainerConfig;
  image: ImageConfig;
  user: ResolvedUser;
  sandbox: SandboxView;
  rootfs: string;
  cgroupPath: string;
  cgroupVersion: 1 | 2;
  /** Options of the host's cgroup v2 file system, such as nsdelegate. */
  cgroupOptions?: readonly string[];
  /** Process of the container whose PID namespace is shared (NamespaceMode TARGET). */
  pidTarget?: number;
  /** The lowest oom_score_adj that the runtime may set. Undefined if there is no limit. */
  oomScoreFloor?: number;
  devices: readonly OciDevice[];
  /** The content of a Localhost profile. */
  seccompProfile?: OciSeccomp;
  /** The name of a loaded profile. */
  apparmorProfile?: string;
  annotations: Record<string, string>;
}

const DEFAULT_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * Command line by the rules of Kubernetes: a command replaces entrypoint and cmd, args replace cmd.
 */
export function commandLine(config: ContainerConfig, image: ImageConfig): string[] {
  const { Entrypoint, Cmd } = image.config ?? {};
  if (config.command.length > 0) return [...config.command, ...config.args];
  const args = config.args.length > 0 ? config.args : (Cmd ?? []);
  // `ENTRYPOINT [""]` is how a Dockerfile removes the entrypoint of its base image.
  const isRemoved = Entrypoint?.length === 1 && Entrypoint[0] === "";
  const line = isRemoved ? [...args] : [...(Entrypoint ?? []), ...args];
  if (line.length === 0) throw new Error("no command specified");
  return line;
}

const utf8 = new TextDecoder();

/** Returns the image's environment, overridden by the container's. */
export function environment(
  config: ContainerConfig,
  image: ImageConfig,
  hostname: string,
): string[] {
  const env = new Map<string, string>();
  const put = (pair: string) => env.set(pair.slice(0, pair.indexOf("=")), pair);
  put(DEFAULT_PATH);
  if (config.tty) put("TERM=xterm");
  put(`HOSTNAME=${hostname}`);
  for (const pair of image.config?.Env ?? []) if (pair.includes("=")) put(pair);
  for (const { key, value } of config.envs) env.set(key, `${key}=${utf8.decode(value)}`);
  return [...env.values()];
}

const propagation: Readonly<Record<MountPropagation, string>> = {
  [MountPropagation.PROPAGATION_PRIVATE]: "rprivate",
  [MountPropagation.PROPAGATION_HOST_TO_CONTAINER]: "rslave",
  [MountPropagation.PROPAGATION_BIDIRECTIONAL]: "rshared",
};

const cleaned = (path: string) => posix.resolve("/", path);
const depth = (path: string) => path.split("/").filter((p) => p !== "").length;

/** The mounts of /proc, /dev, /sys and the other pseudo file systems. */
function kernelMounts({ sandbox, cgroupOptions = [] }: SpecInput, privileged: boolean): OciMount[] {
  const restricted = ["nosuid", "noexec", "nodev"];
  const access = privileged ? "rw" : "ro";
  // Only the owner of a network namespace may mount its sysfs.
  const canMountSys = sandbox.namespaces.user === undefined || sandbox.namespaces.net !== undefined;
  return [
    { destination: "/proc", type: "proc", source: "proc", options: restricted },
    {
      destination: "/dev",
      type: "tmpfs",
      source: "tmpfs",
      options: ["nosuid", "strictatime", "mode=755", "size=65536k"],
    },
    {
      destination: "/dev/pts",
      type: "devpts",
      source: "devpts",
      options: ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"],
    },
    { destination: "/dev/mqueue", type: "mqueue", source: "mqueue", options: restricted },
    canMountSys
      ? { destination: "/sys", type: "sysfs", source: "sysfs", options: [...restricted, access] }
      : {
          destination: "/sys",
          type: "bind",
          source: "/sys",
          options: ["rbind", "rro", ...restricted],
        },
    {
      destination: "/sys/fs/cgroup",
      type: "cgroup",
      source: "cgroup",
      // A privileged container mounts in the host's cgroup namespace, which overwrites the host's
      // cgroup2 options. So repeat them.
      options: [...restricted, "relatime", access, ...(privileged ? cgroupOptions : [])],
    },
  ];
}

/** The mounts that all containers of a pod share. */
function sandboxMounts({ config, sandbox }: SpecInput): OciMount[] {
  const access = config.linux?.securityContext?.readonlyRootfs ? "ro" : "rw";
  const files = {
    "/etc/hosts": sandbox.hostsFile,
    "/etc/hostname": sandbox.hostnameFile,
    "/etc/resolv.conf": sandbox.resolvConf,
  };
  return [
    {
      destination: "/dev/shm",
      type: "bind",
      source: sandbox.shm ?? "/dev/shm",
      options: ["rbind", "rprivate", "rw"],
    },
    ...Object.entries(files).map(([destination, source]) => ({
      destination,
      type: "bind",
      source,
      options: ["rbind", "rprivate", access],
    })),
  ];
}

function mounts(input: SpecInput, privileged: boolean): OciMount[] {
  const requested = input.config.mounts.map((m) => ({
    destination: m.containerPath,
    type: "bind",
    source: m.hostPath,
    options: [
      "rbind",
      propagation[m.propagation] ?? "rprivate",
      m.recursiveReadOnly ? "rro" : m.readonly ? "ro" : "rw",
    ],
  }));
  const requestedPaths = new Set(requested.map((m) => cleaned(m.destination)));
  const isKept = ({ destination }: OciMount) => !requestedPaths.has(destination);
  return [
    ...kernelMounts(input, privileged).filter(
      (m) => isKept(m) && !(requestedPaths.has("/dev") && m.destination.startsWith("/dev/")),
    ),
    // Sorted together, so that a volume at /etc does not hide resolv.conf.
    ...[...sandboxMounts(input).filter(isKept), ...requested].sort(
      (a, b) => depth(a.destination) - depth(b.destination),
    ),
  ];
}

/**
 * Paths in /proc that affect the whole host from any namespace. The kubelet lists them too, but
 * other CRI clients may not. Root in a user namespace cannot write them, and nested runtimes need
 * them unmasked.
 */
const hostWideProcPaths = [
  "acpi",
  "bus",
  "fs",
  "irq",
  "latency_stats",
  "scsi",
  "sys",
  "sysrq-trigger",
  "timer_stats",
].map((name) => `/proc/${name}`);

function rootfsPropagation(config: ContainerConfig): string | undefined {
  if (config.mounts.some((m) => m.propagation === MountPropagation.PROPAGATION_BIDIRECTIONAL))
    return "rshared";
  if (config.mounts.some((m) => m.propagation === MountPropagation.PROPAGATION_HOST_TO_CONTAINER))
    return "rslave";
  return undefined;
}

/** The pinned namespaces that every process of a pod joins. */
export function sharedNamespaces({ net, ipc, uts }: SandboxView["namespaces"]): OciNamespace[] {
  const pins: OciNamespace[] = [
    { type: "network", path: net },
    { type: "ipc", path: ipc },
    { type: "uts", path: uts },
  ];
  return pins.filter(({ path }) => path !== undefined);
}

function namespaces(input: SpecInput): OciNamespace[] {
  const { sandbox } = input;
  const options = input.config.linux?.securityContext?.namespaceOptions;
  const list: OciNamespace[] = [
    ...userSpec(sandbox.namespaces.user, sandbox.users).namespaces,
    { type: "mount" },
  ];
  list.push(...sharedNamespaces(sandbox.namespaces));
  const mode = options?.pid ?? NamespaceMode.POD;
  if (mode === NamespaceMode.TARGET && input.pidTarget !== undefined)
    list.push({ type: "pid", path: `/proc/${input.pidTarget}/ns/pid` });
  else if (mode === NamespaceMode.POD && sandbox.pausePid !== undefined)
    list.push({ type: "pid", path: `/proc/${sandbox.pausePid}/ns/pid` });
  else if (mode !== NamespaceMode.NODE) list.push({ type: "pid" });
  // Privileged containers stay in the host's cgroup namespace, because node agents need to see the
  // cgroups of other pods.
  if (input.cgroupVersion === 2 && !input.config.linux?.securityContext?.privileged)
    list.push({ type: "cgroup" });
  return list;
}

function seccomp(
  input: SpecInput,
  privileged: boolean,
  bounding: readonly string[],
): OciSeccomp | undefined {
  if (privileged) return undefined;
  switch (input.config.linux?.securityContext?.seccomp?.profileType) {
    case SecurityProfile_ProfileType.RuntimeDefault:
      return defaultProfile(bounding);
    case SecurityProfile_ProfileType.Localhost:
      return input.seccompProfile;
    default:
      return undefined;
  }
}

/**
 * Builds a container's complete OCI spec (config.json). @throws Error if there is nothing to run or
 * a capability is unknown.
 */
export function containerSpec(input: SpecInput): OciSpec {
  const { config, image, user, sandbox } = input;
  const security = config.linux?.securityContext;
  const privileged = security?.privileged ?? false;
  const capabilities = capabilitySets({
    privileged,
    add: security?.capabilities?.addCapabilities ?? [],
    drop: security?.capabilities?.dropCapabilities ?? [],
    ambient: security?.capabilities?.addAmbientCapabilities ?? [],
  });
  const requestedOomScore = Number(config.linux?.resources?.oomScoreAdj ?? 0n);
  const limits = toOciResources(config.linux?.resources);
  const access = (device: OciDevice) =>
    config.devices.find(
      (d) => device.path === d.containerPath || device.path.startsWith(`${d.containerPath}/`),
    )?.permissions || "rwm";
  limits.devices = privileged
    ? [{ allow: true, access: "rwm" }]
    : [
        { allow: false, access: "rwm" },
        ...input.devices.map((d) => ({
          allow: true,
          type: d.type,
          major: d.major,
          minor: d.minor,
          access: access(d),
        })),
      ];
  return {
    ociVersion: "1.0.2",
    process: {
      terminal: config.tty,
      user: { uid: user.uid, gid: user.gid, additionalGids: user.groups },
      args: commandLine(config, image),
      env: environment(config, image, sandbox.hostname),
      cwd: config.workingDir || image.config?.WorkingDir || "/",
      capabilities,
      noNewPrivileges: security?.noNewPrivs ?? false,
      oomScoreAdj:
        input.oomScoreFloor === undefined
          ? requestedOomScore
          : Math.max(requestedOomScore, input.oomScoreFloor),
      ...(input.apparmorProfile ? { apparmorProfile: input.apparmorProfile } : {}),
    },
    root: { path: input.rootfs, readonly: security?.readonlyRootfs ?? false },
    mounts: mounts(input, privileged),
    annotations: input.annotations,
    linux: {
      namespaces: namespaces(input),
      ...userSpec(sandbox.namespaces.user, sandbox.users).mappings,
      cgroupsPath: input.cgroupPath,
      resources: limits,
      devices: [...input.devices],
      ...(privileged
        ? {}
        : {
            maskedPaths: [...(security?.maskedPaths ?? [])],
            readonlyPaths: [
              ...new Set([
                ...(security?.readonlyPaths ?? []),
                ...(sandbox.users ? [] : hostWideProcPaths),
              ]),
            ],
          }),
      rootfsPropagation: rootfsPropagation(config),
      seccomp: seccomp(input, privileged, capabilities.bounding),
    },
  };
}
