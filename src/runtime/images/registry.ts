// Pulls images by the distribution protocol (opencontainers/distribution-spec),
// with bearer tokens or basic authentication.

import { decodeManifest } from "../../api/codec/image-manifest.ts";
import {
  type Descriptor,
  digestOf,
  type Manifest,
  type ManifestOrIndex,
} from "../../api/rules/image-manifest.ts";
import {
  formatReference,
  parseReference,
  type Reference,
  repository,
} from "../../api/rules/image-reference.ts";
import { errorMessage } from "../../platform/errors.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import type { LayerSource, RemoteLayer } from "./add-layers.ts";
import type { Credentials } from "./authorizer.ts";
import { parseChallenges } from "./challenge.ts";
import { Downloads } from "./downloads.ts";
import { ImageNotFound, UnexpectedStatus } from "./errors.ts";
import { readAll } from "./exchange.ts";
import type { LayerLease } from "./layer-store.ts";
import {
  embedded,
  isIndex,
  isManifest,
  MAX_CONFIG,
  MAX_INDEX_DEPTH,
  parseConfig,
  verifyDigest,
} from "./oci.ts";
import { noMatchingPlatform, selectPlatformManifest } from "./platforms.ts";
import { hostsOf } from "./registry-hosts.ts";
import { type ResolvedReference, Session } from "./session.ts";
import type { ImageRecord, ImageStore } from "./store.ts";
import { updateCache } from "./update-cache.ts";

export type { Credentials } from "./authorizer.ts";

const LAYER_TYPE = /^application\/vnd\.(oci\.image\.layer|docker\.image\.rootfs)\./;

function parseManifest(bytes: Buffer): ManifestOrIndex {
  try {
    return decodeManifest(bytes);
  } catch (error) {
    if (!(error instanceof SyntaxError))
      throw new Error(`invalid manifest: ${errorMessage(error)}`, { cause: error });
    throw new Error(
      `the registry's response is not a manifest: ${JSON.stringify(bytes.toString("utf8", 0, 80))}`,
      { cause: error },
    );
  }
}

function unsupportedManifest(value: ManifestOrIndex): Error {
  const isSchema1 = value.schemaVersion === 1;
  return new Error(
    isSchema1
      ? "Docker image manifests of schema 1 are not supported; rebuild the image"
      : "unsupported manifest format",
  );
}

/** Wraps a failure to resolve an image reference, using containerd's error messages. */
function resolveError(name: string, error: unknown): Error {
  let reason = errorMessage(error);
  if (error instanceof UnexpectedStatus && error.status === 401) {
    const explanation = parseChallenges(error.headers.get("www-authenticate") ?? "").find(
      ({ parameters }) => parameters.has("error"),
    );
    const detail = explanation ? `server message: ${explanation.parameters.get("error")}: ` : "";
    reason = `pull access denied, repository does not exist or may require authorization: ${detail}authorization failed: ${reason}`;
  }
  const Kind = error instanceof ImageNotFound ? ImageNotFound : Error;
  return new Kind(`failed to resolve reference ${JSON.stringify(name)}: ${reason}`, {
    cause: error,
  });
}

export class Puller {
  readonly #store: ImageStore;
  readonly #hosts: typeof hostsOf;
  readonly #clock: Clock;
  /** Running pulls, by reference, resolved digest and credentials. */
  readonly #running = new Map<string, Promise<ImageRecord>>();
  /** The digest that each reference was last resolved to, while any pull is running. */
  readonly #latest = new Map<string, string>();
  readonly #downloads: Downloads;

  /** @param hosts returns the mirrors and the server to try for a registry domain */
  constructor(store: ImageStore, hosts = hostsOf, clock: Clock = realClock) {
    this.#store = store;
    this.#downloads = new Downloads(() => store.makeTempDir());
    this.#hosts = hosts;
    this.#clock = clock;
  }

  /**
   * Pulls and unpacks an image. Rejects with containerd's error messages.
   * @param isByUser false for a kubelet's pull
   */
  async pull(name: string, credentials?: Credentials, isByUser = false): Promise<ImageRecord> {
    const reference = parseReference(name);
    const fullName = formatReference(reference);
    using resources = new DisposableStack();
    let session: Session;
    let resolved: ResolvedReference;
    try {
      session = new Session(reference, this.#hosts(reference.domain), credentials, this.#clock);
      resources.use(session);
      resolved = await session.resolve(reference.digest ?? reference.tag!, fullName);
    } catch (error) {
      throw resolveError(fullName, error);
    }
    // Each pull resolves the tag itself, because it may have moved since a running pull did.
    this.#latest.set(fullName, resolved.digest);
    const key = JSON.stringify([
      fullName,
      resolved.digest,
      credentials && Object.values(credentials),
      isByUser,
    ]);
    let work = this.#running.get(key);
    if (work === undefined) {
      work = this.#pull(reference, session, resolved, isByUser).finally(() => {
        this.#running.delete(key);
        if (this.#running.size === 0) this.#latest.clear();
      });
      this.#running.set(key, work);
    }
    return await work;
  }

