// The registry's files. Content is stored once, and a repository has a link file per blob, manifest
// and tag. No part of a repository's name begins with an underscore.
//
//   blobs/ALGORITHM/HEX                  layers, configs and manifests
//   repositories/NAME/_blobs/DIGEST      empty
//   repositories/NAME/_manifests/DIGEST  the media type
//   repositories/NAME/_exports/DIGEST    the media type of a manifest exported from the cluster's
//                                        image store; removed on open
//   repositories/NAME/_tags/TAG          the digest
//   uploads/ID                           removed on open
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { readText, syncDirectory, writeDurable } from "../platform/files.ts";
import { blobsOf, parseManifest } from "./manifest.ts";
import { isDigest, isTag } from "./names.ts";

export type ManifestKind = "_manifests" | "_exports";
type Kind = ManifestKind | "_blobs" | "_tags";

export interface StoredManifest {
  digest: string;
  mediaType: string;
  bytes: Buffer;
}

const manifestKinds: readonly ManifestKind[] = ["_manifests", "_exports"];
const namesIn = (dir: string): string[] => (existsSync(dir) ? readdirSync(dir).sort() : []);

export class Storage {
  readonly uploadsDir: string;
  /** The directory of SHA-256 blobs, each named by its hex digest. */
  readonly sha256Dir: string;
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
    this.uploadsDir = join(root, "uploads");
    this.sha256Dir = join(root, "blobs/sha256");
    rmSync(this.uploadsDir, { recursive: true, force: true });
    for (const dir of [this.uploadsDir, this.sha256Dir, join(root, "blobs/sha512")])
      mkdirSync(dir, { recursive: true, mode: 0o700 });
    for (const repository of this.repositories())
      rmSync(this.#path(repository, "_exports"), { recursive: true, force: true });
  }

  #path(repository: string, kind: Kind, name = ""): string {
    return join(this.#root, "repositories", repository, kind, name);
  }

  #blobPath(digest: string): string {
    return join(this.#root, "blobs", digest.replace(":", "/"));
  }

  #write(repository: string, kind: Kind, name: string, content: string): void {
    const path = this.#path(repository, kind, name);
    if (readText(path) === content) return;
    mkdirSync(dirname(path), { recursive: true });
    writeDurable(path, content);
  }

  #remove(repository: string, kind: Kind, name: string): boolean {
    const path = this.#path(repository, kind, name);
    if (!existsSync(path)) return false;
    rmSync(path);
    syncDirectory(dirname(path));
    return true;
  }

  repositories(parent = ""): string[] {
    const names = namesIn(join(this.#root, "repositories", parent));
    const nested = names
      .filter((name) => !name.startsWith("_"))
      .flatMap((name) => this.repositories(join(parent, name)));
    return names.some((name) => name.startsWith("_")) ? [parent, ...nested] : nested;
  }

  /**
   * Returns a repository's blob, if it exists. A client skips pushing a blob that it finds, so its
   * mtime is refreshed to delay GC.
   */
  blob(repository: string, digest: string): { path: string; size: number } | undefined {
    const path = this.#blobPath(digest);
    const found = existsSync(this.#path(repository, "_blobs", digest))
      ? statSync(path, { throwIfNoEntry: false })
      : undefined;
    if (found) utimesSync(path, new Date(), new Date());
    return found && { path, size: found.size };
  }

  /** Moves an already synced file into the blob store. */
  addBlobFile(repository: string, digest: string, file: string): void {
    renameSync(file, this.#blobPath(digest));
    syncDirectory(dirname(this.#blobPath(digest)));
    this.linkBlob(repository, digest);
  }

  addBlob(repository: string, digest: string, bytes: Uint8Array): void {
    writeDurable(this.#blobPath(digest), bytes);
    this.linkBlob(repository, digest);
  }

  linkBlob(repository: string, digest: string): void {
    this.#write(repository, "_blobs", digest, "");
  }

  unlinkBlob(repository: string, digest: string): boolean {
    return this.#remove(repository, "_blobs", digest);
  }

  manifest(repository: string, digest: string): StoredManifest | undefined {
    const [mediaType] = manifestKinds.flatMap(
      (kind) => readText(this.#path(repository, kind, digest)) ?? [],
    );
    return mediaType === undefined
      ? undefined
      : { digest, mediaType, bytes: readFileSync(this.#blobPath(digest)) };
  }

  manifests(repository: string): StoredManifest[] {
    const digests = new Set(manifestKinds.flatMap((kind) => namesIn(this.#path(repository, kind))));
    return [...digests].filter(isDigest).map((digest) => this.manifest(repository, digest)!);
  }

  addManifest(
    repository: string,
    { digest, mediaType, bytes }: StoredManifest,
    kind: ManifestKind = "_manifests",
  ): void {
    writeDurable(this.#blobPath(digest), bytes);
    this.#write(repository, kind, digest, mediaType);
  }

  /** Also removes the tags that point to the manifest. */
  removeManifest(repository: string, digest: string): boolean {
    for (const tag of this.tags(repository))
      if (this.resolveTag(repository, tag) === digest) this.untag(repository, tag);
    return this.#remove(repository, "_manifests", digest);
  }

  tags(repository: string): string[] {
    return namesIn(this.#path(repository, "_tags")).filter(isTag);
  }

  resolveTag(repository: string, tag: string): string | undefined {
    return readText(this.#path(repository, "_tags", tag));
  }

  tag(repository: string, tag: string, digest: string): void {
    this.#write(repository, "_tags", tag, digest);
  }

  untag(repository: string, tag: string): boolean {
    return this.#remove(repository, "_tags", tag);
  }

  /**
   * Deletes the uploads, and the blobs that no manifest refers to, unless they were used at or
   * after `since` (milliseconds).
   */
  collectGarbage(since: number): void {
    const repositories = this.repositories();
    const manifests = repositories.flatMap((repository) => this.manifests(repository));
    const used = new Set(
      manifests.flatMap(({ digest, bytes }) =>
        [digest, ...blobsOf(parseManifest(bytes))].map((d) => this.#blobPath(d)),
      ),
    );
    for (const dir of [this.uploadsDir, this.sha256Dir, join(this.#root, "blobs/sha512")])
      for (const path of namesIn(dir).map((name) => join(dir, name)))
        if (!used.has(path) && statSync(path).mtimeMs < since) rmSync(path, { recursive: true });
    for (const repository of repositories)
      for (const digest of namesIn(this.#path(repository, "_blobs")))
        if (!existsSync(this.#blobPath(digest))) rmSync(this.#path(repository, "_blobs", digest));
  }
}
