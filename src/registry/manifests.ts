// /v2/NAME/manifests/, and the lists of tags, referrers and repositories.
import { type Descriptor, digestOf, MediaType } from "../api/rules/image-manifest.ts";
import { RegistryError } from "./errors.ts";
import {
  json,
  type RegistryRequest,
  type RegistryResponse,
  type RepositoryRequest,
} from "./http.ts";
import type { ImageSource } from "./image-source.ts";
import { blobsOf, parseManifest } from "./manifest.ts";
import { algorithmOf, checkedDigest, isDigest, isTag } from "./names.ts";
import type { Storage, StoredManifest } from "./storage.ts";

/**
 * The size limit of a manifest, in bytes. The specification asks every registry to accept this
 * size.
 */
const MAX_MANIFEST = 4 << 20;

const manifestUnknown = ({ repository, reference }: RepositoryRequest) =>
  new RegistryError("MANIFEST_UNKNOWN", `repository ${repository} has no manifest ${reference}`);

async function readManifest(body: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    size += chunk.length;
    if (size <= MAX_MANIFEST) chunks.push(chunk);
  }
  if (size > MAX_MANIFEST)
    throw new RegistryError("SIZE_INVALID", `a manifest may have at most ${MAX_MANIFEST} bytes`);
  return Buffer.concat(chunks);
}

/** Paginates by the `n` and `last` parameters, with a Link header if there is a next page. */
function page(
  { url }: RegistryRequest,
  all: readonly string[],
  key: string,
  fields: object = {},
): RegistryResponse {
  const [n, last] = [url.searchParams.get("n"), url.searchParams.get("last") ?? ""];
  if (n !== null && !/^\d+$/.test(n))
    throw new RegistryError("UNSUPPORTED", `n must be a number, not ${JSON.stringify(n)}`, 400);
  const rest = [...new Set(all)].sort().filter((name) => name > last);
  const names = n === null ? rest : rest.slice(0, Number(n));
  const response = json({ ...fields, [key]: names });
  if (names.length > 0 && names.length < rest.length)
    response.headers!.link = `<${url.pathname}?${new URLSearchParams({ n: n!, last: names.at(-1)! })}>; rel="next"`;
  return response;
}

export class Manifests {
  readonly #storage: Storage;
  readonly #source: ImageSource;
  /** The digests of the cluster's images, by repository and image ID. */
  readonly #exports = new Map<string, Promise<string>>();

  constructor(storage: Storage, source: ImageSource) {
    this.#storage = storage;
    this.#source = source;
  }

  async get(request: RepositoryRequest): Promise<RegistryResponse> {
    const { repository, reference } = request;
    const digest = isDigest(reference) ? reference : await this.#resolve(repository, reference);
    const found = digest && this.#storage.manifest(repository, digest);
    if (!found) throw manifestUnknown(request);
    return {
      status: 200,
      headers: { "content-type": found.mediaType, "docker-content-digest": found.digest },
      body: found.bytes,
    };
  }

