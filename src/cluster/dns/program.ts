// What the DNS process runs.
import { DnsServer } from "../../dns/mod.ts";
import type { Component } from "../../platform/component.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { type ApiAccess, transportOf } from "../processes/api-access.ts";

export interface DnsProgramSettings {
  api: ApiAccess;
  /** The address to listen on. */
  ip: string;
  domain: string;
  /** Holds the port, which is any free one at the first start. Restarts keep it, because the Service points to it. */
  portFile: string;
}

class DnsOnKeptPort extends DnsServer {
  readonly #portFile: string;

  constructor({ api, ip, domain, portFile }: DnsProgramSettings) {
    super({
      transport: transportOf(api),
      domain,
      listen: [{ host: ip, port: Number(readText(portFile) ?? 0) }],
      resolvConf: "/etc/resolv.conf",
      corefile: { namespace: "kube-system", name: "coredns" },
    });
    this.#portFile = portFile;
  }

  override async start(): Promise<void> {
    await super.start();
    writeAtomic(this.#portFile, new URL(this.address).port, 0o600);
  }
}

export default (settings: DnsProgramSettings): Component => new DnsOnKeptPort(settings);
