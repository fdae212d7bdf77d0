// Creates thousands of pods quickly: one per node goes through the API, and copies of it are
// written directly to etcd.
import { connect, createClient } from "../../src/rpc/client.ts";
import { KV } from "../../src/rpc/gen/etcd/rpc_pb.ts";
import { until } from "../processes.ts";
import { pod } from "./objects.ts";
import type { Server } from "./servers.ts";

const nameOf = (i: number) => `web-7d4b9c8f6d-${String(i).padStart(6, "0")}`;
const PODS_ON_NODE = 100;
const BATCH = 100;

/** Resolves when the API server lists all of them. */
export async function createPods(server: Server, namespace: string, count: number): Promise<void> {
  const nodeOf = (i: number) => `node-${Math.floor(i / PODS_ON_NODE)}`;
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const key = (name: string) => Buffer.from(`/registry/pods/${namespace}/${name}`);
  const [host, port] = server.store.split(":") as [string, string];
  using channel = connect({ host, port: Number(port) });
  const store = createClient(KV, channel);
  for (let node = 0; node * PODS_ON_NODE < count; node++) {
    const first = node * PODS_ON_NODE;
    await server.request(path, pod(nameOf(first), nodeOf(first)));
    const { value } = (await store.range({ key: key(nameOf(first)) })).kvs[0]!;
    const uid = /[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/.exec(
      Buffer.from(value).toString("latin1"),
    )![0];
    const copies = Array.from({ length: Math.min(BATCH, count - first) - 1 }, (_, i) => {
      const name = nameOf(first + i + 1);
      const copy = Buffer.from(value)
        .toString("latin1")
        .replaceAll(nameOf(first), name)
        .replaceAll(uid, crypto.randomUUID());
      return {
        request: {
          case: "requestPut" as const,
          value: { key: key(name), value: Buffer.from(copy, "latin1") },
        },
      };
    });
    await store.txn({ success: copies });
  }
  // This is a consistent list, which fails while the watch cache is far behind.
  const listsAll = async () => {
    const response = await server.request(`${path}?limit=1`).catch(() => undefined);
    const list = (await response?.json()) as
      | { metadata: { remainingItemCount?: number } }
      | undefined;
    return list?.metadata.remainingItemCount === count - 1 || undefined;
  };
  await until(`${server.name} does not list ${count} pods`, 60, listsAll, 100);
}
