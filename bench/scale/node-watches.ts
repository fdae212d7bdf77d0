// What kubelets cost the API server: for each node, a connection with a watch of its pods.
import { serviceAccounts } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { inParallel } from "../../src/simulation/parallel.ts";
import { Connection, Template } from "../api/connection.ts";

const DAY = 86_400;
const clusterRoleBindings = {
  group: "rbac.authorization.k8s.io",
  version: "v1",
  resource: "clusterrolebindings",
};

/** Returns a token that may watch pods. */
export async function watcherToken(api: ApiTransport): Promise<string> {
  const account = { namespace: "default", name: "default" };
  await api.create(clusterRoleBindings, {
    metadata: { name: "node-watches" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:node" },
    subjects: [{ kind: "ServiceAccount", ...account }],
  });
  const { status } = await api.create<{ status: { token: string } }>(
    { ...serviceAccounts, ...account, subresource: "token" },
    { spec: { expirationSeconds: DAY } },
  );
  return status.token;
}

/**
 * Resolves when all watches are open. They end with the server.
 * @param onEnd called for each watch that the server ends
 */
export async function openNodeWatches(
  host: string,
  token: string,
  nodes: readonly string[],
  onEnd: () => void,
): Promise<void> {
  await inParallel(nodes, async (node) => {
    const response = Promise.withResolvers<number>();
    const connection = await Connection.open(host, {
      head: (_, status) => response.resolve(status),
      data() {},
      end: onEnd,
      failed(error) {
        response.reject(error);
        onEnd();
      },
    });
    const path = `/api/v1/pods?watch=1&allowWatchBookmarks=true&resourceVersion=0&timeoutSeconds=${DAY}&fieldSelector=spec.nodeName%3D${node}`;
    const accept = "application/vnd.kubernetes.protobuf";
    connection.request(new Template({ method: "GET", path, accept }, host, token), 0);
    connection.flush();
    const status = await response.promise;
    if (status !== 200) throw new Error(`the watch of ${node} was answered with ${status}`);
  });
}
