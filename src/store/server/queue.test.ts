// Runs the same lock and election tests against the store and upstream etcd, and also with
// etcdctl's client-side recipes.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import { Election } from "../../rpc/gen/etcd/election_pb.ts";
import { Lock } from "../../rpc/gen/etcd/lock_pb.ts";
import { KV, Lease } from "../../rpc/gen/etcd/rpc_pb.ts";
import { Code, type RpcError } from "../../rpc/model/types.ts";
import { etcdctlEnv, startEtcd } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { Store } from "../mod.ts";

const bytes = (s: string) => new TextEncoder().encode(s);
const text = (b: Uint8Array) => new TextDecoder().decode(b);
const failure = async (promise: Promise<unknown>) => {
  const e = (await promise.then(
    () => undefined,
    (error: unknown) => error,
  )) as RpcError | undefined;
  return e && [Code[e.code], e.message];
};

async function startOurs() {
  const dir = mkdtempSync(join(tmpdir(), "kubun-queue-"));
  const store = new Store({
    dataDir: dir,
    clock: new SimulatedClock(),
    listen: [{ host: "127.0.0.1", port: 0 }],
  });
  await store.start();
  const stop = async () => {
    await store.stop();
    rmSync(dir, { recursive: true, force: true });
  };
  return { endpoint: new URL(store.address!).host, old: false, stop };
}

async function startTheirs() {
  const etcd = await startEtcd();
  return {
    endpoint: etcd.endpoint,
    old: (await etcd.client().status()).version.startsWith("3.4."),
    stop: () => etcd[Symbol.asyncDispose](),
  };
}

