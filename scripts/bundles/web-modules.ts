// Which source the web build uses for a module: the module itself, its web variant, or functions
// that throw.
import { existsSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

const APPLY_ARGUMENTS = "apply component arguments, configuration files or encryption at rest";

/**
 * The modules that the web build leaves out, each with the end of the message "kubun/web cannot …".
 */
export const omittedModules: Readonly<Record<string, string>> = {
  "src/apiserver/audit/mod.ts": "write an audit log",
  "src/apiserver/history/recorder.ts": "record the history of objects",
  "src/apiserver/http/front-proxy.ts": "authenticate a front proxy",
  "src/apiserver/http/gzip-sink.ts": "compress responses",
  "src/apiserver/http/listener.ts": "listen on a port",
  "src/apiserver/http/websocket.ts": "serve WebSockets",
  "src/apiserver/kubelet/certificate-name.ts": "open a socket",
  "src/client/kubeconfig-connection.ts": "read a kubeconfig",
  "src/client/kubeconfig.ts": "read a kubeconfig",
  "src/client/operator/health.ts": "listen on a port",
  "src/client/operator/webhook-server.ts": "listen on a port",
  "src/cluster/spec/port-arguments.ts": APPLY_ARGUMENTS,
  "src/components/apiserver/configure.ts": APPLY_ARGUMENTS,
  "src/components/controller-manager/flags.ts": APPLY_ARGUMENTS,
  "src/components/scheduler/flags.ts": APPLY_ARGUMENTS,
  "src/components/serving/metrics-port.ts": "listen on a port",
  "src/cluster/machine/address.ts": "find the machine's address",
  "src/cluster/model/ingress-ports.ts": "use files",
  "src/console/serve.ts": "serve the web console",
  "src/platform/node-streams.ts": "serve exec, attach, port-forward or node tunnels",
  "src/platform/runtime/can-connect.ts": "open a socket",
  "src/rpc/proxy/relay.ts": "proxy to pods, Services, nodes or aggregated API servers",
  "src/rpc/remotecommand/mod.ts": "serve exec, attach or port-forward",
  "src/rpc/remotecommand/node.ts": "open a socket",
  "src/rpc/transport/server.ts": "listen on a port",
};

/**
 * Returns NAME.web.ts for NAME.ts if that variant exists, and otherwise the file itself. Paths are
 * relative to the root.
 */
export function webVariantOf(file: string): string {
  const variant = file.replace(/\.ts$/, ".web.ts");
  return existsSync(join(root, variant)) ? variant : file;
}
