// Whether an ordinary user can run a node on this machine, and what an administrator has to do if
// not.
import { existsSync } from "node:fs";
import { release } from "node:os";
import { readText } from "../../platform/files.ts";
import { cgroupDir, cgroups, cgroupWriteError } from "../../platform/linux/cgroup.ts";
import { groupTypeError } from "../../platform/linux/cgroup-type.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import {
  configuredCgroupParent,
  controllersOf,
  hasUserManager,
  userManagerCgroup,
} from "../machine/namespaces/delegation.ts";
import { subordinateIds, userName } from "../machine/namespaces/id-map.ts";
import { type Finding, isError } from "../model/finding.ts";
import { hasNoNewPrivs, NO_NEW_PRIVS } from "./no-containers.ts";
import { WITHOUT_CGROUPS } from "./node-checks.ts";
import {
  gatherPackageFacts,
  nodePackages,
  type PackageFacts,
  type SystemPackage,
} from "./packages.ts";
import { applyRules, missing, ok, type Rules, warning } from "./rules.ts";
import { probeTun } from "./tun.ts";

/**
 * The minimum number of subordinate IDs. Files in images are owned by UIDs up to 65534 (nobody).
 */
const MIN_IDS = 65_535;
/** Overlays in user namespaces came with Linux 5.11. */
const MIN_KERNEL = "5.11";

const rootlessPackages: readonly SystemPackage[] = [
  {
    name: "uidmap",
    names: { dnf: "shadow-utils", pacman: "shadow", apk: "shadow-subids", zypper: "shadow" },
    why: "maps users",
    files: ["newuidmap"],
  },
  { name: "slirp4netns", why: "connects the node to the network", files: ["slirp4netns", "pasta"] },
  { name: "util-linux", why: "creates namespaces", files: ["unshare"] },
  { name: "util-linux", why: "enters namespaces", files: ["nsenter"] },
];

/**
 * Sysctls with which distributions restrict user namespaces: the restrictive value, and a
 * permissive one.
 */
const restrictions: Readonly<Record<string, readonly [off: string, on: string]>> = {
  "user.max_user_namespaces": ["0", "15000"],
  "kernel.unprivileged_userns_clone": ["0", "1"],
  "kernel.apparmor_restrict_unprivileged_userns": ["1", "0"],
};

export interface RootlessFacts extends PackageFacts {
  user: string;
  kernel: string;
  /** The sysctls of `restrictions` that must change, with the values that they need. */
  sysctls: string[];
  userNamespaceError?: string | undefined;
  hasNoNewPrivs?: boolean;
  /** The smaller of the numbers of subordinate UIDs and GIDs. */
  subordinateIdCount: number;
  /**
   * `chosen` is the parent cgroup that KUBUN_CGROUP names. Without that variable, the facts
   * describe systemd's delegation.
   */
  cgroup:
    | { chosen: string; isWritable: boolean }
    | {
        version: 1 | 2;
        hasUserManager: boolean;
        isReadOnly?: boolean;
        controllers: readonly string[];
      };
  hasBridgeNetfilter: boolean;
  hasTun: boolean;
}

const DELEGATE = "/etc/systemd/system/user@.service.d";

const withoutCgroups = (reason: string): string =>
  `pods of this user get no cgroups, so ${WITHOUT_CGROUPS}: ${reason}`;

