// The Pods gRPC API, on a Unix socket. Node-local agents use it to read the node's pods without
// calling the API server (KEP-4188).
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { encodeMessage } from "../api/codec/protobuf-encode.ts";
import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { messageSchema } from "../api/schema.ts";
import type { Logger } from "../platform/log.ts";
import { EventType, Pods } from "../rpc/gen/kubelet/pods_pb.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import { createRpcServer, type RpcListener, service } from "../rpc/server.ts";
import type { PodManager } from "./pod/manager.ts";

export type PodSource = Pick<PodManager, "pods" | "isSynced" | "onChange">;

const schema = messageSchema("k8s.io.api.core.v1.Pod");
const encode = (pod: Partial<coreV1.Pod>) => encodeMessage(schema, pod);

function sortedPods(source: PodSource): coreV1.Pod[] {
  if (!source.isSynced) throw new RpcError(Code.FailedPrecondition, "Kubelet is initializing");
  return source.pods.sort((a, b) => (a.metadata.uid! < b.metadata.uid! ? -1 : 1));
}

/**
 * Sends only the difference from the client's state, so a slow client skips states and nothing
 * queues up.
 */
async function* watch(source: PodSource, signal: AbortSignal) {
  let changed = Promise.withResolvers<void>();
  const wake = () => changed.resolve();
  using _ = source.onChange(wake);
  signal.addEventListener("abort", wake, { once: true });
  const sent = new Map<string, coreV1.Pod>();
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    changed = Promise.withResolvers();
    const current = new Map(sortedPods(source).map((pod) => [pod.metadata.uid!, pod]));
    for (const [uid, { metadata }] of sent) {
      if (current.has(uid)) continue;
      sent.delete(uid);
      yield {
        type: EventType.DELETED,
        pod: encode({ metadata: { name: metadata.name, namespace: metadata.namespace, uid } }),
      };
    }
    for (const [uid, pod] of current) {
      const before = sent.get(uid);
      sent.set(uid, pod);
      if (!deepEqual(before, pod))
        yield { type: before ? EventType.MODIFIED : EventType.ADDED, pod: encode(pod) };
    }
    if (isFirst) yield { type: EventType.INITIAL_SYNC_COMPLETE };
    await changed.promise;
  }
}

/** Returns undefined if the file system does not support sockets. */
export async function servePods(
  rootDir: string,
  source: PodSource,
  log: Logger,
): Promise<RpcListener | undefined> {
  const pods = service(Pods, {
    listPods: () => ({ pods: sortedPods(source).map(encode) }),
    getPod({ podUID }) {
      const pod = sortedPods(source).find(({ metadata }) => metadata.uid === podUID);
      if (!pod) throw new RpcError(Code.NotFound, `pod with UID ${podUID} not found`);
      return { pod: encode(pod) };
    },
    watchPods: (_, { signal }) => watch(source, signal),
  });
  const directory = join(rootDir, "pods-api");
  try {
    await mkdir(directory, { recursive: true, mode: 0o750 });
    return await createRpcServer({ services: [pods] }).listen({
      unix: join(directory, "pods-api.sock"),
    });
  } catch (error) {
    log.warn("Failed to start the Pods API", { path: directory, err: error });
    return undefined;
  }
}
