// The cluster's DNS records, derived from Services, EndpointSlices and pods (Kubernetes DNS-Based
// Service Discovery 1.1.0).

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { usablePorts } from "../api/rules/endpoint-slices.ts";
import { localhostService } from "../api/rules/localhost-service.ts";
import { clusterIPsOf } from "../api/rules/services.ts";
import { addressBytes, reverseKey, reverseKeyFromName } from "./addresses.ts";
import type { KubernetesConfig } from "./model/config.ts";
import {
  Rcode,
  type RecordData,
  RecordType,
  type Reply,
  type ResourceRecord,
  recordTypeOf,
} from "./wire.ts";

export interface ZoneOptions extends Pick<KubernetesConfig, "ttl" | "pods"> {
  /** The cluster domain, such as "cluster.local". */
  domain: string;
}

interface EndpointRecord {
  /**
   * The first DNS label of the endpoint's name, such as "web-0" in
   * web-0.web.default.svc.cluster.local.
   */
  hostname: string;
  address: Uint8Array;
  ports: readonly { name: string; protocol: string; port: number }[];
}

interface ServiceRecord {
  /** "web.default.svc.cluster.local" */
  name: string;
  namespace: string;
  addresses: readonly Uint8Array[];
  ports: readonly { name: string; protocol: string; port: number }[];
  headless: boolean;
  /** The target of its CNAME. */
  externalName: string | undefined;
  endpoints: readonly EndpointRecord[];
  /** Keys in the reverse index. */
  reverse: readonly string[];
}

type LookupResult = { records: RecordSet[] } | "no such name";
interface RecordSet {
  data: RecordData;
  /** Seconds, in place of the zone's TTL. */
  ttl?: number;
  /** Records about the target, for the additional section. */
  additionals?: readonly ResourceRecord[];
}

const VERSION = "1.1.0";
const VERSION_TTL = 28_800;
const MAX_SRV_WEIGHT = 100;

const isA = (address: Uint8Array) => address.length === 4;
const addressRecord = (address: Uint8Array): RecordData => ({
  type: isA(address) ? "A" : "AAAA",
  address,
});

export class Zone {
  readonly domain: string;
  ttl: number;
  #pods: KubernetesConfig["pods"];
  readonly #namespaces = new Set<string>();
  /** By "namespace/name". */
  readonly #services = new Map<string, ServiceRecord>();
  readonly #reverse = new Map<string, Map<string, string>>();
  readonly #podAddresses = new Map<string, number>();
  /** Holds the generation in memory that the UDP thread shares. */
  readonly sharedGeneration = new Uint32Array(new SharedArrayBuffer(4)).fill(1);

  constructor(options: ZoneOptions) {
    this.domain = options.domain.toLowerCase().replace(/\.$/, "");
    this.ttl = options.ttl;
    this.#pods = options.pods;
  }

  /** The generation increases with each change, and is also the SOA serial. */
  get generation(): number {
    return this.sharedGeneration[0]!;
  }
  set generation(next: number) {
    Atomics.store(this.sharedGeneration, 0, next);
  }

  configure({ ttl, pods }: Pick<KubernetesConfig, "ttl" | "pods">): void {
    this.ttl = ttl;
    this.#pods = pods;
    this.generation++;
  }

