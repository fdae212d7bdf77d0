// The CSI controller: provisions, deletes, attaches and expands volumes through a driver's socket.
// It replaces the usual sidecar containers. core.ts builds the requests.

import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { fromValue, toValue } from "../../api/quantity.ts";
import { volumeName } from "../../api/rules/local-volumes.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isClaimed, storageClassOf, volumeAnnotations } from "../../api/rules/volumes.ts";
import { ignoreNotFound, isAlreadyExists } from "../../api/status.ts";
import { EventRecorder, type EventType, referenceTo } from "../../client/events.ts";
import { type Informer, InformerFactory } from "../../client/informer.ts";
import {
  csiNodes,
  keyOf,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  secrets,
  storageClasses,
  volumeAttachments,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import type { Component } from "../../platform/component.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import {
  Controller,
  Identity,
  ControllerServiceCapability_RPC_Type as RpcCapability,
  PluginCapability_Service_Type as ServiceType,
} from "../../rpc/gen/csi/v1_pb.ts";
import { type Client, Code, RpcError } from "../../rpc/model/types.ts";
import {
  capabilities,
  createRequest,
  deletionSecret,
  expandedSize,
  finalizer,
  type ProvisionOptions,
  shouldDelete,
  shouldProvision,
  volumeFor,
} from "./core.ts";
import { parametersOf } from "./parameters.ts";

export interface CsiControllerOptions {
  transport: ApiTransport;
  /** Path of the driver's socket. */
  endpoint: string;
  log?: Logger;
}

const TIMEOUT = 120_000;
const RETRY_DELAY = 1000;

const message = (error: unknown) =>
  error instanceof RpcError
    ? `rpc error: code = ${Code[error.code]} desc = ${error.message}`
    : String((error as Error).message ?? error);

export class CsiController implements Component {
  readonly name = "csi-controller";
  readonly #options: CsiControllerOptions;
  readonly #log: Logger;
  readonly #informers: InformerFactory;
  readonly #events: EventRecorder;
  readonly #queue: WorkQueue;
  readonly #channel: Channel;
  readonly #controller: Client<typeof Controller>;
  readonly #claims: Informer<core.PersistentVolumeClaim>;
  readonly #volumes: Informer<core.PersistentVolume>;
  readonly #attachments: Informer<storage.VolumeAttachment>;
  readonly #stop = new AbortController();
  #driver = "";
  #capabilities = new Set<RpcCapability>();
  #hasTopology = false;
  #notReadyReason: string | undefined = "the CSI driver has not responded yet";

  constructor(options: CsiControllerOptions) {
    this.#options = options;
    this.#log = options.log ?? logger(this.name);
    this.#informers = new InformerFactory(options.transport, { log: this.#log });
    this.#events = new EventRecorder(options.transport, { component: this.name });
    this.#queue = new WorkQueue(this.name, (key) => this.#reconcile(key), { log: this.#log });
    this.#channel = connect({ unix: options.endpoint });
    this.#controller = createClient(Controller, this.#channel);
    this.#claims = this.#informers.for(persistentVolumeClaims);
    this.#volumes = this.#informers.for(persistentVolumes);
    this.#attachments = this.#informers.for(volumeAttachments);
  }

  notReady(): string | undefined {
    return this.#notReadyReason ?? this.#informers.trouble;
  }

