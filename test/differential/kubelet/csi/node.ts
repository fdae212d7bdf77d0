// One kubelet with its drivers, volumes and pods. No scheduler or controller runs.
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import type * as storage from "../../../../src/api/gen/storage/v1.ts";
import { isReady } from "../../../../src/api/rules/conditions.ts";
import { ignoreNotFound } from "../../../../src/api/status.ts";
import {
  coreEvents,
  csiNodes,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  secrets,
  volumeAttachments,
} from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { attachmentName, uniqueVolumeName } from "../../../../src/kubelet/volumes/csi-names.ts";
import { until } from "../../../../src/testing/until.ts";
import type { Side } from "../kubelets.ts";
import { ScriptedDriver } from "./driver.ts";

/** By role: the name of a driver, its socket and its CSIDriver's spec. */
export const drivers = {
  plain: { socket: "plain.sock", spec: { attachRequired: false, fsGroupPolicy: "File" } },
  attaching: { socket: "attaching.sock", spec: { attachRequired: true } },
  republishing: { socket: "again.sock", spec: { attachRequired: false, requiresRepublish: true } },
  restarting: { socket: "restarting.sock", spec: { attachRequired: false } },
  crashing: { socket: "crashing.sock", spec: { attachRequired: false } },
  upgraded: { socket: "upgraded.sock", spec: { attachRequired: false } },
  nested: { socket: "vendor/nested.sock", spec: { attachRequired: false } },
} as const;

export type DriverName = keyof typeof drivers;

export interface VolumeOptions {
  driver?: DriverName;
  csi?: Partial<core.CSIPersistentVolumeSource>;
  spec?: Partial<core.PersistentVolumeSpec>;
}

export interface PodOptions {
  claims?: string[];
  /** Replaces the PVCs. */
  source?: Omit<core.Volume, "name">;
  fsGroup?: number;
  subPath?: string;
  readOnly?: boolean;
  asDevice?: boolean;
}

/** What every PVC asks for. Its volume is smaller until `grow`. */
const LARGER = { storage: "2Gi" };

/** A volume's handle is the name of its PVC. The node and the namespace have the same name. */
export class CsiNode {
  readonly side: Side;
  readonly drivers: Record<DriverName, ScriptedDriver>;
  readonly #api: ApiTransport;
  readonly #namespace: string;

  constructor(api: ApiTransport, side: Side, dir: string) {
    this.side = side;
    this.#api = api;
    this.#namespace = side.name;
    const rootDir = join(dir, side.name, "root");
    const all = Object.entries(drivers).map(([name, { socket }]) => [
      name,
      new ScriptedDriver(name, rootDir, socket),
    ]);
    this.drivers = Object.fromEntries(all);
  }

  volumeName(claim: string): string {
    return `${this.#namespace}-${claim}`;
  }

