import { expect, test } from "bun:test";
import type { ClusterFile } from "./cluster-file.ts";
import { FORMAT, formatOf } from "./format.ts";
import { specFromValues } from "./spec-values.ts";

const plain = { ...specFromValues({}), format: FORMAT, id: "a", runDir: "/run", createdAt: "" };
const process = { pid: 7, start: "1" };

test.each<[Partial<ClusterFile>, number]>([
  [{}, 1],
  [{ nodes: 3, name: "dev", network: { name: "calico" } }, 1],
  [{ operation: { kind: "stop", process } }, 1],
  [{ apiServerArgs: [] }, 1],
  [{ apiServerArgs: ["profiling=false"] }, 2],
  [{ joinedControlPlane: { address: "192.0.2.1" } }, 2],
  [{ rootless: {} }, 2],
  [{ encryptionKey: "key" }, 2],
  [{ storePrefix: "/other" }, 2],
  [{ network: { name: "none" } }, 2],
  [{ kubernetesVersion: "1.36" }, 3],
  [{ wireguard: true }, 4],
  [{ generation: 1 }, 5],
  [{ rotating: true }, 5],
  [{ isolateNodes: true }, 6],
  [{ perNode: [{}] as ClusterFile["perNode"] }, 6],
  [{ firstNodeIp: "192.0.2.1" }, 7],
  [{ kindAddons: true, format: 1 }, 8],
  [{ kindAddons: true, server: "https://a" }, 8],
  [{ kindAddons: true, server: "https://a", format: 7 }, 7],
  [{ working: { settings: {} } }, 9],
  [{ operation: { kind: "delete", process, keepsVolumes: false } }, 9],
])("a record with %j can be opened by releases from format %d", (fields, format) =>
  expect(formatOf({ ...plain, ...fields })).toBe(format),
);