  /**
   * Does not wait for the CSI driver or the API server, because either may start after this
   * controller.
   */
  async start(): Promise<void> {
    const watch = (kind: string, of: Informer<never>) => {
      const add = (object: Parameters<typeof keyOf>[0]) =>
        this.#queue.add(`${kind} ${keyOf(object)}`);
      of.on({ add, update: (_, after) => add(after) });
    };
    watch("claim", this.#claims as never);
    this.#claims.on({ delete: ({ spec }) => this.#queue.add(`volume ${spec.volumeName ?? ""}`) });
    watch("volume", this.#volumes as never);
    watch("attachment", this.#attachments as never);
    this.#informers.start();
    void Promise.all([this.#probeDriver(), this.#informers.synced()]).then(
      () => this.#stop.signal.aborted || this.#queue.start(),
    );
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#queue.stop();
    await Promise.all([this.#informers.stop(), this.#events.stop(), this.#channel.close()]);
  }

  async #probeDriver(): Promise<void> {
    const identity = createClient(Identity, this.#channel);
    while (!this.#stop.signal.aborted) {
      try {
        const [info, plugin, { capabilities: supported }] = await Promise.all([
          identity.getPluginInfo({}, { timeout: TIMEOUT }),
          identity.getPluginCapabilities({}, { timeout: TIMEOUT }),
          this.#controller.controllerGetCapabilities({}, { timeout: TIMEOUT }),
        ]);
        this.#driver = info.name;
        this.#capabilities = new Set(
          supported.map((c) => (c.type.case === "rpc" ? c.type.value.type : RpcCapability.UNKNOWN)),
        );
        this.#hasTopology = plugin.capabilities.some(
          ({ type }) =>
            type.case === "service" &&
            type.value.type === ServiceType.VOLUME_ACCESSIBILITY_CONSTRAINTS,
        );
        this.#notReadyReason = undefined;
        this.#log.info("Connected to CSI driver", {
          driver: info.name,
          version: info.vendorVersion,
        });
        return;
      } catch (error) {
        this.#notReadyReason = `the CSI driver at ${this.#options.endpoint} is not responding: ${message(error)}`;
        await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY));
      }
    }
  }

