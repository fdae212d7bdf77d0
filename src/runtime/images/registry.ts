// Pulls images by the distribution protocol (opencontainers/distribution-spec),
// with bearer tokens or basic authentication.
import { createReadStream } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import type { Descriptor, Manifest } from "../../api/rules/image-manifest.ts";
import { formatReference, parseReference, type Reference, repository } from "../../api/rules/image-reference.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { errorMessage } from "../model/errors.ts";
import type { Credentials } from "./authorizer.ts";
import { parseChallenges } from "./challenge.ts";
import { download } from "./download.ts";
import { DigestMismatch, ImageNotFound, UnexpectedStatus } from "./errors.ts";
import { readAll } from "./exchange.ts";
import { isIndex, isManifest, MAX_CONFIG, MAX_INDEX_DEPTH, parseConfig, verifyDigest } from "./oci.ts";
import { noMatchingPlatform, selectPlatformManifest } from "./platforms.ts";
import { hostsOf } from "./registry-hosts.ts";
import { type ResolvedReference, Session } from "./session.ts";
import type { ImageRecord, ImageStore, LayerLease } from "./store.ts";

export type { Credentials } from "./authorizer.ts";

/** Layers fetched at once. */
const MAX_PARALLEL_DOWNLOADS = 3;

const LAYER_TYPE = /^application\/vnd\.(oci\.image\.layer|docker\.image\.rootfs)\./;

/** Returns the content that is embedded in a descriptor's `data` field. */
const embedded = ({ data, digest }: Descriptor): Buffer | undefined =>
  data ? verifyDigest(Buffer.from(data, "base64"), digest) : undefined;

function parseManifest(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString());
  } catch (error) {
    throw new Error(`the registry's response is not a manifest: ${JSON.stringify(bytes.toString("utf8", 0, 80))}`, { cause: error });
  }
}

function unsupportedManifest(value: unknown): Error {
  const isSchema1 = (value as Partial<Manifest> | null)?.schemaVersion === 1;
  return new Error(isSchema1 ? "Docker image manifests of schema 1 are not supported; rebuild the image" : "unsupported manifest format");
}

/** Wraps a failure to resolve an image reference, using containerd's error messages. */
function resolveError(name: string, error: unknown): Error {
  let reason = errorMessage(error);
  if (error instanceof UnexpectedStatus && error.status === 401) {
    const explanation = parseChallenges(error.headers.get("www-authenticate") ?? "").find(({ parameters }) => parameters.has("error"));
    const detail = explanation ? `server message: ${explanation.parameters.get("error")}: ` : "";
    reason = `pull access denied, repository does not exist or may require authorization: ${detail}authorization failed: ${reason}`;
  }
  const Kind = error instanceof ImageNotFound ? ImageNotFound : Error;
  return new Kind(`failed to resolve reference ${JSON.stringify(name)}: ${reason}`, { cause: error });
}

/** Milliseconds to keep a partial download for the next pull. */
const PARTIAL_DOWNLOAD_TTL = 3_600_000;

export class Puller {
  readonly #store: ImageStore;
  readonly #hosts: typeof hostsOf;
  readonly #clock: Clock;
  /** In-flight pulls, keyed by reference and credentials, so that concurrent identical pulls are deduplicated. */
  readonly #running = new Map<string, Promise<ImageRecord>>();
  /** Directories of partial downloads, by digest. */
  readonly #partialDownloads = new Map<string, string>();

  /** @param hosts returns the mirrors and the server to try for a registry domain */
  constructor(store: ImageStore, hosts = hostsOf, clock: Clock = realClock) {
    this.#store = store;
    this.#hosts = hosts;
    this.#clock = clock;
  }

  /** Pulls and unpacks an image. Rejects with containerd's error messages. */
  pull(name: string, credentials?: Credentials): Promise<ImageRecord> {
    const reference = parseReference(name);
    const key = JSON.stringify([formatReference(reference), credentials && Object.values(credentials)]);
    let work = this.#running.get(key);
    if (work === undefined) {
      work = this.#pull(reference, credentials).finally(() => this.#running.delete(key));
      this.#running.set(key, work);
    }
    return work;
  }

