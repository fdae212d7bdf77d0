// A single-process control plane with simulated nodes and an on-disk store. It prints its
// kubeconfig's path when ready.
import { startApiServer } from "../../src/testing/api-server.ts";
import "../../src/controllers/all.ts";
import { DEFAULT_VERSION } from "../../src/api/version.ts";
import { ControllerManager } from "../../src/controllers/mod.ts";
import { Scheduler } from "../../src/scheduler/mod.ts";
import { Simulation } from "../../src/simulation/mod.ts";
import { Store } from "../../src/store/mod.ts";

const [dataDir = "", nodes] = process.argv.slice(2);
const store = new Store({ dataDir, autoMaintenance: true });
await store.start();
const server = await startApiServer({ store: store.client() });
const as = (name: string, ...groups: string[]) =>
  server.api.transport({ name, groups: [...groups, "system:authenticated"] });
const parts = [
  new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: as("system:kube-controller-manager"),
    transportAs: (account) =>
      as(`system:serviceaccount:kube-system:${account}`, "system:serviceaccounts"),
  }),
  new Scheduler({ kubernetesVersion: DEFAULT_VERSION, transport: as("system:kube-scheduler") }),
  new Simulation({
    kubernetesVersion: DEFAULT_VERSION,
    transport: as("simulation", "system:masters"),
    simulatedNodes: Number(nodes),
  }),
];
await Promise.all(parts.map((part) => part.start()));
process.on("SIGTERM", async () => {
  await Promise.all(parts.map((part) => part.stop()));
  await server[Symbol.asyncDispose]();
  await store.stop();
  process.exit(0);
});
console.log(server.kubeconfig);