  async #pull(
    reference: Reference,
    session: Session,
    resolved: ResolvedReference,
    isByUser: boolean,
  ): Promise<ImageRecord> {
    const name = formatReference(reference);
    const top = resolved.bytes ?? (await this.#manifest(reference, session, resolved.digest));
    const { manifest, nested } = await this.#selectManifest(reference, session, top);
    const configBytes = await this.#config(reference, session, manifest.config);
    const config = parseConfig(configBytes, manifest.config.mediaType);
    const ids = config.rootfs.diff_ids;
    // A manifest may list other blobs among its layers, such as signatures.
    const layers = manifest.layers.filter(
      ({ mediaType = "" }) => manifest.layers.length === ids.length || LAYER_TYPE.test(mediaType),
    );
    if (layers.length !== ids.length)
      throw new Error(
        `the image's manifest lists ${layers.length} layers, but its config lists ${ids.length}`,
      );
    using lease = this.#store.lease(ids);
    const isUsers = isByUser || this.#store.wasAddedByUser(digestOf(configBytes));
    const layerNames = await this.#layers(reference, session, ids, layers, lease, isUsers);
    if (session.isAnonymous && !isUsers)
      await updateCache(() =>
        this.#store.manifestCache?.add(repository(reference), [top, ...nested, configBytes]),
      );
    // A slow pull must not take the tag back from a newer build.
    const getsTag = reference.digest === undefined && this.#latest.get(name) === resolved.digest;
    return await this.#store.add({
      config,
      configBytes,
      // The repo digest is the digest of the top-level manifest, which may be an index.
      manifestBytes: top,
      nestedManifests: nested,
      names: getsTag ? [name] : [],
      repositories: [repository(reference)],
      pulledByKubelet: !isUsers,
      layers: layerNames,
    });
  }

  async #manifest(reference: Reference, session: Session, digest: string): Promise<Buffer> {
    return (
      this.#store.readBlob(digest) ??
      this.#store.manifestCache?.read(repository(reference), digest) ??
      (await session.manifest(digest))
    );
  }

  /** The manifest for this machine, and the manifests and indexes below `top` that lead to it. */
  async #selectManifest(
    reference: Reference,
    session: Session,
    top: Buffer,
  ): Promise<{ manifest: Manifest; nested: Buffer[] }> {
    for (const nested: Buffer[] = []; nested.length <= MAX_INDEX_DEPTH;) {
      const value = parseManifest(nested.at(-1) ?? top);
      if (isManifest(value)) return { manifest: value, nested };
      if (!isIndex(value)) throw unsupportedManifest(value);
      const chosen = selectPlatformManifest(value);
      if (chosen === undefined) throw new ImageNotFound(`${noMatchingPlatform(value)}: not found`);
      nested.push(embedded(chosen) ?? (await this.#manifest(reference, session, chosen.digest)));
    }
    throw new Error(`the image has more than ${MAX_INDEX_DEPTH} nested indexes`);
  }

  async #config(reference: Reference, session: Session, descriptor: Descriptor): Promise<Buffer> {
    const { domain } = reference;
    const { digest } = descriptor;
    // Reuse a stored config only if it came from the same registry. Otherwise, a manifest on any
    // registry could give access to a private image on this node by referring to its config digest.
    const isKnown = this.#store
      .list()
      .some(
        ({ id, digests }) => id === digest && digests.some((name) => name.startsWith(`${domain}/`)),
      );
    const local = (isKnown ? this.#store.readBlob(digest) : undefined) ?? embedded(descriptor);
    return (
      local ??
      this.#store.manifestCache?.read(repository(reference), digest) ??
      (await session.blob(descriptor, async (reply) =>
        verifyDigest(await readAll(reply, `config ${digest}`, MAX_CONFIG), digest),
      ))
    );
  }

  /** Adds the image's layers to the store, and returns their names. */
  async #layers(
    reference: Reference,
    session: Session,
    ids: readonly string[],
    layers: readonly Descriptor[],
    lease: LayerLease,
    isByUser: boolean,
  ): Promise<string[]> {
    const total = this.#store
      .missingLayerIndexes(ids)
      .reduce((bytes, i) => bytes + layers[i]!.size, 0);
    const transfer = { name: formatReference(reference), done: 0, total };
    using _tracked = this.#store.transfers.track(() => transfer);
    const onProgress = (bytes: number) => {
      transfer.done += bytes;
    };
    const sources = layers.map(
      (layer): LayerSource => ({
        remote: remoteLayer(reference, session, layer),
        open: (signal) => this.#downloads.start(session, layer, signal, onProgress),
        onShared: () => onProgress(layer.size),
      }),
    );
    return await this.#store.addLayers(ids, sources, lease, isByUser);
  }
}

function remoteLayer(
  { domain, path }: Reference,
  session: Session,
  { digest, urls }: Descriptor,
): RemoteLayer {
  let isServed: Promise<boolean> | undefined;
  return {
    origin: { registry: domain, repository: path, blob: digest },
    isAnonymous: session.isAnonymous,
    canClaim: !urls?.length,
    async hasAccess({ registry, repository, blob }) {
      // Any other registry could claim to have the blob.
      if (registry !== domain || blob !== digest) return false;
      // Registries grant access by repository, and this pull has resolved a manifest in its own.
      if (repository === path) return true;
      isServed ??= session.hasBlob(digest);
      return await isServed;
    },
  };
}
