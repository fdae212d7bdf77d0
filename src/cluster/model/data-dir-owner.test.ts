// What root shares with a cluster's owner. The tests stand in for root, files' owners and ACLs.
//
// @needs linux
import { afterEach, beforeEach, expect, type Mock, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import * as acl from "../../platform/linux/acl.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { DataDir } from "./data-dir.ts";
import { Access } from "./owner.ts";

const owner = { uid: 1234, gid: 1234 };

let root: string;
let dir: DataDir;
let cluster: ClusterFile;
let getuid: Mock<() => number>;
let allowUser: Mock<typeof acl.allowUser>;
let grants: [path: string, uid: number, access: number][];

beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "owner-")));
  dir = new DataDir(join(root, "data"));
  fs.mkdirSync(dir.path);
  fs.chmodSync(dir.path, 0o755);
  cluster = {
    format: 1,
    id: "0000000a",
    runDir: join(root, "run"),
    createdAt: "",
    podCidr: "10.244.0.0/16",
    serviceCidr: "10.96.0.0/12",
    clusterDomain: "cluster.local",
    // This keeps it out of the index.
    hasSeparateComponents: true,
    owner,
  };
  grants = [];
  getuid = spyOn(process, "getuid").mockReturnValue(0);
  allowUser = spyOn(acl, "allowUser").mockImplementation((handle, uid, access) => {
    const path = relative(root, fs.readlinkSync(handle)).replace(/\.\d+[.~]\d+\.tmp$/, "");
    grants.push([path, uid, access]);
  });
});
afterEach(() => {
  getuid.mockRestore();
  allowUser.mockRestore();
  fs.rmSync(root, { recursive: true });
});

function filesBelongTo(uid: number): Disposable {
  const { statSync } = fs;
  return spyOn(fs, "statSync").mockImplementation(((...args: Parameters<typeof statSync>) => {
    const stats = statSync(...args);
    return stats && Object.assign(stats, { uid, gid: uid });
  }) as typeof statSync);
}

const modeOfDir = (): number => fs.statSync(dir.path).mode & 0o7777;

test("the owner can read the record and the logs", () => {
  dir.initialize(cluster);
  fs.closeSync(dir.openLog("kubun.log"));
  expect(grants).toEqual([
    ["data/cluster.json", owner.uid, Access.read],
    ["data/log", owner.uid, Access.list],
    ["data/log/kubun.log", owner.uid, Access.read],
  ]);
});

test("the owner can enter the run directory, and an open data directory keeps its mode", () => {
  using _ = filesBelongTo(0);
  dir.shareWith(cluster);
  fs.mkdirSync(cluster.runDir);
  dir.shareWith(cluster);
  expect(grants).toEqual([["run", owner.uid, Access.search]]);
  expect(modeOfDir()).toBe(0o755);
});

test("the owner can add files to root's private directory, but cannot replace root's", () => {
  fs.chmodSync(dir.path, 0o700);
  using _ = filesBelongTo(0);
  dir.shareWith(cluster);
  expect([modeOfDir(), grants]).toEqual([0o1700, [["data", owner.uid, Access.all]]]);
});

test.each([
  ["the cluster has no owner", undefined, 0, 0],
  ["the command is not root's", owner, 1000, 0],
  ["it is a user's", owner, 0, 1000],
])("a private directory is not shared if %s", (_, owner, uid, directoryUid) => {
  fs.chmodSync(dir.path, 0o700);
  getuid.mockReturnValue(uid);
  using _owner = filesBelongTo(directoryUid);
  dir.shareWith({ ...cluster, owner });
  expect([modeOfDir(), grants]).toEqual([0o700, []]);
});

test.each([
  ["root leaves a user's record to the user", 0, 1000, [[1000, 1000]]],
  ["root's record stays as root creates it", 0, 0, []],
  ["a user, who may not give files away, does not try to", 1001, 1000, []],
])("%s", (_, uid, recordUid, expected) => {
  dir.initialize(cluster);
  getuid.mockReturnValue(uid);
  using _owner = filesBelongTo(recordUid);
  using chown = spyOn(fs, "fchownSync").mockReturnValue();
  dir.set({ linkMtu: 1400 });
  expect(chown.mock.calls.map(([, ...ids]) => ids)).toEqual<unknown>(expected);
});
