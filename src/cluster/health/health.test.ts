import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { Pki } from "../credentials/pki.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import type { Problem } from "../model/problems.ts";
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
