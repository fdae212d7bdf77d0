// Lists the system packages that kubun depends on, and installs missing packages.
import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { cgroups } from "../../platform/linux/cgroup.ts";
import { kernelLacksNftables } from "../../platform/linux/nft-generation.ts";
import { runSync } from "../../platform/process.ts";
import { systemDirectories, which } from "../../platform/runtime/which.ts";
import { isLinux } from "../../platform/system.ts";
import { ctrNames, runtimeOptions } from "../../runtime/settings.ts";
import { findPackageManager, type ManagerName, type PackageManager } from "./package-managers.ts";

export interface SystemPackage {
  /** The package's name in Debian, and in every distribution for which `names` has no entry. */
  name: string;
  names?: Partial<Record<ManagerName, string>>;
  /** Replaces `names` on a machine with cgroup v2. */
  namesOnCgroupV2?: Partial<Record<ManagerName, string>>;
  /** What kubun needs it for. */
  why: string;
  /** Program names or absolute paths. The package counts as installed if any of them exists. */
  files: readonly string[];
  /** Whether a node needs it only in kube-proxy's nftables mode. */
  isForNftables?: true;
  /** systemd units that installing it may enable or start. */
  services?: readonly string[];
}

// RHEL 10 has no runc.
const runc: SystemPackage = {
  name: "runc",
  namesOnCgroupV2: { dnf: "crun" },
  why: "starts containers",
  files: ["runc", "crun"],
};
const conmon: SystemPackage = {
  name: "conmon",
  why: "records the logs and exit codes of containers",
  files: ["conmon"],
};
const nftables: SystemPackage = {
  name: "nftables",
  why: "implements Services and NetworkPolicies",
  files: ["nft"],
  isForNftables: true,
};
export const iproute: SystemPackage = {
  name: "iproute2",
  names: { dnf: "iproute" },
  why: "configures interfaces and routes",
  files: ["ip"],
};
const conntrack: SystemPackage = {
  name: "conntrack",
  names: {
    dnf: "conntrack-tools",
    pacman: "conntrack-tools",
    apk: "conntrack-tools",
    zypper: "conntrack-tools",
  },
  why: "finds stale UDP flows to removed endpoints",
  files: ["conntrack"],
  isForNftables: true,
};
/** BusyBox's versions do for an ordinary node, unless they run its own `ip` in place of PATH's. */
function usablePathOf(program: string): string | undefined {
  const path = which(program, ...systemDirectories);
  if (!path || !realpathSync(path).includes("busybox")) return path;
  return failureOf(path, ["--", "ip", ...capabilityProbes.ip!]) === undefined ? path : undefined;
}

const namespaceTools: readonly SystemPackage[] = ["unshare", "nsenter"].map((program) => ({
  name: "util-linux",
  why: `has ${program}, for the namespaces of pods`,
  get files() {
    return [usablePathOf(program) ?? program];
  },
}));
const ctr: SystemPackage = {
  name: "containerd",
  names: { apk: "containerd-ctr", zypper: "containerd-ctr" },
  why: "imports images into containerd",
  files: ctrNames,
  services: ["containerd"],
};

export const containerd: SystemPackage = {
  name: "containerd",
  why: "runs containers for --runtime containerd",
  files: ["containerd"],
  services: ["containerd"],
};

export const buildah: SystemPackage = {
  name: "buildah",
  why: "builds Dockerfiles with RUN or several stages",
  files: ["buildah"],
};

export const cniPlugins: SystemPackage = {
  name: "containernetworking-plugins",
  names: { pacman: "cni-plugins", apk: "cni-plugins", zypper: "cni-plugins" },
  why: "connects the pods of containerd to the network",
  files: runtimeOptions.cniBinDirs.fallback.map((dir) => join(dir, "bridge")),
};

/**
 * The packages that a node with the embedded runtime needs. The bridge and host-local plugins are
 * built in.
 */
export const nodePackages: readonly SystemPackage[] = [runc, conmon, nftables, conntrack, iproute];

/** The packages that a node needs, by container runtime. */
export const packagesByRuntime = {
  embedded: nodePackages,
  containerd: [runc, containerd, ctr, cniPlugins, nftables, conntrack, iproute],
  external: [nftables, conntrack, iproute],
} as const;

