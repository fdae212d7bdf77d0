// The memory that the backend shares with its worker: see wasm/overlay/layout.ts.
import { setTimeout as delay } from "node:timers/promises";
import * as L from "../../../wasm/overlay/layout.ts";
import { type Address, addressBits, type Family, type Network } from "../../api/rules/ip.ts";
import { addressOf } from "../../platform/ffi.ts";
import { type RoutedNetwork, toBuckets, toRanges } from "./routes.ts";

const u64 = (n: bigint) => BigInt.asUintN(64, n);
const maskOf = (family: Family, prefix: number) => {
  const width = addressBits(family);
  return BigInt.asUintN(width, -1n << BigInt(width - prefix));
};

export class OverlayMemory {
  readonly memory = new WebAssembly.Memory({ initial: L.PAGES, maximum: L.PAGES, shared: true });
  readonly #view = new DataView(this.memory.buffer);
  readonly #words = new Int32Array(this.memory.buffer);
  #spare = 0;

  constructor() {
    this.#view.setBigUint64(L.ORIGIN, BigInt(addressOf(new Uint8Array(this.memory.buffer))), true);
    this.setOwnSubnet("IPv4", undefined);
    this.setOwnSubnet("IPv6", undefined);
    this.#load([], []);
  }

  set offload(flags: number) {
    this.#view.setUint32(L.OFFLOAD, flags, true);
  }

  set mtu(bytes: number) {
    this.#view.setUint32(L.MTU, bytes, true);
  }

  /** Sets the host's own subnet, and the source address of ICMP errors. */
  setOwnSubnet(family: Family, subnet: Network | undefined, device?: Address): void {
    const mask = subnet ? maskOf(family, subnet.prefix) : 0n;
    // With a mask of 0, a base of 1 matches no address.
    const base = subnet?.base ?? 1n;
    if (family === "IPv4") {
      this.#view.setUint32(L.OWN4, Number(base), true);
      this.#view.setUint32(L.OWN4_MASK, Number(mask), true);
      this.#view.setUint32(L.DEVICE4, Number(device?.value ?? 0n), true);
      return;
    }
    const setUint128 = (at: number, value: bigint, littleEndian: boolean) => {
      this.#view.setBigUint64(at, u64(value >> 64n), littleEndian);
      this.#view.setBigUint64(at + 8, u64(value), littleEndian);
    };
    setUint128(L.OWN6, base, true);
    setUint128(L.OWN6_MASK, mask, true);
    // This address is stored in network byte order.
    setUint128(L.DEVICE6, device?.value ?? 0n, false);
  }

  /**
   * Activates a new routing table.
   * @param hops Each next hop's sockaddr_in or sockaddr_in6.
   */
  async setRoutes(networks: readonly RoutedNetwork[], hops: readonly Uint8Array[]): Promise<void> {
    // The tables are double-buffered. The worker may still be reading the spare table for its
    // current batch, so wait for it.
    while (Atomics.load(this.#words, L.USING / 4) === this.#spareTable) await delay(1);
    this.#load(networks, hops);
  }

  get #spareTable(): number {
    return L.TABLES + this.#spare * L.TABLE_BYTES;
  }

  #load(networks: readonly RoutedNetwork[], hops: readonly Uint8Array[]): void {
    const ranges4 = toRanges("IPv4", networks);
    const ranges6 = toRanges("IPv6", networks);
    let end = L.TABLE_HEADER;
    const allocate = (bytes: number) => {
      const at = end;
      end += Math.ceil(bytes / 16) * 16;
      return at;
    };
    const buckets = toBuckets(ranges4);
    const at = {
      starts4: allocate(ranges4.length * 4),
      hops4: allocate(ranges4.length * 4),
      starts6: allocate(ranges6.length * 16),
      hops6: allocate(ranges6.length * 4),
      hops: allocate(hops.length * L.HOP_BYTES),
      buckets4: allocate(buckets.nextHops.length * 4),
    };
    if (end > L.TABLE_BYTES)
      throw new Error(`${networks.length} subnets exceed the limit of the udp backend`);
    const table = this.#spareTable;
    const v = this.#view;
    const words: [number, number][] = [
      [L.ROUTES4, ranges4.length],
      [L.STARTS4, at.starts4],
      [L.HOPS4, at.hops4],
      [L.FIRST4, buckets.first],
      [L.SPAN4, buckets.span],
      [L.SHIFT4, buckets.shift],
      [L.BUCKETS4, at.buckets4],
      [L.ROUTES6, ranges6.length],
      [L.STARTS6, at.starts6],
      [L.HOPS6, at.hops6],
      [L.NEXT_HOPS, at.hops],
    ];
    for (const [word, value] of words) v.setUint32(table + word, value, true);
    for (const [i, found] of buckets.nextHops.entries())
      v.setInt32(table + at.buckets4 + i * 4, found, true);
    for (const [i, r] of ranges4.entries()) {
      v.setUint32(table + at.starts4 + i * 4, Number(r.start), true);
      v.setInt32(table + at.hops4 + i * 4, r.hop, true);
    }
    for (const [i, r] of ranges6.entries()) {
      v.setBigUint64(table + at.starts6 + i * 16, u64(r.start >> 64n), true);
      v.setBigUint64(table + at.starts6 + i * 16 + 8, u64(r.start), true);
      v.setInt32(table + at.hops6 + i * 4, r.hop, true);
    }
    for (const [i, sockaddr] of hops.entries()) {
      const hop = table + at.hops + i * L.HOP_BYTES;
      new Uint8Array(this.memory.buffer, hop, L.HOP_BYTES).fill(0);
      new Uint8Array(this.memory.buffer, hop, sockaddr.length).set(sockaddr);
      v.setUint32(hop + L.NAME_LENGTH, sockaddr.length, true);
    }
    Atomics.store(this.#words, L.TABLE / 4, table);
    this.#spare = 1 - this.#spare;
  }

  /** Asks the worker to stop. It checks after each batch, and when it is woken. */
  set stopRequested(requested: boolean) {
    Atomics.store(this.#words, L.STOP / 4, requested ? 1 : 0);
  }

  /** Reads a counter of the send (0) or the receive (1) direction. */
  readCounter(direction: 0 | 1, counter: number): bigint {
    return this.#view.getBigUint64(L.COUNTERS + direction * L.COUNTERS_BYTES + counter * 8, true);
  }
}
