// Which shared libraries a program needs, from its ELF headers
// (elf(5): PT_INTERP, PT_DYNAMIC, DT_NEEDED), without running it.
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";

export interface ElfDependencies {
  /** Path of the dynamic linker; undefined for a static program. */
  interpreter?: string;
  /** Names such as "libc.so.6". */
  needed: string[];
}

/** EM_AARCH64 or EM_X86_64. */
const OWN_MACHINE = process.arch === "arm64" ? 183 : 62;
const PT_LOAD = 1;
const PT_DYNAMIC = 2;
const PT_INTERP = 3;
const DT_NEEDED = 1n;
const DT_STRTAB = 5n;
const DT_STRSZ = 10n;

interface Segment {
  type: number;
  offset: number;
  address: bigint;
  size: number;
}

/** Reads a 64-bit little-endian ELF file. @throws Error if it is something else. */
export function elfDependencies(path: string): ElfDependencies {
  const fd = openSync(path, "r");
  try {
    const readAt = (offset: number, length: number) => {
      const buffer = Buffer.alloc(length);
      readSync(fd, buffer, 0, length, offset);
      return buffer;
    };
    const head = readAt(0, 64);
    if (head.readUInt32BE(0) !== 0x7f454c46 || head[4] !== 2 || head[5] !== 1)
      throw new Error(`${path} is not a 64-bit ELF file`);
    if (head.readUInt16LE(18) !== OWN_MACHINE)
      throw new Error(`${path} is for another architecture`);
    const entrySize = head.readUInt16LE(54);
    const table = readAt(Number(head.readBigUInt64LE(32)), entrySize * head.readUInt16LE(56));
    const segments: Segment[] = [];
    for (let i = 0; i < table.length; i += entrySize) {
      segments.push({
        type: table.readUInt32LE(i),
        offset: Number(table.readBigUInt64LE(i + 8)),
        address: table.readBigUInt64LE(i + 16),
        size: Number(table.readBigUInt64LE(i + 32)),
      });
    }
    const interp = segments.find((s) => s.type === PT_INTERP);
    const dynamic = segments.find((s) => s.type === PT_DYNAMIC);
    const interpreter =
      interp && readAt(interp.offset, interp.size).toString().replace(/\0.*$/, "");
    if (dynamic === undefined) return { interpreter, needed: [] };

    const entries = readAt(dynamic.offset, dynamic.size);
    const values = new Map<bigint, bigint[]>();
    for (let i = 0; i + 16 <= entries.length; i += 16) {
      const tag = entries.readBigUInt64LE(i);
      if (tag === 0n) break;
      values.getOrInsert(tag, []).push(entries.readBigUInt64LE(i + 8));
    }
    const address = values.get(DT_STRTAB)?.[0] ?? 0n;
    const stringsSegment = segments.find(
      (s) => s.type === PT_LOAD && address >= s.address && address < s.address + BigInt(s.size),
    );
    if (stringsSegment === undefined) return { interpreter, needed: [] };
    const strings = readAt(
      stringsSegment.offset + Number(address - stringsSegment.address),
      Number(values.get(DT_STRSZ)?.[0] ?? 0n),
    );
    const needed = (values.get(DT_NEEDED) ?? []).map((o) =>
      strings.toString("latin1", Number(o), strings.indexOf(0, Number(o))),
    );
    return { interpreter, needed };
  } finally {
    closeSync(fd);
  }
}

/**
 * Directories that the dynamic linker searches: its configuration, then its defaults (ld.so(8)).
 */
function libraryDirs(): string[] {
  const triplet = process.arch === "arm64" ? "aarch64-linux-gnu" : "x86_64-linux-gnu";
  const configured: string[] = [];
  for (const file of existsSync("/etc/ld.so.conf.d")
    ? readdirSync("/etc/ld.so.conf.d").sort()
    : []) {
    for (const line of readFileSync(join("/etc/ld.so.conf.d", file), "utf8").split("\n"))
      if (line.startsWith("/")) configured.push(line.trim());
  }
  return [
    ...new Set([
      ...configured,
      `/lib/${triplet}`,
      `/usr/lib/${triplet}`,
      "/lib64",
      "/usr/lib64",
      "/lib",
      "/usr/lib",
    ]),
  ];
}

/** Finds shared libraries, and reads each file only once. */
export class LibraryResolver {
  readonly #dirs: readonly string[];
  readonly #paths = new Map<string, string | undefined>();
  readonly #dependencies = new Map<string, ElfDependencies>();

  constructor(dirs: readonly string[] = libraryDirs()) {
    this.#dirs = dirs;
  }

  /** Returns the path of a library such as "libc.so.6". */
  find(name: string): string | undefined {
    if (!this.#paths.has(name)) {
      const candidates = this.#dirs.map((dir) => join(dir, name));
      const found = candidates.find((path) => existsSync(path) && this.#isLoadable(path));
      this.#paths.set(name, found);
    }
    return this.#paths.get(name);
  }

  /**
   * Returns the host paths of a program's dynamic linker and of all shared libraries that it needs,
   * transitively.
   * @throws Error naming a library that can't be found.
   */
  sharedObjects(program: string): string[] {
    const found = new Set<string>();
    const todo = [program];
    const interpreters = new Set<string>();
    for (let path = todo.pop(); path !== undefined; path = todo.pop()) {
      const { interpreter, needed } = this.#read(path);
      if (interpreter !== undefined) interpreters.add(interpreter);
      for (const name of needed) {
        if ([...interpreters].some((i) => i.endsWith(`/${name}`))) continue;
        const library = this.find(name);
        if (library === undefined)
          throw new Error(
            `${program} needs ${name}, which was not found in ${this.#dirs.join(", ")}`,
          );
        if (!found.has(library)) todo.push(library);
        found.add(library);
      }
    }
    return [...interpreters, ...found];
  }

  #read(path: string): ElfDependencies {
    return this.#dependencies.getOrInsertComputed(path, () => elfDependencies(path));
  }

  #isLoadable(path: string): boolean {
    try {
      this.#read(path);
      return true;
    } catch {
      // The linker also passes over the libraries of other architectures.
      return false;
    }
  }
}
