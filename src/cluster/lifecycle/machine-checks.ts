// The checks of decision.ts that read the machine.

import { UsageError } from "../../api/options/usage-error.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { readText } from "../../platform/files.ts";
import { applyRules, type Check, canStart, missing, ok, renderChecks } from "../doctor/finding.ts";
import {
  checkNamespaces,
  checkSudoHelps,
  installNodePackages,
  isSudoUseless,
  namespacesRefusal,
  noContainersError,
  simulatedCommand,
} from "../doctor/no-containers.ts";
import { nodeRules, WITHOUT_LIMITS } from "../doctor/node-checks.ts";
import { gatherNodeFacts } from "../doctor/node-facts.ts";
import { isolationPackages, packagesByRuntime, packagesOfNode } from "../doctor/packages.ts";
import { probeTun, tunProblem } from "../doctor/tun.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import { conflictingListener, listeners } from "../machine/listeners.ts";
import { boundAddress } from "../model/bind-address.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import { hasIPv6 } from "../model/dual-stack.ts";
import { needsRoot, sudoCommand } from "../model/sudo.ts";
import { isRoot } from "../model/user.ts";
import { chooseProxyMode, proxyModeInputs, requestedProxyMode } from "./proxy-mode.ts";
import type { Findings, Start } from "./start-request.ts";

/** A listener on one of these takes its port on loopback. */
const LOCAL_ADDRESSES = ["127.0.0.1", "0.0.0.0"];

const cannotRunPods = (rows: readonly Check[]): UsageError =>
  new UsageError(`pods cannot run on this machine:\n${renderChecks(rows).trimEnd()}`);

/** Whether the cluster's namespaces exist, so that they have passed their checks. */
const hasNamespaces = async ({ stored, isPreview }: Start): Promise<boolean> =>
  !isPreview &&
  stored !== undefined &&
  (await import("../machine/namespaces/namespaces.ts")).namespacesExist(stored);

export async function checkRootless(start: Start, { rows }: Findings): Promise<void> {
  const { spec } = start;
  if (spec.runtime === "containerd" || spec.runtime === "external")
    throw needsRoot("a container runtime other than the embedded one needs root");
  if (spec.etcd) throw needsRoot("a node with an external etcd needs root");
  if (spec.nodeIp || (boundAddress(spec) && !spec.isolateNodes))
    throw needsRoot("a node on one address of this machine needs root");
  if (spec.allowFrom?.length)
    throw new UsageError("--allow-from needs root: no route leads into a rootless cluster");
  if (await hasNamespaces(start)) return;
  const rootless = await import("../doctor/rootless.ts");
  const facts = rootless.gatherRootlessFacts(packagesByRuntime.embedded);
  const problems = rootless.rootlessProblems(facts);
  const warnings = rootless.rootlessWarnings(facts);
  if (problems.length > 0) {
    const needs = "a node needs root for containers and their networks";
    const fix = isSudoUseless() ? simulatedCommand() : sudoCommand();
    rows.push({ name: "root", ...missing(needs, fix) }, ...problems, ...warnings);
    checkSudoHelps();
    // With the warnings, so that an administrator is needed only once.
    throw needsRoot(
      `${needs}. For pods that are only simulated, add --control-plane-only --simulated-nodes 1.\nTo run a node without root, this machine needs:\n${renderChecks([...problems, ...warnings])}A cluster that root runs needs none of this`,
    );
  }
  const refuses = ({ name }: Check): boolean => name === "cgroups" && !spec.allowUnenforcedLimits;
  const judged = warnings.map(
    (row): Check =>
      refuses(row) ? { ...row, ...missing(`${row.message}. ${WITHOUT_LIMITS}`) } : row,
  );
  rows.push({ name: "root", ...ok("this user can run a node without root") }, ...judged);
  if (canStart(judged)) return;
  const refusal = cannotRunPods(judged);
  if (isSudoUseless()) throw refusal;
  throw needsRoot(`${refusal.message}\nA cluster that root runs needs none of this`);
}

/** For isolated nodes that root runs. */
export async function checkIsolation(start: Start): Promise<void> {
  const runtime = start.spec.runtime === "containerd" ? "containerd" : "embedded";
  if (!start.isPreview)
    await installNodePackages([...packagesByRuntime[runtime], ...isolationPackages]);
  const code = (await hasNamespaces(start)) ? undefined : probeTun();
  if (!code) return;
  // Where no container can run, the device would not help.
  await checkNamespaces();
  throw new UsageError(tunProblem(code));
}

