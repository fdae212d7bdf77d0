// Clears a Node's NetworkUnavailable condition, which keeps pods off the node. Cloud providers set
// it on new nodes, and upstream's calico-node sets it when it stops.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import { Informer } from "../../client/informer.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Resync } from "../../network/resync.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import { runsCalicoOnEtcd } from "../model/on-etcd.ts";

const TYPE = "NetworkUnavailable";

/** Without the condition, `reach` and calicoctl no longer take the node for one of Calico on etcd. */
export async function removeConditionOfEtcd(cluster: ApiTransport, name: string): Promise<void> {
  const api = resource(cluster, nodes);
  const node = await api.get(name);
  if (!runsCalicoOnEtcd(node)) return;
  const { resourceVersion } = node.metadata;
  const conditions = node.status?.conditions?.filter(({ type }) => type !== TYPE);
  const patch = { metadata: { resourceVersion }, status: { conditions } };
  await api.patch(name, "merge", patch, { subresource: "status" });
}

export class NetworkCondition {
  readonly #cluster: ApiTransport;
  readonly #isReady: () => boolean;
  readonly #informer: Informer<coreV1.Node>;
  readonly #abort = new AbortController();
  readonly #failureLog = new FailureLog({
    log: logger("calico"),
    recovery: `Cleared the node's ${TYPE} condition`,
  });
  #resync: Resync | undefined;
  /** Each Node object is patched once, because another program may have a reason to set it later. */
  #patchedUid: string | undefined;

  constructor(cluster: ApiTransport, nodeName: string, isReady: () => boolean) {
    this.#cluster = cluster;
    this.#isReady = isReady;
    this.#informer = new Informer(cluster, nodes, { fieldSelector: `metadata.name=${nodeName}` });
  }

  start(): void {
    this.#informer.start();
    this.#resync = new Resync(
      {
        clock: realClock,
        changed: () => this.#nodeToPatch() !== undefined,
        period: Number.POSITIVE_INFINITY,
      },
      () => this.#sync(),
      this.#abort.signal,
    );
  }

  /** The condition stays, as the routes do. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await Promise.all([this.#informer.stop(), this.#resync?.stopped]);
  }

  #nodeToPatch(): coreV1.Node | undefined {
    const [node] = this.#informer.lister.list();
    if (!node || node.status?.conditions?.some((c) => c.type === TYPE && c.status === "False"))
      return undefined;
    const isLeftByUpstream = node.status?.conditions?.some((c) => c.reason === "CalicoIsDown");
    return (isLeftByUpstream || node.metadata.uid !== this.#patchedUid) && this.#isReady()
      ? node
      : undefined;
  }

  async #sync(): Promise<void> {
    const node = this.#nodeToPatch();
    if (!node) return;
    const now = timestamp(realClock.now());
    const condition = {
      type: TYPE,
      status: "False",
      reason: "CalicoIsUp",
      message: "Calico is running on this node",
      lastHeartbeatTime: now,
      lastTransitionTime: now,
    };
    try {
      await resource(this.#cluster, nodes).patch(
        node.metadata.name!,
        "strategic",
        { status: { conditions: [condition] } },
        { subresource: "status" },
      );
      this.#patchedUid = node.metadata.uid;
      this.#failureLog.succeeded();
    } catch (error) {
      this.#failureLog.failed(`Failed to clear the node's ${TYPE} condition; will retry`, error);
    }
  }
}
