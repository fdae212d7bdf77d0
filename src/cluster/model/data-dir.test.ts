import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import {
  closeSync,
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { FORMAT } from "../../migrations/format.ts";
import * as locks from "../../platform/file-lock.ts";
import * as files from "../../platform/files.ts";
import * as acl from "../../platform/linux/acl.ts";
import * as machine from "../../platform/machine-root.ts";
import { identifyProcess } from "../../platform/process.ts";
import * as removal from "../../platform/remove-tree.ts";
import * as access from "../../platform/runtime/access.ts";
import { isLinux } from "../../platform/system.ts";
import type { ClusterFile, Worker } from "./cluster-file.ts";
import {
  ConcurrentStartError,
  chooseSocketDir,
  DataDir,
  isRunning,
  ownProcess,
  PROBE_PREFIX,
  runDirClusterFile,
  runDirOf,
} from "./data-dir.ts";
import { RESTORE_MARKER } from "./layout.ts";
import { readIndex } from "./state-dir.ts";

const wanted = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};
const home = process.env.KUBUN_HOME;

let root: string;
let dir: DataDir;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "state-")));
  dir = new DataDir(join(root, "data"));
  process.env.KUBUN_HOME = join(root, "home");
});
afterEach(() => {
  process.env.KUBUN_HOME = home;
  rmSync(root, { recursive: true, force: true });
});

function write(path: string, content = ""): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

/** Creates the cluster, with a run directory that does not exist yet. */
function create(fields: Partial<ClusterFile> = {}): ClusterFile {
  const cluster = {
    ...wanted,
    format: 1,
    id: "0000000a",
    runDir: join(root, "run"),
    createdAt: "",
    ...fields,
  };
  mkdirSync(dir.path);
  dir.initialize(cluster);
  return cluster;
}

const tree = (): string[] => (readdirSync(dir.path, { recursive: true }) as string[]).sort();
const systemError = (code: string): Error => Object.assign(new Error(code), { code });
const asUser = (uid: number) => spyOn(process, "getuid").mockReturnValue(uid);

/** A main process other than this one. */
function otherProcess() {
  const child = Bun.spawn(["sleep", "60"]);
  const { pid, start } = identifyProcess(child.pid)!;
  return { state: { pid, startTime: start }, [Symbol.dispose]: () => child.kill() };
}

test("a symbolic link selects the cluster at its target", () => {
  symlinkSync(join(root, "disk/later"), join(root, "link"));
  const made = new DataDir(join(root, "link")).create(wanted);
  expect(new DataDir(join(root, "disk/later")).read()?.id).toBe(made.id);
  expect(new DataDir(join(root, "link")).read()?.id).toBe(made.id);
});

test("a copied data directory is rejected, and a moved one is accepted", () => {
  const [first, second] = [join(root, "original"), join(root, "copy")];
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
  const purged = new DataDir(join(root, "purged"));
  purged.create(wanted);
  for (const name of [
    "pki/etcd",
    "etcd/wal",
    "log",
    "node/kubelet",
    "node2",
    "control-plane1",
    "notes",
  ])
    mkdirSync(purged.file(name), { recursive: true });
  for (const name of ["admin.kubeconfig", "growing", "cluster.json.1.0.tmp", "backup.db"])
    writeFileSync(purged.file(name), "");
  expect(await purged.purge()).toEqual(["backup.db", "notes"]);
  expect(readdirSync(purged.path).sort()).toEqual(["backup.db", "notes"]);

  const plain = new DataDir(join(root, "plain"));
  plain.create(wanted);
  expect(await plain.purge()).toEqual([]);
  expect(existsSync(plain.path)).toBe(false);
});

test("an unusable directory is rejected at once, and nothing is created", () => {
  const deep = join(root, ...Array.from({ length: 16 }, () => "x".repeat(200)));
  expect(() => new DataDir(deep).create(wanted)).toThrow("is too long: it has");
  expect(() => new DataDir("")).toThrow(`--data-dir "" can't be used`);
  expect(() => new DataDir(join(root, "caf\uFFFD"))).toThrow(
    "is not UTF-8: rename it, or choose another directory",
  );
  symlinkSync("loop", join(root, "loop"));
  expect(() => new DataDir(join(root, "loop"))).toThrow(
    `--data-dir ${join(root, "loop")} can't be used: ELOOP`,
  );
  expect(readdirSync(root).filter((name) => /^(x|caf)/.test(name))).toEqual([]);
});

