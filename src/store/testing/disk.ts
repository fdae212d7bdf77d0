// A temporary directory whose file system calls a test can observe and fail. No test can cut the
// power, so the order of these calls is what shows that data would survive it.
import { spyOn } from "bun:test";
import * as fs from "node:fs";
import * as fsPromises from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import * as files from "../wal/files.ts";

type Call = (...args: never[]) => unknown;

/** The calls that decide what is on the disk after a power cut. */
const CHANGES = ["write", "truncate", "sync", "rename", "remove"];

/** A file's name without leading zeros and random parts, such as `1-1.wal` or `spare.tmp`. */
const shortName = (path: string): string =>
  basename(path)
    .replace(/^[\da-f-]{36}\./, "")
    .replaceAll(/\b0+(?=[\da-f])/g, "");

/** Syncs are recorded and not executed, which keeps tests fast. */
export class TestDisk implements Disposable {
  readonly dir = fs.mkdtempSync(join(tmpdir(), "kubun-disk-"));
  /** A larger preallocation fails, as on a full disk. */
  freeBytes = Number.POSITIVE_INFINITY;
  /** A longer write is partial. */
  maxWriteBytes = Number.POSITIVE_INFINITY;
  /** Called before each call, with a text such as `sync 1-1.wal`. Throw to fail the call. */
  beforeCall: ((call: string) => void) | undefined;
  readonly #calls: string[] = [];
  readonly #failures = new Map<string, string>();
  readonly #openPaths = new Map<number, string>();
  readonly #spies = new DisposableStack();

  constructor() {
    this.#replace(fs, "openSync", (real, path: string, ...rest: unknown[]) => {
      const isOwn = this.#record("open", path);
      const fd = real(path, ...rest) as number;
      if (isOwn) this.#openPaths.set(fd, path);
      return fd;
    });
    this.#replace(fs, "closeSync", (real, fd: number) => {
      this.#openPaths.delete(fd);
      real(fd);
    });
    this.#replace(fs, "writeSync", (real, fd: number, ...rest: unknown[]) => {
      if (!this.#record("write", fd)) return real(fd, ...rest);
      const [bytes, offset, length, position] = rest;
      return real(fd, bytes, offset, Math.min(length as number, this.maxWriteBytes), position);
    });
    this.#replace(fs, "renameSync", (real, from: string, to: string) => {
      this.#record("rename", from, to);
      real(from, to);
      for (const [fd, path] of this.#openPaths) if (path === from) this.#openPaths.set(fd, to);
    });
    for (const name of ["fsyncSync", "fdatasyncSync"])
      this.#replace(fs, name, (real, fd: number) => this.#record("sync", fd) || real(fd));
    this.#replace(fs, "write", (real, fd: number, ...rest: unknown[]) => {
      // A spare segment is filled in the background, at any time.
      if (!this.#openPaths.get(fd)?.endsWith(".snap.tmp")) return real(fd, ...rest);
      const done = rest.pop() as (error: unknown, count?: number) => void;
      const write = () => fs.writeSync(fd, ...(rest as [Uint8Array, number, number, null]));
      setImmediate(() => Promise.try(write).then((count) => done(null, count), done));
    });
    this.#replace(fsPromises, "rename", async (real, from: string, to: string) => {
      this.#record("rename", from, to);
      await real(from, to);
    });
    for (const name of ["fsync", "fdatasync"])
      this.#replace(fs, name, (real, fd: number, done: (error: unknown) => void) => {
        if (!this.#openPaths.has(fd)) return real(fd, done);
        // It is recorded when it ends, so a caller that does not wait shows in the order.
        setImmediate(() =>
          Promise.try(() => this.#record("sync", fd)).then(() => done(null), done),
        );
      });
    this.#replace(files, "preallocate", (real, fd: number, offset: number, length: number) => {
      const isOwn = this.#record("preallocate", fd);
      return isOwn && length > this.freeBytes ? false : real(fd, offset, length);
    });
    this.#observe(fs, "ftruncateSync", "truncate");
    this.#observe(fs, "rmSync", "remove");
    this.#observe(fsPromises, "rm", "remove");
    this.#observe(files, "dropPageCache", "evict");
  }

  /** The short names of the files that are open. */
  get openFiles(): string[] {
    return [...this.#openPaths.values()].map(shortName);
  }

  /** The short names of a directory's files, sorted. */
  list(dir: string): string[] {
    return fs.readdirSync(dir).sort().map(shortName);
  }

  /** Returns the calls of these kinds since the last time, and forgets all calls. */
  takeCalls(kinds: readonly string[] = CHANGES): string[] {
    return this.#calls.splice(0).filter((call) => kinds.includes(call.split(" ")[0]!));
  }

  /** Fails the next such call, with an errno's name as the error's code and message. */
  failOnce(call: string, code: string): void {
    this.#failures.set(call, code);
  }

  [Symbol.dispose](): void {
    this.#spies.dispose();
    // A spare segment closes itself after its current write, when the number could be another file's.
    for (const [fd, path] of this.#openPaths) if (shortName(path) !== "spare.tmp") fs.closeSync(fd);
    fs.rmSync(this.dir, { recursive: true, force: true });
  }

  /** Returns false for the files of other directories, which it leaves alone. */
  #record(kind: string, file: string | number, newPath?: string): boolean {
    const path = typeof file === "number" ? this.#openPaths.get(file) : String(file);
    if (!path?.startsWith(this.dir)) return false;
    const call = `${kind} ${shortName(path)}${newPath ? ` to ${shortName(newPath)}` : ""}`;
    this.beforeCall?.(call);
    const code = this.#failures.get(call);
    if (this.#failures.delete(call)) throw Object.assign(new Error(code), { code });
    this.#calls.push(call);
    return true;
  }

  #observe(module: object, name: string, kind: string): void {
    this.#replace(module, name, (real, file: string | number, ...rest: unknown[]) => {
      this.#record(kind, file);
      return real(file, ...rest);
    });
  }

  #replace<Args extends unknown[]>(
    module: object,
    name: string,
    replacement: (real: (...args: unknown[]) => unknown, ...args: Args) => unknown,
  ): void {
    const real = Reflect.get(module, name);
    const spy = spyOn(module as Record<string, Call>, name);
    spy.mockImplementation((...args) => replacement(real, ...(args as unknown as Args)));
    this.#spies.defer(() => spy.mockRestore());
  }
}
