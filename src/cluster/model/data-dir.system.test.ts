import { afterAll, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { detachAllUnder, mount } from "../../platform/linux/mount.ts";
import { lacks } from "../../testing/needs.ts";
import { chooseSocketDir, DataDir } from "./data-dir.ts";

const dir = realpathSync(mkdtempSync(join(tmpdir(), "state-")));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const wanted = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};

test("a symbolic link selects the cluster at its target", () => {
  symlinkSync(join(dir, "disk/later"), join(dir, "link"));
  const made = new DataDir(join(dir, "link")).create(wanted);
  expect(new DataDir(join(dir, "disk/later")).read()?.id).toBe(made.id);
  expect(new DataDir(join(dir, "link")).read()?.id).toBe(made.id);
});

test("a copied data directory is rejected, and a moved one is accepted", () => {
  const [first, second] = [join(dir, "original"), join(dir, "copy")];
  const { id } = new DataDir(first).create(wanted);
  cpSync(first, second, { recursive: true });
  expect(() => new DataDir(second).read()).toThrow(
    `${second} is a copy of the cluster in ${first}`,
  );
  expect(new DataDir(first).read()?.id).toBe(id);
  rmSync(second, { recursive: true });
  renameSync(first, second);
  expect(new DataDir(second).read()?.id).toBe(id);
});

test("purging deletes the cluster's files, and lists the others", async () => {
  const data = new DataDir(join(dir, "purged"));
  data.create(wanted);
  for (const name of [
    "pki/etcd",
    "etcd/wal",
    "log",
    "node/kubelet",
    "node2",
    "control-plane1",
    "notes",
  ])
    mkdirSync(data.file(name), { recursive: true });
  for (const name of ["admin.kubeconfig", "growing", "cluster.json.1.0.tmp", "backup.db"])
    writeFileSync(data.file(name), "");
  expect(await data.purge()).toEqual(["backup.db", "notes"]);
  expect(readdirSync(data.path).sort()).toEqual(["backup.db", "notes"]);

  const plain = new DataDir(join(dir, "plain"));
  plain.create(wanted);
  expect(await plain.purge()).toEqual([]);
  expect(existsSync(plain.path)).toBe(false);
});

test.skipIf(lacks("root"))(
  "the data directory can be a mount point, and stays mounted",
  async () => {
    const disk = join(dir, "own-disk");
    mkdirSync(disk);
    mount("tmpfs", disk, "tmpfs", 0);
    try {
      mkdirSync(join(disk, "lost+found"));
      const data = new DataDir(disk);
      data.create(wanted);
      expect(await data.purge()).toEqual([]);
      expect(readdirSync(disk)).toEqual(["lost+found"]);
    } finally {
      detachAllUnder(disk);
    }
  },
);

test("an unusable directory is rejected at once, and nothing is created", () => {
  const deep = join(dir, ...Array.from({ length: 16 }, () => "x".repeat(200)));
  expect(() => new DataDir(deep).create(wanted)).toThrow("is too long: it has");
  expect(() => new DataDir(join(dir, "caf\uFFFD"))).toThrow(
    "is not UTF-8: rename it, or choose another directory",
  );
  symlinkSync("loop", join(dir, "loop"));
  expect(() => new DataDir(join(dir, "loop"))).toThrow(
    `--data-dir ${join(dir, "loop")} can't be used: ELOOP`,
  );
  expect(readdirSync(dir).filter((name) => /^(x|caf)/.test(name))).toEqual([]);
});

test("sockets are placed in a writable directory with a short enough path", () => {
  const long = join(dir, "y".repeat(100));
  mkdirSync(long);
  expect(chooseSocketDir(["", long, join(dir, "missing"), "/tmp"])).toBe("/tmp");
  expect(() => chooseSocketDir([long])).toThrow("no directory for sockets");
});

test("processes that change the record at once lose no write", async () => {
  const data = new DataDir(join(dir, "shared"));
  data.create({ ...wanted, kubeconfigs: [] });
  const script = `const { DataDir } = await import("${import.meta.dirname}/data-dir.ts");
    for (let i = 0; i < 25; i++)
      new DataDir("${data.path}").update((c) => ({ ...c, kubeconfigs: [...c.kubeconfigs, "a"] }));`;
  await Promise.all([1, 2, 3, 4].map(() => Bun.spawn([process.execPath, "-e", script]).exited));
  expect(data.read()!.kubeconfigs).toHaveLength(100);
  await data.purge();
});

test.skipIf(lacks("root"))("a deletion is recorded on a full disk too", async () => {
  const disk = join(dir, "full");
  mkdirSync(disk);
  mount("tmpfs", disk, "tmpfs", 0, "size=64k");
  try {
    const data = new DataDir(join(disk, "data"));
    data.create(wanted);
    mkdirSync(data.file("log"));
    expect(() => writeFileSync(data.file("log/kubun.log"), Buffer.alloc(2 ** 16))).toThrow(
      "ENOSPC",
    );
    await data.beginDeletion(false);
    expect(data.read()).toMatchObject({ format: 9, operation: { kind: "delete" } });
    expect(await data.purge()).toEqual([]);
    expect(readdirSync(disk)).toEqual([]);
  } finally {
    detachAllUnder(disk);
  }
});
