import { afterAll, expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { makePod } from "../../pod/testing.ts";
import { lacks } from "../../testing/needs.ts";
import { emptyDir, hugePageSize, memorySize } from "./empty-dir.ts";
import { MemoryVolumes } from "./memory-volumes.ts";
import type { VolumeHost } from "./plugin.ts";

const root = process.getuid?.() === 0;

const dir = mkdtempSync(join(tmpdir(), "empty-dir-"));
afterAll(() => {
  if (root) detachAllUnder(dir);
  rmSync(dir, { recursive: true, force: true });
});
const container = (memory?: string) => ({
  name: "c",
  image: "i",
  ...(memory ? { resources: { limits: { memory } } } : {}),
});

test("a memory-backed volume is limited to what its pod or the node may use", () => {
  const size = (sizeLimit: string | undefined, ...limits: (string | undefined)[]) =>
    memorySize(
      makePod({ containers: limits.map(container) }),
      sizeLimit === undefined ? {} : { sizeLimit },
      "1Gi",
    ) /
    2 ** 20;
  expect(size(undefined, undefined)).toBe(1024);
  expect(size(undefined, "100Mi")).toBe(100);
  expect(size(undefined, "100Mi", "28Mi")).toBe(128);
  expect(size(undefined, "100Mi", undefined)).toBe(1024);
  expect(size("10Mi", "100Mi")).toBe(10);
  expect(size("200Mi", "100Mi")).toBe(100);
  expect(size("0", undefined)).toBe(1024);
  expect(size("4Gi", undefined)).toBe(1024);
});

test.skipIf(lacks("root"))(
  "it is created once, and keeps the owner and permissions that a container gave it",
  async () => {
    const pod = makePod({ containers: [container("8Mi")], securityContext: { fsGroup: 3000 } });
    const host = { allocatable: () => ({ memory: "1Gi" }) } as VolumeHost;
    for (const medium of ["", "Memory"]) {
      const path = join(dir, `volumes-${medium}`, "data");
      await emptyDir.setUp({ medium }, { pod, name: "v", path, host });
      const made = statSync(path);
      expect([made.mode & 0o7777, made.uid, made.gid]).toEqual([medium ? 0o3777 : 0o2777, 0, 3000]);
      chownSync(path, 999, 999);
      chmodSync(path, 0o700);
      await emptyDir.setUp({ medium }, { pod, name: "v", path, host });
      const kept = statSync(path);
      expect([kept.mode & 0o7777, kept.uid, kept.gid]).toEqual([0o700, 999, 999]);
    }
    const { blocks, bsize } = statfsSync(join(dir, "volumes-Memory/data"));
    expect(blocks * bsize).toBe(8 * 2 ** 20);
  },
);

test("a huge pages volume uses the page size that it names, or the only one that its pod requests", () => {
  const size = (medium: string, ...sizes: string[]) => {
    const limits = Object.fromEntries(sizes.map((page) => [`hugepages-${page}`, "1Gi"]));
    return hugePageSize(makePod({ containers: [{ name: "c", resources: { limits } }] }), medium);
  };
  expect([size("HugePages", "2Mi"), size("HugePages-1Gi", "2Mi", "1Gi")]).toEqual([
    2 ** 21,
    2 ** 30,
  ]);
  expect(() => size("HugePages")).toThrow("there is no resource request for huge pages");
  expect(() => size("HugePages", "2Mi", "1Gi")).toThrow("multiple huge page sizes");
  expect(() => size("HugePages-1Gi", "2Mi")).toThrow(
    "no container of the pod requests huge pages of that size",
  );
});

test.skipIf(lacks("root"))(
  "a mounted volume is resized to its limit, but not below its usage",
  async () => {
    const { metadata } = makePod({});
    const sized = (sizeLimit: string, memory?: string) => ({
      metadata,
      spec: {
        containers: [container(memory)],
        volumes: [{ name: "v", emptyDir: { medium: "Memory", sizeLimit } }],
      },
    });
    const path = join(dir, "pods", metadata.uid!, "volumes/kubernetes.io~empty-dir/v");
    const volumes = new MemoryVolumes(dir, "1Gi");
    const first = sized("1M");
    expect(volumes.pendingResizes(first)).toEqual([]);
    const host = { allocatable: () => ({ memory: "1Gi" }) } as VolumeHost;
    await emptyDir.setUp(first.spec.volumes[0]!.emptyDir, { pod: first, name: "v", path, host });
    expect(volumes.pendingResizes(first)).toEqual([]);
    const resize = (pod: typeof first) => {
      for (const due of volumes.pendingResizes(pod)) volumes.resize(pod, due);
      const { blocks, bsize } = statfsSync(path);
      return (blocks * bsize) / 2 ** 20;
    };
    expect([resize(sized("8Mi")), resize(sized("8Mi", "4Mi"))]).toEqual([8, 4]);
    writeFileSync(join(path, "file"), Buffer.alloc(2 ** 21));
    expect(() => resize(sized("1Mi"))).toThrow("failed to resize volume v: ");
    expect(statSync(path).mode & 0o7777).toBe(0o1777);
  },
);
