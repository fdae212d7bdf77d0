// A rotating log file, with the same file names and limits as upstream's
// (gopkg.in/natefinch/lumberjack.v2).
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { gzipSync } from "node:zlib";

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

export class LogFile {
  readonly #options: LogFileOptions;
  readonly #now: () => number;
  #fd: number;
  #size: number;

  /** Throws if the file cannot be opened for writing. */
  constructor(options: LogFileOptions) {
    this.#options = options;
    this.#now = options.now ?? Date.now;
    mkdirSync(dirname(options.path), { recursive: true, mode: 0o700 });
    [this.#fd, this.#size] = this.#open();
    this.#removeOldBackups();
  }

  #open(): [fd: number, size: number] {
    const fd = openSync(this.#options.path, "a", 0o600);
    return [fd, fstatSync(fd).size];
  }

  /** Writes a line synchronously. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#size > 0 && this.#size + bytes.length > this.#options.maxSize) this.#rotate();
    for (let at = 0; at < bytes.length; ) at += writeSync(this.#fd, bytes, at);
    this.#size += bytes.length;
  }

  close(): void {
    closeSync(this.#fd);
  }

  /** Returns the path for a rotated file, such as "audit-2026-01-31T10-20-30.400.log". */
  #backupPath(at: number): string {
    const { path } = this.#options;
    const extension = extname(path);
    const time = new Date(at).toISOString().slice(0, -1).replaceAll(":", "-");
    return join(dirname(path), `${basename(path, extension)}-${time}${extension}`);
  }

  #rotate(): void {
    const old = this.#backupPath(this.#now());
    renameSync(this.#options.path, old);
    closeSync(this.#fd);
    [this.#fd, this.#size] = this.#open();
    if (this.#options.compress) {
      writeFileSync(old + GZIP_SUFFIX, gzipSync(readFileSync(old)), { mode: 0o600 });
      rmSync(old);
    }
    this.#removeOldBackups();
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
