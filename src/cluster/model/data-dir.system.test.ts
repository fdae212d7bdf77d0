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
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { detachAllUnder, mount } from "../../platform/linux/mount.ts";
import { lacks } from "../../testing/needs.ts";
import { DataDir, socketFolder } from "./data-dir.ts";

const dir = realpathSync(mkdtempSync(join(tmpdir(), "state-")));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const wanted = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12", clusterDomain: "cluster.local" };
const none = new Set<string>();

test("a cluster behind a link is the one that it leads to", () => {
  symlinkSync(join(dir, "disk/later"), join(dir, "link"));
  const made = new DataDir(join(dir, "link")).open(wanted, none);
  expect(new DataDir(join(dir, "disk/later")).read()?.id).toBe(made.id);
  expect(new DataDir(join(dir, "link")).open(wanted, none).id).toBe(made.id);
});

test("a copy is told from the cluster that it was made of, and a moved folder is the cluster", () => {
  const [first, second] = [join(dir, "original"), join(dir, "copy")];
  const { id } = new DataDir(first).open(wanted, none);
  cpSync(first, second, { recursive: true });
  expect(() => new DataDir(second).read()).toThrow(`${second} is a copy of the cluster in ${first}`);
  expect(new DataDir(first).read()?.id).toBe(id);
  rmSync(second, { recursive: true });
  renameSync(first, second);
  expect(new DataDir(second).read()?.id).toBe(id);
});

test("a cluster's nodes keep their names when the machine gets another, and those of earlier versions get the machine's", () => {
  const data = new DataDir(join(dir, "renamed"));
  const { nodeName: name, ...older } = data.open(wanted, none);
  expect(name).toBe(nodeNameOf(hostname()));
  data.write({ ...older, nodeName: "before" });
  expect(data.open(wanted, none).nodeName).toBe("before");
  data.write(older);
  expect(data.open(wanted, none).nodeName).toBe(name);
});

test("purging deletes what is the cluster's, and names what is not", async () => {
  const data = new DataDir(join(dir, "purged"));
  data.open(wanted, none);
  for (const name of ["pki/etcd", "etcd/wal", "log", "node/kubelet", "node2", "control-plane1", "notes"])
    mkdirSync(data.file(name), { recursive: true });
  for (const name of ["admin.kubeconfig", "growing", "cluster.json.1.0.tmp", "backup.db"]) writeFileSync(data.file(name), "");
  expect(await data.purge()).toEqual(["backup.db", "notes"]);
  expect(readdirSync(data.path).sort()).toEqual(["backup.db", "notes"]);

  const plain = new DataDir(join(dir, "plain"));
  plain.open(wanted, none);
  expect(await plain.purge()).toEqual([]);
  expect(existsSync(plain.path)).toBe(false);
});

test.skipIf(lacks("root"))("a disk of its own can be the data folder, and stays mounted", async () => {
  const disk = join(dir, "own-disk");
  mkdirSync(disk);
  mount("tmpfs", disk, "tmpfs", 0);
  try {
    mkdirSync(join(disk, "lost+found"));
    const data = new DataDir(disk);
    data.open(wanted, none);
    expect(await data.purge()).toEqual([]);
    expect(readdirSync(disk)).toEqual(["lost+found"]);
  } finally {
    detachAllUnder(disk);
  }
});

test("a folder that can't work is refused at once, and nothing is made", () => {
  const deep = join(dir, ...Array.from({ length: 16 }, () => "x".repeat(200)));
  expect(() => new DataDir(deep).open(wanted, none)).toThrow("is too long: it has");
  expect(() => new DataDir(join(dir, "caf\uFFFD"))).toThrow("is not UTF-8: rename it, or choose another directory");
  symlinkSync("loop", join(dir, "loop"));
  expect(() => new DataDir(join(dir, "loop"))).toThrow(`--data-dir ${join(dir, "loop")} can't be used: ELOOP`);
  expect(readdirSync(dir).filter((name) => /^(x|caf)/.test(name))).toEqual([]);
});

test("sockets go where their paths fit and the user may write", () => {
  const long = join(dir, "y".repeat(100));
  mkdirSync(long);
  expect(socketFolder(["", long, join(dir, "missing"), "/tmp"])).toBe("/tmp");
  expect(() => socketFolder([long])).toThrow("no directory for sockets");
});

test("feature gates that a start was given are kept until another is given others, or none", () => {
  const path = mkdtempSync(join(tmpdir(), "kubun-gates-"));
  try {
    const dir = new DataDir(path);
    const gates = (featureGates?: Record<string, boolean>) => {
      const cluster = dir.open(
        { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12", clusterDomain: "cluster.local", featureGates },
        new Set(),
      );
      dir.write(cluster);
      return cluster.featureGates;
    };
    expect(gates()).toBeUndefined();
    expect(gates({ ImageVolume: false })).toEqual({ ImageVolume: false });
    expect(gates()).toEqual({ ImageVolume: false });
    expect(gates({})).toEqual({});
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
});
