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

/** Resolves with the status of the response, or with undefined if the connection closes first. */
async function openWatch(
  host: string,
  token: string,
  node: string,
  onEnd: () => void,
): Promise<number | undefined> {
  const response = Promise.withResolvers<number | undefined>();
  let isOpen = false;
  const end = (): void => (isOpen ? onEnd() : response.resolve(undefined));
  const head = (_: number, status: number): void => {
    isOpen = true;
    response.resolve(status);
  };
  const path = `/api/v1/pods?watch=1&allowWatchBookmarks=true&resourceVersion=0&timeoutSeconds=${DAY}&fieldSelector=spec.nodeName%3D${node}`;
  const accept = "application/vnd.kubernetes.protobuf";
  Connection.open(host, { head, data() {}, end, failed: end }).then((connection) => {
    connection.request(new Template({ method: "GET", path, accept }, host, token), 0);
    connection.flush();
  }, response.reject);
  return response.promise;
}

/**
 * Resolves when all watches are open, with the number of connections that the server closed first.
 * As a kubelet does, it then connects again. The watches end with the server.
 * @param onEnd called for each watch that the server ends
 */
export async function openNodeWatches(
  host: string,
  token: string,
  nodes: readonly string[],
  onEnd: () => void,
): Promise<number> {
  let closed = 0;
  await inParallel(nodes, async (node) => {
    let status = await openWatch(host, token, node, onEnd);
    for (; status === undefined && closed < nodes.length; closed++)
      status = await openWatch(host, token, node, onEnd);
    if (status !== 200) throw new Error(`the watch of ${node} was answered with ${status}`);
  });
  return closed;
}