export const packagesOfNode = (
  runtime: keyof typeof packagesByRuntime,
  wantsUserspace = false,
): readonly SystemPackage[] =>
  [...packagesByRuntime[runtime], ...namespaceTools].filter(
    ({ isForNftables }) => !(isForNftables && wantsUserspace),
  );

/** The additional packages that root needs for isolated nodes. */
export const isolationPackages: readonly SystemPackage[] = [
  // Not pasta: when root runs it, it drops the privileges that it needs to join a process's network
  // namespace.
  { name: "slirp4netns", why: "connects isolated nodes to the network", files: ["slirp4netns"] },
  { name: "util-linux", why: "creates namespaces", files: ["unshare"] },
];

/** All that the plan of a start can name. */
export const installablePackages: readonly SystemPackage[] = [
  ...new Set([
    ...packagesOfNode("embedded"),
    ...packagesOfNode("containerd"),
    ...isolationPackages,
  ]),
];

/** The packages that standalone components need, by command. */
export const packagesByCommand: Readonly<Record<string, readonly SystemPackage[]>> = {
  cri: [runc, conmon],
  proxy: [nftables, conntrack],
  flannel: [nftables, iproute],
  "calico felix": [nftables],
  "calico bgp": [iproute],
  "calico node": [nftables, iproute],
};

/**
 * Test arguments that check whether a program supports the options that kubun uses. The BusyBox
 * versions do not.
 */
const capabilityProbes: Readonly<Record<string, readonly string[]>> = {
  ip: ["-json", "-batch", "/dev/null"],
  nsenter: ["--cgroup", "--preserve-credentials", "--version"],
  unshare: ["--cgroup", "--propagation=slave", "--version"],
};

export function isUsable(file: string): boolean {
  if (file.startsWith("/")) return existsSync(file);
  const path = which(file, ...systemDirectories);
  if (path === undefined) return false;
  const probe = capabilityProbes[file];
  if (probe) return failureOf(path, probe) === undefined;
  // crun refuses the hybrid cgroup layout.
  return file !== "crun" || cgroups().version === 2;
}

export const findMissingPackages = (
  packages: readonly SystemPackage[],
  exists: (file: string) => boolean = isUsable,
): readonly SystemPackage[] =>
  packages
    .filter(({ files }) => !files.some(exists))
    .filter(({ isForNftables }) => !(isForNftables && isLinux && kernelLacksNftables()));

/** Where packages install the programs of `capabilityProbes`. */
const PACKAGE_DIRS = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/** For missing packages: the programs in PATH that an installation would not replace. */
const shadowingProblems = (missing: readonly SystemPackage[]): string[] =>
  missing.flatMap(({ name, files: [program = ""] }) => {
    const probe = capabilityProbes[program];
    const found = probe && which(program);
    if (!found) return [];
    const dirs = process.env.PATH!.split(":");
    const working = dirs.find((dir) => failureOf(join(dir, program), probe) === undefined);
    const first = dirs.find((dir) => PACKAGE_DIRS.includes(dir) || join(dir, program) === found);
    if (!working && PACKAGE_DIRS.includes(first ?? "")) return [];
    const advice = working ? `put ${working}` : `install ${name}, and put its directory`;
    return `${found} lacks options that kubun needs, as BusyBox's does: ${advice} before ${dirname(found)} in PATH`;
  });

function checkNotShadowed(missing: readonly SystemPackage[]): void {
  const problems = shadowingProblems(missing);
  if (problems.length > 0) throw new UsageError(problems.join("\n"));
}

const namesFor = (
  manager: PackageManager,
  packages: readonly SystemPackage[],
  cgroupVersion = cgroups().version,
): string[] => [
  ...new Set(
    packages.map(
      ({ name, names, namesOnCgroupV2 = names }) =>
        (cgroupVersion === 2 ? namesOnCgroupV2 : names)?.[manager.name] ?? name,
    ),
  ),
];

/** The command that installs these packages, for a user to run as root. */
export const installCommand = (
  manager: PackageManager,
  packages: readonly SystemPackage[],
  cgroupVersion?: 1 | 2,
): string =>
  [manager.name, ...manager.installArgs, ...namesFor(manager, packages, cgroupVersion)].join(" ");

