// Publishes the ConfigMap kube-root-ca.crt in every namespace. Pods verify the API server with it.
import { deepEqual } from "../../api/equal.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import { configMaps, keyOf, namespaces } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { create, update } from "../framework/write.ts";

const NAME = "kube-root-ca.crt";
const DESCRIPTION = "kubernetes.io/description";
const annotations = {
  [DESCRIPTION]:
    "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.",
};

export function rootCaPublisher(ctx: ControllerContext, pem: string): Controller {
  const sink = ctx.events("root-ca-cert-publisher");
  const all = ctx.informers.for(namespaces);
  const maps = ctx.informers.for(configMaps, { fieldSelector: `metadata.name=${NAME}` });
  const queue = new WorkQueue(
    "root_ca_cert_publisher",
    async (namespace) => {
      const ns = all.lister.get(namespace);
      if (!ns || ns.metadata.deletionTimestamp) return;
      const present = maps.lister.get(`${namespace}/${NAME}`);
      const data = { "ca.crt": pem };
      try {
        if (!present) {
          const metadata = { name: NAME, namespace, annotations };
          await execute(
            ctx.transport,
            sink,
            create(configMaps, { apiVersion: "v1", kind: "ConfigMap", metadata, data }),
          );
        } else if (!deepEqual(present.data, data) || !present.metadata.annotations?.[DESCRIPTION]) {
          const metadata = {
            ...present.metadata,
            annotations: { ...present.metadata.annotations, ...annotations },
          };
          await execute(ctx.transport, sink, update(configMaps, { ...present, metadata, data }));
        }
      } catch (error) {
        if (!isNamespaceTerminating(error)) throw error;
      }
    },
    queueOptions(ctx, 4),
  );
  all.on({ add: (n) => queue.add(keyOf(n)), update: (_, n) => queue.add(keyOf(n)) });
  maps.on({
    update: (_, m) => queue.add(m.metadata.namespace ?? ""),
    delete: (m) => queue.add(m.metadata.namespace ?? ""),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