  async #pull(reference: Reference, credentials: Credentials | undefined): Promise<ImageRecord> {
    const name = formatReference(reference);
    let session: Session;
    let resolved: ResolvedReference;
    try {
      session = new Session(reference, this.#hosts(reference.domain), credentials, this.#clock);
      resolved = await session.resolve(reference.digest ?? reference.tag!, name);
    } catch (error) {
      throw resolveError(name, error);
    }
    const top = resolved.bytes ?? (await this.#manifest(session, resolved.digest));
    const { manifest, nested } = await this.#selectManifest(session, top);
    const configBytes = await this.#config(session, manifest.config, reference.domain);
    const config = parseConfig(configBytes, manifest.config.mediaType);
    const ids = config.rootfs.diff_ids;
    // A manifest may list other blobs among its layers, such as signatures.
    const layers = manifest.layers.filter(({ mediaType = "" }) => manifest.layers.length === ids.length || LAYER_TYPE.test(mediaType));
    if (layers.length !== ids.length)
      throw new Error(`the image's manifest lists ${layers.length} layers, but its config lists ${ids.length}`);
    using lease = this.#store.lease(ids);
    return this.#store.add({
      config,
      configBytes,
      // The repo digest is the digest of the top-level manifest, which may be an index.
      manifestBytes: top,
      nestedManifests: nested,
      names: reference.digest === undefined ? [name] : [],
      repositories: [repository(reference)],
      layers: await this.#layers(name, session, ids, layers, lease),
    });
  }

  async #manifest(session: Session, digest: string): Promise<Buffer> {
    return this.#store.readBlob(digest) ?? (await session.manifest(digest));
  }

  /** The manifest for this machine, and the manifests and indexes below `top` that lead to it. */
  async #selectManifest(session: Session, top: Buffer): Promise<{ manifest: Manifest; nested: Buffer[] }> {
    for (const nested: Buffer[] = []; nested.length <= MAX_INDEX_DEPTH; ) {
      const value = parseManifest(nested.at(-1) ?? top);
      if (isManifest(value)) return { manifest: value, nested };
      if (!isIndex(value)) throw unsupportedManifest(value);
      const chosen = selectPlatformManifest(value);
      if (chosen === undefined) throw new ImageNotFound(`${noMatchingPlatform(value)}: not found`);
      nested.push(embedded(chosen) ?? (await this.#manifest(session, chosen.digest)));
    }
    throw new Error(`the image has more than ${MAX_INDEX_DEPTH} nested indexes`);
  }

  async #config(session: Session, descriptor: Descriptor, domain: string): Promise<Buffer> {
    const { digest } = descriptor;
    // Reuse a stored config only if it came from the same registry. Otherwise, a manifest on any registry could give access to a
    // private image on this node by referring to its config digest.
    const isKnown = this.#store.list().some(({ id, digests }) => id === digest && digests.some((name) => name.startsWith(`${domain}/`)));
    const local = (isKnown ? this.#store.readBlob(digest) : undefined) ?? embedded(descriptor);
    return (
      local ?? (await session.blob(descriptor, async (reply) => verifyDigest(await readAll(reply, `config ${digest}`, MAX_CONFIG), digest)))
    );
  }

  /** Unpacks layers from the lowest up while later ones download. Returns their names. */
  async #layers(
    name: string,
    session: Session,
    ids: readonly string[],
    layers: readonly Descriptor[],
    lease: LayerLease,
  ): Promise<string[]> {
    const failed = new AbortController();
    const todo = this.#store.missingLayerIndexes(ids);
    const transfer = { name, done: 0, total: todo.reduce((bytes, i) => bytes + layers[i]!.size, 0) };
    using _tracked = this.#store.transfers.track(() => transfer);
    const onProgress = (bytes: number) => {
      transfer.done += bytes;
    };
    const downloads = new Map<number, Promise<string>>();
    const blob = (i: number): Promise<string> => {
      const dir = downloads.get(i) ?? this.#blob(session, layers[i]!, failed.signal, onProgress);
      downloads.set(i, dir);
      return dir;
    };
    const worker = async () => {
      for (let next = todo.shift(); next !== undefined; next = todo.shift()) await blob(next);
    };
    const open = ids.map((_, i) => async () => openBlob(await blob(i)));
    try {
      const [names] = await Promise.all([
        this.#store.addLayers(ids, open, lease),
        ...Array.from({ length: MAX_PARALLEL_DOWNLOADS }, worker),
      ]);
      return names;
    } catch (error) {
      failed.abort(error);
      throw error;
    } finally {
      // Remove downloads that went unused, because a layer failed or another pull provided it.
      for (const dir of await Promise.allSettled(downloads.values()))
        if (dir.status === "fulfilled") await rm(dir.value, { recursive: true, force: true });
    }
  }

  /** Downloads a blob whole, so that a stalled connection leaves nothing half unpacked. Returns the directory that it is in. */
  async #blob(session: Session, layer: Descriptor, signal: AbortSignal, onProgress: (bytes: number) => void): Promise<string> {
    const dir = this.#partialDownloads.get(layer.digest) ?? this.#store.makeTempDir();
    this.#partialDownloads.delete(layer.digest);
    try {
      const content = embedded(layer);
      if (content === undefined) await download(session, layer, join(dir, "blob"), signal, onProgress);
      else await writeFile(join(dir, "blob"), content);
      return dir;
    } catch (error) {
      if (error instanceof DigestMismatch || this.#partialDownloads.has(layer.digest)) await rm(dir, { recursive: true, force: true });
      else this.#keepPartialDownload(layer.digest, dir);
      throw error;
    }
  }

  #keepPartialDownload(digest: string, dir: string): void {
    this.#partialDownloads.set(digest, dir);
    const forget = () => {
      if (this.#partialDownloads.get(digest) !== dir) return;
      this.#partialDownloads.delete(digest);
      discard(dir);
    };
    setTimeout(forget, PARTIAL_DOWNLOAD_TTL).unref();
  }
}

/** Removes a directory in the background. Leftovers are removed when the store is next opened. */
function discard(dir: string): void {
  rm(dir, { recursive: true, force: true }).catch((error: unknown) =>
    logger("cri-runtime").warn("Failed to remove a partial download", { directory: dir, err: error }),
  );
}

/** Opens a blob, and removes its directory when the stream closes. */
function openBlob(dir: string): Readable {
  const stream = createReadStream(join(dir, "blob"));
  return stream.on("close", () => discard(dir));
}
