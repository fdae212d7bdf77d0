// Without root, owners and ACL entries are kept in a table. The files and links are real.
// @needs linux
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as acl from "../../platform/linux/acl.ts";
import * as kubeconfigs from "../credentials/kubeconfig/kubeconfig.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import * as nodeLayout from "../model/node-layout.ts";
import * as owners from "../model/owner.ts";
import { changeOwner } from "./change-owner.ts";

const FORMER = 1000;
const NEXT = 1001;
const { fstatSync, lstatSync, statSync } = fs;

let undo: DisposableStack;
let root: string;
/** By inode. Any other file is root's. */
let uids: Map<number, number>;
let revoked: Set<string>;
let granted: string[];
let record: ClusterFile;

const at = (name: string): string => join(root, name);

beforeEach(() => {
  undo = new DisposableStack();
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "kubun-owner-")));
  undo.defer(() => fs.rmSync(root, { recursive: true }));
  fs.mkdirSync(at("data"));
  uids = new Map();
  revoked = new Set();
  granted = [];
  for (const [name, stat] of [
    ["statSync", statSync],
    ["lstatSync", lstatSync],
  ] as const)
    undo.use(spyOn(fs, name)).mockImplementation(((path: string, options: fs.StatSyncOptions) => {
      const stats = stat(path, options) as fs.Stats | undefined;
      return stats && Object.assign(stats, { uid: uids.get(stats.ino) ?? 0 });
    }) as never);
  for (const [name, stat] of [
    ["chownSync", statSync],
    ["lchownSync", lstatSync],
    ["fchownSync", fstatSync],
  ] as const)
    undo.use(spyOn(fs, name)).mockImplementation(((file: never, uid: number, gid: number) => {
      expect(gid).toBe(uid);
      uids.set((stat as typeof statSync)(file).ino, uid);
    }) as never);
  undo.use(spyOn(acl, "disallowUser")).mockImplementation(((path: string, uid: number) => {
    expect(uid).toBe(FORMER);
    revoked.add(fs.realpathSync(path).slice(root.length + 1));
  }) as never);
  undo.use(spyOn(owners, "grantAccess")).mockImplementation((path) => void granted.push(path));
  undo.use(spyOn(kubeconfigs, "adminAccess")).mockReturnValue(undefined as never);
  undo.use(spyOn(kubeconfigs, "kubeconfigText")).mockReturnValue("new");
  undo.use(spyOn(nodeLayout, "nodeHomes")).mockReturnValue([{ runDir: at("node-run") }] as never);
});
afterEach(() => undo.dispose());

const give = (name: string, uid: number): void => void uids.set(lstatSync(at(name)).ino, uid);
const ownerOf = (name: string): number => uids.get(lstatSync(at(name)).ino) ?? 0;
const read = (name: string): string => fs.readFileSync(at(name), "utf8");
const exists = (name: string): boolean => !!lstatSync(at(name), { throwIfNoEntry: false });

function write(name: string, uid: number, text = "server: old"): void {
  fs.mkdirSync(dirname(at(name)), { recursive: true });
  fs.writeFileSync(at(name), text);
  fs.chmodSync(at(name), 0o664);
  give(name, uid);
}

function link(name: string, uid: number, target: string): void {
  fs.mkdirSync(dirname(at(name)), { recursive: true });
  fs.symlinkSync(at(target), at(name));
  give(name, uid);
}

/** Returns the notes. */
function changeTo(uid: number | undefined, fields: Partial<ClusterFile> = {}): string[] {
  const owner = { uid: FORMER, gid: FORMER };
  record = { owner, runDir: at("run"), server: "https://a.test", ...fields } as ClusterFile;
  const dir = {
    path: at("data"),
    file: (...names: string[]) => join(at("data"), ...names),
    update: (change: (old: ClusterFile) => ClusterFile) => (record = change(record)),
  };
  return changeOwner(dir as DataDir, record, uid === undefined ? undefined : { uid, gid: uid });
}

test("the same owner loses nothing, and reads only the logs that have no other name", () => {
  for (const name of ["data/log/own", "secret"]) write(name, 0);
  fs.linkSync(at("secret"), at("data/log/hard"));
  link("data/log/symbolic", FORMER, "secret");
  expect(changeTo(FORMER)).toEqual([]);
  expect([revoked.size, granted]).toEqual([0, [at("data/log/own")]]);
});