  async #reconcile(key: string): Promise<void> {
    const [kind, name = ""] = key.split(" ");
    if (kind === "attachment") {
      const attachment = this.#attachments.lister.get(name);
      if (attachment?.spec.attacher === this.#driver) await this.#attach(attachment);
    } else if (kind === "volume") {
      const volume = this.#volumes.lister.get(name);
      if (volume && shouldDelete(volume, this.#driver)) await this.#delete(volume);
    } else {
      const claim = this.#claims.lister.get(name);
      if (!claim) return;
      if (claim.spec.volumeName) await this.#expand(claim);
      else if (this.#capabilities.has(RpcCapability.CREATE_DELETE_VOLUME))
        await this.#provision(claim);
    }
  }

  #recordEvent(
    claim: core.PersistentVolumeClaim,
    type: EventType,
    reason: string,
    text: string,
  ): void {
    this.#events.event(referenceTo(claim, persistentVolumeClaims), type, reason, text);
  }

  async #secret(ref: core.SecretReference | undefined): Promise<Record<string, string>> {
    if (!ref?.name) return {};
    const { data = {} } = await this.#options.transport.get<core.Secret>({
      ...secrets,
      namespace: ref.namespace,
      name: ref.name,
    });
    return Object.fromEntries(
      Object.entries(data).map(([key, value]) => [
        key,
        Buffer.from(value, "base64").toString("utf8"),
      ]),
    );
  }

  /** The node's values for the driver's topology keys. */
  async #topologyOf(node: string): Promise<Record<string, string>> {
    const [{ spec }, { metadata }] = await Promise.all([
      this.#options.transport.get<storage.CSINode>({ ...csiNodes, name: node }),
      this.#options.transport.get<core.Node>({ ...nodes, name: node }),
    ]);
    const keys = spec.drivers?.find((d) => d.name === this.#driver)?.topologyKeys ?? [];
    return Object.fromEntries(keys.map((key) => [key, metadata.labels?.[key] ?? ""]));
  }

  async #provision(claim: core.PersistentVolumeClaim): Promise<void> {
    const { transport } = this.#options;
    if (!shouldProvision(claim, this.#driver)) return;
    const className = storageClassOf(claim);
    const storageClass = await transport.get<storage.StorageClass>({
      ...storageClasses,
      name: className,
    });
    if (!shouldProvision(claim, this.#driver, storageClass)) return;
    const node = claim.metadata.annotations?.[volumeAnnotations.selectedNode];
    this.#recordEvent(
      claim,
      "Normal",
      "Provisioning",
      `External provisioner is provisioning volume for claim ${JSON.stringify(keyOf(claim))}`,
    );
    try {
      if (claim.spec.selector) throw new Error("claim Selector is not supported");
      if (claim.spec.dataSource || claim.spec.dataSourceRef)
        throw new Error("data sources are not supported");
      if (claim.spec.volumeAttributesClassName)
        throw new Error("a VolumeAttributesClass needs the driver's own provisioner and resizer");
      const parameters = parametersOf(storageClass.parameters ?? {}, claim, volumeName(claim));
      const options: ProvisionOptions = {
        claim,
        storageClass,
        parameters,
        secrets: await this.#secret(parameters.secrets.provisioner),
        ...(this.#hasTopology && node ? { topology: await this.#topologyOf(node) } : {}),
      };
      const { volume } = await this.#controller.createVolume(createRequest(options), {
        timeout: TIMEOUT,
      });
      if (!volume?.volumeId) throw new Error("the CSI driver returned no volume");
      await transport
        .create(persistentVolumes, volumeFor(this.#driver, options, volume))
        .catch((error: unknown) => {
          if (!isAlreadyExists(error)) throw error;
        });
    } catch (error) {
      const text = `failed to provision volume with StorageClass ${JSON.stringify(className)}: ${message(error)}`;
      this.#recordEvent(claim, "Warning", "ProvisioningFailed", text);
      throw error;
    }
    this.#recordEvent(
      claim,
      "Normal",
      "ProvisioningSucceeded",
      `Successfully provisioned volume ${volumeName(claim)}`,
    );
  }

  async #delete(volume: core.PersistentVolume): Promise<void> {
    const { transport } = this.#options;
    const name = volume.metadata.name!;
    const live = await transport
      .get<core.PersistentVolume>({ ...persistentVolumes, name })
      .catch(ignoreNotFound);
    if (!live || live.metadata.uid !== volume.metadata.uid || !shouldDelete(live, this.#driver))
      return;
    if (isClaimed(live, this.#claims.lister)) return;
    const attachment = this.#attachments.lister
      .list()
      .find((a) => a.spec.source.persistentVolumeName === name);
    if (attachment)
      throw new Error(
        `persistentvolume ${name} is still attached to node ${attachment.spec.nodeName}`,
      );
    try {
      const request = {
        volumeId: live.spec.csi!.volumeHandle,
        secrets: await this.#secret(deletionSecret(live)),
      };
      await this.#controller.deleteVolume(request, { timeout: TIMEOUT });
    } catch (error) {
      this.#events.event(
        referenceTo(live, persistentVolumes),
        "Warning",
        "VolumeFailedDelete",
        message(error),
      );
      throw error;
    }
    await transport
      .delete({ ...persistentVolumes, name }, { preconditions: { uid: live.metadata.uid } })
      .catch(ignoreNotFound);
  }

  async #attach(cached: storage.VolumeAttachment): Promise<void> {
    const target = { ...volumeAttachments, name: cached.metadata.name! };
    const { transport } = this.#options;
    const attachment = await transport.get<storage.VolumeAttachment>(target).catch(ignoreNotFound);
    if (!attachment) return;
    const { metadata, spec, status } = attachment;
    const ownFinalizer = finalizer(this.#driver);
    const otherFinalizers = (metadata.finalizers ?? []).filter((f) => f !== ownFinalizer);
    const hasFinalizer = metadata.finalizers?.includes(ownFinalizer) ?? false;
    const isDeleting = metadata.deletionTimestamp !== undefined;
    if (isDeleting ? !hasFinalizer : status?.attached) return;
    const patchStatus = (change: Partial<storage.VolumeAttachmentStatus>) =>
      transport.patch({ ...target, subresource: "status" }, "merge", {
        status: { attached: status?.attached ?? false, ...change },
      });
    const setFinalizers = (finalizers: string[]) =>
      transport.patch(target, "merge", {
        metadata: { finalizers, resourceVersion: metadata.resourceVersion },
      });
    const errorField = isDeleting ? "detachError" : "attachError";
    try {
      const volume = await transport
        .get<core.PersistentVolume>({
          ...persistentVolumes,
          name: spec.source.persistentVolumeName!,
        })
        .catch((error: unknown) => (isDeleting ? ignoreNotFound(error) : Promise.reject(error)));
      // Without the PV, the volume handle to detach is unknown.
      if (!volume) return void (await setFinalizers(otherFinalizers));
      if (!isDeleting && !hasFinalizer) await setFinalizers([...otherFinalizers, ownFinalizer]);
      const context = this.#capabilities.has(RpcCapability.PUBLISH_UNPUBLISH_VOLUME)
        ? await this.#publishOrUnpublish(volume, spec.nodeName, isDeleting)
        : {};
      if (isDeleting) await setFinalizers(otherFinalizers);
      else
        await patchStatus({
          attached: true,
          attachmentMetadata: context,
          attachError: null as never,
        });
    } catch (error) {
      const errorCode = error instanceof RpcError ? error.code : null;
      await patchStatus({
        [errorField]: { message: message(error), errorCode, time: timestamp(Date.now()) },
      }).catch(ignoreNotFound);
      throw error;
    }
  }

  /** Calls ControllerPublishVolume or ControllerUnpublishVolume. Returns the publish context. */
  async #publishOrUnpublish(
    { spec }: core.PersistentVolume,
    node: string,
    detach: boolean,
  ): Promise<Record<string, string>> {
    const csi = spec.csi!;
    const { spec: csiNodeSpec } = await this.#options.transport.get<storage.CSINode>({
      ...csiNodes,
      name: node,
    });
    const nodeId = csiNodeSpec.drivers?.find((d) => d.name === this.#driver)?.nodeID;
    if (!nodeId) throw new Error(`CSINode ${node} does not contain driver ${this.#driver}`);
    const request = {
      volumeId: csi.volumeHandle,
      nodeId,
      secrets: await this.#secret(csi.controllerPublishSecretRef),
    };
    if (detach) {
      await this.#controller.controllerUnpublishVolume(request, { timeout: TIMEOUT });
      return {};
    }
    const access = { ...spec, fsType: csi.fsType };
    const { publishContext } = await this.#controller.controllerPublishVolume(
      {
        ...request,
        volumeCapability: capabilities(access)[0],
        readonly: csi.readOnly ?? false,
        volumeContext: csi.volumeAttributes ?? {},
      },
      { timeout: TIMEOUT },
    );
    return publishContext;
  }

  async #expand(claim: core.PersistentVolumeClaim): Promise<void> {
    const requested = expandedSize(claim);
    const name = claim.spec.volumeName!;
    if (
      requested === undefined ||
      this.#volumes.lister.get(name)?.spec.csi?.driver !== this.#driver ||
      !this.#capabilities.has(RpcCapability.EXPAND_VOLUME)
    )
      return;
    const { transport } = this.#options;
    // The cache may not show an expansion that has just finished.
    const volume = await transport.get<core.PersistentVolume>({ ...persistentVolumes, name });
    const csi = volume.spec.csi!;
    // The kubelet completes the expansion on the node.
    if (toValue(volume.spec.capacity?.storage ?? "0") >= toValue(requested)) return;
    this.#recordEvent(
      claim,
      "Normal",
      "Resizing",
      `External resizer is resizing volume ${volume.metadata.name}`,
    );
    const target = {
      ...persistentVolumeClaims,
      namespace: claim.metadata.namespace,
      name: claim.metadata.name!,
      subresource: "status",
    };
    try {
      const response = await this.#controller.controllerExpandVolume(
        {
          volumeId: csi.volumeHandle,
          capacityRange: { requiredBytes: BigInt(toValue(requested)) },
          secrets: await this.#secret(csi.controllerExpandSecretRef),
          volumeCapability: capabilities({ ...volume.spec, fsType: csi.fsType })[0],
        },
        { timeout: TIMEOUT },
      );
      const size = fromValue(response.capacityBytes || BigInt(toValue(requested)), "BinarySI");
      if (response.nodeExpansionRequired) {
        const condition = {
          type: "FileSystemResizePending",
          status: "True",
          lastTransitionTime: timestamp(Date.now()),
        };
        const others = (claim.status?.conditions ?? []).filter((c) => c.type !== condition.type);
        await transport.patch(target, "merge", { status: { conditions: [...others, condition] } });
      }
      // Update the PV last, because that triggers the kubelet's expansion.
      await transport.patch({ ...persistentVolumes, name: volume.metadata.name! }, "merge", {
        spec: { capacity: { storage: size } },
      });
      if (response.nodeExpansionRequired)
        return this.#recordEvent(
          claim,
          "Normal",
          "FileSystemResizeRequired",
          "Require file system resize of volume on node",
        );
      await transport.patch(target, "merge", { status: { capacity: { storage: size } } });
      this.#recordEvent(claim, "Normal", "VolumeResizeSuccessful", "Resize volume succeeded");
    } catch (error) {
      this.#recordEvent(
        claim,
        "Warning",
        "VolumeResizeFailed",
        `resize volume ${volume.metadata.name} failed: ${message(error)}`,
      );
      throw error;
    }
  }
}