test("sockets are placed in a writable directory with a short enough path", () => {
  const long = join(root, "y".repeat(100));
  mkdirSync(long);
  expect(chooseSocketDir(["", long, join(root, "missing"), "/tmp"])).toBe("/tmp");
  expect(() => chooseSocketDir([long])).toThrow("no directory for sockets");
});

describe("reading the record", () => {
  test("finds no cluster in a missing directory, or below a file", () => {
    expect([dir.read(), dir.readActive(), dir.contents()]).toEqual([undefined, undefined, []]);
    write(dir.path);
    expect(dir.read()).toBeUndefined();
  });

  test.each([
    ["{", "cluster.json is damaged"],
    ['{"id":"a"}', "cluster.json is not kubun's"],
    ['{"format":1}', "cluster.json is not kubun's"],
    [`{"id":"a","format":${FORMAT + 1}}`, "was written by a newer version of kubun"],
    ['{"id":"a","format":1,"kubernetesVersion":"1.99"}', "use a newer kubun"],
  ])("refuses %s, and nothing is deleted", async (text, message) => {
    write(dir.file("cluster.json"), text);
    write(dir.file("log/mine"));
    expect(() => dir.read()).toThrow(message);
    await expect(dir.purge()).rejects.toThrow(message);
    expect(tree()).toEqual(["cluster.json", "log", "log/mine"]);
  });

  test("gives the settings of a start only while that start's process is the recorded one", () => {
    create({ nodes: 1, pid: 7, attempted: { startedBy: 7, settings: { nodes: 2 } } });
    expect([dir.read()!.nodes, dir.readActive()!.nodes]).toEqual([1, 2]);
    dir.set({ pid: 8 });
    expect(dir.readActive()!.nodes).toBe(1);
  });

  test("says when it is another user's", () => {
    using _ = spyOn(fs, "readFileSync").mockImplementation(() => {
      throw systemError("EACCES");
    });
    expect(() => dir.read()).toThrow("belongs to another user: use sudo");
  });

  test("after a move finds the kubeconfigs that have moved along, and the others", () => {
    const outside = `${dir.path}-other/config`;
    const kubeconfig = dir.file("admin.kubeconfig");
    create({ kubeconfig, kubeconfigs: [kubeconfig, outside] });
    const moved = new DataDir(join(root, "elsewhere"));
    renameSync(dir.path, moved.path);
    const now = moved.file("admin.kubeconfig");
    expect(moved.read()).toMatchObject({ kubeconfig: now, kubeconfigs: [now, outside] });
  });

  test("after a move does not mind a new cluster at the old path", () => {
    create();
    const moved = new DataDir(join(root, "elsewhere"));
    renameSync(dir.path, moved.path);
    create({ id: "0000000b" });
    expect(moved.read()!.id).toBe("0000000a");
  });

  test("does not take the same file at another path for a copy", () => {
    create();
    linkSync(dir.file("cluster.json"), join(root, "cluster.json"));
    expect(new DataDir(root).read()!.id).toBe("0000000a");
  });
});

describe("creating a cluster", () => {
  const joining = { ...wanted, worker: {} as Worker };

  test("makes a private directory that Git ignores, below parents that are not private", () => {
    dir = new DataDir(join(root, "a/b/data"));
    using removeAcl = spyOn(acl, "removeDefaultAcl");
    dir.create(wanted);
    const [own, parent] = [".", ".."].map((path) => statSync(dir.file(path)).mode & 0o077);
    expect([own, parent! & 0o050]).toEqual([0, 0o050]);
    expect(readFileSync(dir.file(".gitignore"), "utf8")).toEndWith("\n*\n");
    expect(removeAcl.mock.calls).toEqual(isLinux ? [[dir.path]] : []);
  });

  test("accepts a path of the longest allowed length", () => {
    let path = root;
    while (path.length < 2900) path = join(path, "x".repeat(100));
    const longest = `${path}/`.padEnd(3072, "x");
    expect(() => new DataDir(longest).create(wanted)).not.toThrow("is too long: it has");
  });

  test("tells a second command that another is starting it", () => {
    const { id } = dir.create(wanted);
    expect(() => dir.create(wanted)).toThrow(ConcurrentStartError);
    expect(dir.read()!.id).toBe(id);
  });

  test("is refused in place of a file", () => {
    write(dir.file(RESTORE_MARKER));
    expect(() => new DataDir(dir.file(RESTORE_MARKER)).create(wanted)).toThrow(
      "is a file: choose another directory",
    );
  });

  test.each([
    [[".gitignore"]],
    [["node/kubelet/state"]],
    [["mine/volumes/a"]],
    [["node/a", "node/volumes/a"]],
  ])("is refused beside %j, also for a join", (paths) => {
    for (const path of paths) write(dir.file(path));
    expect(() => dir.create(joining)).toThrow("is not empty and holds no cluster");
  });

  test("ignores what an interrupted attempt has left", () => {
    create();
    renameSync(dir.file("cluster.json"), dir.file("cluster.json.1.0.tmp"));
    write(dir.file(`${PROBE_PREFIX}1/file`));
    expect(dir.create(wanted).id).toBe(dir.read()!.id);
  });

  test.each([
    ["node", [], true],
    ["node", ["other"], false],
    ["mine", [], false],
  ])("beside a link in %s/kubelet and %j is allowed: %p", (name, others, isAllowed) => {
    mkdirSync(dir.file(name), { recursive: true });
    symlinkSync(join(root, "kubelet"), dir.file(name, "kubelet"));
    for (const other of others) write(dir.file(name, other));
    if (isAllowed) expect(dir.create(wanted).id).toBe(dir.read()!.id);
    else expect(() => dir.create(wanted)).toThrow("is not empty");
  });
});

