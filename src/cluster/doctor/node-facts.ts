// Gathers the facts that determine whether pods can start on this machine, for `up` and `doctor`.

import { existsSync, statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Family } from "../../api/rules/ip.ts";
import { Nft } from "../../network/nft.ts";
import { findMissingExpressions, type OptionalExpression } from "../../network/nft-expressions.ts";
import { readText } from "../../platform/files.ts";
import { cgroups, cgroupsError, hasController } from "../../platform/linux/cgroup.ts";
import { kernelLacksNftables } from "../../platform/linux/nft-generation.ts";
import { which } from "../../platform/runtime/which.ts";
import { isCgroupRootOccupied } from "../machine/cgroup-root.ts";
import { SHARED_DIR } from "../machine/changes.ts";
import { supportsDiskImage } from "../machine/runtime-fs.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isRoot } from "../model/owner.ts";
import { isScratchCluster } from "../model/scratch-cluster.ts";
import { isRootless } from "../model/user.ts";
import { simulatedCommand } from "./no-containers.ts";
import {
  gatherPackageFacts,
  type PackageFacts,
  type packagesByRuntime,
  packagesOfNode,
} from "./packages.ts";
import {
  type OciRuntimeFacts,
  type OverlayFailure,
  probeBridgeNetfilter,
  probeCniPlugins,
  probeExecutable,
  probeNamespaces,
  probeOciRuntime,
  probeOverlay,
  probeRules,
} from "./probes.ts";
import { probeSysctls, type ReadOnlySysctls } from "./sysctls.ts";

export interface NodeRequirements {
  runtime: keyof typeof packagesByRuntime;
  dualStack: boolean;
  /** Whether the user installs the CNI plugin, which may need no bridge. */
  hasOwnCni: boolean;
  /** Whether the user has asked for kube-proxy's userspace mode. */
  wantsUserspace?: boolean;
  /** Whether the node will have sysctls of its own, in namespaces that this process is not in. */
  isBeforeNamespaces?: boolean | undefined;
}

/** The results of the probes. An error field is undefined if its probe succeeded or was not run. */
export interface NodeFacts extends PackageFacts {
  root: boolean;
  /** Whether this is root only of a rootless cluster's namespaces. */
  isRootless?: boolean;
  /** Whether the data directory holds a cluster already. */
  clusterExists: boolean;
  /** Whether the cluster may keep its images in memory. */
  isTemporary?: boolean;
  cniPluginsError?: string;
  namespacesError?: string;
  /** With that error: the command that does without containers. */
  simulatedCommand?: string;
  overlay?: OverlayFailure;
  supportsDiskImage: boolean;
  cgroups: {
    version: 1 | 2;
    controllers: string[];
    error?: string;
    /** Only the embedded runtime can run containers without cgroups. */
    areRequired?: boolean;
    rootHasProcesses?: boolean;
    /** Whether the machine has huge pages, and no controller for them. */
    lacksHugetlb?: boolean;
  };
  /** Undefined where the runtime is external, or packages are missing. */
  ociRuntime?: OciRuntimeFacts;
  nftablesError?: string;
  policyRulesError?: string;
  missingExpressions?: readonly OptionalExpression[];
  hasOwnCni?: boolean;
  bridgeNetfilter: Awaited<ReturnType<typeof probeBridgeNetfilter>>;
  readOnlySysctls?: ReadOnlySysctls | undefined;
  selinuxEnforcing: boolean;
  /**
   * Free bytes and inodes; `files` is undefined on file systems that have no fixed number of
   * inodes.
   */
  disk: { free: number; files?: number };
  /** Whether the file system of the clusters' run directories has no block or no inode left. */
  runDirFull?: boolean;
}

function isFull(dir: string): boolean {
  const { blocks, bfree, files, ffree } = statfsSync(dir);
  // A file system without a limit reports a total of 0.
  return (blocks > 0 && bfree === 0) || (files > 0 && ffree === 0);
}

