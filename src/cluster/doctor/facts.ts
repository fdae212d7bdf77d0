// Gathers the facts for the advice of `kubun doctor`.

import { existsSync, readFileSync } from "node:fs";
import type { KubernetesVersion } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import { listBlockingChains, lockedChains } from "../../network/firewall/firewall.ts";
import { errorMessage } from "../../platform/errors.ts";
import { readText } from "../../platform/files.ts";
import { run } from "../../platform/process.ts";
import { procFile } from "../../platform/process-table.ts";
import { which } from "../../platform/runtime/which.ts";
import { appendedBunProblem } from "../../runtime/images/bun.ts";
import { findUserland } from "../../runtime/images/bun-userland.ts";
import { nameServers } from "../machine/claims.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isRoot } from "../model/owner.ts";
import { CONTAINERD_SOCKET } from "../node/runtime.ts";
import { probeUtility } from "./bun-image.ts";
import { containerd, findMissingPackages } from "./packages.ts";
import { probeTun } from "./tun.ts";

export interface Facts {
  root: boolean;
  /** The state of the system's containerd. */
  containerd: "running" | "installed" | "absent";
  /** The shells and libraries that kubun.dev/bun would copy, and that the machine lacks. */
  missingInBunImage?: readonly string[];
  bunProblem?: string | undefined;
  /** The error of a utility that was run in kubun.dev/bun. */
  utilityError?: string | undefined;
  /** Firewall chains that drop traffic by default, or the error from listing them. */
  firewall: string[] | { error: string };
  /** Those of them in which kubun cannot allow traffic. */
  lockedChains: string[];
  nameServers: string[];
  /** Variables such as HTTPS_PROXY, by name. */
  proxies: Record<string, string>;
  tunError?: string | undefined;
  limits: { openFiles: number; inotifyInstances: number; inotifyWatches: number };
  /** The minor version of kubectl on PATH, if known. */
  kubectl?: number;
  /** Undefined without a cluster. */
  kubernetesVersion?: KubernetesVersion;
}

const readNumber = (file: string): number => Number(readText(file) ?? Number.POSITIVE_INFINITY);

async function kubectlVersion(): Promise<number | undefined> {
  const result = await run(["kubectl", "version", "--client", "--output=json"], {
    timeout: 10_000,
  }).catch(() => undefined);
  const minor = /"minor":\s*"(\d+)/.exec(result?.stdout ?? "")?.[1];
  return minor === undefined ? undefined : Number(minor);
}

export async function gatherFacts(dir: DataDir): Promise<Facts> {
  const stored = dir.read();
  const firewall =
    isRoot() && which("nft")
      ? await listBlockingChains().catch((e: unknown) => ({ error: errorMessage(e) }))
      : [];
  const openFiles = /^Max open files\s+\d+\s+(\d+)/m.exec(procFile("self", "limits") ?? "")?.[1];
  return {
    root: isRoot(),
    containerd: existsSync(CONTAINERD_SOCKET)
      ? "running"
      : findMissingPackages([containerd]).length === 0
        ? "installed"
        : "absent",
    missingInBunImage: findUserland(undefined).missing,
    bunProblem: appendedBunProblem(),
    utilityError: await probeUtility(),
    firewall,
    lockedChains: Array.isArray(firewall) ? await lockedChains(firewall) : [],
    nameServers: existsSync("/etc/resolv.conf")
      ? nameServers(readFileSync("/etc/resolv.conf", "utf8"))
      : [],
    proxies: Object.fromEntries(
      Object.entries(process.env).flatMap(([k, v]) =>
        /^(https?|no|all)_proxy$/i.test(k) && v ? [[k, v]] : [],
      ),
    ),
    tunError: probeTun(),
    kubectl: await kubectlVersion(),
    kubernetesVersion: stored && versionOf(stored),
    limits: {
      openFiles: openFiles ? Number(openFiles) : Number.POSITIVE_INFINITY,
      inotifyInstances: readNumber("/proc/sys/fs/inotify/max_user_instances"),
      inotifyWatches: readNumber("/proc/sys/fs/inotify/max_user_watches"),
    },
  };
}
