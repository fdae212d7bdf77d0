import { describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { Pki } from "../credentials/pki.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { INCOMPLETE_BACKUP_FILE, RESTORED_VOLUMES_DIR } from "../model/layout.ts";
import type { Problem } from "../model/problems.ts";
import { incompleteBackupProblems, waitingVolumeProblems } from "./backups.ts";
import { certificateProblems, stateProblems, usageProblems } from "./data-dir.ts";
import { nodeProblems, ownNodeProblems } from "./nodes.ts";

const DAY = 86_400_000;
const codes = (problems: readonly Problem[]): string[] => problems.map((p) => p.code);

interface Damage {
  write?: Record<string, string>;
  remove?: string[];
  cluster?: Partial<ClusterFile>;
  day?: number;
}

test.each<[string, Damage, string[]]>([
  ["nothing", {}, []],
  ["an empty sa.key", { write: { "pki/sa.key": "" } }, ["ServiceAccountKeyDamaged"]],
  ["an empty sa.pub", { write: { "pki/sa.pub": "" } }, ["ServiceAccountKeyDamaged"]],
  ["an empty ca.key", { write: { "pki/ca.key": "" } }, ["CADamaged"]],
  ["a CA near its end", { day: 3600 }, ["CAExpiring"]],
  ["an expired CA", { day: 3700 }, ["CAExpired"]],
  ["a deleted log", { remove: ["etcd/wal/0.wal"] }, ["StoreLogMissing"]],
  ["a deleted store", { remove: ["etcd"] }, ["StoreLogMissing"]],
  [
    "a log that a replica took over",
    { remove: ["etcd"], write: { "control-plane1/etcd/wal/0.wal": "" } },
    [],
  ],
  [
    "a first start that was killed",
    { remove: ["etcd", "pki/ca.crt", "pki/sa.pub"], cluster: { server: undefined } },
    [],
  ],
  [
    "an external etcd",
    { remove: ["etcd"], cluster: { etcd: { servers: [], prefix: "/registry" } } },
    [],
  ],
])("a stopped cluster with %s", (_, { write, remove = [], cluster, day = 0 }, expected) => {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-health-")));
  using _cleanup = { [Symbol.dispose]: () => rmSync(dir.path, { recursive: true }) };
  const put = (name: string, text: string) => {
    mkdirSync(dir.file(name, ".."), { recursive: true });
    writeFileSync(dir.file(name), text);
  };
  Pki.open(dir.file("pki")).serviceAccountKeys();
  put("etcd/wal/0.wal", "");
  for (const [name, text] of Object.entries(write ?? {})) put(name, text);
  for (const name of remove) rmSync(dir.file(name), { recursive: true });
  const file = { server: "https://127.0.0.1:6443", ...cluster } as ClusterFile;
  expect(codes(stateProblems(dir, file, false, Date.now() + day * DAY))).toEqual(expected);
});

test("a certificate is reported once its renewal is overdue", () => {
  const withDaysLeft = (days: number) => codes(certificateProblems("admin.crt", days * DAY, 0));
  expect([30, 28, -1].map(withDaysLeft)).toEqual([
    [],
    ["CertificateExpiring"],
    ["CertificateExpired"],
  ]);
});

test.each([
  [{}, []],
  [{ bavail: 500 }, ["DiskNearlyFull"]],
  [{ bavail: 0 }, ["DiskFull"]],
  [{ ffree: 500 }, ["InodesLow"]],
  [{ ffree: 0 }, ["InodesExhausted"]],
  [{ files: 0, ffree: 0 }, []],
])("a file system with %j", (usage, expected) => {
  const mostlyFree = { bsize: 2 ** 20, blocks: 9000, bavail: 8000, files: 9000, ffree: 8000 };
  expect(codes(usageProblems("/data", { ...mostlyFree, ...usage }))).toEqual(expected);
});

test("a node that is not Ready, or is under pressure, can start no pod", () => {
  const node = (...types: string[]) =>
    ({
      metadata: { name: "n" },
      status: { conditions: types.map((type) => ({ type, status: "True" })) },
    }) as core.Node;
  expect(codes(nodeProblems([node(), node("Ready", "PIDPressure")], []))).toEqual([
    "NodeNotReady",
    "NodeCannotStartPods",
  ]);
});

test("a cluster is not ready while every node waits for a cloud controller manager", () => {
  const node = (...keys: string[]) =>
    ({
      metadata: { name: "n" },
      spec: { taints: keys.map((key) => ({ key })) },
      status: { conditions: [{ type: "Ready", status: "True" }] },
    }) as core.Node;
  const waiting = node("node.cloudprovider.kubernetes.io/uninitialized");
  expect(nodeProblems([waiting], [])).toMatchObject([
    { code: "NodesUninitialized", severity: "error" },
  ]);
  expect(nodeProblems([waiting, node()], [])).toEqual([]);
});

test("a taint on every node that takes pods is an error, unless the user's pods are meant for it", () => {
  const tainted = (key: string, effect: "NoSchedule" | "PreferNoSchedule" = "NoSchedule") =>
    ({
      metadata: { name: "n" },
      spec: { taints: [{ key, effect }] },
      status: { conditions: [{ type: "Ready", status: "True" }] },
    }) as core.Node;
  const severityBeside = (toleration: core.Toleration, metadata = {}, key = "repair") =>
    nodeProblems(
      [tainted(key)],
      [{ metadata, spec: { containers: [], tolerations: [toleration] } }],
    )[0]?.severity;
  const role = "node-role.kubernetes.io/control-plane";
  expect(severityBeside({ key: "repair" })).toBe("warning");
  expect(severityBeside({ key: "repair", value: "other" })).toBe("error");
  expect(severityBeside({ operator: "Exists" })).toBe("error");
  expect(severityBeside({ key: "repair" }, { namespace: "kube-system" })).toBe("error");
  expect(severityBeside({ key: "repair" }, { ownerReferences: [{ kind: "DaemonSet" }] })).toBe(
    "error",
  );
  expect(severityBeside({ key: role }, {}, role)).toBe("error");
  expect(ownNodeProblems([tainted("repair")], [])).toEqual([]);
  const full = { ...tainted("a", "PreferNoSchedule") };
  full.status = { ...full.status, allocatable: { pods: "0" } };
  expect(nodeProblems([full, tainted("node.kubernetes.io/out-of-service")], [])).toMatchObject([
    { code: "NodeFull" },
    { code: "AllNodesTainted", severity: "error" },
  ]);
  expect(nodeProblems([tainted("repair")], [])).toMatchObject([
    { code: "AllNodesTainted", remedy: expect.stringContaining(" repair-") },
  ]);
  expect(nodeProblems([tainted("repair"), tainted("a", "PreferNoSchedule")], [])).toEqual([]);
  expect(nodeProblems([tainted("node.kubernetes.io/not-ready")], [])).toEqual([]);
});

describe("room for new pods", () => {
  const node = (name: string, spec: core.NodeSpec = {}) =>
    ({
      metadata: { name },
      spec,
      status: { allocatable: { pods: "2" }, conditions: [{ type: "Ready", status: "True" }] },
    }) as core.Node;
  const pod = (nodeName: string, phase = "Running", tolerated: string[] = []) =>
    ({
      metadata: { ownerReferences: [{ kind: "ReplicaSet" }] },
      spec: { nodeName, tolerations: tolerated.map((key) => ({ key, operator: "Exists" })) },
      status: { phase },
    }) as core.Pod;
  const cordoned = { unschedulable: true };
  const taints = (...keys: string[]): core.NodeSpec => ({
    taints: keys.map((key) => ({ key, effect: "NoSchedule" })),
  });
  const two = [pod("a"), pod("a")];

  test.each<[string, core.Node[], core.Pod[], string[]]>([
    ["no node", [], [], []],
    ["one free place", [node("a")], [pod("a"), pod("a", "Succeeded"), pod("b")], []],
    ["a full node", [node("a")], two, ["NodeFull", "AllNodesFull"]],
    ["a full node beside a free one", [node("a"), node("b")], two, ["NodeFull"]],
    ["a cordoned node", [node("a", cordoned)], [], ["AllNodesCordoned"]],
    ["a cordoned node beside a free one", [node("a", cordoned), node("b")], [], []],
    [
      "a full and a cordoned node",
      [node("a"), node("b", cordoned)],
      two,
      ["NodeFull", "AllNodesFull"],
    ],
    [
      "a cordoned and a tainted node",
      [node("a", cordoned), node("b", taints("x"))],
      [],
      ["AllNodesTainted"],
    ],
    [
      "a cordoned node with a taint",
      [node("a", { ...cordoned, ...taints("x") })],
      [],
      ["AllNodesCordoned"],
    ],
  ])("%s", (_, nodes, pods, expected) => {
    expect(codes(nodeProblems(nodes, pods))).toEqual(expected);
  });

  test("taints are only a warning if one pod tolerates all those of one node", () => {
    const nodes = [node("a", taints("x", "y")), node("b", taints("z"))];
    const severityWith = (...tolerated: string[][]) =>
      nodeProblems(
        nodes,
        tolerated.map((keys) => pod("", "Pending", keys)),
      )[0]!.severity;
    expect(severityWith()).toBe("error");
    expect(severityWith(["x"], ["y"])).toBe("error");
    expect(severityWith([], ["other", "x", "y"])).toBe("warning");
    expect(severityWith(["z"])).toBe("warning");
  });
});

test("an incomplete backup and restored volumes that wait for their node are reported", () => {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-health-")));
  using _cleanup = { [Symbol.dispose]: () => rmSync(dir.path, { recursive: true }) };
  const problems = () => [...incompleteBackupProblems(dir), ...waitingVolumeProblems(dir)];
  mkdirSync(dir.file(RESTORED_VOLUMES_DIR, ".unfinished"), { recursive: true });
  expect(problems()).toEqual([]);
  mkdirSync(dir.file(RESTORED_VOLUMES_DIR, "pvc-1"));
  writeFileSync(dir.file(INCOMPLETE_BACKUP_FILE), JSON.stringify({ file: "a", missing: "pvc-2" }));
  expect(problems()).toMatchObject([
    { code: "BackupIncomplete", message: expect.stringContaining("pvc-2") },
    { code: "VolumeWaiting", message: expect.stringContaining("pvc-1") },
  ]);
});