  async put({
    repository,
    reference,
    headers,
    body,
  }: RepositoryRequest): Promise<RegistryResponse> {
    const bytes = await readManifest(body);
    const digest = digestOf(
      bytes,
      isTag(reference) ? "sha256" : algorithmOf(checkedDigest(reference)),
    );
    if (!isTag(reference) && digest !== reference)
      throw new RegistryError(
        "DIGEST_INVALID",
        `the manifest has the digest ${digest}, not ${reference}`,
      );
    const manifest = parseManifest(bytes);
    const missing =
      blobsOf(manifest).find((blob) => !this.#storage.blob(repository, blob)) ??
      manifest.manifests?.find((child) => !this.#storage.manifest(repository, child.digest))
        ?.digest;
    if (missing)
      throw new RegistryError(
        "MANIFEST_BLOB_UNKNOWN",
        `the manifest refers to ${missing}, which is not in this repository`,
      );
    const declared = String(headers["content-type"] ?? "").split(";")[0]!;
    const mediaType = declared.startsWith("application/vnd.")
      ? declared
      : manifest.manifests
        ? MediaType.index
        : MediaType.manifest;
    // An index may refer to an exported cluster image, which must now survive a restart.
    for (const child of manifest.manifests ?? [])
      this.#storage.addManifest(repository, this.#storage.manifest(repository, child.digest)!);
    this.#storage.addManifest(repository, { digest, mediaType, bytes });
    if (isTag(reference)) this.#storage.tag(repository, reference, digest);
    const subject = manifest.subject && { "oci-subject": manifest.subject.digest };
    return {
      status: 201,
      headers: {
        location: `/v2/${repository}/manifests/${digest}`,
        "docker-content-digest": digest,
        ...subject,
      },
    };
  }

  delete(request: RepositoryRequest): RegistryResponse {
    const { repository, reference } = request;
    const storage = this.#storage;
    if (
      !(isTag(reference)
        ? storage.untag(repository, reference)
        : storage.removeManifest(repository, checkedDigest(reference)))
    )
      throw manifestUnknown(request);
    return { status: 202 };
  }

  async tags(request: RepositoryRequest): Promise<RegistryResponse> {
    const { repository } = request;
    const fromCluster = (await this.#source.list()).flatMap((image) =>
      image.repository === repository ? [image.tag] : [],
    );
    if (fromCluster.length === 0 && !this.#storage.repositories().includes(repository))
      throw new RegistryError("NAME_UNKNOWN", `there is no repository ${repository}`);
    return page(request, [...this.#storage.tags(repository), ...fromCluster], "tags", {
      name: repository,
    });
  }

  async catalog(request: RegistryRequest): Promise<RegistryResponse> {
    const fromCluster = (await this.#source.list()).map(({ repository }) => repository);
    return page(request, [...this.#storage.repositories(), ...fromCluster], "repositories");
  }

  referrers({ repository, reference, url }: RepositoryRequest): RegistryResponse {
    const [subject, artifactTypeFilter] = [
      checkedDigest(reference),
      url.searchParams.get("artifactType"),
    ];
    const manifests = this.#storage
      .manifests(repository)
      .flatMap(({ digest, mediaType, bytes }): Descriptor[] => {
        const manifest = parseManifest(bytes);
        const artifactType = manifest.artifactType || manifest.config?.mediaType;
        if (
          manifest.subject?.digest !== subject ||
          (artifactTypeFilter !== null && artifactType !== artifactTypeFilter)
        )
          return [];
        return [
          {
            mediaType,
            digest,
            size: bytes.length,
            artifactType,
            annotations: manifest.annotations,
          },
        ];
      });
    const response = json(
      { schemaVersion: 2, mediaType: MediaType.index, manifests },
      MediaType.index,
    );
    if (artifactTypeFilter !== null) response.headers!["oci-filters-applied"] = "artifactType";
    return response;
  }

  /** A pushed tag takes precedence over a cluster image of the same name. */
  async #resolve(repository: string, tag: string): Promise<string | undefined> {
    const pushed = isTag(tag) ? this.#storage.resolveTag(repository, tag) : undefined;
    if (pushed !== undefined) return pushed;
    const image = (await this.#source.list()).find(
      (found) => found.repository === repository && found.tag === tag,
    );
    if (!image) return undefined;
    const key = `${repository}@${image.id}`;
    const digest = this.#exports.getOrInsertComputed(key, () =>
      this.#export(repository, image.name),
    );
    return digest.catch((error: unknown) => {
      this.#exports.delete(key);
      throw error;
    });
  }

  async #export(repository: string, name: string): Promise<string> {
    const { manifest: bytes, config } = await this.#source.export(name, this.#storage.sha256Dir);
    this.#storage.addBlob(repository, digestOf(config), config);
    for (const digest of blobsOf(parseManifest(bytes))) this.#storage.linkBlob(repository, digest);
    const manifest: StoredManifest = {
      digest: digestOf(bytes),
      mediaType: MediaType.manifest,
      bytes,
    };
    this.#storage.addManifest(repository, manifest, "_exports");
    return manifest.digest;
  }
}
