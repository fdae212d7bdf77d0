// What happens to volumes. Each scenario has volumes of its own, and returns what it has seen.
import { existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { bindMount, detachMount } from "../../../../src/platform/linux/mount.ts";
import type * as csi from "../../../../src/rpc/gen/csi/v1_pb.ts";
import { Code } from "../../../../src/rpc/model/types.ts";
import type { Method } from "./driver.ts";
import type { CsiNode } from "./node.ts";

export type Scenario = (node: CsiNode) => Promise<unknown>;

const FAILURE = /^Failed(Mount|MapVolume)$/;
const PENDING = { allocatedResourceStatuses: { storage: "NodeResizePending" } };

const podDir = ({ side }: CsiNode, { metadata }: core.Pod): string =>
  join(side.rootDir, "pods", metadata.uid!);

/** The pod is deleted while the call still fails. */
const failsToStart =
  (method: Method, code: keyof typeof Code, volumeMode: "Filesystem" | "Block"): Scenario =>
  async (node) => {
    const { plain } = node.drivers;
    const name = `${method}-${code}-${volumeMode}`.toLowerCase();
    plain.faults.set(`${method} ${name}`, Code[code]);
    await node.bind(name, { spec: { volumeMode } });
    await node.create(name, { asDevice: volumeMode === "Block" });
    const event = await node.event("Pod", name, FAILURE);
    await node.called(name, `${method} failed`, 2);
    await node.stop(name);
    if (method === "Publish" || code === "Unavailable") await node.called(name, "Unstage");
    return [event, plain.callsOf(name)];
  };

const failsToExpand =
  (code: keyof typeof Code): Scenario =>
  async (node) => {
    const name = `expand-${code}`.toLowerCase();
    node.drivers.plain.faults.set(`Expand ${name}`, Code[code]);
    await node.bind(name);
    await node.start(name);
    await node.grow(name, PENDING);
    const event = await node.event("Pod", name, /^VolumeResizeFailed$/);
    return [event, await node.claimStatus(name)];
  };

const startFailures = (["Stage", "Publish"] as const).flatMap((method) =>
  (["Internal", "Unavailable"] as const).flatMap((code) =>
    (["Filesystem", "Block"] as const).map((mode) => [
      `Node${method}Volume keeps failing with ${code} in ${mode} mode`,
      failsToStart(method, code, mode),
    ]),
  ),
);

/** These run side by side. */
export const scenarios: Record<string, Scenario> = {
  ...Object.fromEntries(startFailures),
  "NodeExpandVolume keeps failing with Internal": failsToExpand("Internal"),
  "NodeExpandVolume keeps failing with Unavailable": failsToExpand("Unavailable"),
  "NodeExpandVolume keeps failing with OutOfRange": failsToExpand("OutOfRange"),

  async "NodeUnpublishVolume keeps failing for one of a pod's volumes"(node) {
    const { plain } = node.drivers;
    const claims = ["held-a", "held-b", "held-c"];
    plain.faults.set("Unpublish held-b", Code.Internal);
    for (const claim of claims) await node.bind(claim);
    await node.start("held", { claims });
    await node.delete("held");
    await node.called("held-b", "Unpublish failed", 2);
    for (const claim of ["held-a", "held-c"]) await node.called(claim, "Unstage");
    const stays = Boolean(await node.pod("held"));
    plain.faults.delete("Unpublish held-b");
    await node.gone("held");
    await node.called("held-b", "Unstage");
    return [stays, ...claims.map((claim) => plain.callsOf(claim))];
  },

  async "NodeUnstageVolume keeps failing"(node) {
    const { plain } = node.drivers;
    plain.faults.set("Unstage busy", Code.Internal);
    await node.bind("busy");
    await node.start("busy");
    await node.stop("busy");
    await node.called("busy", "Unstage failed", 2);
    plain.faults.delete("Unstage busy");
    await node.called("busy", "Unstage");
    return plain.callsOf("busy");
  },

  async "the staging directory is also mounted elsewhere"(node) {
    const { plain } = node.drivers;
    await node.bind("backed-up");
    await node.start("backed-up");
    const request = plain.requests.get("Stage backed-up") as csi.NodeStageVolumeRequest;
    const copy = join(request.stagingTargetPath.replace(/\/root\/.*/, ""), "backup");
    mkdirSync(copy);
    bindMount(request.stagingTargetPath, copy);
    try {
      await node.stop("backed-up");
      // Meanwhile, another volume goes through all of its steps.
      await node.bind("marker");
      await node.start("marker");
      await node.stop("marker");
      await node.called("marker", "Unstage");
      const whileMounted = plain.callsOf("backed-up");
      detachMount(copy);
      await node.called("backed-up", "Unstage");
      return whileMounted;
    } finally {
      detachMount(copy);
    }
  },

  async "the Secret of NodePublishVolume is missing"(node) {
    const nodePublishSecretRef = { namespace: node.side.name, name: "missing" };
    await node.bind("secret", { csi: { nodePublishSecretRef } });
    await node.create("secret");
    await node.event("Pod", "secret", FAILURE);
    await node.stop("secret");
    await node.called("secret", "Unstage");
    return node.drivers.plain.callsOf("secret");
  },

  async "two pods with different fsGroups share a volume"(node) {
    await node.bind("shared");
    const groups: number[] = [];
    for (const fsGroup of [1000, 2000]) {
      const pod = await node.start(`shared.${fsGroup}`, { fsGroup });
      const volume = join(
        podDir(node, pod),
        "volumes/kubernetes.io~csi",
        node.volumeName("shared"),
      );
      groups.push(statSync(join(volume, "mount")).gid);
    }
    await node.stop("shared.1000");
    await node.stop("shared.2000");
    await node.called("shared", "Unstage");
    return [groups, node.drivers.plain.callsOf("shared")];
  },

  async "a pod with a subPath is deleted"(node) {
    await node.bind("part");
    const pod = await node.start("part", { subPath: "dir" });
    const mounts = join(podDir(node, pod), "volume-subpaths", node.volumeName("part"));
    const seen = [existsSync(mounts)];
    node.drivers.plain.hooks.set("Unpublish part", () => seen.push(existsSync(mounts)));
    await node.stop("part");
    return seen;
  },

  async "a pod uses a block volume"(node) {
    const { plain } = node.drivers;
    await node.bind("raw", { spec: { volumeMode: "Block", mountOptions: ["noatime"] } });
    const { metadata } = await node.start("raw", { asDevice: true, fsGroup: 1000 });
    const { config } = node.side.runtime.containersOf(metadata.uid!)[0]!;
    const devices = config.devices.map(({ containerPath, hostPath, permissions }) => [
      containerPath,
      permissions,
      statSync(hostPath).rdev === statSync(plain.device).rdev,
    ]);
    const event = await node.event("Pod", "raw", /^SuccessfulMountVolume$/);
    await node.grow("raw", PENDING);
    await node.until("expansion", async () => (await node.claimStatus("raw")) === "2Gi");
    const request = plain.requests.get("Publish raw") as csi.NodePublishVolumeRequest;
    writeFileSync(join(request.stagingTargetPath, "left-by-driver"), "");
    await node.stop("raw");
    await node.until("no staging directory", () => !existsSync(request.stagingTargetPath));
    const paths = [request.stagingTargetPath, request.targetPath].map((path) =>
      path
        .replace(/.*\/root\//, "")
        .replace(metadata.uid!, "UID")
        .replace(node.side.name, "NODE"),
    );
    const summary = event.replace(/ \w+MapPath .*/, "");
    return [devices, request.volumeCapability, paths, summary, plain.callsOf("raw")];
  },

  async "a volume is expanded while another one's expansion hangs"(node) {
    const release = Promise.withResolvers<void>();
    node.drivers.plain.hooks.set("Expand slow", () => release.promise);
    try {
      for (const name of ["slow", "fast"]) {
        await node.bind(name);
        await node.start(name);
      }
      await node.grow("slow", PENDING);
      await node.called("slow", "Expand");
      await node.grow("fast", PENDING);
      await node.until("expansion", async () => (await node.claimStatus("fast")) === "2Gi");
      return [
        await node.claimStatus("slow"),
        await node.event("Pod", "fast", /Resize/),
        await node.event("PersistentVolumeClaim", "fast", /Resize/),
      ];
    } finally {
      release.resolve();
    }
  },

  async "another node has expanded a ReadWriteMany volume"(node) {
    await node.bind("many", { spec: { accessModes: ["ReadWriteMany"] } });
    await node.start("many");
    await node.grow("many", { capacity: { storage: "2Gi" }, allocatedResourceStatuses: null });
    await node.called("many", "Expand");
    await node.stop("many");
    await node.called("many", "Unstage");
    return node.drivers.plain.callsOf("many");
  },

  async "a read-only pod gets a volume that waits for its expansion"(node) {
    await node.bind("reader");
    await node.grow("reader", PENDING);
    await node.start("reader", { readOnly: true });
    return [await node.event("Pod", "reader", /Resize/), node.drivers.plain.callsOf("reader")];
  },

  async "a volume is republished"(node) {
    await node.bind("again", { driver: "republishing" });
    await node.start("again");
    await node.called("again", "Publish", 3, "republishing");
    return node.drivers.republishing.count("again", "Stage");
  },

  async "volumesInUse has attached volumes, from before they are staged"(node) {
    let whenStaged: string[] = [];
    node.drivers.attaching.hooks.set("Stage disk", async () => {
      whenStaged = await node.volumesInUse();
    });
    await node.bind("disk", { driver: "attaching" });
    await node.bind("no-disk");
    await node.start("no-disk");
    await node.attach("disk");
    await node.start("disk");
    await node.stop("disk");
    await node.until("volumesInUse is empty", async () => (await node.volumesInUse()).length === 0);
    return whenStaged;
  },

  async "a driver restarts, and a pod is deleted meanwhile"(node) {
    const { restarting } = node.drivers;
    await node.bind("restart", { driver: "restarting" });
    await node.start("restart");
    await node.until("its entry", () => node.csiNodeEntry("restarting"));
    await restarting.stop();
    // A kubelet that notices the stop only after the start cancels its call, and repeats it.
    await node.until("its removal", async () => !(await node.csiNodeEntry("restarting")));
    await node.delete("restart");
    await node.until("the pod has ended", async () => {
      const pod = await node.pod("restart");
      return node.side.runtime.sandboxesOf(pod!.metadata.uid!).every((each) => each.isStopped);
    });
    await restarting.start();
    await node.gone("restart");
    await node.called("restart", "Unstage", 1, "restarting");
    return restarting.callsOf("restart");
  },

  async "a driver restarts without registering again"(node) {
    const { crashing } = node.drivers;
    await node.bind("crash", { driver: "crashing" });
    await node.start("crash.before");
    await crashing.stopService();
    await node.create("crash.after");
    await node.event("Pod", "crash.after", FAILURE);
    await crashing.startService();
    await node.ready("crash.after");
    return crashing.callsOf("crash");
  },

  async "the CSINode has a driver's entry with its former node ID"(node) {
    const { upgraded } = node.drivers;
    await node.until("the entry", () => node.csiNodeEntry("upgraded"));
    await upgraded.stop();
    await node.until("its removal", async () => !(await node.csiNodeEntry("upgraded")));
    await node.addCsiNodeEntry({ name: "upgraded", nodeID: "former" });
    await upgraded.start();
    return await node.until("a new entry", async () => {
      // A registrar exits when it is refused, and is started again.
      if (upgraded.isRefused) await upgraded.stop().then(() => upgraded.start());
      const entry = await node.csiNodeEntry("upgraded");
      return entry?.nodeID === "node" && entry.allocatable;
    });
  },

  async "the directory of a local volume is missing"(node) {
    const matchExpressions = [{ key: "zone", operator: "DoesNotExist" as const }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    const local = { path: "/nonexistent/data" };
    await node.bind("lost", { spec: { csi: undefined, local, nodeAffinity } });
    await node.create("lost");
    return await node.event("Pod", "lost", FAILURE);
  },

  async "a Secret has a nested item, and its pod an fsGroup"(node) {
    await node.createSecret("items", { key: "value" });
    const secret = { secretName: "items", items: [{ key: "key", path: "a/b/c", mode: 0o400 }] };
    const pod = await node.start("items", { source: { secret }, fsGroup: 1000 });
    const volume = join(podDir(node, pod), "volumes/kubernetes.io~secret/v0");
    return [".", "..data", "a", "a/b", "a/b/c"].map((path) => {
      const { gid, mode } = statSync(join(volume, path));
      return `${path} ${gid} ${(mode & 0o7777).toString(8)}`;
    });
  },

  async "a driver registers in a subdirectory"(node) {
    await node.bind("nested", { driver: "nested" });
    await node.start("nested");
    return node.drivers.nested.callsOf("nested");
  },

  async "a pod bypasses the scheduler for a volume of another node"(node) {
    const matchExpressions = [{ key: "zone", operator: "In" as const, values: ["far"] }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    const seen: unknown[] = [];
    for (const volumeMode of ["Filesystem", "Block"] as const) {
      const name = `far-${volumeMode}`.toLowerCase();
      await node.bind(name, { spec: { nodeAffinity, volumeMode } });
      await node.create(name, { asDevice: volumeMode === "Block" });
      seen.push(await node.event("Pod", name, FAILURE), node.drivers.plain.callsOf(name));
    }
    return seen;
  },

  async "a pod bypasses the scheduler for a ReadWriteOncePod volume in use"(node) {
    await node.bind("solo", { spec: { accessModes: ["ReadWriteOncePod"] } });
    await node.start("solo.first");
    await node.create("solo.second");
    const event = await node.event("Pod", "solo.second", FAILURE);
    await node.stop("solo.first");
    await node.ready("solo.second");
    return event;
  },
};

/** This one disturbs all pods of the node. */
export const restartOfKubelet: Scenario = async (node) => {
  const { plain } = node.drivers;
  await node.bind("owned", { spec: { accessModes: ["ReadWriteOncePod"] } });
  await node.start("owned.z");
  for (const name of ["forced", "deleted", "kept"]) {
    await node.bind(name);
    await node.start(name);
  }
  await node.side.restart(async () => {
    await node.delete("forced", 0);
    await node.delete("deleted");
    await node.create("owned.a");
  });
  const refusal = await node.event("Pod", "owned.a", FAILURE);
  await node.gone("deleted");
  for (const name of ["forced", "deleted"]) await node.called(name, "Unstage");
  await node.called("kept", "Publish", 2);
  const releases = (name: string): string[] =>
    plain.callsOf(name).filter((call) => call.startsWith("Un"));
  const whileRunning = plain.callsOf("kept");
  await node.stop("kept");
  await node.called("kept", "Unstage");
  return [refusal, whileRunning, ...["forced", "deleted", "kept"].map(releases)];
};
