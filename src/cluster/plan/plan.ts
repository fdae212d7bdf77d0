// The plan of a start: a pure function of the facts. `up`, `join` and `install` carry it out, and
// `doctor` and the dry runs print it.

import assert from "node:assert";
import { UsageError } from "../../api/options/usage-error.ts";
import { kubernetesVersions } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import { withFormerDefaults } from "../../migrations/cluster/mod.ts";
import { FORMAT, wayBackNote } from "../../migrations/format.ts";
import { type Finding, isError } from "../model/finding.ts";
import type { ResolvedSpec } from "../model/spec.ts";
import { needsWayBack, oldSecretsNote, wayBackFile } from "../model/way-back.ts";
import { providerOf } from "../providers/choose.ts";
import { unreadChangeWarnings } from "../spec/changes.ts";
import { resetLines, settingChanges } from "../spec/describe.ts";
import { resolveSpec } from "../spec/resolve.ts";
import type { Facts } from "./facts.ts";
import { refusal, remark, START } from "./findings.ts";
import { intentOf, orRefusal, type Start, templateOf } from "./intent.ts";
import { packagesToInstall, platformProblem } from "./node.ts";
import { allFindings } from "./probes.ts";

/**
 * The first two change what the probes see, so the rest of the plan is made again after each: here,
 * and by the command that runs in the namespaces.
 */
export type Action =
  | { kind: "install-packages"; packages: string[] }
  | { kind: "enter-namespaces" }
  /** Records the CIDRs and the port, so that other clusters avoid them, and creates a new record. */
  | { kind: "reserve" }
  /** Gets a worker's certificates with its token. */
  | { kind: "enroll" }
  | { kind: "switch-server"; server: string }
  /** Provides a file system for images, and records kube-proxy's mode. */
  | { kind: "prepare-node" }
  | { kind: "save-way-back"; file: string }
  /** The last action is one of these three, and says what becomes of the main process. */
  | { kind: "start" | "replace" | "keep" };

export interface Plan {
  /** With the CIDRs and the port that the cluster gets. Undefined if the request is invalid. */
  spec: ResolvedSpec | undefined;
  /** From the cluster's settings, or else from the defaults. */
  changes: string[];
  /** With those that others hide. A start fails with the first error. */
  findings: Finding[];
  /** Empty if a finding is an error. */
  actions: Action[];
}

/** The facts with their meaning, or the refusal of a request that needs no probe to be refused. */
export function startOf(facts: Facts): Start | Finding {
  const { role, handOver, settings } = facts.request;
  // First, because the remedy of a refused change, to delete the cluster, would not help.
  const ofService = handOver && providerOf({ ...facts.stored, ...settings }).refusals.service;
  if (ofService) return refusal("service", "ServiceUnsupported", ofService);
  const intent = orRefusal(() => intentOf(facts));
  if (intent instanceof UsageError) return refusal(START, "RequestInvalid", templateOf(intent));
  const start = { ...facts, ...intent };
  if (role !== "cluster" || intent.refusedChange?.prerequisite === "delete") return start;
  const ofPlatform = handOver !== "later" && platformProblem(start);
  return ofPlatform ? refusal("platform", "PlatformUnsupported", ofPlatform) : start;
}

const savesWayBack = ({ request, stored, spec, hasOtherEtcd }: Start): boolean =>
  request.role === "cluster" && stored !== undefined && needsWayBack(stored, spec) && !hasOtherEtcd;

/** What the user should know about the way from the saved settings to the new ones. */
function* remarksOf(start: Start): Generator<Finding> {
  const { request, stored, spec, peers } = start;
  for (const server of peers.unresponsive)
    yield remark(
      "warning",
      "PeerVersionUnknown",
      `the API server at ${server} did not report its Kubernetes version; once it responds, restart kubun on the machine that has the older one, if they differ`,
    );
  if (!stored || request.role === "components") return;
  const version = versionOf(spec);
  const next = kubernetesVersions[kubernetesVersions.indexOf(version) + 1];
  if (request.settings.kubernetesVersion === "latest" && next)
    yield remark(
      "warning",
      "VersionKept",
      `latest chooses the version of a new cluster only, so this one keeps Kubernetes ${version}: to upgrade it, set {kubernetesVersion} ${next}`,
    );
  if (savesWayBack(start)) {
    const converts = stored.format < FORMAT;
    yield remark("note", "WayBackSaved", wayBackNote(wayBackFile(start.context), converts));
  }
  const hasCopy = start.hasWayBack || savesWayBack(start);
  if (hasCopy && spec.secretsEncryption && !stored.secretsEncryption)
    yield remark("warning", "WayBackUnencrypted", oldSecretsNote(wayBackFile(start.context)));
  if (stored.server === undefined) return;
  for (const text of unreadChangeWarnings(stored, spec))
    yield remark("warning", "SettingUnused", text);
  for (const text of resetLines(stored, spec)) yield remark("note", "SettingReset", text);
}

function changesOf({ stored, context, edits }: Start, spec: ResolvedSpec): string[] {
  const before = stored ? withFormerDefaults(stored) : resolveSpec(undefined, {}, context);
  return [
    ...settingChanges({ nodeName: spec.nodeName, ...before }, spec).map(({ text }) => text),
    ...[...edits.requested, ...edits.others].map((path) => `${path}: edited`),
  ];
}

function* actionsOf(start: Start): Generator<Action> {
  const { request, stored, spec, process } = start;
  const { role, joins } = request;
  const packages = packagesToInstall(start);
  assert(!start.refusedChange, "a refused change has a finding");
  assert(stored || process === "start", "only a cluster that exists has a process");
  const plansAgain = packages.length > 0 || start.entersNamespaces;
  const needsNode = process !== "keep" && spec.runtime !== "none" && request.handOver !== "later";
  assert(!needsNode || plansAgain || start.answers.node, "no node starts without its probe");
  if (packages.length > 0 && process !== "keep") yield { kind: "install-packages", packages };
  if (start.entersNamespaces) yield { kind: "enter-namespaces" };
  if (joins?.isNewServer) yield { kind: "switch-server", server: joins.server };
  if (joins && (joins.hasToken || !stored)) yield { kind: "enroll" };
  if (process !== "keep") {
    if (role === "cluster") yield { kind: "reserve" };
    if (spec.runtime !== "none") yield { kind: "prepare-node" };
    if (savesWayBack(start)) yield { kind: "save-way-back", file: wayBackFile(start.context) };
  }
  yield { kind: process };
}

/** Several probes can meet one fault, such as a file that each has to read. */
function withoutRepeats(findings: readonly Finding[]): Finding[] {
  const keyOf = (each: Finding): string =>
    isError(each) ? each.message : `${each.code} ${each.message}`;
  return Map.groupBy(findings, keyOf)
    .values()
    .map(([first]) => first!)
    .toArray();
}

export function planStart(facts: Facts): Plan {
  const start = startOf(facts);
  if ("code" in start) return { spec: undefined, changes: [], findings: [start], actions: [] };
  const { podCidr, serviceCidr, port } = start.answers.networks ?? start.spec;
  const spec = { ...start.spec, podCidr, serviceCidr, port };
  const findings = withoutRepeats([...allFindings(start), ...remarksOf(start)]);
  const isRefused = findings.some(isError);
  return {
    spec,
    changes: facts.request.role === "cluster" ? changesOf(start, spec) : [],
    findings,
    actions: isRefused ? [] : [...actionsOf(start)],
  };
}
