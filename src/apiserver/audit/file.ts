// A rotating log file, with the same file names and limits as upstream's
// (gopkg.in/natefinch/lumberjack.v2).
import {
  closeSync,
  createReadStream,
  createWriteStream,
  fchmodSync,
  fchownSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeSync,
} from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { logger } from "../../platform/log.ts";

const log = logger("kube-apiserver");

export interface LogFileOptions {
  readonly path: string;
  /** The size in bytes at which the file is rotated. */
  readonly maxSize: number;
  /** How long rotated files are kept, in milliseconds. 0 means no limit. */
  readonly maxAge: number;
  /** The maximum number of rotated files to keep. 0 means no limit. */
  readonly maxBackups: number;
  /** Whether rotated files are compressed with gzip. */
  readonly compress: boolean;
  readonly now?: () => number;
}

const GZIP_SUFFIX = ".gz";

/** Creates a file with the permissions of the one that it follows, which log collectors rely on. */
function openLike(path: string, flags: "a" | "w", previous: Stats | undefined): number {
  const fd = openSync(path, flags, 0o600);
  if (!previous) return fd;
  try {
    fchmodSync(fd, previous.mode & 0o777);
    fchownSync(fd, previous.uid, previous.gid);
  } catch (error) {
    log.error("Failed to give an audit log its previous mode and owner", error, { path });
  }
  return fd;
}

async function compress(path: string): Promise<void> {
  const previous = statSync(path, { throwIfNoEntry: false });
  if (!previous) return;
  const fd = openLike(path + GZIP_SUFFIX, "w", previous);
  await pipeline(createReadStream(path), createGzip(), createWriteStream("", { fd }));
  rmSync(path);
}

export class LogFile {
  readonly #options: LogFileOptions;
  readonly #now: () => number;
  #fd: number | undefined;
  #size = 0;
  /** A device or a pipe, such as /dev/stdout, is never rotated. */
  #isRegular = false;
  #compressing: Promise<void> = Promise.resolve();

  /** Throws if the file cannot be opened for writing. */
  constructor(options: LogFileOptions) {
    this.#options = options;
    this.#now = options.now ?? Date.now;
    this.#open();
    this.#removeOldBackups();
  }

  #open(previous?: Stats): void {
    const { path } = this.#options;
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const fd = openLike(path, "a", previous);
    if (this.#fd !== undefined) closeSync(this.#fd);
    const stats = fstatSync(fd);
    this.#fd = fd;
    this.#size = stats.size;
    this.#isRegular = stats.isFile();
  }

  /** Writes a line synchronously. Throws after `close`. */
  write(line: string): void {
    if (this.#fd === undefined) throw new Error("the audit log is closed");
    const bytes = Buffer.from(line);
    const isFull = this.#size > 0 && this.#size + bytes.length > this.#options.maxSize;
    if (isFull && this.#isRegular) this.#rotate();
    for (let at = 0; at < bytes.length;) at += writeSync(this.#fd, bytes, at);
    this.#size += bytes.length;
  }

  /** Resolves when rotated files are compressed. */
  close(): Promise<void> {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
    return this.#compressing;
  }

  /** Returns the path for a rotated file, such as "audit-2026-01-31T10-20-30.400.log". */
  #backupPath(at: number): string {
    const { path } = this.#options;
    const extension = extname(path);
    const time = new Date(at).toISOString().slice(0, -1).replaceAll(":", "-");
    return join(dirname(path), `${basename(path, extension)}-${time}${extension}`);
  }

  #rotate(): void {
    const { path } = this.#options;
    const old = this.#backupPath(this.#now());
    // Another program, such as logrotate, may have moved the file away.
    const previous = statSync(path, { throwIfNoEntry: false });
    if (previous) renameSync(path, old);
    this.#open(previous);
    if (!this.#options.compress) return this.#removeOldBackups();
    // In the background, because 100 MB take seconds.
    this.#compressing = this.#compressing
      .then(() => compress(old))
      .then(() => this.#removeOldBackups())
      .catch((error: Error) => log.error("Failed to compress an audit log", error, { path: old }));
  }

  #removeOldBackups(): void {
    const { path, maxBackups, maxAge } = this.#options;
    if (maxBackups === 0 && maxAge === 0) return;
    const [directory, extension] = [dirname(path), extname(path)];
    const start = `${basename(path, extension)}-`;
    const oldest = maxAge > 0 ? this.#now() - maxAge : Number.NEGATIVE_INFINITY;
    const backups = readdirSync(directory).flatMap((name) => {
      const plain = name.endsWith(GZIP_SUFFIX) ? name.slice(0, -GZIP_SUFFIX.length) : name;
      const time =
        plain.startsWith(start) && plain.endsWith(extension)
          ? plain.slice(start.length, plain.length - extension.length)
          : "";
      const m = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3})$/.exec(time);
      return m ? [{ name, at: Date.parse(`${m[1]}:${m[2]}:${m[3]}Z`) }] : [];
    });
    backups.sort((a, b) => b.at - a.at);
    for (const [i, { name, at }] of backups.entries())
      if (at < oldest || (maxBackups > 0 && i >= maxBackups))
        rmSync(join(directory, name), { force: true });
  }
}
