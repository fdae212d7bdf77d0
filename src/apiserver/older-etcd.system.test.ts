// Two API servers on one real etcd, beside a client that writes other keys. Debian's etcd predates
// immediate progress notifications.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { EtcdClient } from "../client/etcd/grpc.ts";
import type { ApiTransport } from "../client/transport.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { oldEtcd, type RealEtcd, startEtcd } from "../testing/etcd.ts";
import { lacks } from "../testing/needs.ts";
import { DEADLINE, until } from "../testing/until.ts";

const maps = { group: "", version: "v1", resource: "configmaps", namespace: "default" };
const configMap = (name: string) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name },
  data: {},
});

/** Counts a client's progress requests, and whether its store answers them immediately. */
function counted(client: EtcdClient): { client: EtcdClient; asked: number; atOnce: () => boolean } {
  const result = { client, asked: 0, atOnce: () => true };
  const watch = client.watch.bind(client);
  client.watch = (...args) => {
    const opened = watch(...args);
    result.atOnce = () => opened.hasImmediateProgress;
    const request = opened.requestProgress.bind(opened);
    opened.requestProgress = () => {
      result.asked++;
      request();
    };
    return opened;
  };
  return result;
}

describe.skipIf(lacks("etcd"))("an apiserver on an older etcd", () => {
  let etcd: RealEtcd;
  let servers: TestApiServer[];
  let apis: ApiTransport[];
  let seen: ReturnType<typeof counted>;
  const ends: (() => Promise<unknown>)[] = [];

  beforeAll(async () => {
    etcd = await startEtcd();
    seen = counted(etcd.client());
    servers = [
      await startApiServer({ store: etcd.client() }),
      await startApiServer({ store: seen.client }),
    ];
    apis = servers.map((s) =>
      s.api.transport({ name: "admin", uid: "", groups: ["system:masters"], extra: {} }),
    );
    // Another client writes its own keys all the time.
    const otherClient = etcd.client();
    let writing = true;
    const done = (async () => {
      for (let i = 0; writing; i++)
        await otherClient.txn(
          [],
          [{ type: "put", key: Buffer.from("/elsewhere"), value: Buffer.from(String(i)) }],
        );
    })();
    ends.push(async () => {
      writing = false;
      await done;
    });
  });
  afterAll(async () => {
    for (const end of ends) await end();
    for (const s of servers ?? []) await s[Symbol.asyncDispose]();
    await etcd?.[Symbol.asyncDispose]();
  });

  const names = async (options = {}) =>
    (await apis[1]!.list(maps, options)).items.map((o) => o.metadata.name);

  test.skipIf(lacks(oldEtcd()))(
    "lists the other server's acknowledged writes and none of its deletions, without progress requests",
    async () => {
      expect(await names()).toEqual([]);
      await until("the member to report its version", async () => {
        await names();
        return !seen.atOnce();
      });
      const before = seen.asked;
      for (let i = 0; i < 40; i++) {
        await apis[0]!.create(maps, configMap(`a${i}`));
        expect(await names()).toContain(`a${i}`);
        expect(await names({ fieldSelector: `metadata.name=a${i}` })).toEqual([`a${i}`]);
        if (i % 2) await apis[0]!.delete({ ...maps, name: `a${i}` });
        expect((await names()).includes(`a${i}`)).toBe(i % 2 === 0);
      }
      expect(seen.asked - before).toBe(0);
    },
  );

  test("pages through a list as of the revision of its first page", async () => {
    const all = await names();
    const first = await apis[1]!.list(maps, { limit: 3 });
    expect(first.items.map((o) => o.metadata.name)).toEqual(all.slice(0, 3));
    expect(first.metadata.remainingItemCount).toBe(all.length - 3);
    await apis[0]!.create(maps, configMap("zz"));
    const rest = await apis[1]!.list(maps, { limit: 500, continue: first.metadata.continue });
    expect(rest.items.map((o) => o.metadata.name)).toEqual(all.slice(3));
    expect(rest.metadata.resourceVersion).toBe(first.metadata.resourceVersion!);
    expect(await names()).toEqual([...all, "zz"]);
  });

  test("starts a watch with the existing objects, and follows changes", async () => {
    await apis[0]!.create(maps, configMap("watched"));
    const events: string[] = [];
    for await (const e of apis[1]!.watch(
      maps,
      { fieldSelector: "metadata.name=watched" },
      AbortSignal.timeout(DEADLINE),
    )) {
      events.push(e.type);
      if (e.type === "DELETED") break;
      await apis[0]!.delete({ ...maps, name: "watched" });
    }
    expect(events).toEqual(["ADDED", "DELETED"]);
  });
});

describe.skipIf(lacks("etcd"))("an apiserver on an etcd with a low --max-txn-ops", () => {
  test("creates its bootstrap objects, and a Service with its allocations", async () => {
    await using etcd = await startEtcd(["--max-txn-ops=5"]);
    await using server = await startApiServer({ store: etcd.client() });
    const roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
    expect((await server.call("GET", `${roles}/system:kube-scheduler`)).code).toBe(200);
    const created = await server.call("POST", "/api/v1/namespaces/default/services", {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "web" },
      spec: { type: "NodePort", ports: [{ port: 80 }] },
    });
    expect(created.code).toBe(201);
  });
});
