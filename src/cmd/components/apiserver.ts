// `kubun apiserver`: kube-apiserver with upstream's flags.

import { bool } from "../../api/options/option.ts";
import type { ApiServerOptions, ClusterHealth } from "../../apiserver/mod.ts";
import { waitForStore } from "../../client/etcd/external.ts";
import { apiServerFromFlags, type OpenApiServer } from "../../components/apiserver/command-line.ts";
import { apiServerDefinition } from "../../components/apiserver/definition.ts";
import { announceServer } from "../../components/model/server-config.ts";
import { setVerbosity } from "../../platform/log.ts";
import type { AnyCommand } from "../model/flags.ts";
import type { ApiServerLifecycle } from "./apiserver-lifecycle.ts";
import { componentCommand } from "./component-command.ts";
import { runComponent, waitForShutdownSignal } from "./run-component.ts";

export const apiServerCommand = (lifecycle: ApiServerLifecycle): AnyCommand =>
  componentCommand({
    ...apiServerDefinition,
    flags: {
      ...apiServerDefinition.flags,
      "disable-http2-serving": bool(false, "serve only HTTP/1.1, and so no gRPC"),
    },
    summary: "Runs the Kubernetes API server on etcd",
    examples: [
      [
        "kubun kube-apiserver --etcd-servers http://127.0.0.1:2379 --client-ca-file ca.crt --service-account-issuer https://kubernetes.default.svc --service-account-signing-key-file sa.key",
        "Serve the API from a local etcd, with client certificate authentication",
      ],
    ],
    async run(values, _args, given, texts) {
      setVerbosity(values.v);
      await using resources = new AsyncDisposableStack();
      resources.defer(() => lifecycle.store?.close());
      const envtest = process.env.KUBUN_ENVTEST ? await import("./envtest/server.ts") : undefined;
      const health = async ({ store }: ApiServerOptions): Promise<ClusterHealth> => {
        if (lifecycle.health) return lifecycle.health();
        const { publishedHealth } = await import("../../cluster/health/published.ts");
        const api = opened!.server.transport({
          name: "system:apiserver",
          groups: ["system:masters"],
        });
        return publishedHealth(api, store);
      };
      const opened: OpenApiServer | undefined = await apiServerFromFlags(
        { values, given, texts },
        {
          resources,
          store: lifecycle.store,
          waitForStore(store) {
            announceServer(`etcd at ${values["etcd-servers"].join()}`, "--etcd-servers");
            return waitForStore(store, lifecycle.waitForShutdown());
          },
          complete: (options) => ({
            ...options,
            tls: { ...options.tls, http1Only: values["disable-http2-serving"] },
            explainers: { ...options.explainers!, health: () => health(options) },
          }),
          create: envtest?.envtestServer,
        },
      );
      return opened ? await lifecycle.run(opened.component, opened.server) : 0;
    },
  });

export default apiServerCommand({
  waitForShutdown: waitForShutdownSignal,
  run: (component) => runComponent(component),
});
