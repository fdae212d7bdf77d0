// @integration
import { afterEach, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Store } from "../../../store/mod.ts";
import { WalError } from "../../../store/wal/wal.ts";
import { freePorts } from "../../../testing/ports.ts";
import { until } from "../../../testing/until.ts";
import { Renewal } from "../../credentials/renewal.ts";
import { DataDir } from "../../model/data-dir.ts";
import { specFromValues } from "../../model/spec-values.ts";
import { restartRequested } from "../../processes/restart.ts";
import { EtcdMembers } from "./etcd-members.ts";
import { newMembership, readMembership, writeMembership } from "./membership.ts";
import { PRE_RECOVERY_DIR, recoverStore } from "./recover.ts";
import { removeMember } from "./removal.ts";
import { etcdClientTls, StoreMember } from "./store-member.ts";

const timing = { heartbeatInterval: 50, electionTimeout: 500 };
const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const step of undo.splice(0).reverse()) await step();
});

class Machine {
  readonly dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-member-")));
  readonly name: string;
  readonly #renewal = new Renewal();
  member!: StoreMember;

  /**
   * Creates a machine. If `first` is given, the machine gets the keys that it would receive by
   * joining `first`.
   */
  constructor(name: string, first?: Machine) {
    this.name = name;
    this.dir.create(specFromValues({}));
    const joining = first && { server: "", endpoints: [first.member.address!] };
    const [client = 0, peer = 0] = freePorts(2);
    writeMembership(this.dir, { ...newMembership(), ports: { client, peer }, joining });
    if (first)
      for (const file of ["ca.crt", "ca.key"])
        cpSync(first.dir.file("pki/etcd", file), this.dir.file("pki/etcd", file));
    undo.push(async () => {
      await Promise.all([this.member?.stop(), this.#renewal.stop()]);
      rmSync(this.dir.path, { recursive: true });
    });
  }

  start(running?: Store): Promise<void> {
    this.member = new StoreMember(
      { dir: this.dir, name: this.name, address: "127.0.0.1", renewal: this.#renewal, timing },
      running,
    );
    return this.member.start();
  }

  async join(): Promise<this> {
    await this.start();
    await this.member.promote();
    writeMembership(this.dir, { ...readMembership(this.dir)!, joining: undefined });
    await this.member.store.joined;
    return this;
  }

  get api(): EtcdMembers {
    return new EtcdMembers([this.member.address!], etcdClientTls(this.dir));
  }

  put(key: string): Promise<{ revision: number }> {
    const write = () =>
      this.member
        .client()
        .txn([], [{ type: "put", key: Buffer.from(`/${key}`), value: Buffer.from("v") }]);
    return until("a write", () => write().catch(() => undefined));
  }

  async keys(): Promise<string[]> {
    const read = () => this.member.client().range(Buffer.from("/"), { end: Buffer.from("0") });
    const { kvs } = await until("a read", () => read().catch(() => undefined));
    return kvs.map(({ key }) => Buffer.from(key).toString().slice(1));
  }
}

/** Opens a store as `up` does, writes a key, and then opens its peer ports while it runs. */
async function firstMachine(): Promise<Machine> {
  const machine = new Machine("a");
  const alone = new Store({
    dataDir: machine.dir.file("etcd"),
    name: "kubun",
    autoMaintenance: true,
    ...timing,
  });
  await alone.start();
  await alone
    .client()
    .txn([], [{ type: "put", key: Buffer.from("/before"), value: Buffer.from("v") }]);
  await machine.start(alone);
  await alone.joined;
  return machine;
}

/** `rejects` waits in a nested event loop, which here can begin inside a member's socket callback. */
const errorOf = (work: Promise<unknown>): Promise<string> => work.then(() => "no error", String);

const roles = async ({ api }: Machine): Promise<string[]> =>
  (await api.list()).map(({ name, isLearner }) => (isLearner ? `${name} (learner)` : name)).sort();

test("a running store grows to three by joins at the same time, outlives the first, and restarts in any order", async () => {
  const a = await firstMachine();
  const [b, c] = await Promise.all([new Machine("b", a).join(), new Machine("c", a).join()]);
  expect(await roles(a)).toEqual(["a", "b", "c"]);
  await a.member.stop();
  await b.put("without-a");
  await Promise.all([b.member.stop(), c.member.stop()]);
  let hasQuorum = false;
  const starting = a.start().then(() => {
    hasQuorum = true;
  });
  await until(
    "a to listen",
    async () =>
      a.member.address &&
      (await a.api.probeError({ clientURLs: [a.member.address] })) === undefined,
  );
  expect(hasQuorum).toBe(false);
  await Promise.all([starting, c.start()]);
  expect(await a.keys()).toEqual(["before", "without-a"]);
});

test("a join that stops before its promotion costs no quorum, and resumes with or without its data", async () => {
  const a = await firstMachine();
  const b = new Machine("b", a);
  await b.start();
  await b.member.store.joined;
  await b.member.stop();
  await a.put("alone");
  expect(await roles(a)).toEqual(["a", "b (learner)"]);
  await b.start();
  await b.member.stop();
  rmSync(b.dir.file("etcd"), { recursive: true });
  await b.join();
  expect(await roles(a)).toEqual(["a", "b"]);
  expect(await b.keys()).toEqual(["alone", "before"]);
});

test("a dead member blocks joins and the leave of a live one until it is removed, and is refused afterwards", async () => {
  const a = await firstMachine();
  const b = await new Machine("b", a).join();
  const c = await new Machine("c", a).join();
  expect(await errorOf(new Machine("b", a).start())).toMatch("run 'kubun machines remove b'");
  await c.member.stop();
  await a.put("elected");
  expect(await errorOf(new Machine("d", a).start())).toMatch(
    "the etcd member on c does not respond",
  );
  expect(await errorOf(removeMember(a.api, "b"))).toMatch("without b, etcd would have no quorum");
  expect([await removeMember(a.api, "c"), await removeMember(a.api, "c")]).toEqual([true, false]);
  expect(await errorOf(c.start())).toMatch("this machine was removed from the cluster");
  await removeMember(b.api, "a");
  await until("b to lead", () => b.member.store.member.consensus.isLeader);
  expect(await errorOf(removeMember(b.api, "b"))).toMatch("b is the only control plane machine");
});

test("a lost quorum is recovered from one member, above every earlier revision, and grows again", async () => {
  const a = await firstMachine();
  const b = await new Machine("b", a).join();
  const { revision } = await b.put("acknowledged");
  await a.member.stop();
  expect(await errorOf(recoverStore(b.dir))).toMatch(/in use|locked/);
  await b.member.stop();
  await recoverStore(b.dir);
  expect(existsSync(b.dir.file(PRE_RECOVERY_DIR, "wal"))).toBe(true);
  // Simulate a recovery that was killed between its two renames.
  mkdirSync(b.dir.file("etcd.recovering"));
  renameSync(b.dir.file("etcd"), b.dir.file("etcd.recovering/etcd"));
  await recoverStore(b.dir);
  await b.start();
  await b.member.store.joined;
  expect(await b.keys()).toEqual(["acknowledged", "before"]);
  expect((await b.put("after")).revision).toBeGreaterThan(revision + 1_000_000);
  await new Machine("c", b).join();
  expect(await roles(b)).toEqual(["b", "c"]);
});

test("a disk error restarts the process, on the first machine and on one that has joined", async () => {
  const a = await firstMachine();
  const b = await new Machine("b", a).join();
  expect(a.member.store.member.onFatalError).toBe(b.member.store.member.onFatalError);
  const failure = new WalError("fdatasync failed", true, undefined);
  b.member.store.member.onWriteFailed(failure);
  expect(await restartRequested).toBe(failure);
});
