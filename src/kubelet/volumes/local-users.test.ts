// Which pods of a local volume apply their fsGroup, and on which nodes it is mounted.
//
// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { makePod } from "../../pod/testing.ts";
import { StartFailures } from "../model/start-failures.ts";
import { VolumeManager, type VolumeOptions } from "./manager.ts";

const GROUP = process.getgid!();
let dir: string;
let warnings: string[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "local-users-"));
  warnings = [];
  mkdirSync(join(dir, "data"), { mode: 0o700 });
  symlinkSync("data", join(dir, "alias"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** The PVC NAME is bound to the PV NAME, whose directory is NAME and whose zone is "a". */
function kubelet(zone = "a"): VolumeManager {
  const matchExpressions = [{ key: "zone", operator: "In", values: ["a"] }];
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
  return new VolumeManager({
    rootDir: dir,
    tokens: { forget() {} },
    node: async () => ({ metadata: { labels: { zone } } }),
    warn: (_: unknown, reason: string) => warnings.push(reason),
    claim: async (_: string, volumeName: string) => ({
      metadata: {},
      spec: { volumeName },
      status: { phase: "Bound" },
    }),
    persistentVolume: async (name: string) => ({
      metadata: { name },
      spec: { local: { path: join(dir, name) }, nodeAffinity },
    }),
  } as unknown as VolumeOptions);
}

function pod(uid: string, fsGroup?: number, claimName = "data"): [coreV1.Pod, coreV1.Volume] {
  const volume = { name: "v", persistentVolumeClaim: { claimName } };
  return [makePod({ volumes: [volume], securityContext: { fsGroup } }, { uid }), volume];
}

/** Returns the volume's mode, and restricts it again as a database does. */
function takeMode(): string {
  const { mode } = statSync(join(dir, "data"));
  chmodSync(join(dir, "data"), 0o700);
  return (mode & 0o777).toString(8);
}

test("fsGroup is applied by a volume's first pod, and again once all its pods are gone", async () => {
  const manager = kubelet();
  await manager.setUp(...pod("db", GROUP));
  expect(takeMode()).toBe("770");
  await manager.setUp(...pod("backup", GROUP));
  await manager.tearDown("db", false);
  await manager.setUp(...pod("db2", GROUP, "alias"));
  expect([takeMode(), warnings]).toEqual(["700", []]);
  await manager.tearDown("backup", true);
  await manager.tearDown("db2", false);
  await manager.setUp(...pod("db3", GROUP));
  expect(takeMode()).toBe("770");
});

test("a pod without fsGroup counts too, also after the kubelet restarts, and another group gets a warning", async () => {
  await kubelet().setUp(...pod("db"));
  await kubelet().setUp(...pod("backup", GROUP + 1));
  expect([takeMode(), warnings]).toEqual(["700", ["AlreadyMountedVolume"]]);
});

test("a pod that another kubelet has started counts, and its restart changes nothing", async () => {
  const manager = kubelet();
  await manager.refresh(...pod("db", GROUP));
  await manager.setUp(...pod("db", GROUP));
  await manager.setUp(...pod("backup", GROUP));
  expect(takeMode()).toBe("700");
});

test("one of two pods that start together applies fsGroup", async () => {
  const manager = kubelet();
  await Promise.all(["a", "b"].map((uid) => manager.setUp(...pod(uid, GROUP))));
  expect(takeMode()).toBe("770");
});

test("a PV whose nodeAffinity excludes the node is not mounted", async () => {
  await expect(kubelet("b").setUp(...pod("db", GROUP))).rejects.toThrow(
    'MountVolume.NodeAffinity check failed for volume "data" : no matching NodeSelectorTerms',
  );
  expect(takeMode()).toBe("700");
});

test("a PV whose directory is missing is not mounted, and is a finding of the node", async () => {
  const [db, volume] = pod("db", GROUP, "lost");
  const path = join(dir, "lost");
  const message = `MountVolume.NewMounter initialization failed for volume "lost" : path "${path}" does not exist`;
  await expect(kubelet().setUp(db, volume)).rejects.toThrow(message);
  const failures = new StartFailures();
  failures.failed(db, "volume v", message, 0);
  expect(failures.findings(new Set(["db"]), 0)[0]?.detail).toContain(`${path}, which has the data`);
});
