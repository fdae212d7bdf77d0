// Probes the kernel features and programs that a node needs, without changing the machine. A failed
// probe returns the reason.

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import type { Family } from "../../api/rules/ip.ts";
import { policyBase } from "../../calico/felix/rules/base.ts";
import { CNI_VERSION } from "../../network/cni.ts";
import { Nft } from "../../network/nft.ts";
import type { OptionalExpression } from "../../network/nft-expressions.ts";
import { type NftBase, NftTable } from "../../network/table.ts";
import { errorMessage } from "../../platform/errors.ts";
import { readText } from "../../platform/files.ts";
import { run } from "../../platform/process.ts";
import { findBun } from "../../platform/program.ts";
import { isDeno } from "../../platform/runtime/name.ts";
import { which } from "../../platform/runtime/which.ts";
import { needsChainPerService, proxyBase } from "../../proxy/table.ts";
import { pluginVersions } from "../../runtime/cni/invoke.ts";
import { ociRuntimeName } from "../../runtime/containerd/config.ts";
import { findOciRuntime } from "../../runtime/oci/runtime.ts";
import { runtimeOptions } from "../../runtime/settings.ts";
import { PROBE_PREFIX } from "../model/data-dir.ts";
import { isUsable } from "./packages.ts";

/** Milliseconds after which a program counts as hung. */
const TIMEOUT = 60_000;

