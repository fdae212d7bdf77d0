// A CSI node driver that records its calls by volume, and fails or holds them on request.
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { registryDir } from "../../../../src/kubelet/plugins/registry.ts";
import { runOrThrow } from "../../../../src/kubelet/volumes/mount-program.ts";
import * as csi from "../../../../src/rpc/gen/csi/v1_pb.ts";
import { Registration } from "../../../../src/rpc/gen/kubelet/registration_pb.ts";
import { type Code, RpcError } from "../../../../src/rpc/model/types.ts";
import { createRpcServer, service } from "../../../../src/rpc/server.ts";

export type Method = "Stage" | "Publish" | "Expand" | "Unpublish" | "Unstage";

interface Listener {
  close(): Promise<unknown>;
}

const { STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME } = csi.NodeServiceCapability_RPC_Type;

export class ScriptedDriver {
  readonly name: string;
  /** By "METHOD HANDLE": the code with which every such call fails. */
  readonly faults = new Map<string, Code>();
  /** By "METHOD HANDLE": what to do before the answer. */
  readonly hooks = new Map<string, () => unknown>();
  /** By "METHOD HANDLE": the last request. */
  readonly requests = new Map<string, object>();
  /** What block volumes are published as. */
  device = "";
  isRefused = false;
  readonly #calls = new Map<string, string[]>();
  readonly #socket: string;
  readonly #endpoint: string;
  #registrar: Listener | undefined;
  #service: Listener | undefined;

  /** @param socket relative to the registration directory */
  constructor(name: string, rootDir: string, socket: string) {
    this.name = name;
    this.#socket = join(registryDir(rootDir), socket);
    this.#endpoint = join(rootDir, `${name}.sock`);
  }

  /** How often a kubelet retries is its own choice, so a repeated failure is listed once. */
  callsOf(handle: string): string[] {
    const calls = this.#calls.get(handle) ?? [];
    return calls.filter((call, i) => !call.endsWith("failed") || call !== calls[i - 1]);
  }

  count(handle: string, call: string): number {
    return (this.#calls.get(handle) ?? []).filter((each) => each === call).length;
  }

  async start(): Promise<void> {
    this.isRefused = false;
    await this.startService();
    const info = { type: "CSIPlugin", name: this.name, endpoint: this.#endpoint };
    const registration = service(Registration, {
      getInfo: () => ({ ...info, supportedVersions: ["1.0.0"] }),
      notifyRegistrationStatus: ({ pluginRegistered }) => {
        this.isRefused = !pluginRegistered;
        return {};
      },
    });
    mkdirSync(join(this.#socket, ".."), { recursive: true });
    const server = createRpcServer({ services: [registration] });
    this.#registrar = await server.listen({ unix: this.#socket });
  }

  async stop(): Promise<void> {
    rmSync(this.#socket, { force: true });
    await this.#registrar?.close();
    await this.stopService();
  }

  /** Starts the driver without its registrar, as the restart of one container does. */
  async startService(): Promise<void> {
    const capabilities = [STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME].map((type) => ({
      type: { case: "rpc" as const, value: { type } },
    }));
    const node = service(csi.Node, {
      nodeGetInfo: () => ({ nodeId: "node", maxVolumesPerNode: 2n ** 63n - 1n }),
      nodeGetCapabilities: () => ({ capabilities }),
      nodeStageVolume: (request) => this.#answer("Stage", request),
      nodeUnstageVolume: (request) => this.#answer("Unstage", request),
      nodeExpandVolume: (request) => this.#answer("Expand", request),
      nodePublishVolume: async (request) => {
        const { volumeCapability, targetPath } = request;
        await this.#answer("Publish", request);
        if (volumeCapability?.accessType.case !== "block")
          mkdirSync(targetPath, { recursive: true });
        else if (!existsSync(targetPath)) await runOrThrow(["cp", "-a", this.device, targetPath]);
        return {};
      },
      nodeUnpublishVolume: async (request) => {
        await this.#answer("Unpublish", request);
        rmSync(request.targetPath, { recursive: true, force: true });
        return {};
      },
    });
    this.#service = await createRpcServer({ services: [node] }).listen({ unix: this.#endpoint });
  }

  async stopService(): Promise<void> {
    await this.#service?.close();
    rmSync(this.#endpoint, { force: true });
  }

  async #answer(method: Method, request: { volumeId: string }): Promise<object> {
    const { volumeId } = request;
    const key = `${method} ${volumeId}`;
    const code = this.faults.get(key);
    const call = code === undefined ? method : `${method} failed`;
    this.requests.set(key, request);
    this.#calls.set(volumeId, [...(this.#calls.get(volumeId) ?? []), call]);
    await this.hooks.get(key)?.();
    if (code !== undefined) throw new RpcError(code, "injected fault");
    return {};
  }
}
