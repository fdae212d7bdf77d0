// @needs linux
import { afterEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import {
  coreEvents,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  resource,
  storageClasses,
} from "../client/resources.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { setDirectoryQuota } from "../platform/linux/project-quota.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { quotaProjectId, unsupportedReason } from "./core.ts";
import { PROVISIONER, Provisioner } from "./mod.ts";
import { localPathVolumes, localVolumes } from "./volume-types.ts";

const ends: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

/** Node `one` with its provisioner, and the controller that binds claims. */
async function cluster() {
  const dataDir = mkdtempSync(join(tmpdir(), "provisioner-"));
  const root = join(dataDir, "node/volumes");
  mkdirSync(root, { recursive: true });
  const api = new MemoryApi();
  await api.create(nodes, {
    metadata: { name: "one", labels: { "kubernetes.io/hostname": "one" } },
  });
  await api.create(storageClasses, {
    metadata: { name: "standard" },
    provisioner: PROVISIONER,
    volumeBindingMode: "WaitForFirstConsumer",
    reclaimPolicy: "Delete",
    allowVolumeExpansion: true,
  });
  const manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["persistentvolume-binder-controller"],
  });
  const provisioner = new Provisioner({ transport: api, nodeName: "one", root });
  ends.push(async () => {
    await provisioner.stop();
    await manager.stop();
    rmSync(dataDir, { recursive: true, force: true });
  });
  await manager.start();
  await provisioner.start();
  const claims = resource(api, persistentVolumeClaims, "default");
  const claim = (name: string, node: string, spec: Partial<core.PersistentVolumeClaimSpec> = {}) =>
    claims.create({
      metadata: {
        name,
        namespace: "default",
        annotations: { "volume.kubernetes.io/selected-node": node },
      },
      spec: {
        storageClassName: "standard",
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: "1Gi" } },
        ...spec,
      },
    });
  const bound = (name: string) =>
    until(`${name} to be bound`, async () => {
      const c = await claims.get(name);
      return c.status?.phase === "Bound" && c;
    });
  return {
    root,
    api,
    manager,
    provisioner,
    claims,
    claim,
    bound,
    volumes: resource(api, persistentVolumes),
  };
}

test("a PVC for this node gets a world-writable directory, which is deleted with it", async () => {
  const { root, claims, claim, bound, volumes } = await cluster();
  await claim("data", "one");
  const { metadata, spec } = await bound("data");
  expect(spec.volumeName).toBe(`pvc-${metadata.uid}`);
  const directory = join(root, spec.volumeName!);
  expect(statSync(directory).mode & 0o777).toBe(0o777);
  writeFileSync(join(directory, "table"), "rows");
  await claims.delete("data");
  await until("the volume to go", async () => (await volumes.list()).items.length === 0);
  expect(existsSync(directory)).toBe(false);
});

/** Deletes a PV and then its PVC while the node is down. */
async function deleteVolumeFirst() {
  const all = await cluster();
  const { root, provisioner, claims, claim, bound, volumes } = all;
  await claim("data", "one");
  const name = (await bound("data")).spec.volumeName!;
  await provisioner.stop();
  await volumes.delete(name);
  await claims.delete("data");
  await until("the release", async () => (await volumes.get(name)).status?.phase === "Released");
  const isGone = async () => (await volumes.list()).items.length === 0;
  return { ...all, name, directory: join(root, name), isGone };
}

test.each(["Delete", "Retain"])(
  "a PV that is deleted before its PVC waits for its node, which then applies the policy %s",
  async (persistentVolumeReclaimPolicy) => {
    const { root, api, name, directory, isGone } = await deleteVolumeFirst();
    const spec = { persistentVolumeReclaimPolicy };
    await api.patch({ ...persistentVolumes, name }, "merge", { spec });
    const restarted = new Provisioner({ transport: api, nodeName: "one", root });
    ends.unshift(() => restarted.stop());
    await restarted.start();
    await until("the volume to go", isGone);
    expect(existsSync(directory)).toBe(persistentVolumeReclaimPolicy === "Retain");
  },
);

test("a deleted PV does not wait for a Node that is gone", async () => {
  const { api, directory, isGone } = await deleteVolumeFirst();
  await api.delete({ ...nodes, name: "one" });
  await until("the volume to go", isGone);
  expect(existsSync(directory)).toBe(true);
});

test("a PV whose status wrongly says Released keeps its data until its PVC is deleted", async () => {
  const { root, api, manager, claims, claim, bound, volumes } = await cluster();
  for (const name of ["used", "deleted"]) await claim(name, "one");
  const used = (await bound("used")).spec.volumeName!;
  const deleted = (await bound("deleted")).spec.volumeName!;
  await manager.stop();
  await claims.delete("deleted");
  for (const name of [used, deleted])
    await api.patch({ ...persistentVolumes, name, subresource: "status" }, "merge", {
      status: { phase: "Released" },
    });
  await until("a volume to go", async () => (await volumes.list()).items.length < 2);
  expect(existsSync(join(root, used))).toBe(true);
  await claims.delete("used");
  await until("the data to go", () => !existsSync(join(root, used)));
});