for (const [who, start, skip] of [
  ["the store", startOurs, false],
  ["a real etcd", startTheirs, lacks("etcd")],
] as const) {
  describe.skipIf(skip)(who, () => {
    let server: { endpoint: string; old: boolean; stop(): PromiseLike<void> };
    let channel: Channel;
    beforeAll(async () => {
      server = await start();
      const [host, port] = server.endpoint.split(":");
      channel = connect({ host: host!, port: Number(port) });
    });
    afterAll(async () => {
      channel.close();
      await server.stop();
    });

    const lock = () => createClient(Lock, channel);
    const election = () => createClient(Election, channel);
    const lease = async (ttl = 60n) =>
      (await createClient(Lease, channel).leaseGrant({ TTL: ttl })).ID;
    const revoke = (ID: bigint) => createClient(Lease, channel).leaseRevoke({ ID });
    /** The keys of a name, in the order of their creation. */
    const keys = async (name: string) =>
      (
        await createClient(KV, channel).range({
          key: bytes(`${name}/`),
          rangeEnd: bytes(`${name}0`),
          sortTarget: 2,
          sortOrder: 1,
        })
      ).kvs;
    async function waiting(name: string, count: number): Promise<void> {
      await until(`${count} keys of ${name}`, async () => (await keys(name)).length === count);
    }

    test("a lock passes to waiters in order on unlock or revocation, and skips canceled ones", async () => {
      const [a, b, c, d] = await Promise.all([lease(), lease(), lease(), lease()]);
      const first = await lock().lock({ name: bytes("l"), lease: a });
      expect(text(first.key)).toBe(`l/${a.toString(16)}`);
      expect(Number(first.header!.revision)).toBeGreaterThan(1);
      const order: string[] = [];
      const acquire = async (name: string, id: bigint, signal?: AbortSignal) => {
        const { key } = await lock().lock({ name: bytes("l"), lease: id }, { signal });
        order.push(name);
        return key;
      };
      const second = acquire("b", b);
      await waiting("l", 2);
      const gone = new AbortController();
      const third = failure(acquire("c", c, gone.signal));
      await waiting("l", 3);
      const fourth = acquire("d", d);
      await waiting("l", 4);
      gone.abort();
      expect((await third)?.[0]).toBe("Canceled");
      // A canceled waiter's key is deleted.
      await waiting("l", 3);
      await lock().unlock({ key: first.key });
      await second;
      await revoke(b);
      await fourth;
      expect(order).toEqual(["b", "d"]);
      expect((await keys("l")).map((kv) => kv.lease)).toEqual([d]);
    });

    test("the holder can lock again, and a waiter that lost its lease fails", async () => {
      const [a, b] = [await lease(), await lease()];
      const { key } = await lock().lock({ name: bytes("again"), lease: a });
      expect((await lock().lock({ name: bytes("again"), lease: a })).key).toEqual(key);
      const waits = failure(lock().lock({ name: bytes("again"), lease: b }));
      await waiting("again", 2);
      // Delete the waiter's key before the holder's.
      await createClient(KV, channel).deleteRange({ key: bytes(`again/${b.toString(16)}`) });
      await lock().unlock({ key });
      // etcd 3.4 does not check this.
      expect(await waits).toEqual(
        server.old ? undefined : ["Unknown", "mutex: session is expired"],
      );
      const own = await lock().lock({ name: bytes("own") });
      expect((await keys("own"))[0]!.lease).not.toBe(0n);
      await lock().unlock({ key: own.key });
      await lock().unlock({ key: bytes("none") });
      expect(await failure(lock().lock({ name: bytes("x"), lease: 12345n }))).toEqual([
        "Unknown",
        "etcdserver: requested lease not found",
      ]);
    });

    test("an election has one leader at a time, which proclaims, resigns, or expires", async () => {
      const name = bytes("e");
      expect(await failure(election().leader({ name }))).toEqual([
        "Unknown",
        "election: no leader",
      ]);
      const [a, b] = [await lease(), await lease()];
      const watching = new AbortController();
      const observed: string[] = [];
      const observing = (async () => {
        for await (const { kv } of election().observe({ name }, { signal: watching.signal })) {
          observed.push(text(kv!.value));
        }
      })();
      const waitForValue = (value: string) =>
        until(`${value} to be observed`, () => observed.at(-1) === value);
      const one = await election().campaign({ name, lease: a, value: bytes("a1") });
      expect(one.leader).toMatchObject({ name, key: bytes(`e/${a.toString(16)}`), lease: a });
      await waitForValue("a1");
      const next = election().campaign({ name, lease: b, value: bytes("b1") });
      await waiting("e", 2);
      await election().proclaim({ leader: one.leader!, value: bytes("a2") });
      await waitForValue("a2");
      const { kv } = await election().leader({ name });
      expect([text(kv!.value), kv!.createRevision, kv!.lease]).toEqual(["a2", one.leader!.rev, a]);
      // A second campaign by the same candidate changes only the value.
      const again = await election().campaign({ name, lease: a, value: bytes("a3") });
      expect(again.leader!.rev).toBe(one.leader!.rev);
      await waitForValue("a3");
      await election().resign({ leader: one.leader! });
      const two = await next;
      await waitForValue("b1");
      expect(
        await failure(election().proclaim({ leader: one.leader!, value: bytes("late") })),
      ).toEqual(["Unknown", "election: not leader"]);
      await election().resign({ leader: one.leader! });
      expect(text((await election().leader({ name })).kv!.value)).toBe("b1");
      await revoke(b);
      expect(
        await failure(election().proclaim({ leader: two.leader!, value: bytes("x") })),
      ).toEqual(["Unknown", "election: not leader"]);
      expect(await failure(election().leader({ name }))).toEqual([
        "Unknown",
        "election: no leader",
      ]);
      expect(await failure(election().proclaim({ value: bytes("x") }))).toEqual([
        "Unknown",
        '"leader" field must be provided',
      ]);
      expect(await failure(election().resign({}))).toEqual([
        "Unknown",
        '"leader" field must be provided',
      ]);
      expect(await failure(election().campaign({ name, lease: 12345n }))).toEqual([
        "Unknown",
        "etcdserver: requested lease not found",
      ]);
      expect(observed).toEqual(["a1", "a2", "a3", "b1"]);
      watching.abort();
      expect((await failure(observing))?.[0]).toBe("Canceled");
    });

    test("a candidate that gives up leaves the queue", async () => {
      const name = bytes("quit");
      const [a, b, c] = [await lease(), await lease(), await lease()];
      const { leader } = await election().campaign({ name, lease: a, value: bytes("a") });
      const gone = new AbortController();
      const canceled = failure(
        election().campaign({ name, lease: b, value: bytes("b") }, { signal: gone.signal }),
      );
      await waiting("quit", 2);
      const stays = election().campaign({ name, lease: c, value: bytes("c") });
      await waiting("quit", 3);
      gone.abort();
      expect((await canceled)?.[0]).toBe("Canceled");
      await waiting("quit", 2);
      await election().resign({ leader: leader! });
      expect((await stays).leader!.lease).toBe(c);
    });

    test.skipIf(lacks("etcdctl"))("etcdctl locks and elects", async () => {
      const ctl = (...args: string[]) =>
        Bun.spawn(["etcdctl", "--endpoints", server.endpoint, ...args], {
          env: { ...process.env, ...etcdctlEnv },
          stdout: "pipe",
        });
      const children: Bun.Subprocess<"ignore", "pipe", "inherit">[] = [];
      const started = (...args: string[]) => {
        const child = ctl(...args);
        children.push(child);
        return { child, lines: linesOf(child.stdout) };
      };
      try {
        const holder = started("lock", "ctl");
        expect((await holder.lines.next()).value).toMatch(/^ctl\/[0-9a-f]+$/);
        const second = started("lock", "ctl", "echo", "got", "it");
        await waiting("ctl", 2);
        holder.child.kill("SIGINT");
        expect((await second.lines.next()).value).toBe("got it");
        expect(await second.child.exited).toBe(0);

        const one = started("elect", "ctl-e", "one");
        expect((await one.lines.next()).value).toMatch(/^ctl-e\/[0-9a-f]+$/);
        expect((await one.lines.next()).value).toBe("one");
        const two = started("elect", "ctl-e", "two");
        await waiting("ctl-e", 2);
        const listener = started("elect", "-l", "ctl-e");
        expect([(await listener.lines.next()).value, (await listener.lines.next()).value]).toEqual([
          expect.stringMatching(/^ctl-e/),
          "one",
        ]);
        one.child.kill("SIGINT");
        expect((await two.lines.next()).value).toMatch(/^ctl-e/);
        expect((await two.lines.next()).value).toBe("two");
        expect([(await listener.lines.next()).value, (await listener.lines.next()).value]).toEqual([
          expect.stringMatching(/^ctl-e/),
          "two",
        ]);
        two.child.kill("SIGINT");
        await waiting("ctl-e", 0);
      } finally {
        for (const child of children) child.kill("SIGKILL");
        await Promise.all(children.map((c) => c.exited));
      }
    });
  });
}

async function* linesOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + new TextDecoder().decode(chunk)).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
}
