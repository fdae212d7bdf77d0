// The files of an image archive: in a directory, or in place in a plain tar.
import {
  closeSync,
  createReadStream,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname, join, posix } from "node:path";
import { bytesOf, toByteString } from "./bytes.ts";
import { decompressed } from "./compression.ts";
import { resolveInside } from "./layer.ts";
import { type TarEntry, TarError, type TarSource, tarEntries } from "./tar-reader.ts";

/** A range of bytes in a file of the host. */
export interface Extent {
  readonly file: string;
  readonly start: number;
  readonly size: number;
}

/** Finds a regular file of an archive by its name. */
export type ArchiveFiles = (name: string) => Extent | undefined;

/** Bytes that are read at each header of a tar. */
const HEADER_READ = 16 << 10;

/** Returns an entry's normalized path in the archive; "" for the root. */
const nameIn = (name: string): string =>
  posix.normalize(`/${bytesOf(name).toString()}`).replace(/^\/|\/$/g, "");

async function writeFile(path: string, entry: TarEntry): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  const fd = openSync(path, "w");
  try {
    for await (const { at, bytes } of entry.content())
      for (let done = 0; done < bytes.length;)
        done += writeSync(fd, bytes, done, bytes.length - done, at + done);
  } finally {
    closeSync(fd);
  }
}

/** Docker's legacy layout uses links, which become aliases of their targets. */
function recordLink(links: Map<string, string>, entry: TarEntry): void {
  const name = nameIn(entry.name);
  if (entry.type === "symlink")
    links.set(name, nameIn(join(dirname(name), bytesOf(entry.linkname).toString())));
  if (entry.type === "link") links.set(name, nameIn(entry.linkname));
}

/** Extracts the archive's regular files, and returns the targets of its links. */
export async function unpackArchive(file: string, directory: string): Promise<Map<string, string>> {
  const links = new Map<string, string>();
  for await (const entry of tarEntries(await decompressed(createReadStream(file)))) {
    if (entry.type === "file") await writeFile(join(directory, nameIn(entry.name)), entry);
    recordLink(links, entry);
  }
  return links;
}

export function filesInDirectory(
  directory: string,
  links: ReadonlyMap<string, string> = new Map(),
): ArchiveFiles {
  return (name) => {
    const file = resolveInside(directory, links.get(nameIn(name)) ?? name);
    const stats = statSync(file, { throwIfNoEntry: false });
    return stats?.isFile() ? { file, start: 0, size: stats.size } : undefined;
  };
}

function seekable(fd: number, size: number): TarSource {
  let position = 0;
  return {
    async *[Symbol.asyncIterator]() {
      for (;;) {
        const chunk = Buffer.allocUnsafe(HEADER_READ);
        const length = readSync(fd, chunk, 0, chunk.length, position);
        if (length === 0) return;
        position += length;
        yield chunk.subarray(0, length);
      }
    },
    seek(length) {
      const passed = Math.min(length, size - position);
      position += passed;
      return passed;
    },
  };
}

/**
 * Reads only the headers of a plain tar. Undefined if it has sparse files, which must be extracted.
 */
export async function filesInTar(file: string): Promise<ArchiveFiles | undefined> {
  const extents = new Map<string, Extent>();
  const links = new Map<string, string>();
  const fd = openSync(file, "r");
  try {
    const { size } = fstatSync(fd);
    for await (const entry of tarEntries(seekable(fd, size))) {
      recordLink(links, entry);
      if (entry.type !== "file") continue;
      if (entry.offset === undefined) return undefined;
      if (entry.offset + entry.size > size)
        throw new TarError("the archive ends in the middle of a file");
      extents.set(nameIn(entry.name), { file, start: entry.offset, size: entry.size });
    }
  } finally {
    closeSync(fd);
  }
  return (name) => {
    const normalized = nameIn(toByteString(name));
    return extents.get(links.get(normalized) ?? normalized);
  };
}

export function readExtent({ file, start, size }: Extent): Buffer {
  const bytes = Buffer.alloc(size);
  const fd = openSync(file, "r");
  try {
    return bytes.subarray(0, readSync(fd, bytes, 0, size, start));
  } finally {
    closeSync(fd);
  }
}
