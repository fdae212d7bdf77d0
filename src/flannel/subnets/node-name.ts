// Determines the name of the node that flannel runs on, as upstream does.
import { pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";

/**
 * Reads NODE_NAME, or looks up the pod named by POD_NAME and POD_NAMESPACE. Throws if neither gives
 * a node.
 */
export async function findNodeName(
  transport: ApiTransport,
  env: Record<string, string | undefined>,
): Promise<string> {
  if (env.NODE_NAME) return env.NODE_NAME;
  const { POD_NAME: name, POD_NAMESPACE: namespace } = env;
  if (!name || !namespace)
    throw new Error(
      "env variables POD_NAME and POD_NAMESPACE must be set, or NODE_NAME to this host's node",
    );
  const podKey = `'${namespace}/${name}'`;
  const pod = await resource(transport, pods, namespace)
    .get(name)
    .catch((error: Error) => {
      throw new Error(`error retrieving pod spec for ${podKey}: ${error.message}`, {
        cause: error,
      });
    });
  if (!pod.spec.nodeName) throw new Error(`node name not present in pod spec ${podKey}`);
  return pod.spec.nodeName;
}
