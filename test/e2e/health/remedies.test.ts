// Follows the remedy of each problem code, with the commands exactly as they are printed.
//
// @long
// @reads src/cluster/model/problems.ts src/cluster/model/remedy.ts src/cluster/health/
// @reads src/kind/health/
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { UNINITIALIZED_TAINT } from "../../../src/api/rules/well-known.ts";
import type { HealthReport } from "../../../src/cluster/health/examine.ts";
import { type Problem, type ProblemCode, problem } from "../../../src/cluster/model/problems.ts";
import { setTargetCluster } from "../../../src/cluster/model/remedy.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { root } from "../support/tools.ts";

setDefaultTimeout(300_000);

let machine: OwnMachine;
let cluster: TestCluster;

beforeAll(async () => {
  machine = await OwnMachine.boot();
  cluster = await TestCluster.up([], { machine });
  setTargetCluster({ path: cluster.dataDir });
});
afterAll(async () => {
  await using _ = machine;
  await cluster[Symbol.asyncDispose]();
});

const kubun = (...args: string[]) => cluster.kubun([...args, `--data-dir=${cluster.dataDir}`]);
const file = (name: string): string => join(cluster.dataDir, name);
const health = async (): Promise<HealthReport> =>
  JSON.parse((await kubun("status", "-o", "json")).stdout) as HealthReport;

interface Case {
  /** Without it, the commands run on a sound cluster. */
  cause?: () => unknown;
  /** What the remedy says in words. It is done before the last command. */
  byHand?: () => unknown;
  /** How many commands belong to the remedy's first alternative. */
  commands?: number;
  /** The test that has the machines for this problem, and resolves it there. */
  testedIn?: string;
  hasNoCommand?: true;
}

const remove = (...names: string[]): void => {
  for (const name of names) rmSync(file(name), { recursive: true });
};

async function damageLog(): Promise<void> {
  await kubun("down");
  const segment = readdirSync(file("etcd/wal"))
    .sort()
    .findLast((name) => name.endsWith(".wal"));
  const content = readFileSync(file(`etcd/wal/${segment}`));
  content.write("damaged", 9000);
  writeFileSync(file(`etcd/wal/${segment}`), content);
}

const CONTROL_PLANES = { testedIn: "control-plane-machines.test.ts" };
const MACHINE_CHANGES = { testedIn: "machine-changes.test.ts" };
const MACHINE_FAULTS = { testedIn: "machine-faults.test.ts" };

