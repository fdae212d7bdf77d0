// A CSI driver, a DRA driver and device plugins that only record. A volume, a claim or a resource
// has the name of its pod.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { toJson } from "@bufbuild/protobuf";
import { registryDir } from "../../../src/kubelet/plugins/registry.ts";
import * as csi from "../../../src/rpc/gen/csi/v1_pb.ts";
import { DevicePlugin } from "../../../src/rpc/gen/kubelet/deviceplugin_pb.ts";
import { DRAPlugin } from "../../../src/rpc/gen/kubelet/dra_pb.ts";
import { Registration } from "../../../src/rpc/gen/kubelet/registration_pb.ts";
import { createRpcServer, service } from "../../../src/rpc/server.ts";
import type { Calls } from "./calls.ts";

export const DRIVER = "driver.example.com";
export const resourceOf = (pod: string): string => `example.com/${pod.slice(0, 20)}`;

type Service = ReturnType<typeof service>;

export class RecordingDrivers {
  readonly #dir: string;
  readonly #calls: Calls;
  /** By mounted path or prepared claim, the call that did it. */
  readonly #held = new Map<string, { pod: string; method: string }>();
  #sockets = 0;

  constructor(rootDir: string, calls: Calls) {
    this.#dir = registryDir(rootDir);
    this.#calls = calls;
    mkdirSync(this.#dir, { recursive: true });
  }

  /** Loses a pod's mounts and prepared devices, as a reboot does. */
  cutPower(pod: string): void {
    for (const [key, call] of this.#held) if (call.pod === pod) this.#calls.owed.set(key, call);
  }

  serveCsi(): Promise<AsyncDisposable> {
    const type = csi.NodeServiceCapability_RPC_Type.STAGE_UNSTAGE_VOLUME;
    const node = service(csi.Node, {
      nodeGetInfo: () => ({ nodeId: "node" }),
      nodeGetCapabilities: () => ({ capabilities: [{ type: { case: "rpc", value: { type } } }] }),
      nodeStageVolume: (request) =>
        this.#acquire(
          request.stagingTargetPath,
          request.volumeId,
          "NodeStageVolume",
          toJson(csi.NodeStageVolumeRequestSchema, request),
        ),
      nodePublishVolume: (request) => {
        const pod = request.volumeContext["csi.storage.k8s.io/pod.name"]!;
        this.#acquire(
          request.targetPath,
          pod,
          "NodePublishVolume",
          toJson(csi.NodePublishVolumeRequestSchema, request),
        );
        mkdirSync(request.targetPath, { recursive: true });
        return {};
      },
      nodeUnpublishVolume: ({ targetPath }) => {
        this.#release(targetPath, "NodeUnpublishVolume");
        rmSync(targetPath, { recursive: true, force: true });
        return {};
      },
      nodeUnstageVolume: ({ stagingTargetPath }) =>
        this.#release(stagingTargetPath, "NodeUnstageVolume"),
    });
    return this.#serve("CSIPlugin", DRIVER, "1.0.0", node);
  }

  serveDra(): Promise<AsyncDisposable> {
    const devices = ["a", "b"].map((name) => ({
      requestNames: [name],
      poolName: "pool",
      deviceName: name,
      cdiDeviceIds: [`${DRIVER}/device=${name}`],
    }));
    const plugin = service(DRAPlugin, {
      nodePrepareResources: ({ claims }) => {
        for (const { uid, name } of claims) this.#acquire(uid, name, "NodePrepareResources");
        return { claims: Object.fromEntries(claims.map(({ uid }) => [uid, { devices }])) };
      },
      nodeUnprepareResources: ({ claims }) => ({
        claims: Object.fromEntries(
          claims.map(({ uid }) => [uid, this.#release(uid, "NodeUnprepareResources")]),
        ),
      }),
    });
    return this.#serve("DRAPlugin", DRIVER, "v1.DRAPlugin", plugin);
  }

  /** Its calls do not name a pod, so each pod gets a plugin of its own. */
  serveDevices(pod: string, count: number): Promise<AsyncDisposable> {
    const plugin = service(DevicePlugin, {
      getDevicePluginOptions: () => ({
        preStartRequired: true,
        getPreferredAllocationAvailable: true,
      }),
      async *listAndWatch() {
        yield {
          devices: Array.from({ length: count }, (_, i) => ({ ID: `card${i}`, health: "Healthy" })),
        };
        await new Promise(() => {});
      },
      // Upstream would choose at random.
      getPreferredAllocation: ({ containerRequests }) => ({
        containerResponses: containerRequests.map(
          ({ mustIncludeDeviceIDs, availableDeviceIDs, allocationSize }) => ({
            deviceIDs: [
              ...new Set([...mustIncludeDeviceIDs, ...availableDeviceIDs.sort().reverse()]),
            ].slice(0, allocationSize),
          }),
        ),
      }),
      allocate: ({ containerRequests }) => {
        const ids = containerRequests[0]!.devicesIds.sort();
        this.#calls.record(pod, { method: "Allocate", request: ids });
        const response = {
          envs: { CARDS: ids.join(), B: "from-plugin" },
          annotations: { cards: ids.join() },
          mounts: [{ containerPath: "/opt/driver", hostPath: "/usr/lib", readOnly: true }],
          devices: ids.map((id) => ({
            containerPath: `/dev/${id}`,
            hostPath: `/dev/host-${id}`,
            permissions: "rw",
          })),
          cdiDevices: [{ name: "example.com/card=all" }],
        };
        return { containerResponses: [response] };
      },
      preStartContainer: ({ devicesIds }) =>
        this.#acquire(`${pod} ${devicesIds.sort()}`, pod, "PreStartContainer", devicesIds),
    });
    return this.#serve("DevicePlugin", resourceOf(pod), "v1beta1", plugin);
  }

  #acquire(key: string, pod: string, method: string, request?: unknown): object {
    if (!this.#held.has(key)) this.#calls.record(pod, { method, request });
    this.#held.set(key, { pod, method });
    this.#calls.owed.delete(key);
    return {};
  }

  #release(key: string, method: string): object {
    const pod = this.#held.get(key)?.pod;
    if (pod) this.#calls.record(pod, { method });
    this.#held.delete(key);
    return {};
  }

  async #serve(
    type: string,
    name: string,
    version: string,
    plugin: Service,
  ): Promise<AsyncDisposable> {
    const endpoint = join(this.#dir, `${this.#sockets++}.sock`);
    const registration = service(Registration, {
      getInfo: () => ({ type, name, endpoint, supportedVersions: [version] }),
      notifyRegistrationStatus: () => ({}),
    });
    const listener = await createRpcServer({ services: [registration, plugin] }).listen({
      unix: endpoint,
    });
    return {
      async [Symbol.asyncDispose]() {
        rmSync(endpoint, { force: true });
        await listener.close();
      },
    };
  }
}
