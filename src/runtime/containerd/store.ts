// A client for containerd's content, snapshot and image stores. It avoids starting `ctr`, and
// resumes interrupted writes.
import { createReadStream, linkSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { type Channel, createClient } from "../../rpc/client.ts";
import {
  Content,
  WriteAction,
  type WriteContentRequestSchema,
} from "../../rpc/gen/containerd/content_pb.ts";
import { Images } from "../../rpc/gen/containerd/images_pb.ts";
import { Leases } from "../../rpc/gen/containerd/leases_pb.ts";
import { Snapshots } from "../../rpc/gen/containerd/snapshots_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { digestHex } from "../images/oci.ts";
import type { ContainerdPaths } from "./config.ts";

/** The containerd namespace that the CRI plugin uses. */
export const NAMESPACE = "k8s.io";

const SNAPSHOTTER = "overlayfs";
/** Bytes of a file that are sent at once. */
const CHUNK_SIZE = 1 << 18;
/** Limits how long a killed process's lease blocks garbage collection. */
const LEASE_HOURS = 1;

type Labels = Record<string, string>;
type Request = MessageInitShape<typeof WriteContentRequestSchema>;

const isCode = (error: unknown, code: Code): boolean =>
  error instanceof RpcError && error.code === code;

export class ContainerdStore {
  readonly #paths: ContainerdPaths;
  readonly #channel: Channel;
  readonly #lease: string;

  private constructor(paths: ContainerdPaths, channel: Channel, lease: string) {
    this.#paths = paths;
    this.#channel = channel;
    this.#lease = lease;
  }

  /** Runs `use` under a lease that protects its writes from garbage collection. */
  static async withLease(
    paths: ContainerdPaths,
    channel: Channel,
    use: (store: ContainerdStore) => Promise<void>,
  ): Promise<void> {
    const leases = createClient(Leases, channel);
    const headers = { "containerd-namespace": NAMESPACE };
    const id = `kubun-${crypto.randomUUID()}`;
    const expires = new Date(Date.now() + LEASE_HOURS * 3_600_000).toISOString();
    await leases.create({ id, labels: { "containerd.io/gc.expire": expires } }, { headers });
    try {
      await use(new ContainerdStore(paths, channel, id));
    } finally {
      await leases.delete({ id }, { headers });
    }
  }

  get #options() {
    return { headers: { "containerd-namespace": NAMESPACE, "containerd-lease": this.#lease } };
  }

  /** Stores a small blob; returns its digest. */
  async putBytes(bytes: Uint8Array, labels: Labels = {}): Promise<string> {
    const digest = digestOf(bytes);
    await this.#write(digest, bytes.length, labels, async function* (offset) {
      yield bytes.subarray(offset);
    });
    return digest;
  }

  /**
   * Moves a file directly into containerd's blob directory. The content is streamed only if
   * containerd does not find it there.
   */
  async putFile(file: string, digest: string, size: number): Promise<void> {
    const blobs = join(this.#paths.root, "io.containerd.content.v1.content/blobs/sha256");
    const blob = join(blobs, digestHex(digest));
    mkdirSync(blobs, { recursive: true });
    // The hard link keeps the content available if containerd collects the blob before it is
    // committed.
    const temporaryLink = `${file}.moving`;
    linkSync(file, temporaryLink);
    renameSync(temporaryLink, blob);
    await this.#write(digest, size, {}, async function* (offset) {
      yield* createReadStream(file, {
        start: offset,
        highWaterMark: CHUNK_SIZE,
      }) as AsyncIterable<Buffer>;
    });
  }

  async #write(
    digest: string,
    size: number,
    labels: Labels,
    content: (offset: number) => AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const client = createClient(Content, this.#channel);
    const ref = `kubun-${digest}`;
    const { promise: resumeOffset, resolve: setResumeOffset } = Promise.withResolvers<number>();
    const requests = async function* (): AsyncGenerator<Request> {
      const common = { ref, total: BigInt(size), expected: digest };
      yield { action: WriteAction.STAT, ...common };
      let offset = await resumeOffset;
      if (offset < size) {
        for await (const data of content(offset)) {
          yield { action: WriteAction.WRITE, ref, offset: BigInt(offset), data };
          offset += data.length;
        }
      }
      yield { action: WriteAction.COMMIT, ...common, offset: BigInt(size), labels };
    };
    try {
      for await (const response of client.write(requests(), this.#options)) {
        if (response.action === WriteAction.STAT) setResumeOffset(Number(response.offset));
      }
    } catch (error) {
      if (isCode(error, Code.AlreadyExists)) return;
      await client.abort({ ref }, this.#options).catch(() => {});
      throw error;
    }
  }

  /**
   * Creates a snapshot. `fill` writes its content and returns the layer digest, which becomes its
   * name.
   */
  async putSnapshot(fill: (root: string) => Promise<string>): Promise<string> {
    const client = createClient(Snapshots, this.#channel);
    const key = `${this.#lease}-${crypto.randomUUID()}`;
    const { mounts } = await client.prepare({ snapshotter: SNAPSHOTTER, key }, this.#options);
    const [mount] = mounts;
    if (mount?.type !== "bind")
      throw new Error(
        `containerd's snapshotter returned a mount of type ${mount?.type} for an empty root`,
      );
    const name = await fill(mount.source);
    try {
      await client.commit({ snapshotter: SNAPSHOTTER, name, key }, this.#options);
    } catch (error) {
      if (!isCode(error, Code.AlreadyExists)) throw error;
      await client.remove({ snapshotter: SNAPSHOTTER, key }, this.#options);
    }
    return name;
  }

  /** Creates or replaces a named image. */
  async putImage(name: string, mediaType: string, digest: string, size: number): Promise<void> {
    const client = createClient(Images, this.#channel);
    // Pinned, so that no garbage collection removes it: containerd would look for the pause image
    // in a registry.
    const image = {
      name,
      labels: { "io.cri-containerd.pinned": "pinned" },
      target: { mediaType, digest, size: BigInt(size) },
    };
    try {
      await client.create({ image }, this.#options);
    } catch (error) {
      if (!isCode(error, Code.AlreadyExists)) throw error;
      await client.update({ image }, this.#options);
    }
  }
}

/**
 * The gc.ref labels, which protect an image's config, layer and snapshot from garbage collection.
 */
export const gcRefs = {
  content: (config: string, layer: string): Labels => ({
    "containerd.io/gc.ref.content.config": config,
    "containerd.io/gc.ref.content.l.0": layer,
  }),
  snapshot: (name: string): Labels => ({ [`containerd.io/gc.ref.snapshot.${SNAPSHOTTER}`]: name }),
};
