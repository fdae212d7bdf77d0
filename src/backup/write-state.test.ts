// @needs linux
import { afterEach, beforeEach, describe, expect, mock, spyOn, test } from "bun:test";
import { existsSync, mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import * as catalog from "../cluster/catalog/catalog.ts";
import { isEtcdScalingUp } from "../cluster/control-plane/store-growth.ts";
import * as claims from "../cluster/machine/claims.ts";
import * as neighbours from "../cluster/machine/neighbours.ts";
import * as runtimeFs from "../cluster/machine/runtime-fs.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, ownProcess } from "../cluster/model/data-dir.ts";
import { RESTORE_MARKER } from "../cluster/model/layout.ts";
import { RUNTIME_FS } from "../cluster/model/node-layout.ts";
import * as stopping from "../cluster/take-down.ts";
import * as ffi from "../platform/ffi.ts";
import * as acl from "../platform/linux/acl.ts";
import * as removal from "../platform/remove-tree.ts";
import { REVISION_BUMP } from "../store/backup/create.ts";
import { headerOf } from "./read-state.ts";
import type { BackupPart, FileEntry } from "./state.ts";
import {
  bytes,
  removeTemporaries,
  settings,
  storedObject,
  stream,
  temporary,
  textOf,
  tree,
  valuesOf,
  withStore,
  write,
} from "./testing.ts";
import {
  asFirstMachine,
  createCluster,
  type PreparedCluster,
  purgeUnfinished,
  type WriteOptions,
  writeState,
} from "./write-state.ts";

let dir: DataDir;
let notes: string[];

beforeEach(() => {
  dir = new DataDir(join(temporary(), "copy"));
  notes = [];
});
afterEach(removeTemporaries);

const header = headerOf(settings, true);
const objects = [storedObject("configmaps/default/a", {})];
const batch: BackupPart = { type: "objects", revision: 5, objects };
const entry = (path: string, content: object = { kind: "directory" }) =>
  ({
    type: "entry",
    path: bytes(path),
    mode: 0o700,
    uid: process.getuid!(),
    gid: process.getgid!(),
    modified: 0n,
    xattrs: [],
    ...content,
  }) as unknown as FileEntry;

const restore = (parts: BackupPart[], options: Partial<WriteOptions> = {}) =>
  writeState(stream(...parts), dir, { note: (line) => notes.push(line), ...options });

const draft = (fields: Partial<PreparedCluster> = {}): PreparedCluster => ({
  cluster: settings,
  objects,
  revision: 5,
  hasUnsyncedFiles: false,
  note: (line) => notes.push(line),
  ...fields,
});
const create = (fields?: Partial<PreparedCluster>) => createCluster(dir, async () => draft(fields));

/** Fails after it has written a key, and whatever else is named. */
const failToCreate = (error: Error, ...files: string[]) =>
  createCluster(dir, () => {
    for (const file of ["pki/ca.key", ...files]) write(dir.file(file));
    return Promise.reject(error);
  });

function leaveKilledRestore(): void {
  mkdirSync(dir.file(RESTORE_MARKER), { recursive: true });
  write(dir.file("pki/stale.key"));
}

describe("a restore", () => {
  test("drops the Leases of the original's leaders, so that its own need not wait", async () => {
    const leases = ["kube-controller-manager", "kube-scheduler", "kubun-gateway", "operator"].map(
      (name) => storedObject(`leases/kube-system/${name}`, {}),
    );
    await restore([header, { ...batch, objects: leases }]);
    const { kvs } = await withStore(dir.file("etcd"), (client) =>
      client.range(bytes("/registry/leases/"), { end: bytes("/registry/leases0") }),
    );
    expect(kvs.map(({ key }) => textOf(key))).toEqual(["/registry/leases/kube-system/operator"]);
  });

  test("keeps the network of the nodes' hosts", async () => {
    using _ = spyOn(catalog, "knownClusters").mockReturnValue([]);
    using _routes = spyOn(claims, "cidrsUsedOnMachine").mockReturnValue([]);
    const cluster = { ...settings, hostCidr: "100.99.187.0/24" };
    await restore([headerOf(cluster, true), batch]);
    expect(dir.read()!.hostCidr).toBe("100.99.187.0/24");
  });

  test("keeps the Kubernetes version, and continues above the backup's revision", async () => {
    const revision = 1000 * REVISION_BUMP;
    await restore([
      headerOf({ ...settings, kubernetesVersion: "1.37" }, true),
      { ...batch, revision },
    ]);
    expect(dir.read()).toMatchObject({ kubernetesVersion: "1.37" });
    const restored = await withStore(dir.file("etcd"), (client) => client.range(bytes("/")));
    expect(restored.revision).toBeGreaterThan(revision);
    expect([notes, existsSync(dir.file(RESTORE_MARKER))]).toEqual([[], false]);
  });

  test("gives the last file and its directory their modes", async () => {
    const key = entry("pki/ca.key", { kind: "file", size: 0, mode: 0o400 });
    await restore([header, batch, { ...entry("pki"), mode: 0o750 }, key]);
    const modes = ["pki", "pki/ca.key"].map((path) => statSync(dir.file(path)).mode & 0o777);
    expect(modes).toEqual([0o750, 0o400]);
  });

  test("names the extended attributes that it could not set", async () => {
    await restore([header, batch, { ...entry("pki"), xattrs: [["unknown.a", bytes("1")]] }]);
    expect(notes).toEqual([
      expect.stringContaining('the extended attribute "unknown.a" of "pki".'),
    ]);
  });

  test.each<[string, BackupPart]>([
    ["objects", header],
    ["a header", batch],
  ])("refuses a backup without %s", (_, part) =>
    expect(restore([part])).rejects.toThrow("the backup has no Kubernetes objects"),
  );

  test("ends if its caller refuses the header", async () => {
    const checkHeader = mock(() => {
      throw new Error("needs root");
    });
    await expect(restore([header, batch], { checkHeader })).rejects.toThrow("needs root");
    expect(checkHeader).toHaveBeenCalledWith(header);
  });

  test("syncs its files before the record makes them a cluster", async () => {
    const real = ffi.libc();
    const hadRecord: boolean[] = [];
    const syncfs = () => hadRecord.push(dir.read() !== undefined) && 0;
    using _ = spyOn(ffi, "libc").mockReturnValue({ ...real, syncfs });
    await restore([header, batch]);
    dir = new DataDir(temporary());
    await create({ hasUnsyncedFiles: false });
    expect(hadRecord).toEqual([false]);
  });
});

describe("a backup can't write outside the data directory", () => {
  const volume = ["node", "node/volumes", "node/volumes/v"].map((path) => entry(path));
  const file = { kind: "file", size: 0 };
  test.each<[string, BackupPart[]]>([
    ["by ..", [entry("pki"), entry("pki/..")]],
    ["by an absolute path", [entry("/pki")]],
    ["as another file of the cluster", [entry("cluster.json", file)]],
    [
      "through a symbolic link",
      [
        ...volume,
        entry("node/volumes/v/l", { kind: "symlink", target: bytes("..") }),
        entry("node/volumes/v/l/x", file),
      ],
    ],
    [
      "through a hard link",
      [...volume, entry("node/volumes/v/l", { kind: "hardlink", target: bytes("../../other") })],
    ],
    [
      "through a hard link behind a symbolic link",
      [
        ...volume,
        entry("node/volumes/v/etc", { kind: "symlink", target: bytes("/etc") }),
        entry("node/volumes/v/l", { kind: "hardlink", target: bytes("node/volumes/v/etc/passwd") }),
      ],
    ],
  ])("%s", async (_, parts) => {
    await expect(restore([header, ...parts])).rejects.toThrow("unexpected");
  });
});

describe("the directory of a copy", () => {
  test("is refused if it has files, even ones that are named like a cluster's", async () => {
    write(dir.file("pki/mine"));
    await expect(create()).rejects.toThrow("is not empty (pki)");
    expect(await purgeUnfinished(dir)).toBe(false);
    expect(tree(dir.path)).toEqual(["pki", "pki/mine"]);
  });

  test("loses what a killed restore has left, unless the user has added files", async () => {
    leaveKilledRestore();
    await create();
    expect(existsSync(dir.file("pki"))).toBe(false);
    dir = new DataDir(temporary());
    leaveKilledRestore();
    write(dir.file("notes"));
    await expect(create()).rejects.toThrow("is not empty (notes)");
  });

  test("loses the rest of a cluster whose deletion was interrupted, after its stop", async () => {
    write(dir.file("pki/stale.key"));
    const operation = { kind: "delete", process: ownProcess(), keepsVolumes: false } as const;
    dir.initialize({ ...settings, id: "0000000b", operation });
    using _ = spyOn(process.stdout, "write").mockReturnValue(true);
    const hadKey: boolean[] = [];
    using _stop = spyOn(stopping, "takeDown").mockImplementation(async () => {
      hadKey.push(existsSync(dir.file("pki/stale.key")));
      return true;
    });
    await create();
    expect(hadKey).toEqual([true]);
    expect([dir.read()!.id, existsSync(dir.file("pki"))]).toEqual([settings.id, false]);
  });

  test("is private, but its new parents are not, and has no default ACL", async () => {
    dir = new DataDir(join(dir.path, "below"));
    using removeAcl = spyOn(acl, "removeDefaultAcl");
    await create();
    const [own, parent] = [".", ".."].map((path) => statSync(dir.file(path)).mode & 0o077);
    expect([own, parent! & 0o050]).toEqual([0, 0o050]);
    expect(removeAcl).toHaveBeenCalledWith(dir.path);
  });

  test("is as before after a failure: missing, or empty", async () => {
    await expect(failToCreate(new Error("truncated"))).rejects.toThrow("truncated");
    expect(existsSync(dir.path)).toBe(false);
    mkdirSync(dir.path);
    await expect(failToCreate(new Error("ENOSPC"))).rejects.toThrow("is full: free some space");
    expect(tree(dir.path)).toEqual([]);
  });

  test("keeps a file that the user has put there during a failed restore", async () => {
    await expect(failToCreate(new Error("truncated"), "notes")).rejects.toThrow("truncated");
    expect(tree(dir.path)).toEqual(["notes"]);
  });
});

describe("the purge of a killed restore", () => {
  test("deletes its directory", async () => {
    expect(await purgeUnfinished(dir)).toBe(false);
    leaveKilledRestore();
    expect([await purgeUnfinished(dir), existsSync(dir.path)]).toEqual([true, false]);
  });

  test("keeps the user's files", async () => {
    leaveKilledRestore();
    write(dir.file("notes"));
    expect([await purgeUnfinished(dir), tree(dir.path)]).toEqual([true, ["notes"]]);
  });

  test("keeps a cluster whose record was written", async () => {
    leaveKilledRestore();
    dir.initialize(settings);
    expect([await purgeUnfinished(dir), tree(dir.file("pki"))]).toEqual([false, ["stale.key"]]);
  });

  test("unmounts the runtime's file system before it deletes the mount point", async () => {
    leaveKilledRestore();
    mkdirSync(dir.file(RUNTIME_FS));
    const existed: boolean[] = [];
    using _ = spyOn(runtimeFs, "unmountRuntimeFs").mockImplementation(
      () => void existed.push(existsSync(dir.file(RUNTIME_FS))),
    );
    await purgeUnfinished(dir);
    expect(existed).toEqual([true]);
  });

  test("deletes the marker last, so that it can be repeated after a crash", async () => {
    write(dir.file("log/kubun.log"));
    leaveKilledRestore();
    const hadMarker: boolean[] = [];
    const { removeTree } = removal;
    using _ = spyOn(removal, "removeTree").mockImplementation((path) => {
      hadMarker.push(existsSync(dir.file(RESTORE_MARKER)));
      return removeTree(path);
    });
    await purgeUnfinished(dir);
    expect(hadMarker).toEqual([true, true, true]);
  });
});

test.each([
  [undefined, false],
  [3, true],
])(
  "a copy with %p control planes has to add members to its store: %p",
  async (controlPlanes, grows) => {
    await create({ cluster: { ...settings, controlPlanes } });
    expect(isEtcdScalingUp(dir)).toBe(grows);
  },
);

describe("a copy's networks", () => {
  const service = storedObject("services/specs/default/a", { ip: "10.96.0.10" });
  const sealed = storedObject("pods/default/a", "k8s:enc:x");
  /** Whether the record existed when the machine's lock was taken, and when it was released. */
  let lockEvents: boolean[];
  let spies: DisposableStack;

  beforeEach(() => {
    lockEvents = [];
    const record = () => void lockEvents.push(dir.read() !== undefined);
    spies = new DisposableStack();
    spies.use(spyOn(claims, "cidrsUsedOnMachine").mockReturnValue([]));
    spies.use(
      spyOn(neighbours, "lockNetworkAllocation").mockImplementation(() => {
        record();
        return { [Symbol.dispose]: record };
      }),
    );
  });
  afterEach(() => spies.dispose());

  const besideOriginal = {
    cluster: { ...settings, runtime: undefined },
    reservedClusters: () => [{ id: "0000000b", serviceCidr: settings.serviceCidr }],
  };

  test("move away from another cluster's, under the machine's lock", async () => {
    const { serviceCidr, podCidr } = await create({ ...besideOriginal, objects: [service] });
    expect([podCidr, lockEvents]).toEqual([settings.podCidr, [false, true]]);
    expect(notes).toEqual([
      `Addresses in 10.96.0.0/12 were moved to ${serviceCidr}, because this machine already uses that network.`,
    ]);
    expect(Object.values(await valuesOf(dir))).toEqual([
      `{"ip":"${serviceCidr.replace(/0\/\d+$/, "10")}"}`,
    ]);
  });

  test.each([
    ["stays if it is free", "100.99.1.0/24", "100.99.187", 0],
    ["moves away from a stopped cluster's", "100.99.187.0/24", "100.64.10", 1],
  ])("that of the hosts %s, and so do policies that name it", async (_, other, net, count) => {
    spies.use(
      spyOn(catalog, "knownClusters").mockReturnValue([
        { path: "/other", state: "stopped", cluster: { ...settings, hostCidr: other } },
      ]),
    );
    const policy = storedObject("networkpolicies/default/a", { cidr: "100.99.187.1/32" });
    const cluster = { ...settings, hostCidr: "100.99.187.0/24" };
    expect(await create({ cluster, objects: [policy] })).toMatchObject({ hostCidr: `${net}.0/24` });
    expect(Object.values(await valuesOf(dir))).toEqual([`{"cidr":"${net}.1/32"}`]);
    expect(notes).toHaveLength(count);
  });

  test("stay if the objects can't be changed, and the user is told", async () => {
    expect(await create({ ...besideOriginal, objects: [sealed] })).toMatchObject({
      serviceCidr: settings.serviceCidr,
    });
    expect(notes).toEqual([
      "The cluster starts only while nothing else uses 10.96.0.0/12: its networks can't be changed, because pods/default/a is encrypted.",
    ]);
  });

  test("are not given as the reason for another failure", async () => {
    const unreadable = { ...service, value: bytes("k8s\0damaged") };
    await expect(create({ ...besideOriginal, objects: [unreadable] })).rejects.toThrow();
    expect(notes).toEqual([]);
  });

  test.each(["podCidr", "serviceCidr"] as const)(
    "move to the user's %s, or the copy fails",
    async (kind) => {
      const flags = { [kind]: "10.50.0.0/16" };
      await expect(create({ ...flags, objects: [sealed] })).rejects.toThrow(
        "networks can't be changed: pods/default/a is encrypted",
      );
      expect(await create(flags)).toMatchObject(flags);
      expect(notes).toEqual([`Addresses in ${settings[kind]} were moved to 10.50.0.0/16.`]);
      expect(lockEvents).toEqual([]);
    },
  );
});

test.each<[string, Partial<ClusterFile>, string[]]>([
  ["the first machine keeps its pod CIDR", {}, ["10.244.2.0/24"]],
  [
    "a joined machine gets the first pod CIDR",
    { joinedControlPlane: { address: "" } },
    ["10.244.0.0/24"],
  ],
  [
    "a joined machine gets the first of each family",
    {
      joinedControlPlane: { address: "" },
      ipv6: { podCidr: "fd00:1::/56", serviceCidr: "fd00:2::/112" },
    },
    ["10.244.0.0/24", "fd00:1::/64"],
  ],
])("the copy of %s", (_, fields, expected) => {
  const spec = { podCIDR: "10.244.2.0/24", podCIDRs: ["10.244.2.0/24"] };
  const node = storedObject("minions/first", { metadata: { name: "first" }, spec });
  const [moved] = asFirstMachine({ ...settings, ...fields }, [node]);
  expect(JSON.parse(textOf(moved!.value)).spec.podCIDRs).toEqual(expected);
});
