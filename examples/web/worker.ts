// A cluster in a Cloudflare Durable Object, with its API at /k8s. From this directory:
//
//   npx wrangler dev --local-protocol=https --var TOKEN:my-token
//   kubectl --kubeconfig /dev/null --server=https://localhost:8787/k8s --token=my-token --insecure-skip-tls-verify get nodes
import { Hono } from "hono";
import { Cluster, createApp, type DurableObjectStorageApi, durableObjectStorage } from "kubun/web";

interface Env {
  TOKEN: string;
  CLUSTERS: { getByName(name: string): Pick<ClusterObject, "fetch"> };
}

export class ClusterObject {
  readonly #app = new Hono();

  constructor(state: { storage: DurableObjectStorageApi }, env: Env) {
    const start = () => Cluster.start({ nodes: 3, simulated: true, storage: durableObjectStorage(state.storage) });
    this.#app.route("/k8s", createApp(start, { token: env.TOKEN }));
  }

  async fetch(request: Request): Promise<Response> {
    return this.#app.fetch(request);
  }
}

export default {
  fetch: (request: Request, env: Env): Promise<Response> => env.CLUSTERS.getByName("default").fetch(request),
};