/** Returns an error's message without the system call and path that Node appends. */
const reasonOf = (error: unknown): string => (error as Error).message.replace(/, \w+ '.*$/s, "");

async function failureOf(argv: readonly string[], input?: string): Promise<string | undefined> {
  try {
    const { code, stdout, stderr } = await run(argv, { timeout: TIMEOUT, input });
    return code === 0
      ? undefined
      : (stderr || stdout).trim().split("\n")[0] || `${argv[0]} exited with code ${code}`;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Creates the namespaces of a pod, and its interfaces in them. They disappear with the process. */
export async function probeNamespaces(): Promise<string | undefined> {
  // The check of packages reports a program that is missing, or only BusyBox's.
  if (!which("unshare")) return undefined;
  const unshare = ["unshare", "--mount", "--net", "--ipc", "--uts", "--pid", "--fork"];
  const links = "link add probe0 type bridge\nlink add probe1 type veth peer name probe2\n";
  const failure = await failureOf([...unshare, which("ip") ?? "ip", "-batch", "-"], links);
  return failure && !isUsable("ip") ? failureOf([...unshare, "true"]) : failure;
}

const MOUNT_OVERLAY =
  "mkdir a b w m && mount -t overlay overlay -o lowerdir=a,upperdir=b,workdir=w m && touch m/x";

export interface OverlayFailure {
  error: string;
  /**
   * Whether the overlay mount succeeds on a separate file system (a tmpfs) mounted at the same
   * directory.
   */
  worksOnTmpfs: boolean;
}

/** Mounts an overlay below the directory, in a mount namespace that disappears with the process. */
export async function probeOverlay(parent: string): Promise<OverlayFailure | undefined> {
  let dir: string;
  try {
    dir = mkdtempSync(join(parent, PROBE_PREFIX));
  } catch (error) {
    return { error: reasonOf(error), worksOnTmpfs: false };
  }
  const attempt = (script: string) =>
    failureOf(["unshare", "--mount", "sh", "-c", `${script} && ${MOUNT_OVERLAY}`, "sh", dir]);
  try {
    const error = await attempt('cd "$1"');
    if (error === undefined) return undefined;
    return {
      error,
      worksOnTmpfs: (await attempt('mount -t tmpfs tmpfs "$1" && cd "$1"')) === undefined,
    };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

const sampleCidr: Record<Family, string> = { IPv4: "10.244.0.0/24", IPv6: "fd00:10:244::/64" };

type RuleSet = "services" | "policies";

/**
 * Checks rule sets in one transaction, which nft and the kernel validate, and the kernel then
 * aborts.
 */
export async function probeRules(
  ruleSets: readonly RuleSet[],
  families: readonly Family[],
  missingExpressions: readonly OptionalExpression[],
): Promise<string | undefined> {
  // A failure to run nft is ignored here, because the check reports it.
  const chainPerService = await new Nft().version().then(needsChainPerService, () => false);
  const baseOf = (ruleSet: RuleSet, family: Family): NftBase => {
    const podCidrs = [sampleCidr[family]];
    return ruleSet === "services"
      ? proxyBase({
          family,
          podCidrs,
          localhostNodePorts: true,
          chainPerService,
          missingExpressions,
        })
      : policyBase(
          family,
          {
            podNetworks: podCidrs,
            bridge: "kb-probe",
            lacksFib: missingExpressions.includes("fib"),
          },
          false,
        );
  };
  const tables = ruleSets.flatMap((ruleSet) =>
    families.map(
      (family) =>
        new NftTable(
          { family: family === "IPv4" ? "ip" : "ip6", name: `kubun-probe-${ruleSet}` },
          baseOf(ruleSet, family),
        ),
    ),
  );
  return failureOf(
    ["nft", "--check", "-f", "-"],
    tables.map((table) => table.script()!.text).join(""),
  );
}

export type OciRuntimeFacts =
  { name: string; version: string; deniesSockets?: boolean } | { error: string };

/** With no_new_privs, crun stacks a container's profile on its own (Launchpad bug 2118824). */
const hasFaultyCrunProfile = (): boolean =>
  /^UBUNTU_CODENAME=noble$/m.test(readText("/etc/os-release") ?? "") &&
  readText("/sys/module/apparmor/parameters/enabled")?.trim() === "Y" &&
  readText("/etc/apparmor.d/crun") !== undefined;

/**
 * Runs the OCI runtime that the node would use, and conmon with its newest flags that the embedded
 * runtime passes.
 */
export async function probeOciRuntime(
  runtime: "embedded" | "containerd",
  chosenPath?: string,
): Promise<OciRuntimeFacts> {
  try {
    const path = chosenPath ?? (runtime === "embedded" ? findOciRuntime() : ociRuntimeName());
    const [{ code, stdout, stderr }, conmon] = await Promise.all([
      run([path, "--version"], { timeout: TIMEOUT }),
      runtime === "embedded"
        ? failureOf(["conmon", "--full-attach", "--no-sync-log", "--version"])
        : undefined,
    ]);
    if (code !== 0)
      return {
        error: `${path} does not run: ${stderr.trim().split("\n")[0] || `exit code ${code}`}`,
      };
    if (conmon !== undefined) return { error: `conmon is too old, or does not run: ${conmon}` };
    return {
      name: path.split("/").at(-1)!,
      version: /version (\S+)/.exec(stdout)?.[1] ?? "unknown",
      deniesSockets: path.endsWith("crun") && hasFaultyCrunProfile(),
    };
  } catch (error) {
    return { error: reasonOf(error) };
  }
}

/** A runtime reads the end of a native executable when it starts, for the size of kubun.dev/bun. */
export async function probeExecutable(): Promise<string[]> {
  if (isDeno || findBun()?.inside !== "native") return [];
  const { appendedSize } = await import("../../platform/appended-file.ts");
  try {
    appendedSize("/proc/self/exe");
    return [];
  } catch (error) {
    return [errorMessage(error)];
  }
}

/** Asks the plugins that containerd runs for the versions that they support. */
export async function probeCniPlugins(
  binDirs: readonly string[] = runtimeOptions.cniBinDirs.fallback,
): Promise<string | undefined> {
  const problems = ["bridge", "host-local", "loopback"].map((type) =>
    pluginVersions(type, binDirs).then(
      (versions) =>
        versions.includes(CNI_VERSION) ? undefined : `${type} does not support CNI ${CNI_VERSION}`,
      reasonOf,
    ),
  );
  return (await Promise.all(problems)).find((problem) => problem !== undefined);
}

/**
 * Checks whether br_netfilter is available. It does not load the module, which makes the firewall
 * filter all bridges of the machine.
 */
export async function probeBridgeNetfilter(): Promise<
  "loaded" | "loadable" | "unknown" | "absent"
> {
  if (existsSync("/proc/sys/net/bridge/bridge-nf-call-iptables")) return "loaded";
  // A container has no view of the host's modules.
  if (!which("modprobe") || !existsSync(`/lib/modules/${release()}`)) return "unknown";
  return (await failureOf(["modprobe", "--dry-run", "br_netfilter"])) === undefined
    ? "loadable"
    : "absent";
}
