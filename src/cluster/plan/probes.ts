// Which probes a start needs, and what their answers mean. ../facts/probes.ts runs them.

import { FORMAT } from "../../migrations/format.ts";
import { type Finding, isError } from "../model/finding.ts";
import { refusalToFallBack } from "../model/policy-record.ts";
import { isAddonEnabled } from "../model/spec.ts";
import { apiServerPortOf } from "../model/spec-values.ts";
import type { Answers, ProbeName, Remarks } from "./facts.ts";
import { refusal, remark } from "./findings.ts";
import type { Start } from "./intent.ts";
import {
  isolationFindings,
  nodeFindings,
  packagesToInstall,
  proxyModeOf,
  rootlessFindings,
} from "./node.ts";
import { allocationFindings, conflictWithMachines, hostPortProblem } from "./ports.ts";
import { mayHavePolicies } from "./proxy-mode.ts";

type Condition = (start: Start) => unknown;

interface Probe<Answer> {
  /** The code of its refusal. */
  code: string;
  applies: Condition;
  /**
   * Where a start runs it, if not only in the place where its processes will run. "request" also
   * holds for a cluster that keeps running, and "machine" before the start enters namespaces.
   */
  stage?: "request" | "machine";
  /** Whether a start does without it, because it learns the same by going on. */
  isLookahead?: Condition;
  /** Returns a refusal, or findings. Without it, the answer has only remarks. */
  interpret?(answer: Answer, start: Start): string | undefined | false | Finding[];
}

const always: Condition = () => true;
const hasNode: Condition = ({ spec }) => spec.runtime !== "none";
const isCluster: Condition = ({ request }) => request.role === "cluster";
const isWorker: Condition = ({ request }) => request.role === "worker";
const isComponents: Condition = ({ request }) => request.role === "components";
const isOutside: Condition = ({ namespaces }) => namespaces !== "entered";
const isConversion: Condition = ({ stored }) => stored && stored.format < FORMAT;
const hasPods: Condition = (s) => isCluster(s) && hasNode(s) && s.stored;
const usesUserspace: Condition = (s) => !isComponents(s) && proxyModeOf(s) === "userspace";
const hasNamespaces: Condition = ({ namespaces }) => namespaces === "usable";

