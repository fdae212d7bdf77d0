// The hosts plugin: serves names from a hosts(5) file and from inline entries.
import { bytesOf, parseAddress, unmapIPv4 } from "../api/rules/ip.ts";
import { reverseKey, reverseKeyFromName } from "./addresses.ts";
import { type HostsConfig, isInZones } from "./model/config.ts";
import { Rcode, type RecordData, RecordType, type Reply } from "./wire.ts";

interface Names {
  /** Maps a host name to its IP addresses. */
  addresses: Map<string, Uint8Array[]>;
  /** Maps the `reverseKey` of an IP address to its host names. */
  names: Map<string, string[]>;
}

/** Skips malformed lines, as glibc does. */
export function parseHosts(text: string): Names {
  const found: Names = { addresses: new Map(), names: new Map() };
  for (const line of text.split("\n")) {
    const [ip = "", ...names] = line.replace(/#.*/, "").trim().toLowerCase().split(/\s+/);
    const parsed = parseAddress(ip.replace(/%.*/, ""));
    if (!parsed) continue;
    const address = bytesOf(unmapIPv4(parsed));
    const key = reverseKey(address);
    for (const name of names.map((n) => n.replace(/\.$/, ""))) {
      found.addresses.getOrInsert(name, []).push(address);
      if (!name.startsWith("*.")) found.names.getOrInsert(key, []).push(name);
    }
  }
  return found;
}

export class Hosts {
  readonly #config: HostsConfig;
  /** Returns the current contents of the hosts file. */
  readonly #read: () => string;
  #text: string | undefined;
  #names: Names = { addresses: new Map(), names: new Map() };

  constructor(config: HostsConfig, read: () => string) {
    this.#config = config;
    const first = config.isReadOnce ? read() : undefined;
    this.#read = () => first ?? read();
  }

  /** Returns undefined to pass the query to the next plugin. */
  answer(name: string, type: number): Reply | undefined {
    const { zones, ttl, reverse, fallthrough } = this.#config;
    this.#refresh();
    const reply = (answers: RecordData[]): Reply => ({
      rcode: Rcode.NOERROR,
      authoritative: true,
      answers: answers.map((data) => ({ name, ttl, data })),
    });
    if (type === RecordType.PTR) {
      const names = this.#names.names.get(reverseKeyFromName(name) ?? "") ?? [];
      const targets = names.filter((target) => isInZones(target, zones));
      if (!reverse || targets.length === 0) return undefined;
      return reply(targets.map((target) => ({ type: "PTR", target })));
    }
    if (!isInZones(name, zones)) return undefined;
    // A wildcard stands for one label.
    const addresses =
      this.#names.addresses.get(name) ?? this.#names.addresses.get(name.replace(/^[^.]+\./, "*."));
    if (addresses) {
      const addressLength = type === RecordType.A ? 4 : type === RecordType.AAAA ? 16 : 0;
      return reply(
        addresses
          .filter((a) => a.length === addressLength)
          .map((address) => ({ type: addressLength === 4 ? "A" : "AAAA", address })),
      );
    }
    // NXDOMAIN would need an SOA, which this plugin lacks.
    return isInZones(name, fallthrough)
      ? undefined
      : { rcode: Rcode.SERVFAIL, authoritative: false, answers: [] };
  }

  #refresh(): void {
    const text = this.#read();
    if (text === this.#text) return;
    this.#text = text;
    this.#names = parseHosts([text, ...this.#config.inlineEntries].join("\n"));
  }
}
