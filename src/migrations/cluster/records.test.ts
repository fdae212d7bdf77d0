// What the steps make of a record, and what they leave alone.
import { expect, spyOn, test } from "bun:test";
import { type ClusterFile, NAMESPACE_LAYOUT } from "../../cluster/model/cluster-file.ts";
import * as processes from "../../platform/process.ts";
import { FORMAT } from "../format.ts";
import { migrateRecord, migrationRefusal, toStoredRecord, withFormerDefaults } from "./mod.ts";
import { hasTooOldNamespaces } from "./running.ts";
import type { ClusterMigration } from "./step.ts";
import { steps } from "./steps.ts";

const base = { format: 6, runtime: "none", kubernetesVersion: "1.35" };
const recordWith = (fields: object): ClusterFile => ({ ...base, ...fields }) as ClusterFile;
const server = "https://127.0.0.1:443";
const earlyKind = { contextPrefix: "kind", isolateNodes: true, systemPods: true, server, port: 1 };
const kindArgs = {
  apiServerArgs: ["runtime-config=metrics.k8s.io/v1beta1=false,metrics.k8s.io/v1=false", "v=2"],
  kubeletArgs: ["pod-manifest-path=/etc/kubernetes/manifests", "v=3"],
};
const flags = (...args: string[]) => ({
  apiServerArgs: args,
  controllerManagerArgs: args,
  schedulerArgs: args,
  proxyArgs: args,
  kubeletArgs: args,
  perNode: [{ kubeletArgs: args }, {}],
});

test.each<[object, object]>([
  [{ server }, { port: 443 }],
  [{ server, port: 1 }, {}],
  [{ server, hasSeparateComponents: true }, {}],
  [{ server, worker: {}, kubernetesVersion: undefined }, {}],
  [earlyKind, { kindAddons: true }],
  [
    { ...earlyKind, ...kindArgs },
    { kindAddons: true, apiServerArgs: ["v=2"], kubeletArgs: ["v=3"] },
  ],
  [{ ...earlyKind, ...kindArgs, format: 7 }, {}],
  [{ kindAddons: true, apiServerArgs: kindArgs.apiServerArgs }, { apiServerArgs: ["v=2"] }],
  [{ kindAddons: true, kubeletArgs: kindArgs.kubeletArgs }, { kubeletArgs: ["v=3"] }],
  [{ kubeletArgs: ["v=2"], perNode: [{ kubeletArgs: ["v=3"] }] }, {}],
  [{ ...earlyKind, contextPrefix: "kubun" }, {}],
  [{ ...earlyKind, isolateNodes: false }, {}],
  [{ ...earlyKind, systemPods: false }, {}],
  [{ ...earlyKind, server: undefined }, {}],
  [{ proxyMode: "userspace" }, { mustCheckPolicies: true }],
  [{ proxyMode: "userspace", format: 10 }, {}],
  [flags("tls-min-version=", "v=2"), flags("v=2")],
  [{ kubeletArgs: ["sync-frequency="], proxyArgs: ["sync-frequency="] }, { kubeletArgs: [] }],
  [
    { apiServerArgs: ["authorization-mode=Node", "authorization-mode=Node,RBAC"] },
    { apiServerArgs: ["authorization-mode=Node", "authorization-mode=RBAC"] },
  ],
  [
    { attempted: { settings: { proxyArgs: ["conntrack-min="], nodes: 2 } } },
    { attempted: { settings: { proxyArgs: [], nodes: 2, kubernetesVersion: "1.35" } } },
  ],
])("a record with %j gets %j", (fields, changes) => {
  expect(migrateRecord(recordWith(fields))).toEqual(recordWith({ ...fields, ...changes }));
});

test("a record of today's format is stored as it is", () => {
  const record = recordWith({ format: FORMAT });
  expect(toStoredRecord(record)).toEqual(record);
});

test.each<[object, object]>([
  [{}, {}],
  [{ runtime: "embedded" }, { bindAddress: "0.0.0.0" }],
  [{ runtime: "embedded", isolateNodes: true }, {}],
  [{ backupSchedule: "@daily" }, { backupVolumes: false, backupImages: false }],
  [{ backupSchedule: "@daily", disable: ["backups"] }, {}],
  [{ simulatedNodes: 1 }, { strictNodes: false, skipSimulatedWebhooks: true }],
  [{ simulatedNodes: 1, runtime: "embedded", isolateNodes: true }, { strictNodes: false }],
])("a record with %j had the defaults %j", (fields, defaults) => {
  expect(withFormerDefaults(recordWith(fields))).toEqual(recordWith({ ...fields, ...defaults }));
});

test("a step's refusal is reported, unless the record has been through that step", async () => {
  const all = steps as ClusterMigration[];
  all.push({ format: FORMAT, refusal: () => "no" });
  using _ = { [Symbol.dispose]: () => void all.pop() };
  expect(await migrationRefusal(recordWith({}), "")).toBe("no");
  expect(await migrationRefusal(recordWith({ format: FORMAT }), "")).toBeUndefined();
});

test.each([
  [{ holder: { pid: 7 } }, true],
  [{ holder: { pid: 8 } }, false],
  [{ holder: { pid: 7 }, layout: NAMESPACE_LAYOUT }, false],
  [{}, false],
])("the namespaces %j are too old to stop: %p", (namespaces, expected) => {
  using _ = spyOn(processes, "isProcessAlive").mockImplementation(({ pid }) => pid === 7);
  expect(hasTooOldNamespaces(recordWith({ namespaces }))).toBe(expected);
});
