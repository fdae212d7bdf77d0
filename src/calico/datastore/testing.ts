// Empty datastores for tests and benchmarks, each behind a socket.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openEtcd, openKubernetes } from "../../components/calico/datastore.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { Store } from "../../store/mod.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { install } from "../install.ts";
import type { CalicoDatastore } from "./model/datastore.ts";

export async function startStore(stack: AsyncDisposableStack, port = 0): Promise<Store> {
  const dataDir = mkdtempSync(join(tmpdir(), "kubun-calico-"));
  stack.defer(() => rmSync(dataDir, { recursive: true, force: true }));
  const store = new Store({
    dataDir,
    listen: [{ host: "127.0.0.1", port }],
    unsafeNoFsync: true,
  });
  stack.defer(() => store.stop());
  await store.start();
  return store;
}

export async function startEtcdDatastore(stack: AsyncDisposableStack): Promise<CalicoDatastore> {
  return stack.use(await openEtcd({ etcdEndpoints: (await startStore(stack)).address }));
}

export async function startKubernetesDatastore(
  stack: AsyncDisposableStack,
): Promise<CalicoDatastore> {
  const store = (await startStore(stack)).client();
  const cluster = await clusterTransport(stack.use(await startApiServer({ store })), "test");
  await install(cluster, { podNetworks: [], reserved: [] });
  return openKubernetes(cluster);
}