export interface PackageFacts {
  missingPackages: { name: string; why: string }[];
  /** What is wrong with the programs, where no package would help. */
  programProblems: string[];
  /** Installs the missing packages. Undefined if there is none, or no known package manager. */
  installCommand?: string | undefined;
}

export function gatherPackageFacts(packages: readonly SystemPackage[]): PackageFacts {
  const missing = findMissingPackages(packages);
  const manager = missing.length > 0 ? findPackageManager() : undefined;
  return {
    missingPackages: missing.map(({ name, why }) => ({ name, why })),
    programProblems: shadowingProblems(missing),
    installCommand: manager && installCommand(manager, missing),
  };
}

/** Returns the program's output if it fails. */
function failureOf(program: string, args: readonly string[]): string | undefined {
  // needrestart would restart the machine's services after an unattended install.
  const env = {
    ...process.env,
    DEBIAN_FRONTEND: "noninteractive",
    NEEDRESTART_SUSPEND: "1",
    LC_ALL: "C",
  };
  try {
    const { code, stdout, stderr } = runSync([program, ...args], { env });
    return code === 0 ? undefined : `${stdout}${stderr}`.trim();
  } catch (error) {
    return (error as Error).message;
  }
}

/** Seconds for which another program may hold one of apt's locks. */
const LOCK_TIMEOUT = 300;

/** Like `failureOf`, but waits for apt's locks. apt's own wait is silent, and not for `update`. */
export function failureOnceUnlocked(program: string, args: readonly string[]): string | undefined {
  const deadline = performance.now() + LOCK_TIMEOUT * 1000;
  let reported = "";
  for (;;) {
    const failure = failureOf(program, args);
    const lock = /Could not get lock (\S+[^.\s])(?:\. It is held by (.*))?/.exec(failure ?? "");
    if (!lock || performance.now() > deadline) return failure;
    const [, file, holder = "another program"] = lock;
    const line = `kubun: waiting up to ${LOCK_TIMEOUT} s for ${holder}, which holds ${file} ...\n`;
    if (line !== reported) process.stderr.write(line);
    reported = line;
    runSync(["sleep", "1"]);
  }
}

/**
 * Installs the missing packages, and disables the services that they add. Throws UsageError without
 * root or a package manager.
 */
export function installPackages(packages: readonly SystemPackage[]): void {
  const missing = findMissingPackages(packages);
  if (missing.length === 0) return;
  checkNotShadowed(missing);
  const manager = findPackageManager();
  const list = missing.map(({ name, why }) => `  ${name}: ${why}`).join("\n");
  if (manager === undefined)
    throw new UsageError(
      `these packages are missing, and none of apt-get, dnf, pacman, apk and zypper was found:\n${list}\nInstall them, then run this again.`,
    );
  if (process.getuid?.() !== 0)
    throw new UsageError(
      `these packages are missing:\n${list}\nInstall them with: sudo ${installCommand(manager, missing)}`,
    );

  const names = namesFor(manager, missing);
  process.stderr.write(`kubun: installing ${names.join(", ")} with ${manager.name} ...\n`);
  // Only units that this installation adds are disabled. Existing ones belong to the user.
  const newServices = [...new Set(missing.flatMap(({ services = [] }) => services))].filter(
    (unit) => failureOf("systemctl", ["cat", unit]) !== undefined,
  );
  const install = () =>
    failureOnceUnlocked(manager.name, [
      ...(manager.unattendedArgs ?? []),
      ...manager.installArgs,
      ...names,
    ]);
  let failure = install();
  // A new machine or container has no package index, or one that lists versions that the mirrors
  // have dropped.
  if (failure !== undefined && manager.refreshArgs) {
    const refreshFailure = failureOnceUnlocked(manager.name, manager.refreshArgs);
    failure = install();
    if (failure !== undefined && refreshFailure !== undefined)
      failure += `\nThe package index could not be updated:\n${refreshFailure}`;
  }
  // Not `disable --now`: `disable` works, but `stop` fails, where systemd is installed and not
  // running.
  for (const unit of newServices)
    for (const verb of ["disable", "stop"]) failureOf("systemctl", [verb, unit]);
  if (failure !== undefined)
    throw new Error(`'${installCommand(manager, missing)}' failed:\n${failure}`);
  checkNotShadowed(findMissingPackages(missing));
}
