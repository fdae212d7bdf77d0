// Which certificate each host gets from the `tls` entries of Ingresses. An entry reaches only the
// hosts for which its own Ingress has a rule.
import type * as networking from "../../api/gen/networking/v1.ts";
import { hostsOf, wildcardOf } from "../model/hostnames.ts";
import type { Certificate } from "../model/table.ts";
import type { Snapshot } from "./model.ts";
import { isProblem, resolveSecret } from "./references.ts";

const covers = (pattern: string, host: string): boolean =>
  pattern === "" || pattern === host || pattern === wildcardOf(host);

type Warn = (ingress: networking.Ingress, reason: string, message: string) => void;

export class IngressCertificates {
  /** By host. An empty list stands for the default certificate. */
  readonly byHost = new Map<string, Certificate[]>();
  readonly #tlsHosts = new Set<string>();
  readonly #snapshot: Snapshot;
  readonly #warn: Warn;

  constructor(snapshot: Snapshot, warn: Warn) {
    this.#snapshot = snapshot;
    this.#warn = warn;
  }

  /** Whether an Ingress has asked for TLS on a host, or on its wildcard. */
  hasTls(host: string): boolean {
    return host !== "" && (this.#tlsHosts.has(host) || this.#tlsHosts.has(wildcardOf(host)));
  }

  /** Each entry serves the hosts that both it and a rule name. */
  add(ingress: networking.Ingress): void {
    const ruleHosts = hostsOf(ingress);
    for (const entry of ingress.spec?.tls ?? []) {
      const certificate = this.#resolve(ingress, entry);
      for (const named of entry.hosts?.length ? entry.hosts : ruleHosts) {
        const hosts = ruleHosts.flatMap((host) =>
          covers(host, named) ? [named] : covers(named, host) ? [host] : [],
        );
        if (hosts.length === 0) this.#warnOfUnused(ingress, named);
        for (const host of hosts) {
          this.#tlsHosts.add(host);
          if (certificate) this.byHost.getOrInsert(host, []).push(certificate);
        }
      }
    }
  }

  /**
   * In ingress-nginx, the oldest Ingress with a rule for a host and any `tls` gives it a
   * certificate: that of the entry that names the host, or else the first that is valid for it.
   */
  addAsNginx(ingress: networking.Ingress): void {
    const entries = (ingress.spec?.tls ?? []).map((entry) => ({
      hosts: entry.hosts ?? [],
      certificate: this.#resolve(ingress, entry),
    }));
    if (entries.length === 0) return;
    const ruleHosts = [...new Set(hostsOf(ingress))].filter((host) => host !== "");
    for (const named of entries.flatMap(({ hosts }) => hosts))
      if (!ruleHosts.some((host) => covers(named, host))) this.#warnOfUnused(ingress, named);
    for (const host of ruleHosts) {
      if (this.#tlsHosts.has(host)) {
        if (!this.byHost.get(host)?.length && entries.some((e) => e.certificate?.matchesHost(host)))
          this.#warn(
            ingress,
            "UnusedCertificate",
            `Using a self-signed certificate for ${host}: as in ingress-nginx, only the host's oldest Ingress with tls sets it`,
          );
        continue;
      }
      this.#tlsHosts.add(host);
      // Only a wildcard certificate is valid for a wildcard host.
      const name = host.replace("*", "any-label");
      const { certificate } =
        entries.find(({ hosts }) => hosts.includes(host)) ??
        entries.find((entry) => entry.certificate?.matchesHost(name)) ??
        {};
      const isValid = certificate?.matchesHost(name) === true;
      this.byHost.set(host, isValid ? [certificate] : []);
      if (!isValid && entries.some((entry) => entry.certificate))
        this.#warnOfInvalid(ingress, `No Secret has a certificate for ${host}`);
    }
  }

  #resolve(ingress: networking.Ingress, entry: networking.IngressTLS): Certificate | undefined {
    if (!entry.secretName) return undefined;
    const found = resolveSecret(
      this.#snapshot,
      `${ingress.metadata.namespace}/${entry.secretName}`,
    );
    if (!isProblem(found)) return found;
    this.#warnOfInvalid(ingress, found.message);
    return undefined;
  }

  #warnOfInvalid(ingress: networking.Ingress, problem: string): void {
    this.#warn(ingress, "InvalidCertificate", `${problem}; using a self-signed certificate`);
  }

  #warnOfUnused(ingress: networking.Ingress, host: string): void {
    const message = `Ignoring ${host} in tls, because this Ingress has no rule for that host`;
    this.#warn(ingress, "UnusedCertificate", message);
  }
}