  setNamespace(name: string, present: boolean): void {
    if (this.#namespaces.has(name) === present) return;
    if (present) this.#namespaces.add(name);
    else this.#namespaces.delete(name);
    this.generation++;
  }

  /** Updates a Service's records, or removes them if `service` is undefined. */
  setService(
    key: string,
    service: coreV1.Service | undefined,
    slices: readonly discoveryV1.EndpointSlice[],
  ): void {
    const before = this.#services.get(key);
    for (const address of before?.reverse ?? []) {
      const names = this.#reverse.get(address);
      names?.delete(key);
      if (names?.size === 0) this.#reverse.delete(address);
    }
    this.#services.delete(key);
    this.generation++;
    if (!service) return;
    const record = this.#buildServiceRecord(service, slices);
    this.#services.set(key, record);
    const ptrNames = new Map<string, string>();
    for (const e of record.endpoints)
      ptrNames.set(reverseKey(e.address), `${e.hostname}.${record.name}`);
    for (const a of record.addresses) ptrNames.set(reverseKey(a), record.name);
    for (const [address, name] of ptrNames)
      this.#reverse.set(
        address,
        (this.#reverse.get(address) ?? new Map<string, string>()).set(key, name),
      );
  }

  /** Adds (1) or removes (-1) a pod's address, for "pods verified". */
  adjustPodIpCount(namespace: string, ip: string, delta: 1 | -1): void {
    const bytes = addressBytes(ip);
    if (!bytes) return;
    const key = `${namespace}/${reverseKey(bytes)}`;
    const n = (this.#podAddresses.get(key) ?? 0) + delta;
    if (n > 0) this.#podAddresses.set(key, n);
    else this.#podAddresses.delete(key);
    this.generation++;
  }

  #buildServiceRecord(
    service: coreV1.Service,
    slices: readonly discoveryV1.EndpointSlice[],
  ): ServiceRecord {
    const { spec, metadata } = service;
    const name = `${metadata.name}.${metadata.namespace}.svc.${this.domain}`.toLowerCase();
    const external = spec?.type === "ExternalName";
    const addresses = external ? [] : clusterIPsOf(spec).flatMap((ip) => addressBytes(ip) ?? []);
    const endpoints = slices.flatMap(endpointRecords);
    const headless = !external && spec?.clusterIP === "None";
    const target = external
      ? spec.externalName
      : headless && endpoints.length === 0
        ? fqdnOf(slices)
        : undefined;
    return {
      name,
      namespace: metadata.namespace!,
      addresses,
      ports: (spec?.ports ?? []).map((p) => ({
        name: p.name ?? "",
        protocol: (p.protocol ?? "TCP").toLowerCase(),
        port: p.port,
      })),
      headless,
      externalName: target?.toLowerCase().replace(/\.$/, ""),
      endpoints,
      reverse: [...new Set([...addresses, ...endpoints.map((e) => e.address)].map(reverseKey))],
    };
  }

  /** Whether the name is in the cluster domain. */
  isAuthoritativeFor(name: string): boolean {
    return name === this.domain || name.endsWith(`.${this.domain}`);
  }

  /** Looks up a name in the zone. `externalName` is the CNAME target of an ExternalName Service. */
  lookup(name: string, type: number): Reply & { externalName?: string } {
    const labels = name === this.domain ? [] : name.slice(0, -this.domain.length - 1).split(".");
    const service = this.#externalService(labels);
    // An IP address cannot be the target of a CNAME.
    if (service?.externalName && !addressBytes(service.externalName)) {
      // The API allows a label of any length, but a DNS message does not.
      if (/[^.]{64}/.test(service.externalName))
        return { rcode: Rcode.SERVFAIL, authoritative: false, answers: [] };
      const cname: ResourceRecord = {
        name,
        ttl: this.ttl,
        data: { type: "CNAME", target: service.externalName },
      };
      return {
        rcode: Rcode.NOERROR,
        authoritative: true,
        answers: [cname],
        externalName: service.externalName,
      };
    }
    const found = this.#find(labels, type);
    if (found === "no such name")
      return {
        rcode: Rcode.NXDOMAIN,
        authoritative: true,
        answers: [],
        authorities: [this.#soa()],
      };
    const matching = found.records.filter(
      (r) => type === RecordType.ANY || recordTypeOf(r.data) === type,
    );
    if (matching.length === 0)
      return { rcode: Rcode.NOERROR, authoritative: true, answers: [], authorities: [this.#soa()] };
    const additionals = new Map(
      matching
        .flatMap((r) => r.additionals ?? [])
        .map((r) => [`${r.name} ${JSON.stringify(r.data)}`, r]),
    );
    return {
      rcode: Rcode.NOERROR,
      authoritative: true,
      answers: matching.map((r) => ({ name, ttl: r.ttl ?? this.ttl, data: r.data })),
      additionals: [...additionals.values()],
    };
  }

  /**
   * Resolves NAME.localhost to the gateway Service's cluster IPs. Returns undefined for other
   * names, or if the Service is missing.
   */
  lookupLocalhost(name: string, type: number): Reply | undefined {
    const service =
      name.endsWith(".localhost") &&
      this.#services.get(`${localhostService.namespace}/${localhostService.name}`);
    if (!service) return undefined;
    const records = service.addresses
      .map(addressRecord)
      .filter((data) => recordTypeOf(data) === type);
    return {
      rcode: Rcode.NOERROR,
      authoritative: true,
      answers: records.map((data) => ({ name, ttl: this.ttl, data })),
    };
  }

  /** Looks up a name below in-addr.arpa or ip6.arpa. `origin` is its reverse zone. */
  reverse(name: string, type: number, origin: string): Reply {
    const key = reverseKeyFromName(name);
    const names = key === undefined ? undefined : this.#reverse.get(key);
    if (!names)
      return {
        rcode: name === origin ? Rcode.NOERROR : Rcode.NXDOMAIN,
        authoritative: true,
        answers: [],
        authorities: [this.#soa(origin)],
      };
    const targets =
      type === RecordType.PTR || type === RecordType.ANY ? [...new Set(names.values())].sort() : [];
    return {
      rcode: Rcode.NOERROR,
      authoritative: true,
      answers: targets.map((target) => ({ name, ttl: this.ttl, data: { type: "PTR", target } })),
      ...(targets.length === 0 ? { authorities: [this.#soa(origin)] } : {}),
    };
  }

  #soa(origin = this.domain): ResourceRecord {
    const [mname, rname] = [`ns.dns.${origin}`, `hostmaster.${origin}`];
    return {
      name: origin,
      ttl: this.ttl,
      data: { type: "SOA", mname, rname, numbers: [this.generation, 7200, 1800, 86400, this.ttl] },
    };
  }

  #externalService(labels: readonly string[]): ServiceRecord | undefined {
    if (labels.length !== 3 || labels[2] !== "svc") return undefined;
    return this.#services.get(`${labels[1]}/${labels[0]}`);
  }

  #find(labels: readonly string[], type: number): LookupResult {
    const last = labels.at(-1);
    switch (labels.length) {
      case 0:
        return {
          records: [{ data: this.#soa().data }, this.#nsRecord()],
        };
      case 1:
        if (last === "dns-version")
          return { records: [{ data: { type: "TXT", text: VERSION }, ttl: VERSION_TTL }] };
        // Empty non-terminals exist, but have no records.
        return last === "svc" || last === "pod" || last === "dns"
          ? { records: [] }
          : "no such name";
      case 2:
        if (last === "dns") return labels[0] === "ns" ? this.#nameServer() : "no such name";
        return (last === "svc" || last === "pod") && this.#namespaces.has(labels[0]!)
          ? { records: [] }
          : "no such name";
      default:
        if (last === "pod")
          return labels.length === 3 ? this.#lookupPod(labels[0]!, labels[1]!) : "no such name";
        return last === "svc" ? this.#lookupService(labels, type) : "no such name";
    }
  }

  #nsRecord(): RecordSet {
    const target = `ns.dns.${this.domain}`;
    const additionals = this.#nameServer().records.map(({ data }) => ({
      name: target,
      ttl: this.ttl,
      data,
    }));
    return { data: { type: "NS", target }, additionals };
  }

  #nameServer(): { records: RecordSet[] } {
    const clusterDns = this.#services.get("kube-system/kube-dns");
    return { records: (clusterDns?.addresses ?? []).map((a) => ({ data: addressRecord(a) })) };
  }

  #lookupPod(label: string, namespace: string): LookupResult {
    const address =
      addressBytes(label.replaceAll("-", ".")) ?? addressBytes(label.replaceAll("-", ":"));
    if (!address || !this.#namespaces.has(namespace) || this.#pods === "disabled")
      return "no such name";
    if (this.#pods === "verified" && !this.#podAddresses.has(`${namespace}/${reverseKey(address)}`))
      return "no such name";
    return { records: [{ data: addressRecord(address) }] };
  }

  #lookupService(labels: readonly string[], type: number): LookupResult {
    const service = this.#services.get(`${labels.at(-2)}/${labels.at(-3)}`);
    if (!service || service.externalName !== undefined) return "no such name";
    if (service.headless && service.endpoints.length === 0) return "no such name";
    if (labels.length === 3) {
      const addresses = service.headless
        ? service.endpoints.map((e) => e.address)
        : service.addresses;
      const records: RecordSet[] = unique(addresses).map((a) => ({ data: addressRecord(a) }));
      return { records: type === RecordType.SRV ? this.#srvRecords(service, () => true) : records };
    }
    if (labels.length === 4) {
      // A label such as _tcp is an empty non-terminal. Any other label is an endpoint's hostname.
      if (labels[0]!.startsWith("_")) {
        const protocol = labels[0]!.slice(1);
        return portsOf(service).some((p) => p.protocol === protocol)
          ? { records: [] }
          : "no such name";
      }
      // Clients may also derive the label from an address, without the zeros.
      const hostname = labelOf(labels[0]!);
      const matching = service.endpoints.filter((e) => e.hostname === hostname);
      if (matching.length === 0) return "no such name";
      if (type === RecordType.SRV)
        return {
          records: this.#srvRecords(
            { ...service, headless: true, endpoints: matching },
            () => true,
          ),
        };
      return {
        records: unique(matching.map((e) => e.address)).map((a) => ({ data: addressRecord(a) })),
      };
    }
    if (labels.length === 5) {
      // As in CoreDNS, the underscores are optional, and one alone matches every port or protocol.
      const [name, protocol] = labels.map((label) => label.replace(/^_/, ""));
      const records = this.#srvRecords(
        service,
        (p) => (!name || p.name === name) && (!protocol || p.protocol === protocol),
      );
      if (records.length === 0) return "no such name";
      if (type === RecordType.SRV) return { records };
      const addresses = records
        .flatMap(({ additionals = [] }) => additionals)
        .flatMap(({ data }) => ("address" in data ? [data.address] : []));
      return { records: unique(addresses).map((a) => ({ data: addressRecord(a) })) };
    }
    return "no such name";
  }

  #srvRecords(
    service: ServiceRecord,
    matches: (port: { name: string; protocol: string }) => boolean,
  ): RecordSet[] {
    const found: { target: string; port: number; addresses: readonly Uint8Array[] }[] = [];
    if (!service.headless)
      for (const p of service.ports.filter(matches))
        found.push({ target: service.name, port: p.port, addresses: service.addresses });
    else
      for (const e of service.endpoints)
        for (const p of e.ports.filter(matches))
          found.push({
            target: `${e.hostname}.${service.name}`,
            port: p.port,
            addresses: [e.address],
          });
    const count = found.reduce((sum, { addresses }) => sum + addresses.length, 0);
    const weight = Math.max(1, Math.floor(MAX_SRV_WEIGHT / Math.max(1, count)));
    // A dual-stack pod is in two slices, and a port may be served over both TCP and UDP.
    const duplicates = Map.groupBy(found, ({ target, port }) => `${target}:${port}`);
    return Array.from(duplicates.values(), (same): RecordSet => {
      const { target, port } = same[0]!;
      return {
        data: { type: "SRV", priority: 0, weight, port, target },
        additionals: same
          .flatMap(({ addresses }) => addresses)
          .map((a) => ({ name: target, ttl: this.ttl, data: addressRecord(a) })),
      };
    });
  }
}

