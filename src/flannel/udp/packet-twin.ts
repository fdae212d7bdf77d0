// Packet access for the TypeScript reference implementation of the WebAssembly overlay.
import * as L from "../../../wasm/overlay/layout.ts";

export const TCP = 6;
export const UDP = 17;
export const FIN = 1;
export const FIN_PSH = 9;

export type PacketMemory = ReturnType<typeof packetMemory>;

export function packetMemory(memory: WebAssembly.Memory) {
  const view = new DataView(memory.buffer);
  const u8 = new Uint8Array(memory.buffer);
  const origin = view.getBigUint64(L.ORIGIN, true);
  const u32 = (at: number) => view.getUint32(at, true);
  const hasOffload = (flag: number) => (u32(L.OFFLOAD) & flag) !== 0;
  const setPointer = (at: number, target: number) =>
    view.setBigUint64(at, origin + BigInt(target), true);
  const setU64 = (at: number, value: number) => view.setBigUint64(at, BigInt(value), true);
  const isV6 = (at: number) => view.getUint8(at) >> 4 === 6;
  const addToCounter = (area: number, counter: number, by: number) => {
    const at = L.COUNTERS + (area === L.AREA_OUT ? 0 : L.COUNTERS_BYTES) + counter * 8;
    view.setBigUint64(at, view.getBigUint64(at, true) + BigInt(by), true);
  };

  /** Sums 16-bit words in network byte order. The kernel sums them in memory order. */
  function sumWords(at: number, length: number): number {
    let total = 0;
    for (let i = 0; i + 1 < length; i += 2) total += view.getUint16(at + i);
    if (length % 2 === 1) total += view.getUint8(at + length - 1) << 8;
    while (total > 0xffff) total = (total & 0xffff) + (total >>> 16);
    return total;
  }
  const checksum = (...sums: number[]) => {
    let total = sums.reduce((a, b) => a + b, 0);
    while (total > 0xffff) total = (total & 0xffff) + (total >>> 16);
    return total ^ 0xffff;
  };
  const pseudoHeaderSum = (at: number, protocol: number, length: number) =>
    (isV6(at) ? sumWords(at + 8, 32) : sumWords(at + 12, 8)) + protocol + length;

  function lookup4(table: number, address: number): number {
    const offset = (address - u32(table + L.FIRST4)) >>> 0;
    if (offset > u32(table + L.SPAN4)) return -1;
    const bucket = view.getInt32(
      table + u32(table + L.BUCKETS4) + (offset >>> u32(table + L.SHIFT4)) * 4,
      true,
    );
    if (bucket >= -1) return bucket;
    const starts = table + u32(table + L.STARTS4);
    let [low, high] = [-2 - bucket, u32(table + L.ROUTES4) - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (u32(starts + middle * 4) <= address >>> 0) low = middle;
      else high = middle - 1;
    }
    return view.getInt32(table + u32(table + L.HOPS4) + low * 4, true);
  }
  function lookup6(table: number, upper: bigint, lower: bigint): number {
    const starts = table + u32(table + L.STARTS6);
    const address = (BigInt.asUintN(64, upper) << 64n) | BigInt.asUintN(64, lower);
    let [low, high] = [0, u32(table + L.ROUTES6) - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const start =
        (view.getBigUint64(starts + middle * 16, true) << 64n) |
        view.getBigUint64(starts + middle * 16 + 8, true);
      if (start <= address) low = middle;
      else high = middle - 1;
    }
    return view.getInt32(table + u32(table + L.HOPS6) + low * 4, true);
  }
  const lookupNextHop = (at: number, v4: number, v6: number) =>
    isV6(at)
      ? lookup6(u32(L.TABLE), view.getBigUint64(at + v6), view.getBigUint64(at + v6 + 8))
      : lookup4(u32(L.TABLE), view.getUint32(at + v4));
  const sockaddrOffsetOf = (hop: number) =>
    u32(L.TABLE) + u32(u32(L.TABLE) + L.NEXT_HOPS) + hop * L.HOP_BYTES;

  function packetLength(at: number, length: number): number {
    const version = length < 20 ? 0 : view.getUint8(at) >> 4;
    if (version === 6 && length >= 40) {
      const total = 40 + view.getUint16(at + 4);
      return total > length ? -1 - L.MALFORMED : total;
    }
    const header = version === 4 ? (view.getUint8(at) & 15) * 4 : 0;
    const total = header < 20 ? 0 : view.getUint16(at + 2);
    if (header < 20 || total < header || total > length) return -1 - L.MALFORMED;
    return sumWords(at, header) === 0xffff ? total : -1 - L.CHECKSUM;
  }
  function decrementTtl(at: number): void {
    const byte = isV6(at) ? at + 7 : at + 8;
    view.setUint8(byte, view.getUint8(byte) - 1);
    if (isV6(at)) return;
    const check = view.getUint16(at + 10, true) + 1;
    view.setUint16(at + 10, check >= 0xffff ? check + 1 : check, true);
  }

  return {
    view,
    u8,
    u32,
    hasOffload,
    setPointer,
    setU64,
    isV6,
    addToCounter,
    sumWords,
    checksum,
    pseudoHeaderSum,
    lookup4,
    lookup6,
    lookupNextHop,
    sockaddrOffsetOf,
    packetLength,
    decrementTtl,
  };
}