/** The ports that the user has chosen for the registry and for port mappings. */
export async function checkHostPorts({ dir, stored, spec }: Start): Promise<void> {
  // What is left of the cluster may hold its ports.
  const isActive = stored?.pid !== undefined;
  // The names of its images have the port that the registry once took, so it keeps that.
  const savedPort = Number(readText(dir.file("registry/port")) ?? 0);
  const ownRegistryPort = isActive && savedPort;
  const port = spec.registry && (spec.registryPort || savedPort);
  if (port && port === spec.port)
    throw new SpecError(
      `the registry's port ${port} is the API server's: choose another port with {registry.port}`,
    );
  const shared = spec.portMappings?.find(
    ({ hostPort, protocol, listenAddress = "127.0.0.1" }) =>
      hostPort &&
      protocol !== "UDP" &&
      LOCAL_ADDRESSES.includes(listenAddress) &&
      hostPort === port,
  );
  if (shared)
    throw new SpecError(
      `{nodes.portMappings}: port ${port} is the registry's: choose another hostPort or listenAddress`,
    );
  if (port && port !== ownRegistryPort && conflictingListener(port, listeners(), false))
    throw new SpecError(
      `the registry's port ${port} is in use: choose another port with {registry.port}`,
    );
  if (isActive || !spec.portMappings?.length) return;
  const byPort = Map.groupBy(listeners(), (listener) => listener.port);
  const taken = spec.portMappings.filter(
    ({ hostPort = 0, protocol, listenAddress = "127.0.0.1" }) =>
      protocol !== "UDP" &&
      LOCAL_ADDRESSES.includes(listenAddress) &&
      conflictingListener(hostPort, byPort.get(hostPort) ?? [], listenAddress === "0.0.0.0"),
  );
  if (taken.length === 0) return;
  const { describeListenErrors } = await import("../machine/namespaces/host-ports.ts");
  const errors = Object.fromEntries(taken.map(({ hostPort }) => [hostPort, "EADDRINUSE"]));
  throw new SpecError(
    `{nodes.portMappings}: ${describeListenErrors(errors)}: choose another hostPort or listenAddress`,
  );
}

export async function checkJoin({ stored, spec, request, joins }: Start): Promise<void> {
  const { server, settings } = joins!;
  const { networkProblem, resolveNodeAddress } = await import("../join/enroll.ts");
  const problem = stored
    ? undefined
    : (multiMachineConflict(settings) ?? networkProblem(settings, cidrsUsedOnMachine(undefined)));
  if (problem) throw new UsageError(problem);
  // A node that has joined waits for its address.
  if (!stored || request.nodeIp)
    await resolveNodeAddress(server, request.nodeIp, familyOf(spec.podCidr));
}

/** A start installs the node's missing packages first, because the probes run them. */
export async function checkNode(start: Start, findings: Findings): Promise<void> {
  const { dir, spec, isPreview } = start;
  const runtime = spec.runtime === "none" ? "embedded" : (spec.runtime ?? "embedded");
  const wantsUserspace =
    (await requestedProxyMode(dir, spec, start.joins?.settings)) === "userspace";
  if (!isPreview) await installNodePackages(packagesOfNode(runtime, wantsUserspace));
  const facts = await gatherNodeFacts(dir, {
    runtime,
    wantsUserspace,
    dualStack: hasIPv6(spec),
    hasOwnCni: spec.network?.name === "none",
    allowsUnenforcedLimits: spec.allowUnenforcedLimits,
    isBeforeNamespaces: isPreview && Boolean(spec.isolateNodes),
    isBeforeInstallation: isPreview,
  });
  findings.facts = facts;
  const rows = applyRules(nodeRules, facts);
  // For a user, `checkRootless` has judged these.
  const isJudged = ({ name }: Check): boolean =>
    !isRoot() && findings.rows.some((row) => row.name === name);
  findings.rows.push(...rows.filter((row) => !isJudged(row) || row.state === "missing"));
  // The other failures follow from this one, and their remedies would not help.
  if (facts.namespacesError) throw noContainersError(namespacesRefusal(facts.namespacesError));
  if (!canStart(rows)) throw cannotRunPods(rows.filter(({ state }) => state === "missing"));
}

export async function checkProxyMode(
  { dir, spec, joins }: Start,
  { facts }: Findings,
): Promise<void> {
  if (facts) chooseProxyMode(await proxyModeInputs(dir, spec, facts, joins?.settings));
}

/** In the nftables mode, the node's check has tested the firewall. */
export async function checkFirewall(
  { dir, spec, joins }: Start,
  findings: Findings,
): Promise<void> {
  const { facts, refusals } = findings;
  if (!facts || refusals.some(({ check }) => check === "kube-proxy")) return;
  const proxyMode = chooseProxyMode(await proxyModeInputs(dir, spec, facts, joins?.settings));
  if (proxyMode === "nftables") return;
  const { chooseBackend } = await import("../machine/guard.ts");
  await chooseBackend({ ...spec, proxyMode }, hasIPv6(spec) ? ["IPv4", "IPv6"] : ["IPv4"], true);
}
