// Finds the nodes of a running cluster that are not on this machine.
import { isReady } from "../../api/rules/conditions.ts";
import { isNotFound } from "../../api/status.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import { REAL_NODES_SELECTOR } from "./real-nodes.ts";
import { remoteImages } from "./remote.ts";

/**
 * The timeout in milliseconds for listing the nodes, and for checking that each node is reachable.
 */
const PROBE_TIMEOUT = 10_000;
/** Milliseconds that a call may take, such as the import of a large archive. */
const CALL_TIMEOUT = 3_600_000;

export interface RemoteNodes extends Disposable {
  byName: Map<string, NodeImages>;
  notReady: string[];
  /** The machines that could not be reached, with the reasons. */
  problems: string[];
}

/** @param admin gives an administrator's credentials */
export async function connectRemoteNodes(
  admin: () => Promise<RestConfig>,
  local: ReadonlySet<string>,
): Promise<RemoteNodes> {
  const connections = new DisposableStack();
  const found: RemoteNodes = {
    byName: new Map(),
    notReady: [],
    problems: [],
    [Symbol.dispose]: () => connections.dispose(),
  };
  try {
    const config = await admin();
    const connect = (timeout: number) =>
      connections.adopt(new HttpTransport(config, { timeout }), (transport) => transport.close());
    const [probe, api] = [connect(PROBE_TIMEOUT), connect(CALL_TIMEOUT)];
    const open = async (name: string) => {
      try {
        await remoteImages(probe, name).transfers();
        found.byName.set(name, remoteImages(api, name));
      } catch (error) {
        // A standalone kubelet has no such endpoint.
        if (!isNotFound(error))
          found.problems.push(`node ${name} is left out: ${(error as Error).message}`);
      }
    };
    const { items } = await resource(probe, nodes).list({
      labelSelector: REAL_NODES_SELECTOR,
      resourceVersion: "0",
    });
    const others = items.filter(({ metadata }) => !local.has(metadata.name!));
    found.notReady = others.flatMap((node) => (isReady(node) ? [] : [node.metadata.name!]));
    await Promise.all(others.filter(isReady).map(({ metadata }) => open(metadata.name!)));
  } catch (error) {
    found.problems.push(`any nodes on other machines are left out: ${(error as Error).message}`);
  }
  return found;
}
