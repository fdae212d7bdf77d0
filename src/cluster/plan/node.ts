// Whether this user can run the cluster's nodes on this machine.

import { UsageError } from "../../api/options/usage-error.ts";
import { namespacesRefusal, noContainers } from "../doctor/no-containers.ts";
import { canInstall, nodeRules, programsVerdict, WITHOUT_LIMITS } from "../doctor/node-checks.ts";
import { rootlessProblems, rootlessWarnings } from "../doctor/rootless.ts";
import { about, applyRules, missing, ok, renderTable } from "../doctor/rules.ts";
import { tunProblem } from "../doctor/tun.ts";
import { boundAddress } from "../model/bind-address.ts";
import { isIPv6Only } from "../model/dual-stack.ts";
import { type Finding, isError } from "../model/finding.ts";
import { NEEDS_LINUX_HINT } from "../model/needs-linux.ts";
import type { Observations } from "./facts.ts";
import { refusal, summaryOf } from "./findings.ts";
import { orRefusal, type Start } from "./intent.ts";
import { chooseProxyMode, proxyModeInputs } from "./proxy-mode.ts";

/** Why this user or operating system cannot start the spec, whatever the machine has. */
export function platformProblem(start: Start): string | undefined {
  const { spec, request, provider, isLinux, sudo } = start;
  const hasNode = spec.runtime !== "none";
  if (!isLinux && hasNode) return `a node needs Linux. ${NEEDS_LINUX_HINT}`;
  if (!isLinux && spec.controlPlanes > 1)
    return `--control-planes needs Linux. ${NEEDS_LINUX_HINT}`;
  if (!sudo)
    return isLinux ? undefined : "on macOS, run the control plane as your own user, without sudo";
  const needsRoot = (reason: string): string => `${reason}. ${sudo.advice}`;
  if (spec.controlPlanes > 1)
    return needsRoot("{controlPlane.replicas} needs root, for the network namespace of each");
  if (request.owner) return needsRoot("--owner needs root");
  if (!hasNode) return undefined;
  if (isIPv6Only(spec))
    return "an IPv6-only cluster does not support rootless nodes: use IPv4 or dual stack";
  if (spec.runtime !== "embedded")
    return needsRoot("a container runtime other than the embedded one needs root");
  if (spec.etcd) return needsRoot("a node with an external etcd needs root");
  if (spec.nodeIp || (boundAddress(spec) && !provider.hasOwnNodes))
    return needsRoot("a node on one address of this machine needs root");
  return spec.allowFrom?.length
    ? "--allow-from needs root: no route leads into a rootless cluster"
    : undefined;
}

const cannotRun = (rows: readonly Finding[], message: string): Finding =>
  summaryOf(rows, refusal("node", "NodeCannotRun", message));

const cannotRunPods = (rows: readonly Finding[]): string =>
  `pods cannot run on this machine:\n${renderTable(rows).trimEnd()}`;

export function rootlessFindings(facts: Observations["rootless"], start: Start): Finding[] {
  const { spec, simulatedCommand } = start;
  const { advice, command, whyUseless } = start.sudo!;
  const withSudo = `A cluster that root runs needs none of this. ${advice}`;
  const problems = rootlessProblems(facts);
  if (problems.length > 0) {
    const needs = "a node needs root for containers and their networks";
    const root = about("root", missing(needs, whyUseless ? simulatedCommand : command));
    // With the warnings, so that an administrator is needed only once.
    const rows = [...problems, ...rootlessWarnings(facts)];
    const message = whyUseless
      ? noContainers(whyUseless, simulatedCommand)
      : `${needs}. For pods that are only simulated, add --control-plane-only --simulated-nodes 1.\nTo run a node without root, this machine needs:\n${renderTable(rows)}${withSudo}`;
    return [cannotRun([root, ...rows], message), root, ...rows];
  }
  const rows = rootlessWarnings(facts).map((row) =>
    row.code === "Cgroups" && !spec.allowUnenforcedLimits
      ? { ...row, ...missing(`${row.message}. ${WITHOUT_LIMITS}`) }
      : row,
  );
  const root = about("root", ok("this user can run a node without root"));
  if (!rows.some(isError)) return [root, ...rows];
  const message = [cannotRunPods(rows), ...(whyUseless ? [] : [withSudo])].join("\n");
  return [cannotRun(rows, message), root, ...rows];
}

/** The names of the packages that the start installs. */
export function packagesToInstall({ request, sudo, answers }: Start): string[] {
  if (sudo || request.hasInstalled) return [];
  const names = [answers.isolation, answers.node].flatMap((facts) =>
    facts && canInstall(facts) ? facts.missingPackages.map(({ name }) => name) : [],
  );
  return [...new Set(names)];
}

/** The other failures follow from this one, and their remedies would not help. */
const withoutNamespaces = (error: string, rows: readonly Finding[], start: Start): Finding =>
  cannotRun(rows, noContainers(namespacesRefusal(error), start.simulatedCommand));

/** For isolated nodes that root runs. The node's own probe may follow only in their namespaces. */
export function isolationFindings(facts: Observations["isolation"], start: Start): Finding[] {
  if (facts.namespacesError) {
    const verdict = missing(namespacesRefusal(facts.namespacesError), start.simulatedCommand);
    const row = about("namespaces", verdict);
    return [withoutNamespaces(facts.namespacesError, [row], start), row];
  }
  // Namespaces that exist have their device open. The next start of a running cluster makes new ones.
  const needsTun = start.namespaces !== "usable" || start.process === "keep";
  if (facts.tunError && needsTun)
    return [refusal("isolation", "TunUnusable", tunProblem(facts.tunError))];
  const row = about("programs", programsVerdict(facts, packagesToInstall(start).length > 0));
  if (row.severity === "ok") return [];
  return isError(row) ? [cannotRun([row], cannotRunPods([row])), row] : [row];
}

export function nodeFindings(facts: Observations["node"], start: Start): Finding[] {
  const { spec, request, answers } = start;
  const all = applyRules(nodeRules, {
    ...facts,
    installsPackages: packagesToInstall(start).length > 0,
    allowsUnenforcedLimits: spec.allowUnenforcedLimits,
  });
  // The rules for a user know more than these, which need root.
  const ofUser = answers.rootless ? rootlessFindings(answers.rootless, start) : [];
  const rows = all.filter((row) => isError(row) || !ofUser.some(({ code }) => code === row.code));
  const errors = rows.filter(isError);
  if (facts.namespacesError)
    return [withoutNamespaces(facts.namespacesError, errors, start), ...rows];
  if (errors.length > 0) return [cannotRun(errors, cannotRunPods(errors)), ...rows];
  const mode = request.role !== "components" && proxyModeOf(start);
  if (!(mode instanceof UsageError)) return rows;
  return [...rows, refusal("kube-proxy", "NoProxyMode", mode.message)];
}

/** Undefined until the node is probed. */
export const proxyModeOf = ({ spec, answers: { node } }: Start) =>
  node && orRefusal(() => chooseProxyMode(proxyModeInputs(spec, node)));
