// Whether pods can run on this machine. It does no I/O.

import { formatFreeSpace, GIB, MIB } from "../../platform/byte-size.ts";
import { SHARED_DIR } from "../machine/changes.ts";
import { namespacesRefusal } from "./no-containers.ts";
import type { NodeFacts } from "./node-facts.ts";
import type { PackageFacts } from "./packages.ts";
import { missing, ok, type Rules, type Verdict, warning } from "./rules.ts";
import { sysctlsVerdict } from "./sysctls.ts";

const MIN_INODES = 1000;
const IN_CONTAINER = "a container needs --privileged";
export const WITHOUT_CGROUPS =
  "CPU, memory, huge page and process limits and CPU shares have no effect";
export const WITHOUT_LIMITS =
  "To run pods without those limits, add --allow-unenforced-limits (for 'kubun kind', set KUBUN_ALLOW_UNENFORCED_LIMITS=1)";
const ONLY_USERSPACE =
  "so kube-proxy can run only in userspace mode, and NetworkPolicies are refused without --allow-unenforced-policies";
const notTested = warning("not tested, which needs root");

/** The oldest supported minor version of 1.x. */
const minMinorVersions: Readonly<Record<string, number>> = { runc: 1, crun: 4 };

/** Whether the missing packages can be installed, and would then be used. */
export const canInstall = (facts: PackageFacts): boolean =>
  facts.installCommand !== undefined && facts.programProblems.length === 0;

/** @param installs whether the start installs what is missing */
export function programsVerdict(facts: PackageFacts, installs = false): Verdict {
  const { missingPackages, programProblems, installCommand } = facts;
  if (programProblems.length > 0) return missing(programProblems.join("; "));
  if (missingPackages.length === 0) return ok("every program that a node runs is installed");
  const list = missingPackages.map((p) => `${p.name} is missing, which ${p.why}`).join("; ");
  if (!installCommand) return missing(`${list}: install that, and put it first in PATH`);
  const verdict = installs ? warning : missing;
  return verdict(`${list}; 'kubun up' installs what is missing`, `sudo ${installCommand}`);
}

/** The facts, and what the user and the start have chosen. */
export type NodeSituation = NodeFacts & {
  installsPackages?: boolean;
  allowsUnenforcedLimits?: boolean | undefined;
};