describe("changing the record", () => {
  test("does not bring a deleted cluster back", () => {
    mkdirSync(dir.path);
    expect(() => dir.set({ linkMtu: 1400 })).toThrow("was deleted meanwhile");
    expect(tree()).toEqual([]);
  });

  test("needs no free space if nothing changes", () => {
    create({ linkMtu: 1400 });
    using _ = spyOn(files, "writeDurable").mockImplementation(() => {
      throw systemError("ENOSPC");
    });
    expect(dir.set({ linkMtu: 1400 }).linkMtu).toBe(1400);
    expect(() => dir.set({ linkMtu: 1300 })).toThrow("can't be written: ENOSPC");
  });

  test("keeps the user's own .gitignore", () => {
    create();
    write(dir.file(".gitignore"), "mine");
    dir.set({ linkMtu: 1400 });
    expect(readFileSync(dir.file(".gitignore"), "utf8")).toBe("mine");
  });

  test("removes the files of killed writers", () => {
    create();
    for (const name of ["cluster.json.1.0.tmp", "cluster.json.mine.tmp"]) write(dir.file(name));
    const left = () => tree().filter((name) => name.endsWith(".tmp"));
    dir.set({});
    expect(left()).toEqual(["cluster.json.mine.tmp"]);
  });

  test.each([
    [1000, false, true],
    [1000, true, false],
    [0, true, true],
  ])(
    "as UID %d, with separate components %p, updates the run directory's copy: %p",
    (uid, hasSeparateComponents, isCopied) => {
      const { runDir } = create({ hasSeparateComponents });
      mkdirSync(runDir);
      using _ = asUser(uid);
      dir.set({ linkMtu: 1400 });
      expect(files.readText(runDirClusterFile(runDir))).toBe(
        isCopied ? files.readText(dir.file("cluster.json")) : undefined,
      );
    },
  );
});

test("the machine's index has a cluster until it is purged", async () => {
  create();
  expect(readIndex()).toMatchObject([{ id: "0000000a", path: dir.path }]);
  await dir.purge();
  expect(readIndex()).toEqual([]);
});

test("neither a cluster of separate components nor an isolated node writes to the index", () => {
  create({ hasSeparateComponents: true });
  using _ = spyOn(machine, "machineRoot").mockReturnValue(root);
  new DataDir(join(root, "node")).create(wanted);
  expect(readIndex()).toEqual([]);
});

test("a log is appended to, and may be a link only if the cluster has no owner who could plant one", () => {
  create();
  for (const line of ["a", "b"]) {
    const fd = dir.openLog("kubun.log");
    writeSync(fd, line);
    closeSync(fd);
  }
  expect(readFileSync(dir.file("log/kubun.log"), "utf8")).toBe("ab");
  symlinkSync("kubun.log", dir.file("log/link"));
  closeSync(dir.openLog("link"));
  using _ = asUser(1000);
  dir.set({ owner: { uid: 1000, gid: 1000 } });
  expect(() => dir.openLog("link")).toThrow("ELOOP");
});

