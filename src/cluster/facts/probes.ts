// The probes of a start. ../plan/probes.ts says which of them run, and what their answers mean.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { readText } from "../../platform/files.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import { checkKeyChange } from "../change/transaction.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { checkKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { gatherNodeFacts } from "../doctor/node-facts.ts";
import { gatherPackageFacts, isolationPackages, packagesOfNode } from "../doctor/packages.ts";
import { probeNamespaces } from "../doctor/probes.ts";
import { gatherRootlessFacts } from "../doctor/rootless.ts";
import { probeTun } from "../doctor/tun.ts";
import { blockedPortProblems } from "../health/blocked-ports.ts";
import { diskProblems, stateProblems } from "../health/data-dir.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import {
  clockBehindWarning,
  clockProblem,
  installTime,
  validitiesOf,
} from "../machine/clock-check.ts";
import { chooseBackend } from "../machine/guard.ts";
import { faultsFile } from "../machine/hosts/faults.ts";
import { listeners } from "../machine/listeners.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import { type DataDir, runDirOf } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { hasIPv6 } from "../model/dual-stack.ts";
import { isError } from "../model/finding.ts";
import { checkNetwork } from "../model/network-choice.ts";
import { hasEnforcedPolicies } from "../model/policy-record.ts";
import { preventsStart } from "../model/problems.ts";
import { remedy, runsAsRoot } from "../model/remedy.ts";
import { withSpec } from "../model/spec-values.ts";
import { nameOrDirectory } from "../model/title.ts";
import type { Answers, ProbeName, Remarks } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";
import { processesOf } from "../processes/process-group.ts";
import { fetchStatus } from "../processes/status-socket.ts";
import { changedKeys, nameOfSetting } from "../spec/changes.ts";
import { allocate, allocatePort, hostNetworkWarnings } from "./allocation.ts";
import { checkChange } from "./change-commands.ts";
import { lastKubeconfig } from "./context.ts";
import { checkWorkerArguments, requestedProxyMode } from "./node-arguments.ts";
import {
  checkCorefile,
  checkCrds,
  checkIngresses,
  findOtherMachines,
  findPolicy,
} from "./objects.ts";
import { checkOpenable } from "./openable.ts";
import { checkSpec, checkSpecForAnyMachine } from "./settings.ts";

/** The data directory, and the directory of the cluster's sockets. */
function checkDirectories({ stored, request, sudo }: Start, dir: DataDir): void {
  // `doctor` shows a user what it can of root's components.
  if (stored && runsAsRoot(stored) && sudo) return;
  if (stored) dir.checkWritable();
  else dir.checkCanCreate(request.role === "worker" ? "worker" : "first");
  const runDir = stored?.runDir ?? runDirOf("ID");
  const reason = whyUnwritable(runDir, "directory");
  if (reason)
    throw new UsageError(
      `the cluster's sockets cannot be created in ${runDir}, because ${reason}: correct that`,
    );
}

async function checkJoin({ stored, spec, settings, request }: Start): Promise<void> {
  const { server, settings: ofCluster } = request.joins!;
  const { networkProblem, resolveNodeAddress } = await import("../join/enroll.ts");
  const problem =
    !stored &&
    (multiMachineConflict(ofCluster) ?? networkProblem(ofCluster, cidrsUsedOnMachine(undefined)));
  if (problem) throw new UsageError(problem);
  // A node that has joined waits for its address.
  if (!stored || settings.nodeIp)
    await resolveNodeAddress(server, settings.nodeIp, familyOf(spec.podCidr));
}

/** Whether a running cluster would come back, and what its restart interrupts. */
async function checkRestart({ stored, spec }: Start, dir: DataDir): Promise<Remarks> {
  const status = await fetchStatus(stored!.runDir).catch(() => undefined);
  const noQuorum = status?.problems?.filter(({ code }) => code === "QuorumLost") ?? [];
  const state = `The cluster ${nameOrDirectory(dir)} is still running, and was not changed.`;
  const flags = changedKeys(stored!, spec)
    .filter((key) => ["ingressAddress", "ingressHttpPort", "ingressHttpsPort"].includes(key))
    .map(nameOfSetting);
  const closes = `a change of ${flags.join(", ")} restarts the gateway, which closes the open connections of Ingresses and Gateways`;
  return {
    problems: [...diskProblems(dir).filter(isError), ...noQuorum].map((found) => ({
      ...found,
      remedy: `${found.remedy}\n${state}`,
    })),
    warnings: flags.length > 0 && processesOf(dir, "addon gateway").length > 0 ? [closes] : [],
  };
}