/** In the order in which they run. test/e2e/support/refusals/ has cases for each. */
const probes: { [Name in ProbeName]: Probe<Answers[Name]> } = {
  version: { code: "Superseded", stage: "request", applies: (s) => isCluster(s) && s.stored },
  kubeconfig: { code: "KubeconfigInvalid", stage: "request", applies: (s) => s.request.kubeconfig },
  format: {
    code: "FormatUnsupported",
    stage: "machine",
    applies: (s) => isConversion(s) && !isComponents(s),
  },
  service: { code: "SettingsInvalid", applies: ({ request }) => request.handOver === "later" },
  settings: { code: "SettingsInvalid", stage: "machine", applies: isCluster },
  arguments: { code: "SettingsInvalid", applies: isWorker },
  join: { code: "CannotJoin", applies: isWorker },
  rootless: {
    code: "NodeCannotRun",
    stage: "machine",
    applies: (s) => isCluster(s) && hasNode(s) && s.sudo,
    // Namespaces that exist have passed it.
    isLookahead: hasNamespaces,
    interpret: rootlessFindings,
  },
  isolation: {
    code: "NodeCannotRun",
    stage: "machine",
    applies: (s) => s.provider.hasOwnNodes && isOutside(s) && !s.sudo,
    interpret: isolationFindings,
  },
  directories: { code: "DirectoryUnusable", stage: "machine", applies: isOutside },
  "last kubeconfig": {
    code: "KubeconfigInvalid",
    stage: "machine",
    // A new owner gets a kubeconfig of their own.
    applies: (s) =>
      isCluster(s) && isOutside(s) && s.stored && !s.request.kubeconfig && !s.request.owner,
    // A start spares itself the YAML parser for the file that only kubun writes.
    isLookahead: ({ stored, context }) =>
      !stored?.kubeconfig || stored.kubeconfig === `${context.path}/admin.kubeconfig`,
  },
  ports: {
    code: "PortInUse",
    stage: "machine",
    applies: (s) =>
      isCluster(s) && isOutside(s) && (s.spec.registry || s.spec.portMappings?.length),
    interpret: hostPortProblem,
  },
  // In the namespaces, a busy port of the machine would show only after an upgrade has begun.
  port: {
    code: "PortInUse",
    stage: "machine",
    applies: (s) => hasNamespaces(s) && s.spec.port !== apiServerPortOf(s.stored),
  },
  restart: { code: "RestartUnsafe", applies: ({ process }) => process === "replace" },
  data: { code: "DataUnusable", applies: isCluster },
  etcd: {
    code: "StoreDamaged",
    applies: (s) => isCluster(s) && s.stored && !s.hasProcess,
    isLookahead: always,
  },
  node: { code: "NodeCannotRun", applies: hasNode, interpret: nodeFindings },
  policies: {
    code: "PoliciesUnenforced",
    applies: (s) =>
      usesUserspace(s) && !s.spec.allowUnenforcedPolicies && s.stored && mayHavePolicies(s.stored),
    interpret: ({ first }) =>
      first && refusalToFallBack(`has network policies, such as ${first}`).message,
  },
  // The node's probe has tested nftables. A cluster in namespaces of its own is closed by them.
  firewall: {
    code: "NoFirewall",
    applies: (s) => usesUserspace(s) && isOutside(s) && !s.entersNamespaces,
  },
  "pod network": { code: "PodNetworkUnusable", applies: (s) => hasNode(s) && !s.sudo },
  networks: {
    code: "PortOrNetworkInUse",
    applies: (s) => !isWorker(s),
    isLookahead: isComponents,
    interpret: allocationFindings,
  },
  "other machines": {
    code: "MachinesCutOff",
    applies: (s) => isCluster(s) && conflictWithMachines(s),
    interpret: ({ exist }, start) => exist && conflictWithMachines(start),
  },
  "published ports": {
    code: "PortBlocked",
    stage: "machine",
    applies: (s) => isCluster(s) && isOutside(s) && !s.sudo,
    // A command that waits for the cluster gets it from the status, with the ports of Gateways.
    isLookahead: (s) => (s.request.detach || s.process === "replace") && !s.entersNamespaces,
  },
  Corefile: {
    code: "CorefileInvalid",
    applies: (s) => hasPods(s) && isAddonEnabled(s.spec, "dns"),
  },
  Ingresses: {
    code: "IngressesCutOff",
    applies: (s) => hasPods(s) && isConversion(s) && isAddonEnabled(s.spec, "gateway"),
  },
  CRDs: { code: "ObjectsNotServed", applies: (s) => isCluster(s) && isConversion(s) },
  // Both are left to the start, which then fails, so that the user can repair the cluster.
  "node files": {
    code: "NodeFilesInvalid",
    applies: (s) => isCluster(s) && s.stored,
    isLookahead: (s) => !(isConversion(s) && s.process === "replace"),
  },
  manifests: {
    code: "ManifestsInvalid",
    applies: (s) => isCluster(s) && s.spec.manifests && isAddonEnabled(s.spec, "manifests"),
    isLookahead: always,
  },
  // Last, so that nobody stops a cluster for a start that is known to fail.
  change: {
    code: "ChangeRefused",
    applies: (s) => s.refusedChange ?? (s.differences.length > 0 && !s.entersNamespaces),
  },
};

export const probeNames = Object.keys(probes) as ProbeName[];

/** Empty if the probe has not run. */
function findingsOf<Name extends ProbeName>(name: Name, start: Start): Finding[] {
  const { code, interpret } = probes[name];
  const refused = start.refusals[name];
  if (refused !== undefined) return [refusal(name, code, refused)];
  const answer = start.answers[name];
  if (answer === undefined) return [];
  const result = interpret?.(answer as Answers[Name], start) || [];
  const { problems = [], warnings = [], notes = [] } = answer as Remarks;
  return [
    ...(typeof result === "string" ? [refusal(name, code, result)] : result),
    ...problems.map((found) =>
      isError(found)
        ? refusal(name, found.code, `${found.message} (${found.code}): ${found.remedy}`)
        : { ...found, subject: name, message: `${found.code}: ${found.message}` },
    ),
    ...warnings.map((text) => remark("warning", "Warning", text)),
    ...notes.map((text) => remark("note", "Note", text)),
  ];
}

export const allFindings = (start: Start): Finding[] =>
  probeNames.flatMap((name) => findingsOf(name, start));

/** Whether a start needs the probe. It ends with its first refusal, and plans again after it installs. */
function isNeededToStart(name: ProbeName, start: Start): boolean {
  const { stage, isLookahead } = probes[name];
  if (isLookahead?.(start) || packagesToInstall(start).length > 0) return false;
  if (start.refusedChange) return name === "change";
  if (start.process === "keep") return stage === "request";
  return !start.entersNamespaces || stage !== undefined;
}

/**
 * The probes to run. Each may depend on the answers of those before it, so record those in `start`.
 * @param looksAhead adds those for what the start leaves to its components or to the command in its
 *   namespaces, and for the next start of a cluster that keeps running
 */
export function* neededProbes(start: Start, looksAhead: boolean): Generator<ProbeName> {
  if (start.request.handOver === "later") return yield "service";
  if (start.refusedChange?.prerequisite === "delete") return yield "change";
  for (const name of probeNames) {
    if (!probes[name].applies(start) || !(looksAhead || isNeededToStart(name, start))) continue;
    yield name;
    if (!looksAhead && findingsOf(name, start).some(isError)) return;
  }
}
