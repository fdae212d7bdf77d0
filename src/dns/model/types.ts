// Record type codes by mnemonic (RFC 1035 and others).

const numbers: Readonly<Record<string, number>> = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  HINFO: 13,
  MX: 15,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  NAPTR: 35,
  DNAME: 39,
  DS: 43,
  SSHFP: 44,
  RRSIG: 46,
  NSEC: 47,
  DNSKEY: 48,
  NSEC3: 50,
  TLSA: 52,
  SVCB: 64,
  HTTPS: 65,
  SPF: 99,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
  CAA: 257,
};
const names = new Map(Object.entries(numbers).map(([name, number]) => [number, name]));

/** Also accepts the generic form "TYPE65". Returns undefined for an unknown name. */
export function typeNumber(name: string): number | undefined {
  const [, plain] = /^TYPE(\d{1,5})$/.exec(name) ?? [];
  return plain === undefined ? numbers[name] : Number(plain);
}

export const typeText = (number: number): string => names.get(number) ?? `TYPE${number}`;