export const nodeRules: Rules<NodeSituation> = {
  programs: (facts) =>
    facts.cniPluginsError
      ? missing(
          `containerd cannot use the CNI plugins (${facts.cniPluginsError}): install version 0.8 or later`,
        )
      : programsVerdict(facts, facts.installsPackages),
  namespaces: ({ root, namespacesError, simulatedCommand }) => {
    if (namespacesError) return missing(namespacesRefusal(namespacesError), simulatedCommand);
    return root ? ok("a pod's namespaces, bridge and veth pair can be created") : notTested;
  },
  overlayfs: ({ root, overlay, supportsDiskImage, isTemporary }) => {
    if (overlay === undefined)
      return root ? ok("the data directory can hold container images") : notTested;
    if (!overlay.worksOnTmpfs)
      return missing(
        `cannot mount an overlay in the data directory (${overlay.error}): choose another --data-dir; ${IN_CONTAINER}`,
      );
    const problem = "the file system of the data directory cannot hold an overlay";
    return supportsDiskImage
      ? ok(`${problem}, so images are stored in a disk image there`)
      : (isTemporary ? warning : missing)(
          `${problem}, so only a temporary cluster can start, with its images in memory: put --data-dir on a volume, or provide mkfs.ext4 and /dev/loop-control`,
        );
  },
  cgroups: ({
    root,
    cgroups: { version, controllers, error, areRequired, rootHasProcesses, lacksHugetlb },
    isRootless,
    allowsUnenforcedLimits,
  }) => {
    const unenforced = (problem: string): Verdict =>
      allowsUnenforcedLimits ? warning(problem) : missing(`${problem}. ${WITHOUT_LIMITS}`);
    if (controllers.length === 0 && version === 1)
      return missing("no cgroups are mounted", "sudo mount -t cgroup2 none /sys/fs/cgroup");
    if (error && areRequired)
      return missing(
        `cannot create a cgroup (${error}), which this container runtime needs: use --runtime embedded with --allow-unenforced-limits`,
      );
    // `up` has printed the reason before it entered the namespaces, where this is only the effect.
    if (error && isRootless)
      return allowsUnenforcedLimits ? ok("none") : unenforced("pods of this user get no cgroups");
    if (error) return unenforced(`cannot create a cgroup (${error}), so ${WITHOUT_CGROUPS}`);
    const absent = ["cpu", "memory", "pids"].filter((name) => !controllers.includes(name));
    if (absent.includes("cpu"))
      return (areRequired ? missing : unenforced)(
        `cgroup v${version} has no ${absent.join(" or ")} controller, so those limits have no effect: enable it, or delegate it to this container`,
      );
    if (!controllers.includes("memory"))
      return unenforced(
        `cgroup v${version} has no memory controller, so memory limits have no effect: add cgroup_enable=memory to the kernel command line (/boot/firmware/cmdline.txt on a Raspberry Pi) and reboot`,
      );
    if (lacksHugetlb)
      return unenforced(
        `cgroup v${version} has no hugetlb controller, so limits of huge pages have no effect`,
      );
    if (!controllers.includes("pids"))
      return warning(`cgroup v${version} has no pids controller, so process limits have no effect`);
    const move = rootHasProcesses
      ? "; 'kubun up' moves this container's processes to the cgroup /init"
      : "";
    return root ? ok(`v${version}, with ${controllers.join(", ")}${move}`) : notTested;
  },
  "OCI runtime": ({ ociRuntime }) => {
    if (ociRuntime === undefined) return ok("not tested");
    if ("error" in ociRuntime)
      return missing(`${ociRuntime.error}: install a current version, and put it first in PATH`);
    const { name, version, deniesSockets } = ociRuntime;
    if (deniesSockets)
      return warning(
        "Ubuntu's AppArmor profile for crun can deny sockets to containers with allowPrivilegeEscalation: false; install runc, which new nodes prefer",
        "sudo apt-get install runc",
      );
    const [major = 1, minor = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
    const oldest = minMinorVersions[name] ?? 0;
    return major < 1 || (major === 1 && minor < oldest)
      ? warning(
          `${name} ${version} is older than 1.${oldest}, so containers may fail to start: upgrade it`,
        )
      : ok(`${name} ${version}`);
  },
  nftables: ({ root, nftablesError, policyRulesError, missingExpressions }) => {
    const advice =
      "the nftables mode needs nft 1.0.2 or later, and a kernel with nftables, its ct, nat, masq and reject modules, and either numgen or hash";
    if (nftablesError)
      return warning(
        `the rules for Services are rejected (${nftablesError}), ${ONLY_USERSPACE}; ${advice}`,
      );
    if (policyRulesError)
      return warning(
        `the rules for NetworkPolicies are rejected (${policyRulesError}), so policies cannot be enforced`,
      );
    if (missingExpressions?.includes("jhash"))
      return warning(
        "the kernel lacks the module nft_hash, so all Services pick endpoints at random, whatever their load balancing mode",
      );
    return root ? ok("the rules for Services and NetworkPolicies are accepted") : notTested;
  },
  bridges: ({ bridgeNetfilter, hasOwnCni }) =>
    ({
      loaded: ok("the kernel module br_netfilter is loaded"),
      loadable: ok("'kubun up' loads the kernel module br_netfilter"),
      unknown: ok(
        "'kubun up' asks the kernel for the module br_netfilter; if that fails, load it on the host",
      ),
      absent: hasOwnCni
        ? warning(
            "the kernel module br_netfilter is not installed, so Services will not work with a CNI plugin that uses a bridge",
          )
        : warning(
            `the kernel module br_netfilter is not installed, ${ONLY_USERSPACE}: install the modules of the running kernel`,
            "sudo modprobe br_netfilter",
          ),
    })[bridgeNetfilter],
  sysctls: ({ root, readOnlySysctls }) => (root ? sysctlsVerdict(readOnlySysctls) : notTested),
  SELinux: ({ selinuxEnforcing }) =>
    selinuxEnforcing
      ? warning(
          "SELinux is enforcing. kubun has no SELinux policy, does not label containers or volumes, and ignores seLinuxOptions. If pods fail with 'permission denied', see 'ausearch -m avc', or switch to permissive mode",
          "sudo setenforce 0",
        )
      : ok("not enforcing"),
  disk: ({ clusterExists, runDirFull, disk: { free, files } }) => {
    if (runDirFull)
      return missing(`the file system of ${SHARED_DIR} is full: delete files on it, or enlarge it`);
    const text = `${formatFreeSpace(free)} free for the data directory`;
    const advice = "free some space, or choose a --data-dir on another disk";
    // An existing cluster has to start, so that its user can delete what fills the disk.
    const reportFull = clusterExists ? warning : missing;
    if (free < 100 * MIB) return reportFull(`${text}: ${advice}`);
    if (files !== undefined && files < MIN_INODES)
      return reportFull(`${text}, but only ${files} inodes: ${advice}`);
    return free < 2 * GIB ? warning(`${text}: images may not fit`) : ok(text);
  },
};
