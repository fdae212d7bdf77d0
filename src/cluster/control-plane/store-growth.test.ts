import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Store } from "../../store/mod.ts";
import { freePorts } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
import { DataDir } from "../model/data-dir.ts";
import {
  addEtcdMembers,
  isEtcdScalingUp,
  joinStore,
  markEtcdScalingUp,
  moveEtcdDataToFirstReplica,
} from "./store-growth.ts";

const bytes = (s: string) => Buffer.from(s);

test("a single-member store grows to three, even if the first member is stopped halfway", async () => {
  const path = mkdtempSync(join(tmpdir(), "kubun-growing-"));
  const dir = new DataDir(path);
  const stores: Store[] = [];
  try {
    // The store is opened as `up` does, without a peer address or listener.
    const alone = new Store({ dataDir: dir.file("etcd"), name: "kubun" });
    await alone.start();
    for (let i = 0; i < 50; i++)
      await alone.client().txn([], [{ type: "put", key: bytes(`k${i}`), value: bytes("v") }]);
    await alone.stop();

    markEtcdScalingUp(dir, "plane0");
    moveEtcdDataToFirstReplica(dir, "plane0");
    expect([existsSync(dir.file("etcd")), isEtcdScalingUp(dir)]).toEqual([false, true]);
    const ports = freePorts(3);
    const urls = ports.map((port) => `http://127.0.0.1:${port}`);
    const member = (i: number, joins = false) =>
      new Store({
        dataDir: dir.file(`plane${i}`, "etcd"),
        name: `p${i}`,
        peerUrls: [urls[i]!],
        initialCluster: urls
          .slice(0, joins ? i + 1 : 3)
          .map((url, k) => `p${k}=${url}`)
          .join(),
        ...(joins ? { initialClusterState: "existing" as const } : {}),
        peer: { listen: [{ host: "127.0.0.1", port: ports[i]! }] },
        heartbeatInterval: 20,
        electionTimeout: 200,
      });
    let first = member(0);
    await first.start();
    const end = new AbortController();
    const half = addEtcdMembers(first, urls, dir, end.signal).catch(
      (error: Error) => error.message,
    );
    // The second member is added, and the first is stopped before the second has started.
    await eventually(() => expect(first.member.state.membership.size).toBe(2));
    end.abort();
    await first.stop();
    expect(await half).toContain("etcd failed to promote");
    first = member(0);
    await first.start();
    stores.push(first);
    const { signal } = new AbortController();
    const joining = [1, 2].map((i) => joinStore(async () => member(i, true), signal));
    await addEtcdMembers(first, urls, dir, signal);
    stores.push(...(await Promise.all(joining)));
    expect(isEtcdScalingUp(dir)).toBe(false);
    const { membership } = first.member.state;
    expect([...membership.configuration.voters]).toHaveLength(3);
    expect(membership.members.flatMap((m) => m.peerUrls).sort()).toEqual([...urls].sort());
    for (const store of stores) {
      // A slow disk can cause an election, which fails the requests in flight.
      const { count } = await eventually(() =>
        store.client().range(bytes("k"), { end: bytes("l"), countOnly: true }),
      );
      expect(count).toBe(50);
    }
    // With three members, any two keep serving.
    await stores.shift()!.stop();
    await eventually(() =>
      stores[0]!.client().txn([], [{ type: "put", key: bytes("after"), value: bytes("v") }]),
    );
    // Growing the store again changes nothing.
    first = member(0);
    await first.start();
    stores.push(first);
    await addEtcdMembers(first, urls, dir, signal);
    expect(first.member.state.membership.size).toBe(3);
  } finally {
    await Promise.all(stores.map((s) => s.stop()));
    rmSync(path, { recursive: true, force: true });
  }
});

test("a cluster that never ran has nothing to add members to", () => {
  const path = mkdtempSync(join(tmpdir(), "kubun-growing-"));
  const dir = new DataDir(path);
  try {
    markEtcdScalingUp(dir, "plane0");
    moveEtcdDataToFirstReplica(dir, "plane0");
    expect(isEtcdScalingUp(dir)).toBe(false);
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
});
