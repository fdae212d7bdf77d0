// Where backup files are: a directory, or a prefix in an S3 bucket.

import {
  closeSync,
  createReadStream,
  existsSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { parseEnv } from "node:util";
import { UsageError } from "../api/options/usage-error.ts";
import { isS3, parseBackupLocation } from "../cluster/model/backup-settings.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { explainFullDisk } from "../cluster/model/full-disk.ts";
import { chownToSudoUser, makeDirectories, sudoUser } from "../cluster/model/owner.ts";
import { ignoreSystemError, SYSTEM_STATE_DIR } from "../cluster/model/state-dir.ts";
import { backupMagic } from "../platform/backup-magic.ts";
import { tryLock } from "../platform/ffi.ts";
import { PARTIAL_SUFFIX, writeDurableStream } from "../platform/files.ts";
import { realPath } from "../platform/real-path.ts";
import { Bucket, type S3Settings } from "../platform/runtime/s3.ts";
import { readTextFile } from "../platform/text-file.ts";
import { pollUntil } from "../platform/time/wait.ts";
import { decodeArchive, readHead } from "./archive.ts";
import { backupName, backupsToPrune, newestFirst, withoutTime } from "./names.ts";

export interface BackupLocation {
  /** Returns the path or URL of a file at this location. */
  displayPath(name: string): string;
  /** Writes a file atomically. */
  write(name: string, content: AsyncIterable<Uint8Array>): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  /** Preserves a file that is about to be written, under its name plus `suffix`. Returns that path. */
  setAside(name: string, suffix: string): Promise<string>;
  list(): Promise<string[]>;
  delete(name: string): Promise<void>;
}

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

function directory(dir: string): BackupLocation {
  return {
    displayPath: (name) => join(dir, name),
    async write(name, content) {
      const path = realPath(join(dir, name));
      if (existsSync(path) && !statSync(path).isFile())
        throw new UsageError(`${path} is not a regular file; use - for standard output`);
      using _ = await collectPartialFiles(path);
      await writeDurableStream(path, 0o600, async (file) => {
        // Scheduled backups in root's state directory stay owned by root.
        if (!path.startsWith(`${SYSTEM_STATE_DIR}/`)) chownToSudoUser(file.fd);
        for await (const piece of content) await file.writeFile(piece);
      }).catch((error: unknown) => {
        throw explainFullDisk(error, path);
      });
    },
    read: (name) => createReadStream(join(dir, name), { highWaterMark: 2 ** 20 }),
    async setAside(name, suffix) {
      const path = realPath(join(dir, name));
      renameSync(path, path + suffix);
      return path + suffix;
    },
    list: async () => readdirSync(dir),
    delete: async (name) => rmSync(join(dir, name), { force: true }),
  };
}

/**
 * Reads the S3 settings from the AWS CLI's environment variables. NAME=VALUE lines in `configFile`
 * override the environment.
 */
function s3Settings(configFile: string | undefined): S3Settings {
  const env = { ...process.env, ...(configFile ? parseEnv(readTextFile(configFile)) : {}) };
  if (!env.AWS_ACCESS_KEY_ID || !env.AWS_SECRET_ACCESS_KEY)
    throw new UsageError(
      `S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, in ${configFile ?? "the environment (which sudo resets) or in an S3 configuration file"}`,
    );
  return {
    accessKeyId: env.AWS_ACCESS_KEY_ID,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    sessionToken: env.AWS_SESSION_TOKEN,
    region: env.AWS_REGION ?? env.AWS_DEFAULT_REGION,
    endpoint: env.AWS_ENDPOINT_URL_S3 ?? env.AWS_ENDPOINT_URL,
  };
}

function s3(bucketName: string, prefix: string, configFile: string | undefined): BackupLocation {
  const bucket = new Bucket(bucketName, s3Settings(configFile));
  const displayPath = (name: string) => `s3://${bucketName}/${prefix}${name}`;
  const explain = (name: string) => (error: Error & { code?: string }) => {
    throw error.name === "S3Error"
      ? new Error(`${displayPath(name)}: ${error.message} (${error.code})`)
      : error;
  };
  return {
    displayPath,
    write: (name, content) => bucket.put(prefix + name, content).catch(explain(name)),
    async *read(name) {
      try {
        yield* bucket.get(prefix + name);
      } catch (error) {
        explain(name)(error as Error);
      }
    },
    async setAside(name, suffix) {
      await this.write(name + suffix, this.read(name));
      return displayPath(name + suffix);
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
    const name = path.pop();
    return {
      location: s3(bucket, path.map((part) => `${part}/`).join(""), s3Config),
      ...(name ? { name } : {}),
    };
  }
  const path = resolve(text);
  if (forWriting && text.endsWith("/")) makeDirectories(path, sudoUser());
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
    return { location: directory(path) };
  if (!existsSync(forWriting ? dirname(path) : path))
    throw new UsageError(`${forWriting ? dirname(path) : path} does not exist`);
  return { location: directory(dirname(path)), name: basename(path) };
}

/** False for a file that is missing or empty, or that credentials for writing alone cannot read. */
async function hasOtherContent(location: BackupLocation, name: string): Promise<boolean> {
  const head = await readHead(location.read(name), backupMagic.length).catch(() => undefined);
  return head !== undefined && head.length > 0 && !head.equals(backupMagic);
}

/**
 * Writes a backup to a file that the user has named. It replaces an earlier backup. Any other file
 * is kept under another name, rather than refused, because scripts rely on the command's success.
 */
export async function writeNamedBackup(
  location: BackupLocation,
  name: string,
  content: AsyncIterable<Uint8Array>,
  note: (line: string) => void,
): Promise<void> {
  async function* thenSetAside(): AsyncGenerator<Uint8Array> {
    yield* content;
    if (!(await hasOtherContent(location, name))) return;
    const kept = await location.setAside(name, `.replaced-${Date.now()}`);
    note(`${location.displayPath(name)} was not a backup, so its content is kept in ${kept}.`);
  }
  await location.write(name, thenSetAside());
}

/** The name of a cluster's next backup. Credentials that cannot list are enough for it. */
export async function nextBackupName(
  location: BackupLocation,
  cluster: ClusterFile,
): Promise<string> {
  return backupName(cluster, new Date(), await location.list().catch(() => []));
}

/** Undefined for a backup that is damaged or cannot be read. */
async function hasVolumes(location: BackupLocation, name: string): Promise<boolean | undefined> {
  const parts = decodeArchive(location.read(name), name);
  const first = await parts.next().catch(() => undefined);
  await parts.return(undefined);
  return first?.value?.type === "header" ? first.value.hasVolumes : undefined;
}

/**
 * Deletes a cluster's oldest backups, so that `keep` remain. Those with volumes and those without
 * are counted apart, because neither replaces the other.
 */
export async function pruneBackups(
  location: BackupLocation,
  cluster: Pick<ClusterFile, "id">,
  newest: { name: string; hasVolumes: boolean },
  keep: number,
): Promise<void> {
  const names = new Set(await location.list());
  for (const { name } of newestFirst([...names], cluster.id))
    if ((await hasVolumes(location, name)) === !newest.hasVolumes) names.delete(name);
  for (const old of backupsToPrune([...names], cluster, newest.name, keep))
    await location.delete(old);
}