describe("deleting a cluster", () => {
  test("is refused once another process has started it, but not to its own main process", async () => {
    using other = otherProcess();
    create(other.state);
    write(dir.file("log/kubun.log"));
    await expect(dir.purge()).rejects.toBeInstanceOf(ConcurrentStartError);
    expect([dir.read()!.operation, existsSync(dir.file("log"))]).toEqual([undefined, true]);
    dir.set({ pid: process.pid, startTime: ownProcess().start });
    expect(await dir.beginDeletion(false)).toMatchObject({ operation: { kind: "delete" } });
    expect(existsSync(dir.file("log"))).toBe(true);
  });

  test("is not held up by the PID of a crashed process that is in use again", async () => {
    using other = otherProcess();
    create({ ...other.state, startTime: "0" });
    await dir.purge();
    expect(existsSync(dir.path)).toBe(false);
  });

  test("touches nothing in a directory without a record", async () => {
    write(dir.file("log/mine"));
    expect([await dir.purge(), tree()]).toEqual([[], ["log", "log/mine"]]);
  });

  test("gives up its logs if the disk has no room for the record", async () => {
    create();
    write(dir.file("log/kubun.log"));
    const { writeDurable } = files;
    using _ = spyOn(files, "writeDurable").mockImplementation((...args) => {
      if (existsSync(dir.file("log"))) throw systemError("ENOSPC");
      writeDurable(...args);
    });
    await dir.beginDeletion(false);
    expect(dir.read()!.operation?.kind).toBe("delete");
  });

  test("deletes nothing if the record can't be locked", async () => {
    create();
    write(dir.file("log/kubun.log"));
    using _ = spyOn(locks, "lockExistingFile").mockImplementation(() => {
      throw systemError("ENOLCK");
    });
    await expect(dir.purge()).rejects.toThrow("ENOLCK");
    expect(existsSync(dir.file("log"))).toBe(true);
  });

  test("keeps the record until all else is gone", async () => {
    create();
    write(dir.file("log/kubun.log"));
    const { removeTree } = removal;
    const hadRecord = new Set<boolean>();
    using _ = spyOn(removal, "removeTree").mockImplementation(async (path) => {
      await removeTree(path);
      hadRecord.add(dir.read() !== undefined);
    });
    await dir.purge();
    expect([...hadRecord]).toEqual([true]);
  });

  test("can be repeated after a failure, and then does not keep half-deleted volumes", async () => {
    create();
    write(dir.file("node/volumes/pvc-1/table"));
    {
      const { removeTree } = removal;
      using _ = spyOn(removal, "removeTree").mockImplementation((path) =>
        path === dir.file("node") ? Promise.reject(systemError("EBUSY")) : removeTree(path),
      );
      await expect(dir.purge()).rejects.toThrow("EBUSY");
    }
    expect(dir.read()!.operation?.kind).toBe("delete");
    await dir.purge({ keepsVolumes: true });
    expect(existsSync(dir.path)).toBe(false);
  });

  test("keeps only the volumes of nodes, and the user's files whatever they hold", async () => {
    create();
    cpSync(dir.file(".gitignore"), dir.file("ignore-all"));
    for (const path of ["node/volumes/a", "node/state", "log/volumes/a", "backups/a"])
      write(dir.file(path));
    expect(await dir.purge({ keepsVolumes: true })).toEqual(["backups", "ignore-all"]);
    expect(tree()).toEqual([
      "backups",
      "backups/a",
      "ignore-all",
      "node",
      "node/volumes",
      "node/volumes/a",
    ]);
  });

  test("fails if the empty directory can't be removed", async () => {
    create();
    using _ = spyOn(fs, "rmdirSync").mockImplementation(() => {
      throw systemError("EIO");
    });
    await expect(dir.purge()).rejects.toThrow("EIO");
  });
});

test("no process runs without a record, or without a start time in it", () => {
  const exited = Bun.spawnSync(["true"]).pid;
  expect([undefined, { pid: exited } as ClusterFile].map(isRunning)).toEqual([false, false]);
});

test("only root's sockets are in /run/kubun", () => {
  using uid = asUser(0);
  expect(runDirOf("0000000a")).toBe("/run/kubun/0000000a");
  uid.mockReturnValue(1000);
  expect(runDirOf("0000000a")).toEndWith("/kubun-0000000a");
});

test("a directory for sockets leaves room for their names within the kernel's limit", () => {
  using _ = spyOn(access, "checkAccess").mockReturnValue();
  const longest = "/".padEnd(isLinux ? 80 : 76, "x");
  expect(chooseSocketDir(["", `${longest}x`, longest])).toBe(longest);
});
