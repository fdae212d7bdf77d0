// CoreDNS's container. The server listens in the pod's network namespace, and forwards from the
// node's.
import { UsageError } from "../../api/options/usage-error.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import type { HttpTransport } from "../../client/http.ts";
import { openDns } from "../../components/dns/open.ts";
import { readText } from "../../platform/files.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { corednsPorts } from "../kubeadm/addons.ts";
import { Arguments, parseCommandLine } from "../kubeadm/command-line.ts";
import { type BuiltInContainer, type ContainerComponent, fileIn, rootOf } from "./container.ts";

const RESOLV_CONF = "/etc/resolv.conf";

export interface CorednsOptions {
  /** The API, as the pod's ServiceAccount. */
  transport: HttpTransport;
  domain: string;
  /** The wildcard address of the pod's IP families. */
  host: string;
  /** The address at which only pods reach a DNS server on the node's loopback. */
  relayAddress: string;
}

export function corednsComponent(
  container: BuiltInContainer,
  { transport, domain, host, relayAddress }: CorednsOptions,
): ContainerComponent {
  const args = new Arguments(parseCommandLine(container.words));
  const corefile = args.take("conf") ?? "/Corefile";
  args.take("quiet");
  if (args.rest[0]) throw new UsageError(`flag provided but not supported: -${args.rest[0]}`);
  const enter = <T>(open: () => T): T =>
    inNamespace("net", `/proc/${container.process.pid}/ns/net`, open);
  const usesRelay = readText(fileIn(container, RESOLV_CONF))?.split(/\s/).includes(relayAddress);
  const options = {
    transport,
    domain,
    listen: [{ host, port: corednsPorts.dns, enter }],
    corefile: {
      path: corefile,
      locate: (path: string) =>
        path === RESOLV_CONF && usesRelay ? path : rootOf(container) + path,
    },
    log: container.log,
  };
  const pages = [
    { port: corednsPorts.health, path: "/health", source: "/livez" },
    // It passes from the first sync on, also while the API server is down.
    { port: corednsPorts.ready, path: "/ready", source: "/livez" },
    { port: metricsPorts["kube-dns"], path: "/metrics", source: "/metrics" },
  ];
  const server = openDns(options, function* (server, answer) {
    if (server.notReady()) return;
    for (const { port, path, source } of pages) {
      const handle = ({ url }: Request): Response =>
        answer(new URL(url).pathname === path ? source : "");
      yield enter(() => serveHttp({ host, port }, handle));
    }
    container.log.info("Serving DNS", { zone: domain, port: corednsPorts.dns });
  });
  return {
    name: server.name,
    address: server.address.replace(/:0$/, `:${corednsPorts.dns}`),
    notReady: () => server.notReady(),
    apiProblem: () => server.apiProblem(),
    get findings() {
      return server.findings;
    },
    start: () => server.start(),
    stop: () => server.stop().then(() => transport.close()),
  };
}