const cases: Record<ProblemCode, Case> = {
  NotResponding: { cause: () => machine.ok(["kill", "-STOP", String(cluster.state.pid)]) },
  ComponentUnhealthy: {},
  LeaseTaken: { testedIn: "src/cluster/control-plane/sole-lease.test.ts" },
  LeaseShared: { testedIn: "src/cluster/control-plane/sole-lease.test.ts" },
  PodsNotScheduled: { testedIn: "src/cluster/health/unattended.test.ts" },
  ControllersIdle: { testedIn: "src/cluster/health/unattended.test.ts" },
  ComponentRemoved: { testedIn: "broken-components.test.ts" },
  DnsFailing: {},
  UpstreamDnsFailing: MACHINE_FAULTS,
  PodTrafficBlocked: {},
  PodTrafficFailing: {},
  RoutingConflict: MACHINE_FAULTS,
  FirewallConflict: MACHINE_FAULTS,
  PortBlocked: { testedIn: "networking/firewalls.test.ts" },
  PortWillClose: { testedIn: "networking/firewalls.test.ts" },
  NotTested: {},
  AdmissionFailing: MACHINE_FAULTS,
  PodsRefused: MACHINE_FAULTS,
  WebhookFailing: { hasNoCommand: true },
  ApiServiceUnavailable: MACHINE_FAULTS,
  EditIgnored: MACHINE_FAULTS,
  ProxyPortInUse: { hasNoCommand: true },
  NodePortsUnserved: { hasNoCommand: true },
  TierMissing: MACHINE_FAULTS,
  UplinkStopped: MACHINE_FAULTS,
  PodStartFailing: {},
  Restarting: {},
  ContainersLeft: { testedIn: "turns.test.ts" },
  StopUnfinished: { testedIn: "turns.test.ts" },
  NamespacesLost: { testedIn: "isolated-lifecycle.test.ts" },
  CrashLoop: {},
  BackupIncomplete: { testedIn: "backup/machines.test.ts" },
  VolumeWaiting: { testedIn: "backup/machines.test.ts" },
  VolumeSetAside: { hasNoCommand: true },
  VolumeMissing: { testedIn: "backup/consistency.test.ts" },
  ImagesMissing: { hasNoCommand: true },
  QuorumLost: CONTROL_PLANES,
  ControlPlaneDown: CONTROL_PLANES,
  Superseded: { testedIn: "generations.test.ts" },
  UpgradeIncomplete: { hasNoCommand: true },
  OtherKubunVersion: { testedIn: "releases/half-upgraded.test.ts" },
  TwoEtcdMembers: CONTROL_PLANES,
  JoinIncomplete: CONTROL_PLANES,
  KubeconfigUnusable: {
    cause: () =>
      writeFileSync(
        cluster.kubeconfig,
        readFileSync(cluster.kubeconfig, "utf8").replace(
          /client-certificate-data: .*\n.*/,
          "token: wrong",
        ),
      ),
  },
  KubeconfigMissing: { cause: () => remove("admin.kubeconfig") },
  CertificateExpiring: {},
  CertificateExpired: {},
  CAExpiring: {},
  CAExpired: { hasNoCommand: true },
  RotationUnfinished: { testedIn: "rotation.test.ts" },
  CADamaged: {
    cause: () => writeFileSync(file("pki/ca.key"), ""),
    byHand: () => remove("pki/ca.crt", "pki/ca.key"),
  },
  ServiceAccountKeyDamaged: {
    cause: () => writeFileSync(file("pki/sa.key"), ""),
    byHand: () => remove("pki/sa.key", "pki/sa.pub"),
  },
  NetworkPoliciesNotEnforced: {},
  BackupFailing: { testedIn: "backup-s3.test.ts" },
  DiskNearlyFull: {},
  DiskFull: {},
  InodesLow: {},
  InodesExhausted: {},
  NodeNotReady: {},
  PodNetworkDown: MACHINE_CHANGES,
  PodNetworkFailing: MACHINE_CHANGES,
  ApiServerUnreachable: MACHINE_CHANGES,
  NodeCannotStartPods: {},
  PodSandboxFailing: {},
  NodeFull: {
    async cause() {
      await kubun("up", "--kubelet-arg=max-pods=1");
      await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
    },
  },
  AllNodesFull: {},
  NodesUninitialized: {
    cause: () =>
      cluster.kubectl([
        "taint",
        "node",
        cluster.state.nodeName,
        `${UNINITIALIZED_TAINT}:NoSchedule`,
      ]),
  },
  AllNodesCordoned: { cause: () => cluster.kubectl(["cordon", cluster.state.nodeName]) },
  AllNodesTainted: {
    cause: () => cluster.kubectl(["taint", "node", cluster.state.nodeName, "repair:NoSchedule"]),
  },
  StoreDamaged: { cause: damageLog, commands: 2 },
  StoreLogMissing: { cause: () => remove("etcd/wal"), commands: 3 },
};

async function provoke(code: ProblemCode, cause: () => unknown): Promise<Problem> {
  await cause();
  return until(code, async () => (await health()).problems.find((found) => found.code === code));
}

for (const [code, { cause, byHand, commands, testedIn, hasNoCommand }] of Object.entries(cases) as [
  ProblemCode,
  Case,
][]) {
  if (testedIn || hasNoCommand) continue;
  test(`${code}: ${cause ? "its remedy resolves it" : "the commands of its remedy work"}`, async () => {
    const { remedy } = cause ? await provoke(code, cause) : problem(code, cluster.state.nodeName);
    const lines = Array.from(remedy.matchAll(/'(\S*kubun [^']*)'/g), (match) => match[1]!).slice(
      0,
      commands,
    );
    if (!byHand) expect(lines).not.toBeEmpty();
    const run = (line: string) => machine.ok(["sh", "-c", line], { env: cluster.env() });
    for (const line of lines.slice(0, -1)) await run(line);
    await byHand?.();
    for (const line of lines.slice(-1)) await run(line);
    const { problems } = await until("a ready cluster", async () => {
      const report = await health();
      return report.ready && report;
    });
    if (cause) expect(problems.map((found) => found.code)).not.toContain(code);
  });
}
