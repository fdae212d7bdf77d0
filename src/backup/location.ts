// Where backup files are: a directory, or a prefix in an S3 bucket.

import {
  closeSync,
  createReadStream,
  existsSync,
  lstatSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { UsageError } from "../api/options/usage-error.ts";
import { readS3Settings } from "../cluster/credentials/s3-settings.ts";
import { isS3, parseBackupLocation } from "../cluster/model/backup-settings.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { explainFullDisk } from "../cluster/model/full-disk.ts";
import { chownToSudoUser, makeDirectories, sudoUser } from "../cluster/model/owner.ts";
import { ignoreSystemError, SYSTEM_STATE_DIR } from "../cluster/model/state-dir.ts";
import { errorCode } from "../platform/errors.ts";
import { tryLock } from "../platform/ffi.ts";
import { PARTIAL_SUFFIX, writeDurableStream } from "../platform/files.ts";
import { realPath } from "../platform/real-path.ts";
import { pollUntil } from "../platform/time/wait.ts";
import { readHead } from "./archive.ts";
import { backupName, withoutTime } from "./names.ts";
import { Bucket } from "./s3/bucket.ts";
import { S3Error } from "./s3/replies.ts";

export interface BackupLocation {
  /** Returns the path or URL of a file at this location. */
  displayPath(name: string): string;
  /**
   * Writes a file atomically.
   * @param onlyIfAbsent fails with the code PreconditionFailed rather than replace a file
   */
  write(name: string, content: AsyncIterable<Uint8Array>, onlyIfAbsent?: boolean): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  /** The first bytes of a file. Empty if there is no such file, and undefined if access is denied. */
  head(name: string, length: number): Promise<Buffer | undefined>;
  /** The last bytes of a file, or all of a shorter one. */
  tail(name: string, length: number): Promise<Buffer>;
  /**
   * Like `write`, but returns the name that the file has got.
   * @param content may be called again if `finalName` returns another name
   * @param finalName is asked once the content has ended
   */
  replace(
    name: string,
    content: () => AsyncIterable<Uint8Array>,
    finalName: () => Promise<string>,
  ): Promise<string>;
  /** Gives another name to a file that is about to be replaced. It may keep the first too. */
  keepAs(name: string, other: string): Promise<void>;
  list(): Promise<string[]>;
  delete(name: string): Promise<void>;
}

const errorWithCode = (message: string, code: string): Error =>
  Object.assign(new Error(message), { code });

export const isMissing = (error: unknown): boolean =>
  ["ENOENT", "NoSuchKey"].includes(errorCode(error));

const isDenied = (error: unknown): boolean => ["EACCES", "AccessDenied"].includes(errorCode(error));

/**
 * Deletes what killed attempts at this backup have left. Each writer holds a shared lock on the
 * directory until it disposes of the result, so nothing is deleted while another one is at work.
 */
async function collectPartialFiles(path: string): Promise<Disposable> {
  const dir = dirname(path);
  const held = new DisposableStack();
  const isEarlierAttempt = (name: string): boolean =>
    PARTIAL_SUFFIX.test(name) &&
    withoutTime(name.replace(PARTIAL_SUFFIX, "")) === withoutTime(basename(path));
  try {
    const fd = held.adopt(openSync(dir, "r"), closeSync);
    if (tryLock(fd))
      for (const name of readdirSync(dir).filter(isEarlierAttempt)) rmSync(join(dir, name));
    // An exclusive lock that lasts is a user's, as with `flock DIR kubun backup`.
    await pollUntil(() => tryLock(fd, "shared"), { interval: 10, timeout: 1000 });
  } catch (error) {
    // A directory that cannot be listed or locked still takes a backup.
    ignoreSystemError(error);
  }
  return held;
}

async function writeFile(
  path: string,
  content: AsyncIterable<Uint8Array>,
  finalPath?: () => Promise<string>,
): Promise<void> {
  if (existsSync(path) && !statSync(path).isFile())
    throw new UsageError(`${path} is not a regular file; use - for standard output`);
  using _ = await collectPartialFiles(path);
  const write = async (file: FileHandle): Promise<void> => {
    // Scheduled backups in root's state directory stay owned by root.
    if (!path.startsWith(`${SYSTEM_STATE_DIR}/`)) chownToSudoUser(file.fd);
    for await (const piece of content) await file.writeFile(piece);
  };
  await writeDurableStream(path, 0o600, write, finalPath).catch((error: unknown) => {
    throw explainFullDisk(error, path);
  });
}

function directory(dir: string): BackupLocation {
  return {
    displayPath: (name) => join(dir, name),
    async write(name, content, onlyIfAbsent) {
      const path = realPath(join(dir, name));
      if (onlyIfAbsent && existsSync(path))
        throw errorWithCode(`${path} exists`, "PreconditionFailed");
      await writeFile(path, content);
    },
    async replace(name, content, finalName) {
      let chosen = name;
      await writeFile(join(dir, name), content(), async () => {
        chosen = await finalName();
        return join(dir, chosen);
      });
      return chosen;
    },
    keepAs: async (name, other) => renameSync(join(dir, name), join(dir, other)),
    read: (name) => createReadStream(join(dir, name), { highWaterMark: 2 ** 20 }),
    async head(name, length) {
      // Reading a FIFO would block, and `write` refuses it.
      if (!statSync(join(dir, name), { throwIfNoEntry: false })?.isFile()) return Buffer.alloc(0);
      return await readHead(this.read(name), length).catch((error: unknown) => {
        if (!isDenied(error)) throw error;
        return undefined;
      });
    },
    tail(name, length) {
      const start = Math.max(0, statSync(join(dir, name)).size - length);
      return buffer(createReadStream(join(dir, name), { start }));
    },
    list: async () => readdirSync(dir),
    delete: async (name) => rmSync(join(dir, name), { force: true }),
  };
}

/** @param prefix empty, or ends with a slash */
export function s3Location(bucket: Bucket, prefix: string): BackupLocation {
  const displayPath = (name: string) => `s3://${bucket.name}/${prefix}${name}`;
  const explain =
    (name: string) =>
    (error: unknown): never => {
      if (!(error instanceof S3Error)) throw error;
      throw errorWithCode(`${displayPath(name)}: ${error.message} (${error.code})`, error.code);
    };
  return {
    displayPath,
    write: (name, content, onlyIfAbsent) =>
      bucket.put(prefix + name, content, onlyIfAbsent).catch(explain(name)),
    async *read(name) {
      try {
        yield* bucket.get(prefix + name);
      } catch (error) {
        explain(name)(error);
      }
    },
    async head(name, length) {
      try {
        return await readHead(this.read(name), length);
      } catch (error) {
        if (isMissing(error)) return Buffer.alloc(0);
        // S3 also gives this answer for a missing object, to credentials that cannot list.
        if (isDenied(error)) return undefined;
        throw error;
      }
    },
    tail: (name, length) => bucket.tail(prefix + name, length).catch(explain(name)),
    // S3 cannot rename, and an upload's key is chosen before its first part.
    async replace(name, content, finalName) {
      let chosen = name;
      async function* unlessRenamed(): AsyncGenerator<Uint8Array> {
        yield* content();
        chosen = await finalName();
        if (chosen !== name) throw new Error("the upload has the wrong key");
      }
      await this.write(name, unlessRenamed()).catch((error: unknown) => {
        if (chosen === name) throw error;
        return this.write(chosen, content());
      });
      return chosen;
    },
    async keepAs(name, other) {
      const isUnseen = !(await this.head(other, 1));
      await this.write(other, this.read(name), isUnseen);
    },
    list: async () =>
      (await bucket.list(prefix).catch(explain(""))).map((key) => key.slice(prefix.length)),
    delete: (name) => bucket.delete(prefix + name).catch(explain(name)),
  };
}

/**
 * Splits a path or an s3:// URL into a location and a file name. `name` is absent for a directory,
 * a bucket or a trailing slash.
 *
 * @param forWriting whether the caller will write a file. If so, a missing directory is created
 *   when `text` ends with a slash.
 */
export function openLocation(
  text: string,
  s3Config: string | undefined,
  forWriting = false,
): { location: BackupLocation; name?: string } {
  parseBackupLocation(text);
  if (isS3(text)) {
    const [bucket = "", ...path] = text.slice("s3://".length).split("/");
    // A URL would resolve these, even to another bucket.
    if (path.includes(".") || path.includes(".."))
      throw new UsageError(`${text}: an S3 URL must not have . or .. between its slashes`);
    const name = path.pop();
    const prefix = path.map((part) => `${part}/`).join("");
    return {
      location: s3Location(new Bucket(bucket, readS3Settings(s3Config)), prefix),
      ...(name ? { name } : {}),
    };
  }
  const path = resolve(text);
  if (forWriting && text.endsWith("/")) makeDirectories(path, sudoUser());
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
    return { location: directory(path) };
  if (!existsSync(forWriting ? dirname(path) : path))
    throw new UsageError(`${forWriting ? dirname(path) : path} does not exist`);
  // A link stays, and the file behind it is replaced.
  const isLink = forWriting && lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink();
  const file = isLink ? realPath(path) : path;
  return { location: directory(dirname(file)), name: basename(file) };
}

/** Credentials for writing alone see no names. */
export async function listIfAllowed(location: BackupLocation): Promise<string[]> {
  try {
    return await location.list();
  } catch (error) {
    if (isDenied(error)) return [];
    throw error;
  }
}

/** The name of a cluster's next backup, which no listed file has. */
export async function nextBackupName(
  location: BackupLocation,
  cluster: Pick<ClusterFile, "name" | "id">,
): Promise<string> {
  const existing = await listIfAllowed(location);
  // Names have a resolution of one second.
  const unusedName = (): string | false => {
    const name = backupName(cluster, new Date(), existing);
    return !existing.includes(name) && name;
  };
  return (await pollUntil(unusedName, { interval: 100 }))!;
}
