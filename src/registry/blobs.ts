// /v2/NAME/blobs/: downloads, and uploads in one piece or in chunks.

import { createHash, randomUUID } from "node:crypto";
import { createReadStream, rmSync, statSync, writeFileSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { isDiskFull, RegistryError } from "./errors.ts";
import type { RegistryResponse, RepositoryRequest } from "./http.ts";
import { algorithmOf, checkedDigest, isDigest, isRepository } from "./names.ts";
import type { Storage } from "./storage.ts";

const blobUnknown = (digest: string) =>
  new RegistryError("BLOB_UNKNOWN", `blob ${digest} is not in this repository`);

const created = (repository: string, digest: string): RegistryResponse => ({
  status: 201,
  headers: { location: `/v2/${repository}/blobs/${digest}`, "docker-content-digest": digest },
});

async function digestOfFile(file: string, algorithm: string): Promise<string> {
  const hash = createHash(algorithm);
  for await (const chunk of createReadStream(file, { highWaterMark: 1 << 20 })) hash.update(chunk);
  return `${algorithm}:${hash.digest("hex")}`;
}

/**
 * The first and the last byte that a Range header asks for (RFC 9110, section 14.1.2). Undefined
 * for anything but one range.
 */
function rangeOf(header: string, size: number): { start: number; end: number } | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header) ?? [];
  if (first) return { start: Number(first), end: Math.min(last ? Number(last) : size, size - 1) };
  return last ? { start: Math.max(0, size - Number(last)), end: size - 1 } : undefined;
}

export class Blobs {
  readonly #storage: Storage;
  /** The uploads that a request is writing to or completing. */
  readonly #busy = new Set<string>();

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  get({ repository, reference, headers }: RepositoryRequest): RegistryResponse {
    const blob = this.#storage.blob(repository, checkedDigest(reference));
    if (!blob) throw blobUnknown(reference);
    const { path, size } = blob;
    const common = {
      "content-type": "application/octet-stream",
      "docker-content-digest": reference,
      "accept-ranges": "bytes",
    };
    const requested = rangeOf(String(headers.range), size);
    if (requested === undefined)
      return {
        status: 200,
        headers: { ...common, "content-length": size },
        body: () => createReadStream(path),
      };
    const { start, end } = requested;
    if (start > end) return { status: 416, headers: { "content-range": `bytes */${size}` } };
    const range = {
      "content-length": end - start + 1,
      "content-range": `bytes ${start}-${end}/${size}`,
    };
    return {
      status: 206,
      headers: { ...common, ...range },
      body: () => createReadStream(path, { start, end }),
    };
  }

  delete({ repository, reference }: RepositoryRequest): RegistryResponse {
    if (!this.#storage.unlinkBlob(repository, checkedDigest(reference)))
      throw blobUnknown(reference);
    return { status: 202 };
  }

  /**
   * Mounts a blob of another repository, accepts a monolithic upload, or starts a chunked upload.
   */
  async beginUpload(request: RepositoryRequest): Promise<RegistryResponse> {
    const { repository, url } = request;
    const [mount, from] = [url.searchParams.get("mount"), url.searchParams.get("from") ?? ""];
    if (isDigest(mount) && isRepository(from) && this.#storage.blob(from, mount)) {
      this.#storage.linkBlob(repository, mount);
      return created(repository, mount);
    }
    const upload = { ...request, reference: randomUUID() };
    writeFileSync(join(this.#storage.uploadsDir, upload.reference), "");
    return url.searchParams.has("digest")
      ? this.completeUpload(upload)
      : this.uploadStatus(upload, 202);
  }

  uploadStatus({ repository, reference }: RepositoryRequest, status = 204): RegistryResponse {
    const range = `0-${Math.max(0, this.#upload(reference).size - 1)}`;
    return {
      status,
      headers: {
        location: `/v2/${repository}/blobs/uploads/${reference}`,
        range,
        "docker-upload-uuid": reference,
      },
    };
  }

  async continueUpload(request: RepositoryRequest): Promise<RegistryResponse> {
    using _lock = this.#lock(request.reference);
    await this.#append(request, { sync: false });
    return this.uploadStatus(request, 202);
  }

  async completeUpload(request: RepositoryRequest): Promise<RegistryResponse> {
    const digest = checkedDigest(request.url.searchParams.get("digest"));
    using _lock = this.#lock(request.reference);
    const file = await this.#append(request, { sync: true });
    const actual = await digestOfFile(file, algorithmOf(digest));
    if (actual !== digest) {
      rmSync(file);
      throw new RegistryError(
        "DIGEST_INVALID",
        `the uploaded content has the digest ${actual}, not ${digest}`,
      );
    }
    this.#storage.addBlobFile(request.repository, digest, file);
    return created(request.repository, digest);
  }

  cancelUpload({ reference }: RepositoryRequest): RegistryResponse {
    using _lock = this.#lock(reference);
    rmSync(this.#upload(reference).file);
    return { status: 204 };
  }

  #upload(id: string): { file: string; size: number } {
    const file = join(this.#storage.uploadsDir, id);
    const found = /^[0-9a-f-]{36}$/.test(id)
      ? statSync(file, { throwIfNoEntry: false })
      : undefined;
    if (!found) throw new RegistryError("BLOB_UPLOAD_UNKNOWN", `there is no upload ${id}`);
    return { file, size: found.size };
  }

  /**
   * Allows one request per upload at a time, because a write after the digest was checked would
   * corrupt the blob.
   */
  #lock(id: string): Disposable {
    if (this.#busy.has(id))
      throw new RegistryError("BLOB_UPLOAD_INVALID", `another request is writing to upload ${id}`);
    this.#busy.add(id);
    return { [Symbol.dispose]: () => void this.#busy.delete(id) };
  }

  /** Appends the request body to the upload's file, and returns the file's path. */
  async #append(
    { reference, headers, body }: RepositoryRequest,
    { sync }: { sync: boolean },
  ): Promise<string> {
    const { file, size } = this.#upload(reference);
    const range = headers["content-range"];
    if (range !== undefined && Number(/^(?:bytes )?(\d+)-\d+/.exec(String(range))?.[1]) !== size)
      throw new RegistryError(
        "BLOB_UPLOAD_INVALID",
        `the next chunk must begin at byte ${size}, but its Content-Range is ${range}`,
      );
    const handle = await open(file, "a");
    try {
      for await (const chunk of body) await handle.appendFile(chunk);
      if (sync) await handle.sync();
    } catch (error) {
      // Clients begin a new upload, so this one would keep the disk full until it expires.
      if (isDiskFull(error)) await rm(file);
      throw error;
    } finally {
      await handle.close();
    }
    return file;
  }
}