test("rancher.io/local-path ignores the StorageClass parameters that the original does not read", () => {
  const reasonFor = (parameter: string, type = localPathVolumes) =>
    unsupportedReason(
      { metadata: {}, spec: {} },
      { metadata: {}, provisioner: type.provisioner, parameters: { [parameter]: "x" } },
      type,
    );
  expect(reasonFor("type")).toBeUndefined();
  expect(reasonFor("pathPattern")).toContain('parameter "pathPattern"');
  expect(reasonFor("type", localVolumes)).toContain('parameter "type"');
});

/** Why the temporary directory does not support quotas, or undefined if it does. */
const noQuotas = ((): string | undefined => {
  const dir = mkdtempSync(join(tmpdir(), "provisioner-"));
  try {
    return setDirectoryQuota(dir, quotaProjectId(dir), 2 ** 30);
  } finally {
    rmSync(dir, { recursive: true });
  }
})();

test.skipIf(lacks(["a disk without project quotas", noQuotas !== undefined]))(
  "an event on the PVC reports if the disk cannot enforce its size",
  async () => {
    const { api, claim, bound, root } = await cluster();
    await claim("data", "one");
    const { spec } = await bound("data");
    const reason = setDirectoryQuota(
      join(root, spec.volumeName!),
      quotaProjectId(spec.volumeName!),
      2 ** 30,
    );
    const event = await until("the event", async () =>
      (await api.list<core.Event>(coreEvents)).items.find((e) => e.reason === "SizeNotEnforced"),
    );
    expect(event.message).toBe(
      `The volume's size is not enforced, so it can fill the disk: ${reason}`,
    );
  },
);

test("PVCs of other nodes are ignored, and unsupported requests get an event", async () => {
  const { api, claims, claim } = await cluster();
  await claim("elsewhere", "two");
  await claim("shared", "one", { accessModes: ["ReadWriteMany"] });
  const event = await until("the refusal", async () =>
    (await api.list<core.Event>(coreEvents)).items.find((e) => e.reason === "ProvisioningFailed"),
  );
  expect(event.message).toContain(
    "local volumes support only ReadWriteOnce and ReadWriteOncePod, not ReadWriteMany",
  );
  for (const name of ["elsewhere", "shared"])
    expect((await claims.get(name)).spec.volumeName).toBeUndefined();
});

test("a PVC can be expanded", async () => {
  const { claims, claim, bound } = await cluster();
  await claim("data", "one");
  await bound("data");
  await claims.patch("data", "merge", { spec: { resources: { requests: { storage: "3Gi" } } } });
  await until(
    "its new size",
    async () => (await claims.get("data")).status?.capacity?.storage === "3Gi",
  );
});

test("a manually written PV cannot cause the deletion of another directory", async () => {
  const { root, api, volumes } = await cluster();
  const theirs = join(root, "..", `theirs-${process.pid}`);
  mkdirSync(join(theirs, "deep"), { recursive: true });
  ends.push(async () => rmSync(theirs, { recursive: true, force: true }));
  const gone = { namespace: "default", name: "gone", uid: "u" };
  for (const [name, path] of [
    ["pvc-a", theirs],
    [`../theirs-${process.pid}`, theirs],
    ["pvc-b", join(root, "pvc-b")],
  ] as const)
    await volumes.create({
      metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": PROVISIONER } },
      spec: { persistentVolumeReclaimPolicy: "Delete", claimRef: gone, local: { path } },
    });
  await until(
    "its own to go",
    async () => (await volumes.list()).items.length === 2 && api.drained,
  );
  expect(existsSync(join(theirs, "deep"))).toBe(true);
});

test("a volume from before the data directory moved is found in the new one, but only by its own node", async () => {
  const { root, api, volumes } = await cluster();
  const create = (name: string, node: string, policy: "Delete" | "Retain") => {
    mkdirSync(join(root, name));
    const matchExpressions = [
      { key: "kubernetes.io/hostname", operator: "In" as const, values: [node] },
    ];
    return volumes.create({
      metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": PROVISIONER } },
      spec: {
        persistentVolumeReclaimPolicy: policy,
        claimRef: { namespace: "default", name, uid: "gone" },
        local: { path: `/before/node/volumes/${name}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      },
    });
  };
  await create("pvc-other", "two", "Delete");
  await create("pvc-kept", "one", "Retain");
  await create("pvc-released", "one", "Delete");
  const pathOf = async (name: string) =>
    (await volumes.get(name)).metadata.annotations?.["kubun.dev/path"];
  await until(
    "its own to be handled",
    async () =>
      (await volumes.list()).items.length === 2 && (await pathOf("pvc-kept")) && api.drained,
  );
  expect([await pathOf("pvc-kept"), await pathOf("pvc-other")]).toEqual([
    join(root, "pvc-kept"),
    undefined,
  ]);
  expect(
    ["pvc-other", "pvc-kept", "pvc-released"].map((name) => existsSync(join(root, name))),
  ).toEqual([true, true, false]);
});
