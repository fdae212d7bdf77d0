// The volumes of a node on any machine. As with images, calls go through the API server's proxy to
// the node's kubelet, so they need no further port, and are authorized as nodes/proxy.
import { randomUUID } from "node:crypto";
import type * as core from "../api/gen/core/v1.ts";
import { isNotFound } from "../api/status.ts";
import { HttpTransport } from "../client/http.ts";
import { parseKubeconfig } from "../client/kubeconfig.ts";
import { nodes } from "../client/resources.ts";
import { adminKubeconfig } from "../cluster/credentials/kubeconfig/admin.ts";
import { REAL_NODES_SELECTOR } from "../cluster/images/real-nodes.ts";
import { appendUpload } from "../cluster/images/remote.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { nodeHome, nodeNames } from "../cluster/model/node-layout.ts";
import { withTimeout } from "../platform/time/wait.ts";
import { decodeArchive, encodeArchive } from "./archive.ts";
import { listVolumes, type NodeCall, type ReadRequest, type VolumeList } from "./node-calls.ts";
import { type Destination, moveVolumeIn, partsOfVolume } from "./receive-volume.ts";
import type { BackupPart } from "./state.ts";

/** Milliseconds in which a node begins its answer. */
const ANSWER_TIMEOUT = 60_000;
/** Milliseconds without data. A node may wait for another backup's pause, and then make its own. */
const SILENCE_TIMEOUT = 300_000;
/** Milliseconds for a node to unpack a volume. */
const RECEIVE_TIMEOUT = 6 * 3_600_000;

/** A running cluster, as its administrator. */
export class RunningCluster implements Disposable {
  readonly dir: DataDir;
  readonly cluster: ClusterFile;
  readonly api: HttpTransport;
  /** The names of this machine's nodes. */
  readonly ownNodes: readonly string[];

  private constructor(dir: DataDir, cluster: ClusterFile, api: HttpTransport) {
    this.dir = dir;
    this.cluster = cluster;
    this.api = api;
    this.ownNodes = cluster.runtime === "none" ? [] : nodeNames(cluster);
  }

  static async connect(dir: DataDir, cluster: ClusterFile): Promise<RunningCluster> {
    const config = await parseKubeconfig(await adminKubeconfig(dir, cluster), dir.path);
    return new RunningCluster(dir, cluster, new HttpTransport(config, { bigInts: true }));
  }

  async realNodes(): Promise<core.Node[]> {
    const list = await this.api.list<core.Node>(nodes, { labelSelector: REAL_NODES_SELECTOR });
    return list.items;
  }

  read(node: string, args: ReadRequest): AsyncGenerator<BackupPart> {
    return decodeArchive(this.#call(node, { method: "read", args }), "its answer");
  }

  async listVolumes(node: string): Promise<VolumeList> {
    const home = this.#homeOf(node);
    return home ? listVolumes(home) : await this.#json(node, { method: "list", args: {} });
  }

  /**
   * Gives a node a volume. Returns lines for the user.
   * @param from its data on this machine, which may be used up
   */
  async addVolume(node: string, to: Destination, from: string): Promise<string[]> {
    const home = this.#homeOf(node);
    if (home) return await moveVolumeIn(home, to, from);
    const upload = randomUUID();
    await appendUpload(this.api, node, upload, encodeArchive(partsOfVolume(from, to.directory)));
    return await this.#json(node, { method: "receive", args: { ...to, upload } });
  }

  [Symbol.dispose](): void {
    this.api.close();
  }

  #homeOf(node: string) {
    const index = this.ownNodes.indexOf(node);
    return index < 0 ? undefined : nodeHome(this.dir, this.cluster, index);
  }

  async #json<T>(node: string, call: NodeCall): Promise<T> {
    try {
      return JSON.parse(Buffer.concat(await Array.fromAsync(this.#call(node, call))).toString());
    } catch (cause) {
      throw new Error(`node ${node}: ${(cause as Error).message}`, { cause });
    }
  }

  async *#call(node: string, { method, args }: NodeCall): AsyncGenerator<Uint8Array> {
    const request = new AbortController();
    using _ = { [Symbol.dispose]: () => request.abort() };
    const within = <T>(work: Promise<T>, timeout: number): Promise<T> =>
      withTimeout(work, timeout, () => new Error(`no answer for ${timeout / 1000} s`));
    const sent = this.api.send({
      method: "POST",
      path: `/api/v1/nodes/${node}/proxy/volumes/${method}`,
      contentType: "application/json",
      body: Buffer.from(JSON.stringify(args)),
      signal: request.signal,
      isStream: true,
    });
    const { body } = await within(
      sent,
      method === "receive" ? RECEIVE_TIMEOUT : ANSWER_TIMEOUT,
    ).catch((error: unknown) => {
      throw isNotFound(error) ? new Error("its kubun is too old for this: upgrade it") : error;
    });
    if (!body) return;
    const reader = body.getReader();
    for (;;) {
      const { done, value } = await within(reader.read(), SILENCE_TIMEOUT);
      if (done) return;
      yield value;
    }
  }
}
