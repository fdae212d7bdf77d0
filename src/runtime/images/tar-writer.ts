// Encodes ustar headers, with a pax header for values that do not fit (POSIX pax(1)). Names are as
// in bytes.ts.
import { bytesOf } from "./bytes.ts";
import type { EntryType, TarEntry } from "./tar-reader.ts";

const BLOCK = 512;
const flags: Readonly<Record<EntryType, string>> = {
  file: "0",
  link: "1",
  symlink: "2",
  "character-device": "3",
  "block-device": "4",
  directory: "5",
  fifo: "6",
};
const SECOND = 1_000_000_000n;

export type TarHeader = Pick<TarEntry, "name" | "type"> & Partial<Omit<TarEntry, "content">>;

/** The padding that must follow an entry's content. */
export const paddingOf = (size: number): Buffer => Buffer.alloc((BLOCK - (size % BLOCK)) % BLOCK);

/** Ends an archive. */
export const endOfArchive: Buffer = Buffer.alloc(2 * BLOCK);

/** Encodes a pax record, "length key=value". The length includes its own digits. */
function record(key: string, value: Buffer): Buffer {
  const rest = Buffer.concat([Buffer.from(` ${key}=`), value, Buffer.from("\n")]);
  let length = rest.length + 1;
  while (String(length).length + rest.length !== length)
    length = String(length).length + rest.length;
  return Buffer.concat([Buffer.from(String(length)), rest]);
}

function ustar(
  flag: string,
  fields: {
    name: string;
    linkname: string;
    numbers: readonly (readonly [at: number, digits: number, value: number])[];
  },
): Buffer {
  const block = Buffer.alloc(BLOCK);
  block.write(fields.name.slice(0, 100), 0, "latin1");
  block.write(fields.linkname.slice(0, 100), 157, "latin1");
  for (const [at, digits, value] of fields.numbers)
    block.write(value.toString(8).padStart(digits, "0"), at, "latin1");
  block.write(flag, 156, "latin1");
  block.write("ustar\x0000", 257, "latin1");
  block.fill(" ", 148, 156);
  const sum = block.reduce((total, byte) => total + byte, 0);
  block.write(`${sum.toString(8).padStart(6, "0")}\0 `, 148, "latin1");
  return block;
}

/**
 * Encodes an entry's header. The caller must then write the entry's content, followed by
 * `paddingOf(size)`.
 */
export function tarHeader(entry: TarHeader): Buffer {
  const { name, type, linkname = "", mtime = 0n } = entry;
  const records: Buffer[] = [];
  /** A number that overflows its field goes into a pax record. */
  const numberField = (key: string, at: number, digits: number, value: number) => {
    const fits = value >= 0 && value < 8 ** digits;
    if (!fits) records.push(record(key, Buffer.from(String(value))));
    return [at, digits, fits ? value : 0] as const;
  };
  if (name.length > 100) records.push(record("path", bytesOf(name)));
  if (linkname.length > 100) records.push(record("linkpath", bytesOf(linkname)));
  if (mtime % SECOND !== 0n)
    records.push(
      record("mtime", Buffer.from(`${mtime / SECOND}.${String(mtime % SECOND).padStart(9, "0")}`)),
    );
  for (const [key, value] of entry.xattrs ?? [])
    records.push(record(`SCHILY.xattr.${key}`, Buffer.from(value)));
  const numbers = [
    [100, 7, entry.mode ?? 0o644] as const,
    numberField("uid", 108, 7, entry.uid ?? 0),
    numberField("gid", 116, 7, entry.gid ?? 0),
    numberField("size", 124, 11, type === "file" ? (entry.size ?? 0) : 0),
    numberField("mtime", 136, 11, Number(mtime / SECOND)),
    [329, 7, entry.devmajor ?? 0] as const,
    [337, 7, entry.devminor ?? 0] as const,
  ];
  const header = ustar(flags[type], { name, linkname, numbers });
  if (records.length === 0) return header;
  const pax = Buffer.concat(records);
  const paxHeader = ustar("x", {
    name: "PaxHeader",
    linkname: "",
    numbers: [
      [100, 7, 0o644],
      [124, 11, pax.length],
    ],
  });
  return Buffer.concat([paxHeader, pax, paddingOf(pax.length), header]);
}