/** Checks the clock, the keys and etcd. */
async function checkData({ stored, spec }: Start, dir: DataDir): Promise<Remarks> {
  const wrongClock = clockProblem(Date.now(), validitiesOf(dir.file("pki")));
  if (wrongClock) throw new UsageError(wrongClock);
  const problems = stored
    ? stateProblems(dir, stored, false, Date.now()).filter(preventsStart)
    : [];
  // A joining etcd member would wait forever for space to store the leader's data.
  if (stored && readMembership(dir)?.joining) problems.push(...diskProblems(dir).filter(isError));
  if (problems.length > 0) return { problems };
  const { etcd } = spec;
  if (etcd) await (await import("../control-plane/external-etcd.ts")).probeEtcd(etcd);
  if (stored) await checkKeyChange(dir, stored, spec);
  const moveNotes =
    stored && !stored.etcd !== !etcd
      ? await (await import("../store-move/move.ts")).checkMove(dir, stored, spec)
      : [];
  const faults =
    stored &&
    existsSync(faultsFile(stored)) &&
    `network faults are injected between hosts: ${remedy("hosts list")} shows them, ${remedy("hosts heal")} removes them`;
  const notes = [...moveNotes, faults, clockBehindWarning(Date.now(), installTime())];
  return { notes: notes.filter((note) => typeof note === "string") };
}

async function probeIsolation({ spec }: Start): Promise<Answers["isolation"]> {
  const runtime = spec.runtime === "containerd" ? "containerd" : "embedded";
  const packages = gatherPackageFacts([...packagesOfNode(runtime), ...isolationPackages]);
  const tunError = probeTun();
  // Where no container can run, neither the device nor a package would help.
  const needsRepair = tunError !== undefined || packages.missingPackages.length > 0;
  return {
    ...packages,
    tunError,
    namespacesError: needsRepair ? await probeNamespaces() : undefined,
  };
}

async function probeNode(start: Start, dir: DataDir): Promise<Answers["node"]> {
  const { spec, request, provider, entersNamespaces } = start;
  const mode = await requestedProxyMode(dir, spec, request.joins?.settings);
  const facts = await gatherNodeFacts(dir, {
    runtime: spec.runtime === "none" ? "embedded" : spec.runtime,
    wantsUserspace: mode === "userspace",
    dualStack: hasIPv6(spec),
    hasOwnCni: spec.network?.name === "none",
    isBeforeNamespaces: entersNamespaces && provider.hasOwnNodes,
  });
  return { ...facts, requestedProxyMode: mode, hasEnforcedPolicies: hasEnforcedPolicies(dir) };
}

async function checkManifests({ spec }: Start, dir: DataDir): Promise<void> {
  const { unreadableManifests } = await import("../addons/manifests.ts");
  const problems = await unreadableManifests(resolve(dir.path, spec.manifests!));
  if (problems.length > 0)
    throw new UsageError(
      `'up' would fail to apply the manifests:\n  ${problems.join("\n  ")}\nCorrect that, or do without them by --manifests ""`,
    );
}

/** Changes nothing. It refuses the start by throwing a UsageError that has the remedy. */
type Probe<Answer> = (start: Start, dir: DataDir) => Answer | Promise<Answer>;

export const probes: { [Name in ProbeName]: Probe<Answers[Name]> } = {
  async version({ stored }, dir) {
    if (readMembership(dir))
      await (await import("../control-plane/machines/fence.ts")).checkNotSuperseded(dir, stored!);
  },
  kubeconfig: ({ request }) => checkKubeconfig(request.kubeconfig!),
  format: (_, dir) => checkOpenable(dir),
  service: async ({ stored, spec, settings }, dir) => ({
    warnings: await checkSpecForAnyMachine(dir, stored, spec, settings),
  }),
  settings: async ({ stored, spec, settings }, dir) => ({
    warnings: await checkSpec(dir, stored, spec, settings),
  }),
  arguments: checkWorkerArguments,
  join: checkJoin,
  rootless: gatherRootlessFacts,
  isolation: probeIsolation,
  directories: checkDirectories,
  "last kubeconfig": ({ stored }, dir) => checkKubeconfig(lastKubeconfig(dir, stored)),
  ports: (_, dir) => ({
    listeners: listeners(),
    savedRegistryPort: Number(readText(dir.file("registry/port")) ?? 0),
  }),
  port: (start, dir) => void allocatePort(dir, start, []),
  restart: checkRestart,
  data: checkData,
  // Reads etcd's whole log, as etcd does at its start.
  async etcd({ stored }, dir) {
    const { checkDataDirFiles } = await import("../health/examine.ts");
    return { problems: checkDataDirFiles(dir, stored!).filter(preventsStart) };
  },
  node: probeNode,
  policies: findPolicy,
  async firewall({ spec }) {
    const cluster = { ...spec, proxyMode: "userspace" } as const;
    await chooseBackend(cluster, hasIPv6(spec) ? ["IPv4", "IPv6"] : ["IPv4"], true);
  },
  "pod network": ({ spec }) => checkNetwork(spec),
  networks: (start, dir) => ({ ...allocate(dir, start), warnings: hostNetworkWarnings(start) }),
  "other machines": findOtherMachines,
  async "published ports"({ stored, spec, answers }) {
    const next = { ...spec, port: answers.networks?.port ?? spec.port };
    return { problems: await blockedPortProblems(stored ? withSpec(stored, next) : next) };
  },
  Corefile: checkCorefile,
  Ingresses: checkIngresses,
  CRDs: checkCrds,
  "node files": async ({ stored }, dir) =>
    (await distributionOf(stored!)).settings.checkFiles(dir, stored!),
  manifests: checkManifests,
  change: checkChange,
};
