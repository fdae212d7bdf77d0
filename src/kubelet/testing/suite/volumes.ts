// Tests of volume setup and updates.
import { expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import {
  configMaps,
  persistentVolumeClaims,
  persistentVolumes,
} from "../../../client/resources.ts";
import { mustRun } from "../../../platform/process.ts";
import { lacks } from "../../../testing/needs.ts";
import { eventually, until } from "../../../testing/until.ts";
import { container } from "../node.ts";
import { FOREVER, type KubeletFixture } from "./subject.ts";

export function volumeTests(subject: () => KubeletFixture): void {
  test("shows a running container the new content of a ConfigMap", async () => {
    const { node } = subject();
    await node.configMap("live", { a: "old" });
    await node.run(
      "live",
      // The link for a new key is made after the content has changed.
      "until [ -e /v/b ]; do sleep 0.02; done; cat /v/a; ls /v",
      { volumeMounts: [{ name: "v", mountPath: "/v" }] },
      {
        restartPolicy: "Never",
        volumes: [{ name: "v", configMap: { name: "live" } }],
      },
    );
    await node.until("live", "runs", (p) => p.status?.phase === "Running");
    await node.api.update(
      { ...configMaps, namespace: "default", name: "live" },
      { metadata: { name: "live", namespace: "default" }, data: { a: "new", b: "more" } },
    );
    await node.waitForCompletion("live");
    expect(await node.logs("live")).toBe("newa\nb\n");
    await node.delete("live");
  });

  test("waits for a ConfigMap with FailedMount, and starts once it is there", async () => {
    const { node } = subject();
    await node.run(
      "waits",
      FOREVER,
      { volumeMounts: [{ name: "v", mountPath: "/v" }] },
      {
        volumes: [
          { name: "v", configMap: { name: "later" } },
          { name: "unused", secret: { secretName: "absent" } },
        ],
      },
    );
    await until("an event", async () =>
      (await node.events("waits")).includes(
        'FailedMount: MountVolume.SetUp failed for volume "v" : configmap "later" not found',
      ),
    );
    await eventually(async () =>
      expect(container(await node.pod("waits")).state?.waiting?.reason).toBe("ContainerCreating"),
    );
    const { conditions, podIP } = (await node.pod("waits")).status!;
    expect([
      conditions?.find(({ type }) => type === "PodReadyToStartContainers")?.status,
      podIP,
    ]).toEqual(["False", undefined]);
    await node.configMap("later", { a: "1" });
    await node.waitForReady("waits");
    await node.delete("waits");
  });

  const WRITE_2MB = `head -c 2000000 /dev/zero > /v/file; ${FOREVER}`;
  const volumeMounts = [{ name: "v", mountPath: "/v" }];

  test("reports a pod's use of an emptyDir, and its network interfaces", async () => {
    const { node } = subject();
    const volumes = [{ name: "v", emptyDir: {} }];
    await node.run("writer", WRITE_2MB, { volumeMounts }, { volumes });
    await eventually(async () => {
      const { pods } = await (await node.get("/stats/summary")).json();
      const stats = pods.find((p: { podRef: { name: string } }) => p.podRef.name === "writer");
      const volume = stats?.volume?.find(({ name }: { name: string }) => name === "v");
      expect(volume?.usedBytes).toBeGreaterThan(1_999_000);
      expect(stats["ephemeral-storage"].usedBytes).toBeGreaterThan(2_000_000);
      expect(stats.network?.interfaces.length).toBeGreaterThan(0);
    });
    await node.delete("writer");
  });

  test("evicts a pod that exceeds an emptyDir's sizeLimit", async () => {
    const { node } = subject();
    const volumes = [{ name: "v", emptyDir: { sizeLimit: "1Mi" } }];
    await node.run("greedy", WRITE_2MB, { volumeMounts }, { volumes });
    const message = 'Usage of EmptyDir volume "v" exceeds the limit "1Mi". ';
    expect((await node.waitForCompletion("greedy")).status).toMatchObject({
      phase: "Failed",
      reason: "Evicted",
      message,
    });
    await eventually(async () =>
      expect(await node.events("greedy")).toContain(`Evicted: ${message}`),
    );
    expect(await (await node.get("/metrics")).text()).toContain(
      'kubelet_evictions{eviction_signal="emptydirfs.limit"} 1',
    );
    await node.delete("greedy");
  });

  const device = readdirSync("/dev").find((name) =>
    statSync(`/dev/${name}`, { throwIfNoEntry: false })?.isBlockDevice(),
  );
  test.skipIf(lacks(["a block device", device !== undefined]))(
    "gives a container a block volume as a device",
    async () => {
      const { node } = subject();
      const claim = { name: "block", uid: "block-uid" };
      const target = { ...persistentVolumeClaims, namespace: "default" };
      await node.api.create(target, {
        metadata: claim,
        spec: { volumeName: "block" },
        status: { phase: "Bound" },
      });
      const { metadata } = await node.api.get<{ metadata: { uid: string } }>({
        ...target,
        name: "block",
      });
      await node.api.create(persistentVolumes, {
        metadata: { name: "block" },
        spec: {
          volumeMode: "Block",
          local: { path: `/dev/${device}` },
          claimRef: { uid: metadata.uid },
        },
      });
      await node.run(
        "block",
        "stat -c %F /dev/disk",
        { volumeDevices: [{ name: "v", devicePath: "/dev/disk" }] },
        {
          restartPolicy: "Never",
          volumes: [{ name: "v", persistentVolumeClaim: { claimName: "block", readOnly: true } }],
        },
      );
      await node.waitForCompletion("block");
      expect(await node.logs("block")).toBe("block special file\n");
      await node.delete("block");
    },
  );

  test("mounts an image read-only, also after a restart, and keeps no snapshot of it", async () => {
    const { node, runtime } = subject();
    const volumeMounts = [
      { name: "image", mountPath: "/whole" },
      { name: "image", mountPath: "/part", subPath: "bin" },
      { name: "state", mountPath: "/state" },
    ];
    const volumes = [
      { name: "image", image: { reference: "kubun.test/busybox:1" } },
      { name: "state", emptyDir: {} },
    ];
    const script = `mkdir /state/started 2>&- && exit 1; ls /whole/bin/busybox /part/busybox; touch /whole/a /part/a 2>&1; ${FOREVER}`;
    await node.run("image-volume", script, { volumeMounts }, { volumes });
    await eventually(async () =>
      expect(await node.logs("image-volume")).toMatch(
        /^\/part\/busybox\n\/whole\/bin\/busybox\n(.*Read-only file system\n){2}$/,
      ),
    );
    const isContainerd = (await node.node()).status!.nodeInfo!.containerRuntimeVersion!.startsWith(
      "containerd://1.",
    );
    const ctr = (...args: string[]): Promise<string> =>
      mustRun(["ctr", "--address", runtime.socket, "--namespace", "k8s.io", ...args]);
    async function countAfterCollection(): Promise<number> {
      await ctr("leases", "create", "--id", "collect");
      await ctr("leases", "delete", "--sync", "collect");
      return (await ctr("snapshots", "list")).split("kubun-volume-").length - 1;
    }
    if (isContainerd) expect(await countAfterCollection()).toBe(1);
    await node.delete("image-volume");
    if (isContainerd) await eventually(async () => expect(await countAfterCollection()).toBe(0));
  });

  test("applies the pod's fsGroup to volumes", async () => {
    const { node } = subject();
    await node.configMap("group", { k: "v" });
    await node.run(
      "group",
      "stat -c '%g %a' /e; stat -Lc '%g %a' /m/k; touch /e/f; stat -c %g /e/f; id",
      {
        volumeMounts: [
          { name: "e", mountPath: "/e" },
          { name: "m", mountPath: "/m" },
        ],
      },
      {
        restartPolicy: "Never",
        securityContext: {
          runAsUser: 1000,
          runAsGroup: 2000,
          fsGroup: 3000,
          supplementalGroups: [4000],
        },
        volumes: [
          { name: "e", emptyDir: {} },
          { name: "m", configMap: { name: "group", defaultMode: 0o400 } },
        ],
      },
    );
    await node.waitForCompletion("group");
    expect(await node.logs("group")).toMatch(
      /^3000 2777\n3000 440\n3000\nuid=1000 gid=2000 groups=.*3000.*4000\n$/,
    );
    await node.delete("group");
  });
}
