// Publishes the API server's CA as the only ClusterTrustBundle of its signer.

import { apiVersion } from "../../api/object.ts";
import { trustBundlePrefix } from "../../api/validation/signers.ts";
import { trustBundlesIn } from "../../client/served-versions.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { createHash } from "../../platform/hash.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  executeEach,
  queueOptions,
} from "../framework/context.ts";
import { create, remove, update, type Write } from "../framework/write.ts";

const SIGNER = "kubernetes.io/kube-apiserver-serving";

export function trustBundlePublisher(ctx: ControllerContext, pem: string): Controller {
  const sink = ctx.events("kube-apiserver-serving-clustertrustbundle-publisher");
  const clusterTrustBundles = trustBundlesIn(ctx.gates);
  const bundles = ctx.informers.for(clusterTrustBundles, {
    fieldSelector: `spec.signerName=${SIGNER}`,
  });
  const name =
    trustBundlePrefix(SIGNER) + createHash("sha256").update(pem).digest("hex").slice(0, 24);
  const spec = { signerName: SIGNER, trustBundle: pem };
  const write = (what: Write) => execute(ctx.transport, sink, what);
  const queue = new WorkQueue(
    "ca_cert_publisher_cluster_trust_bundles",
    async () => {
      const present = bundles.lister.get(name);
      if (!present)
        await write(
          create(clusterTrustBundles, {
            apiVersion: apiVersion(clusterTrustBundles),
            kind: "ClusterTrustBundle",
            metadata: { name },
            spec,
          }),
        );
      else if (present.spec.trustBundle !== pem)
        await write(update(clusterTrustBundles, { ...present, spec }));
      // Delete old bundles last, so that pods that select the signer always find one.
      const old = bundles.lister.list().filter(({ metadata }) => metadata.name !== name);
      await executeEach(
        ctx.transport,
        sink,
        old.map((other) => remove(clusterTrustBundles, other)),
      );
    },
    queueOptions(ctx, 1),
  );
  const sync = () => queue.add(SIGNER);
  bundles.on({ add: sync, update: sync, delete: sync });
  return {
    start() {
      queue.start();
      sync();
    },
    stop: () => queue.stop(),
  };
}
