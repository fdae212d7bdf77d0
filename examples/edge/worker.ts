// A read-only view of a cluster as an edge function. From this directory:
//
//   kubectl get deployments,pods,services,nodes -A -o json > objects.json
//   bun build worker.ts --target=node --outdir=worker
//   npx workerd serve config.capnp    # or: deno serve --host=127.0.0.1 worker/worker.js
//   kubectl --server=http://127.0.0.1:8000 get pods -A
//
// It reads no files and opens no connections.
import { view } from "kubun/view";
import { items } from "./objects.json";

export default { fetch: await view(items) };