test("the former owner loses the directories, logs and sockets, and nothing behind a link", async () => {
  for (const name of ["data/log/a", "run/pods/a", "node-run/a", "runtime", "outside"])
    write(name, 0);
  link("run/link", FORMER, "outside");
  using _ = Bun.listen({ unix: at("run/socket"), socket: { data() {} } });
  const notes = changeTo(NEXT, { runtimeEndpoint: `unix://${at("runtime")}` });
  expect([...revoked].sort().join()).toBe(
    "data,data/log,data/log/a,node-run,node-run/a,run,run/socket,runtime",
  );
  expect(lstatSync(at("data/log/a")).mode & 0o777).toBe(0o664);
  expect(record.owner?.uid).toBe(NEXT);
  expect(notes).toEqual([expect.stringMatching(/^user 1000 no longer owns .* rotate/)]);
});

test("the former owner's entries go to root if kubun uses their names, and else to the next", () => {
  for (const name of ["data/pki/key", "data/notes/a", "data/node/volume", "outside"])
    write(name, FORMER);
  for (const name of ["data/pki", "data/notes"]) give(name, FORMER);
  link("data/etcd", FORMER, "outside");
  link("data/shortcut", FORMER, "outside");
  link("data/roots", 0, "outside");
  changeTo(NEXT, { runtimeEndpoint: at("missing") });
  const names = "pki pki/key notes notes/a shortcut roots node/volume ../outside".split(" ");
  const expected = [0, 0, NEXT, NEXT, NEXT, 0, FORMER, FORMER];
  expect(names.map((name) => ownerOf(`data/${name}`))).toEqual(expected);
  expect(lstatSync(at("data/pki/key")).mode & 0o777).toBe(0o600);
  expect(exists("data/etcd")).toBe(false);
});

const ADMIN = "data/admin.kubeconfig";

test.each<[string, () => void, string, number]>([
  ["the former owner's", () => write(ADMIN, FORMER), "new", NEXT],
  ["root's", () => write(ADMIN, 0), "server: old", 0],
  ["a directory", () => write(`${ADMIN}/a`, 0), "new", NEXT],
  ["a link", () => link(ADMIN, 0, "outside"), "new", NEXT],
])("an admin.kubeconfig that is %s has %p afterwards", (_, create, text, uid) => {
  write("outside", 0);
  create();
  changeTo(NEXT);
  expect([read(ADMIN), ownerOf(ADMIN), read("outside")]).toEqual([text, uid, "server: old"]);
});

test("without a server, the former owner's kubeconfig is deleted", () => {
  write(ADMIN, FORMER);
  changeTo(undefined, { server: undefined });
  expect([exists(ADMIN), record.owner]).toEqual([false, undefined]);
});

test("a kubeconfig that the former owner can replace or shares with other clusters is forgotten", () => {
  for (const name of ["home/.kube/config", "etc/roots", "etc/target/config"]) write(name, 0);
  give("home", FORMER);
  link("etc/into-home", 0, "home/.kube");
  link("etc/their-directory", FORMER, "etc/target");
  write("etc/single", FORMER);
  write("etc/merged", FORMER, "server: a\nserver: b");
  link("etc/roots-link", 0, "etc/merged");
  link("etc/their-link", FORMER, "etc/roots");
  const left = [
    "home/.kube/config",
    "etc/into-home/config",
    "etc/their-directory/config",
    "etc/merged",
    "etc/roots-link",
    "etc/their-link",
  ].map(at);
  const kept = ["etc/single", "etc/roots", "etc/missing"].map(at);
  const notes = changeTo(NEXT, { kubeconfig: left[0], kubeconfigs: [...left, ...kept] });
  expect(record).toMatchObject({ kubeconfig: at(ADMIN), kubeconfigs: kept });
  expect(notes.slice(1).map((note) => note.split(" ")[0])).toEqual(left);
  expect([read("etc/single"), ownerOf("etc/single")]).toEqual(["new", NEXT]);
  expect(read("etc/roots")).toBe("server: old");
  changeTo(NEXT, { kubeconfig: at("etc/roots") });
  expect(record.kubeconfig).toBe(at("etc/roots"));
});
