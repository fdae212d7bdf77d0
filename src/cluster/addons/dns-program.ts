// The entry point of the DNS process.
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { openDns } from "../../components/dns/open.ts";
import type { Component } from "../../platform/component.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { urlPort } from "../../platform/url-port.ts";
import { remedy } from "../model/remedy.ts";
import { type ApiAccess, transportOf } from "../processes/api-access.ts";

export interface DnsProgramSettings {
  api: ApiAccess;
  /** The address to listen on. */
  ip: string;
  domain: string;
  /**
   * The file that stores the DNS port. The first start picks a free port. Restarts reuse it,
   * because the kube-dns Service targets it.
   */
  portFile: string;
  /** The file that stores the last valid Corefile. */
  copyFile: string;
}

export default function dnsProgram(settings: DnsProgramSettings): Component {
  const { api, ip, domain, portFile, copyFile } = settings;
  const options = {
    transport: transportOf(api),
    domain,
    listen: [{ host: ip, port: Number(readText(portFile) ?? 0) }],
    resolvConf: "/etc/resolv.conf",
    corefile: {
      namespace: "kube-system",
      name: "coredns",
      copyFile,
      remedy: `correct it with kubectl. If the cluster is down, first start it without DNS: ${remedy("up --detach --disable dns")}; afterwards, run ${remedy("up --detach --disable dns-")}`,
    },
  };
  return openDns(options, function* (server, answer) {
    writeAtomic(portFile, String(urlPort(server.address)), 0o600);
    const port = metricsPorts["kube-dns"];
    try {
      yield serveHttp({ host: ip, port }, ({ url }) => answer(new URL(url).pathname));
    } catch (err) {
      logger(server.name).warn("Failed to listen for metrics", { address: `${ip}:${port}`, err });
    }
  });
}