const rules: Rules<RootlessFacts> = {
  programs: ({ missingPackages, programProblems, installCommand }) => {
    if (programProblems.length > 0) return missing(programProblems.join("; "));
    return missingPackages.length > 0
      ? missing(
          `not installed: ${[...new Set(missingPackages.map(({ name }) => name))].join(", ")}`,
          installCommand && `sudo ${installCommand}`,
        )
      : ok("installed");
  },
  "user namespaces": ({ kernel, sysctls, userNamespaceError, hasNoNewPrivs }) => {
    if (hasNoNewPrivs) return missing(NO_NEW_PRIVS);
    if (kernel.localeCompare(MIN_KERNEL, "en", { numeric: true }) < 0)
      return missing(`Linux ${kernel} is older than ${MIN_KERNEL}`);
    if (userNamespaceError === undefined) return ok("allowed");
    if (userNamespaceError.includes("mount /proc"))
      return missing(
        "this user cannot mount /proc in one, because /proc/sys or another part is read-only or masked: start this container with --security-opt systempaths=unconfined",
      );
    return missing(
      `this user cannot create one (${userNamespaceError})`,
      sysctls.length > 0 ? `sudo sysctl -w ${sysctls.join(" ")}` : undefined,
    );
  },
  "subordinate IDs": ({ user, subordinateIdCount }) =>
    subordinateIdCount >= MIN_IDS
      ? ok(String(subordinateIdCount))
      : missing(
          `/etc/subuid and /etc/subgid give this user ${subordinateIdCount} IDs, and a node needs 65536 that no other user has`,
          user
            ? `sudo usermod --add-subuids 10000000-10065535 --add-subgids 10000000-10065535 ${user}`
            : undefined,
        ),
  cgroups: ({ user, cgroup }) => {
    if ("chosen" in cgroup)
      return cgroup.isWritable
        ? ok(cgroup.chosen)
        : missing(
            `KUBUN_CGROUP=${cgroup.chosen} is not a cgroup of this user, or cannot hold those of pods`,
          );
    if (cgroup.version === 1)
      return warning(
        withoutCgroups(
          "systemd delegates only cgroup v2. For limits, boot with systemd.unified_cgroup_hierarchy=1",
        ),
      );
    if (!cgroup.hasUserManager)
      return warning(
        withoutCgroups(
          "no systemd user session was found in $XDG_RUNTIME_DIR. For limits, log in directly instead of with su, or name a delegated cgroup in KUBUN_CGROUP",
        ),
        user
          ? `sudo loginctl enable-linger ${user}; export XDG_RUNTIME_DIR=/run/user/$(id -u)`
          : undefined,
      );
    if (cgroup.isReadOnly) return warning(withoutCgroups("the user's cgroup is not writable"));
    if (cgroup.controllers.includes("cpu")) return ok("delegated by systemd");
    return warning(
      "without root, CPU limits have no effect: systemd does not delegate the cpu controller to users",
      `sudo mkdir -p ${DELEGATE}; printf '[Service]\\nDelegate=cpu cpuset io memory pids\\n' | sudo tee ${DELEGATE}/delegate.conf; sudo systemctl daemon-reload`,
    );
  },
  bridges: ({ hasBridgeNetfilter }) =>
    hasBridgeNetfilter
      ? ok("br_netfilter is loaded")
      : warning(
          "the kernel module br_netfilter is not loaded, so kube-proxy runs in userspace mode, and NetworkPolicies are refused without --allow-unenforced-policies",
          "sudo modprobe br_netfilter; echo br_netfilter | sudo tee /etc/modules-load.d/br_netfilter.conf",
        ),
  "TUN device": ({ hasTun }) =>
    hasTun
      ? ok("usable")
      : missing("this user cannot open /dev/net/tun", "sudo chmod 666 /dev/net/tun"),
};

function probeUserNamespace(): string | undefined {
  if (!which("unshare")) return "unshare is not installed";
  const { code, stderr } = runSync([
    "unshare",
    "--user",
    "--map-root-user",
    "--mount",
    "--net",
    // Every container mounts /proc, which the kernel refuses if parts of it are covered.
    "--pid",
    "--fork",
    "--mount-proc",
    "true",
  ]);
  return code === 0 ? undefined : stderr.trim();
}

export function gatherRootlessFacts(): RootlessFacts {
  const [user, chosen] = [userName(), configuredCgroupParent()];
  const sysctl = (name: string) => readText(`/proc/sys/${name.replace(".", "/")}`)?.trim();
  const count = (kind: "uid" | "gid") =>
    subordinateIds(kind, user).reduce((sum, [, size]) => sum + size, 0);
  return {
    user,
    kernel: release(),
    ...gatherPackageFacts([...nodePackages, ...rootlessPackages]),
    sysctls: Object.entries(restrictions).flatMap(([name, [off, on]]) =>
      sysctl(name) === off ? [`${name}=${on}`] : [],
    ),
    userNamespaceError: probeUserNamespace(),
    hasNoNewPrivs: hasNoNewPrivs(),
    subordinateIdCount: Math.min(count("uid"), count("gid")),
    cgroup: chosen
      ? {
          chosen,
          isWritable:
            (cgroupWriteError(chosen) ?? groupTypeError(cgroupDir("", chosen) ?? "/")) ===
            undefined,
        }
      : {
          version: cgroups().version,
          hasUserManager: hasUserManager(),
          isReadOnly: cgroupWriteError(userManagerCgroup()) !== undefined,
          controllers: controllersOf(userManagerCgroup()),
        },
    hasBridgeNetfilter: existsSync("/proc/sys/net/bridge/bridge-nf-call-iptables"),
    hasTun: probeTun() === undefined,
  };
}

/** Returns what a node lacks when this user runs it, if anything. */
export const rootlessWarnings = (facts: RootlessFacts): Finding[] =>
  applyRules(rules, facts).filter(({ severity }) => severity === "warning");

/** Returns the reasons why this user cannot run a node, if any. */
export const rootlessProblems = (facts: RootlessFacts): Finding[] =>
  applyRules(rules, facts).filter(isError);