  async bind(name: string, { driver = "plain", csi, spec }: VolumeOptions = {}): Promise<void> {
    const namespace = this.#namespace;
    const volumeName = this.volumeName(name);
    const { accessModes = ["ReadWriteOnce"], volumeMode } = spec ?? {};
    const capacity = { storage: "1Gi" };
    const claim = await this.#api.create<core.PersistentVolumeClaim>(
      { ...persistentVolumeClaims, namespace },
      {
        metadata: { name },
        spec: { accessModes, volumeMode, volumeName, resources: { requests: LARGER } },
      } as core.PersistentVolumeClaim,
    );
    await this.#api.create(persistentVolumes, {
      metadata: { name: volumeName },
      spec: {
        accessModes,
        capacity,
        claimRef: { namespace, name, uid: claim.metadata.uid },
        csi: { driver, volumeHandle: name, ...csi },
        ...spec,
      },
    });
    await this.patchClaim(name, { phase: "Bound", accessModes, capacity });
  }

  async createSecret(name: string, stringData: Record<string, string>): Promise<void> {
    const target = { ...secrets, namespace: this.#namespace };
    await this.#api.create(target, { metadata: { name }, stringData });
  }

  /** Does what the attach/detach controller and the attacher do. */
  async attach(handle: string): Promise<void> {
    const nodeName = this.#namespace;
    const name = attachmentName(handle, "attaching", nodeName);
    const source = { persistentVolumeName: this.volumeName(handle) };
    const spec = { attacher: "attaching", nodeName, source };
    await this.#api.create(volumeAttachments, { metadata: { name }, spec });
    await this.#api.patch({ ...volumeAttachments, name, subresource: "status" }, "merge", {
      status: { attached: true },
    });
    const volumesAttached = [{ name: uniqueVolumeName("attaching", handle), devicePath: "" }];
    await this.#api.patch({ ...nodes, name: nodeName, subresource: "status" }, "merge", {
      status: { volumesAttached },
    });
  }

  /** Does what the resizer does, and leaves the PVC with `status`. */
  async grow(name: string, status: object): Promise<void> {
    await this.patchClaim(name, {
      allocatedResources: LARGER,
      allocatedResourceStatuses: { storage: "ControllerResizeInProgress" },
    });
    await this.#api.patch({ ...persistentVolumes, name: this.volumeName(name) }, "merge", {
      spec: { capacity: LARGER },
    });
    await this.patchClaim(name, status);
  }

  async patchClaim(name: string, status: object): Promise<void> {
    const target = { ...persistentVolumeClaims, namespace: this.#namespace, name };
    await this.#api.patch({ ...target, subresource: "status" }, "merge", { status });
  }

  async claimStatus(name: string): Promise<string> {
    const target = { ...persistentVolumeClaims, namespace: this.#namespace, name };
    const { status = {} } = await this.#api.get<core.PersistentVolumeClaim>(target);
    const conditions = (status.conditions ?? []).map(({ type }) => type);
    return [status.capacity?.storage, status.allocatedResourceStatuses?.storage, ...conditions]
      .filter(Boolean)
      .join(" ");
  }

  async csiNodeEntry(name: DriverName): Promise<storage.CSINodeDriver | undefined> {
    const { spec } = await this.#api.get<storage.CSINode>({ ...csiNodes, name: this.#namespace });
    return spec.drivers?.find((driver) => driver.name === name);
  }

  async addCsiNodeEntry(value: storage.CSINodeDriver): Promise<void> {
    await this.#api.patch({ ...csiNodes, name: this.#namespace }, "json", [
      { op: "add", path: "/spec/drivers/-", value },
    ]);
  }

  async volumesInUse(): Promise<string[]> {
    const { status } = await this.#api.get<core.Node>({ ...nodes, name: this.#namespace });
    return status?.volumesInUse ?? [];
  }

  /** By default, the pod has the PVC whose name is its own up to a dot. */
  async create(name: string, options: PodOptions = {}): Promise<void> {
    const { claims = [name.split(".")[0]!], fsGroup, subPath, readOnly, asDevice } = options;
    const volumes = claims.map((claimName, i) => ({
      name: `v${i}`,
      ...(options.source ?? { persistentVolumeClaim: { claimName, readOnly } }),
    }));
    const uses = asDevice
      ? { volumeDevices: volumes.map((v) => ({ name: v.name, devicePath: `/dev/${v.name}` })) }
      : { volumeMounts: volumes.map((v) => ({ name: v.name, mountPath: `/${v.name}`, subPath })) };
    const spec: core.PodSpec = {
      nodeName: this.#namespace,
      automountServiceAccountToken: false,
      securityContext: { fsGroup },
      containers: [{ name: "c", image: "app:1", ...uses }],
      volumes,
    };
    await this.#api.create({ ...pods, namespace: this.#namespace }, { metadata: { name }, spec });
  }

  pod(name: string): Promise<core.Pod | undefined> {
    const target = { ...pods, namespace: this.#namespace, name };
    return this.#api.get<core.Pod>(target).catch(ignoreNotFound);
  }

  ready(name: string): Promise<core.Pod> {
    return this.until(`pod ${name} is ready`, async () => {
      const pod = await this.pod(name);
      return pod && isReady(pod) && pod;
    });
  }

  async start(name: string, options?: PodOptions): Promise<core.Pod> {
    await this.create(name, options);
    return await this.ready(name);
  }

  async delete(name: string, gracePeriodSeconds = 1): Promise<void> {
    await this.#api.delete({ ...pods, namespace: this.#namespace, name }, { gracePeriodSeconds });
  }

  async gone(name: string): Promise<void> {
    await this.until(`pod ${name} is gone`, async () => !(await this.pod(name)));
  }

  async stop(name: string): Promise<void> {
    await this.delete(name);
    await this.gone(name);
  }

  async called(handle: string, call: string, times = 1, name: DriverName = "plain"): Promise<void> {
    const driver = this.drivers[name];
    await this.until(`${call} of ${handle}`, () => driver.count(handle, call) >= times);
  }

  /** Waits for an object's first Event with one of these reasons. */
  async event(kind: string, name: string, reasons: RegExp): Promise<string> {
    const { type, reason, message } = await this.until(`${reasons} of ${name}`, async () => {
      const { items } = await this.#api.list<core.Event>(
        { ...coreEvents, namespace: this.#namespace },
        { fieldSelector: `involvedObject.kind=${kind},involvedObject.name=${name}` },
      );
      return items.find((event) => reasons.test(event.reason ?? ""));
    });
    return `${type} ${reason}: ${message}`.replaceAll(this.#namespace, "NODE");
  }

  until<T>(what: string, condition: Parameters<typeof until<T>>[1]): Promise<T> {
    return until(`${this.#namespace}: ${what}`, condition);
  }
}