/** The directory itself, or its nearest parent that exists. */
const nearestDirectory = (path: string): string =>
  existsSync(path) && statSync(path).isDirectory() ? path : nearestDirectory(dirname(path));

const hasHugePages = (): boolean => /^Hugetlb:\s+[1-9]/m.test(readText("/proc/meminfo") ?? "");

const NO_NFTABLES = "the kernel has no nftables";

type NftablesFacts = Pick<NodeFacts, "nftablesError" | "policyRulesError" | "missingExpressions">;

/**
 * Tries all the usual rules at once first, so that most machines start after one transaction. Each
 * takes the kernel about 30 ms.
 */
async function probeNftables(families: readonly Family[]): Promise<NftablesFacts> {
  if (!which("nft")) return kernelLacksNftables() ? { nftablesError: NO_NFTABLES } : {};
  if (!(await probeRules(["services", "policies"], families, [])))
    return { missingExpressions: [] };
  if (kernelLacksNftables()) return { nftablesError: NO_NFTABLES };
  const missingExpressions = await findMissingExpressions(new Nft());
  const [nftablesError, policyRulesError] = await Promise.all([
    probeRules(["services"], families, missingExpressions),
    probeRules(["policies"], families, missingExpressions),
  ]);
  return { nftablesError, policyRulesError, missingExpressions };
}

/** Runs all probes concurrently. */
export async function gatherNodeFacts(dir: DataDir, needs: NodeRequirements): Promise<NodeFacts> {
  const { runtime, dualStack, hasOwnCni, wantsUserspace } = needs;
  const root = isRoot();
  const directory = nearestDirectory(dir.path);
  const packages = gatherPackageFacts(packagesOfNode(runtime, wantsUserspace));
  const isComplete = packages.missingPackages.length === 0;
  const families: Family[] = dualStack ? ["IPv4", "IPv6"] : ["IPv4"];
  const [nftables, namespacesError, overlay, ociRuntime, bridgeNetfilter, cniPluginsError] =
    await Promise.all([
      root ? probeNftables(families) : undefined,
      root ? probeNamespaces() : undefined,
      root && runtime !== "external" ? probeOverlay(directory) : undefined,
      runtime !== "external" && isComplete ? probeOciRuntime(runtime) : undefined,
      probeBridgeNetfilter(),
      runtime === "containerd" && isComplete ? probeCniPlugins() : undefined,
    ]);
  const { version, hierarchies } = cgroups();
  const { bavail, bsize, files, ffree } = statfsSync(directory);
  return {
    root,
    isRootless: isRootless(),
    clusterExists: dir.read() !== undefined,
    ...packages,
    programProblems: [
      ...packages.programProblems,
      ...(runtime === "external" ? [] : await probeExecutable()),
    ],
    isTemporary: isScratchCluster(dir.path),
    cniPluginsError,
    namespacesError,
    simulatedCommand: namespacesError && simulatedCommand(),
    overlay,
    supportsDiskImage: supportsDiskImage(),
    cgroups: {
      version,
      controllers:
        hierarchies.length > 0 ? ["cpu", "memory", "pids", "cpuset"].filter(hasController) : [],
      error: root ? cgroupsError() : undefined,
      areRequired: runtime !== "embedded",
      rootHasProcesses: isCgroupRootOccupied(),
      lacksHugetlb: hasHugePages() && !hasController("hugetlb"),
    },
    ociRuntime,
    ...nftables,
    hasOwnCni,
    bridgeNetfilter,
    readOnlySysctls:
      root && !needs.isBeforeNamespaces
        ? probeSysctls({ ipv6: dualStack, nftables: !wantsUserspace && !nftables?.nftablesError })
        : undefined,
    selinuxEnforcing: readText("/sys/fs/selinux/enforce")?.trim() === "1",
    disk: { free: bavail * bsize, files: files > 0 ? ffree : undefined },
    runDirFull: isFull(nearestDirectory(SHARED_DIR)),
  };
}
