// The HTTPS port of a scheduler or a controller manager that runs in its own process.
import { settingsOf } from "../api/options/settings.ts";
import { metricsPorts } from "../api/rules/metrics-ports.ts";
import { HttpTransport } from "../client/http.ts";
import { loadKubeconfig } from "../client/kubeconfig.ts";
import type { ApiTransport } from "../client/transport.ts";
import { MetricsPort, type MetricsPortOptions } from "../cluster/control-plane/metrics-port.ts";
import { portOptions } from "../cluster/model/port-settings.ts";
import { certDir, handleListenError, servingCertificate } from "./health-server.ts";
import { type FlagValues, integer, text } from "./model/flags.ts";

type Name = "kube-scheduler" | "kube-controller-manager";

const authFlags = {
  "authentication-kubeconfig": text(
    "FILE",
    "",
    "kubeconfig file for the TokenReviews of --secure-port (default: --kubeconfig)",
  ),
  "authorization-kubeconfig": text(
    "FILE",
    "",
    "kubeconfig file for the SubjectAccessReviews of --secure-port (default: --kubeconfig)",
  ),
};

const servingFlags = {
  "bind-address": text("IP", "0.0.0.0", "IP address to listen on for --secure-port"),
  "tls-cert-file": text(
    "FILE",
    "",
    "serving certificate file for --secure-port (default: a generated self-signed certificate)",
  ),
  "tls-private-key-file": text("FILE", "", "private key file for --tls-cert-file"),
};

export const secureFlags = (name: Name) => ({
  ...servingFlags,
  ...authFlags,
  "secure-port": integer(
    "N",
    metricsPorts[name],
    "HTTPS port of /healthz, /readyz and /metrics; 0 disables them",
    [0, 65535],
  ),
  "cert-dir": certDir(name),
});

/**
 * The metrics are open to everybody unless a flag configures access to the port.
 * @throws UsageError if it cannot listen
 */
export async function serveSecurePort(
  name: Name,
  o: FlagValues<ReturnType<typeof secureFlags>>,
  given: ReadonlySet<string>,
  served: Pick<MetricsPortOptions, "component" | "componentInfo" | "transport">,
): Promise<AsyncDisposable> {
  await using resources = new AsyncDisposableStack();
  const { "bind-address": host, "secure-port": port } = o;
  if (port === 0) return resources.move();
  const transportOf = async (file: string): Promise<ApiTransport> =>
    file
      ? resources.adopt(new HttpTransport(await loadKubeconfig(file)), (opened) => opened.close())
      : served.transport;
  const settings = settingsOf(portOptions, o);
  const isRestricted =
    settings.clientCaFile ||
    o["authentication-kubeconfig"] ||
    o["authorization-kubeconfig"] ||
    given.has("authorization-always-allow-paths");
  const publicPaths = [
    ...settings.authorizationAlwaysAllowPaths,
    ...(isRestricted ? [] : ["/metrics", "/metrics/slis"]),
  ];
  const server = new MetricsPort({
    ...served,
    name,
    hosts: [host],
    port,
    settings: { ...settings, authorizationAlwaysAllowPaths: publicPaths },
    serving: { current: await servingCertificate(o, name, name), onRenewed() {} },
    clientCa: "",
    transport: await transportOf(o["authorization-kubeconfig"]),
    tokenReviews: await transportOf(o["authentication-kubeconfig"]),
    onListenError: (error) =>
      handleListenError(
        { flag: "secure-port", host, port, isDefaultPort: port === metricsPorts[name] },
        error,
      ),
  });
  resources.defer(() => server.stop());
  await server.start();
  return resources.move();
}
