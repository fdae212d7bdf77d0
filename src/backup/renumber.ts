// Moves the IP addresses in stored objects to other CIDRs, without I/O.
import type * as core from "../api/gen/core/v1.ts";
import {
  type Address,
  addressCount,
  contains,
  formatAddress,
  formatNetwork,
  type Network,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import { protobufSerializer } from "../apiserver/stored-form.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import { Buffer } from "../platform/buffer.ts";

/** A change from one CIDR to another of the same IP family. */
export type CidrChange = readonly [from: string, to: string];

/**
 * Keys, relative to the store's prefix, of the resources that contain IP addresses or select by
 * them.
 */
const WITH_ADDRESSES =
  /^(services\/(specs|endpoints)|endpointslices|ipaddresses|servicecidrs|minions|pods|ingress(es)?|networkpolicies|((crd\.)?projectcalico\.org|gateway\.networking\.k8s\.io)\/[^/]+)\//;
/** Calico's allocations are named after their addresses, and describe pods that no longer run. */
const OBSOLETE = /^(crd\.)?projectcalico\.org\/(ipamblocks|ipamhandles|blockaffinities)\//;
/**
 * Matches a quoted IP address or CIDR in JSON, including in escaped JSON that is nested in a
 * string.
 */
const LITERAL = /(?<=")(\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]+)(?:\/(\d+))?(?=\\?")/g;

export class RenumberError extends Error {}

/**
 * Maps addresses from one CIDR to the same offset in another. If an offset does not fit in the new
 * CIDR, an unused offset is chosen.
 */
class Mapping {
  readonly from: Network;
  readonly to: Network;
  readonly #taken = new Set<bigint>();
  readonly #moved = new Map<bigint, bigint>();

  constructor([from, to]: CidrChange) {
    [this.from, this.to] = [parseNetwork(from), parseNetwork(to)];
  }

  /** Must be called for every address before `map`. */
  reserve({ value }: Address): void {
    this.#taken.add(value - this.from.base);
  }

  map({ family, value }: Address, isNetwork: boolean): Address {
    const [offset, size] = [value - this.from.base, addressCount(this.to)];
    if (offset < size - 1n) return { family, value: this.to.base + offset };
    if (isNetwork || this.#taken.size > size / 2n)
      throw new RenumberError(
        `${formatNetwork(this.to)} is too small for the addresses in ${formatNetwork(this.from)}`,
      );
    if (!this.#moved.has(offset)) {
      // Search from the top, because the kubernetes and kube-dns Services use the lowest addresses.
      let free = size - 2n;
      while (this.#taken.has(free)) free--;
      this.#taken.add(free);
      this.#moved.set(offset, free);
    }
    return { family, value: this.to.base + this.#moved.get(offset)! };
  }
}

/** @throws RenumberError for an encrypted value */
export function jsonOf(name: string, value: Uint8Array): string {
  const bytes = Buffer.from(value);
  const start = bytes.toString("latin1", 0, 8);
  if (start === "k8s:enc:") throw new RenumberError(`${name} is encrypted`);
  // The result can be stored as JSON: the API server decodes it regardless of --storage-media-type.
  return start.startsWith("k8s\0")
    ? stringifyJson(protobufSerializer.decode(value))
    : bytes.toString();
}

/**
 * @param prefix the etcd key prefix, including the trailing slash
 * @throws RenumberError
 */
export function renumber(
  objects: readonly StoredObject[],
  prefix: string,
  moves: readonly CidrChange[],
): StoredObject[] {
  const mappings = moves.filter(([from, to]) => from !== to).map((move) => new Mapping(move));
  if (mappings.length === 0) return [...objects];
  const nameOf = ({ key }: StoredObject) => Buffer.from(key).toString().slice(prefix.length);
  const mappingOf = (address: Address | undefined) =>
    address && mappings.find(({ from }) => contains(from, address));
  const kept = objects.filter((object) => !OBSOLETE.test(nameOf(object)));
  const texts = new Map(
    kept.filter((o) => WITH_ADDRESSES.test(nameOf(o))).map((o) => [o, jsonOf(nameOf(o), o.value)]),
  );
  for (const text of texts.values())
    for (const [, literal] of text.matchAll(LITERAL)) {
      const address = parseAddress(literal!);
      mappingOf(address)?.reserve(address!);
    }
  const replace = (whole: string, literal: string, bits?: string): string => {
    const address = parseAddress(literal);
    const mapping = mappingOf(address);
    if (!mapping || Number(bits ?? 128) < mapping.from.prefix) return whole;
    if (Number(bits) === mapping.from.prefix) return formatNetwork(mapping.to);
    const isNetwork = bits !== undefined && Number(bits) < (address!.family === "IPv4" ? 32 : 128);
    return formatAddress(mapping.map(address!, isNetwork)) + (bits === undefined ? "" : `/${bits}`);
  };
  return kept.map((object) => {
    const text = texts.get(object);
    const changed = text?.replace(LITERAL, replace);
    if (changed === undefined || changed === text) return object;
    const [, address] = /^ipaddresses\/(.+)$/.exec(nameOf(object)) ?? [];
    const key = address
      ? Buffer.from(`${prefix}ipaddresses/${replace(address, address)}`)
      : object.key;
    return { ...object, key, value: Buffer.from(changed) };
  });
}

/**
 * Assigns `newCidrs` to a node. If another node has these pod CIDRs, the two nodes swap CIDRs.
 * @throws RenumberError
 */
export function swapPodCidrs(
  objects: readonly StoredObject[],
  prefix: string,
  nodeName: string,
  newCidrs: readonly string[],
): StoredObject[] {
  const nodes = new Map<StoredObject, core.Node>();
  for (const object of objects) {
    const name = Buffer.from(object.key).toString().slice(prefix.length);
    if (name.startsWith("minions/"))
      nodes.set(object, JSON.parse(jsonOf(name, object.value)) as core.Node);
  }
  const previousCidrs = [...nodes.values()].find(({ metadata }) => metadata.name === nodeName)?.spec
    .podCIDRs;
  return objects.map((object) => {
    const node = nodes.get(object);
    if (!node || (node.metadata.name !== nodeName && node.spec.podCIDR !== newCidrs[0]))
      return object;
    const podCIDRs = node.metadata.name === nodeName ? newCidrs : previousCidrs;
    return {
      ...object,
      value: Buffer.from(
        JSON.stringify({ ...node, spec: { ...node.spec, podCIDR: podCIDRs?.[0], podCIDRs } }),
      ),
    };
  });
}