const portsOf = (service: ServiceRecord) =>
  service.headless ? service.endpoints.flatMap((e) => e.ports) : service.ports;

function unique(addresses: readonly Uint8Array[]): Uint8Array[] {
  return [...new Map(addresses.map((a) => [reverseKey(a), a])).values()];
}

/** A host name neither begins nor ends with a hyphen (RFC 1123), so fd00:: is fd00--0. */
const labelOf = (ip: string): string =>
  ip.toLowerCase().replace(/[.:]/g, "-").replace(/^-/, "0-").replace(/-$/, "-0");

/** A name can have only one CNAME, so this is the first ready address of the FQDN slices. */
const fqdnOf = (slices: readonly discoveryV1.EndpointSlice[]): string | undefined =>
  slices
    .filter(({ addressType }) => addressType === "FQDN")
    .flatMap(({ endpoints }) => endpoints ?? [])
    .filter((e) => e.conditions?.ready ?? true)
    .flatMap((e) => e.addresses)
    .sort()[0];

/** Returns the ready endpoints. An endpoint without a hostname is named after its address. */
function endpointRecords(slice: discoveryV1.EndpointSlice): EndpointRecord[] {
  const ports = usablePorts(slice).map((p) => ({ ...p, protocol: p.protocol.toLowerCase() }));
  return (slice.endpoints ?? [])
    .filter((e) => e.conditions?.ready ?? true)
    .flatMap((e) =>
      e.addresses.flatMap((ip) => {
        const address = addressBytes(ip);
        return address
          ? [{ hostname: e.hostname?.toLowerCase() || labelOf(ip), address, ports }]
          : [];
      }),
    );
}
