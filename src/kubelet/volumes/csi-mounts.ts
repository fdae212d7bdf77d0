// Publishes CSI volumes to pods (upstream's pkg/volume/csi).

import { mkdir, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { removeDirIfEmpty } from "../../platform/remove-tree.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { utf8 } from "../../pod/utf8.ts";
import { VolumeUsage_Unit as Unit } from "../../rpc/gen/csi/v1_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { formatRpcError } from "../cri/client.ts";
import type { CsiDriver } from "../model/csi-driver.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import {
  DEVICES_DIR,
  loadIntactVolumeData,
  loadVolumeData,
  mountPathOf,
  removeEntry,
  removeMountPoint,
  saveVolumeData,
  type VolumeData,
} from "./csi-data.ts";
import { CALL_TIMEOUT, isFinalError, isInfeasible } from "./csi-errors.ts";
import { attachmentName, inlineHandle, uniqueVolumeName } from "./csi-names.ts";
import { capability, podInfo, supportsFsGroup } from "./csi-requests.ts";
import {
  loadStaged,
  stage,
  stagingTargetPath,
  stateOf,
  unstageIfUnused,
  withVolumeLock,
} from "./csi-staging.ts";
import { expandIfNeeded } from "./expansion.ts";
import { setVolumeOwnership } from "./ownership.ts";
import {
  AttachLimitError,
  OperationError,
  VolumeError,
  type VolumeHost,
  type VolumeSource,
  type VolumeTarget,
} from "./plugin.ts";
import { contextOptions, mountLabel } from "./selinux.ts";
import type { VolumeUsage } from "./usage.ts";

const ATTACH_PERIOD = 500;

interface CsiVolume {
  driver: CsiDriver;
  /** The CSIDriver object, if one exists. */
  driverObject: storageV1.CSIDriver | undefined;
  handle: string;
  readOnly: boolean;
  fsType?: string;
  attributes: Record<string, string>;
  volume?: coreV1.PersistentVolume;
  /** The SELinux label with which the volume is mounted. */
  label?: string | undefined;
}

/** Makes one of a volume's pods expand it. */
const expansions = new KeyedLock();

const idOf = ({ driver, handle }: CsiVolume): VolumeData => ({
  volumeHandle: handle,
  driverName: driver.name,
});

const isBlock = ({ volume }: Pick<VolumeTarget, "volume">): boolean =>
  volume?.spec.volumeMode === "Block";

/** Returns a function that throws an error as that of one of upstream's operations. */
const failedIn =
  ({ volume, name }: VolumeTarget, forFiles: string, forBlock: string) =>
  (cause: unknown): never => {
    const operation = isBlock({ volume }) ? `MapVolume.${forBlock}` : `MountVolume.${forFiles}`;
    const why = formatRpcError(cause);
    throw new OperationError(operation, volume?.metadata.name ?? name, why, { cause });
  };

/** Returns pods/UID/volumeDevices/kubernetes.io~csi/PV for a pod's mount point. */
const deviceLinkOf = (mount: string): string =>
  join(mount, "../../../../volumeDevices/kubernetes.io~csi", basename(dirname(mount)));

async function resolveVolume(
  source: VolumeSource<"csi">,
  { pod, host, name, volume, readOnly }: VolumeTarget,
): Promise<CsiVolume> {
  const persistent = volume?.spec.csi;
  const driver = host.csi.driver(source.driver);
  const driverObject = await host.csi.driverObject(source.driver);
  const mode = persistent ? "Persistent" : "Ephemeral";
  if (!persistent && !driverObject)
    throw new VolumeError(
      `volume mode "Ephemeral" not supported by driver ${source.driver} (no CSIDriver object)`,
    );
  const modes = driverObject?.spec.volumeLifecycleModes ?? ["Persistent"];
  if (!modes.includes(mode))
    throw new VolumeError(
      `volume mode ${JSON.stringify(mode)} not supported by driver ${source.driver} (only supports ${JSON.stringify(modes)})`,
    );
  return {
    driver,
    driverObject,
    handle: persistent?.volumeHandle ?? inlineHandle(pod.metadata.uid!, name),
    readOnly: Boolean(readOnly || source.readOnly),
    fsType: source.fsType,
    attributes: source.volumeAttributes ?? {},
    ...(volume ? { volume } : {}),
  };
}

/** Waits for the VolumeAttachment, if the driver needs one, and returns its publish context. */
async function waitForAttachment(
  csiVolume: CsiVolume,
  { host, signal }: VolumeTarget,
): Promise<Record<string, string>> {
  const { driver, handle } = csiVolume;
  const needsNone = (): boolean => csiVolume.driverObject?.spec.attachRequired === false;
  if (needsNone()) return {};
  const name = attachmentName(handle, driver.name, host.csi.nodeName);
  const metadata = async (): Promise<Record<string, string> | undefined> => {
    signal?.throwIfAborted();
    const attachment = await host.csi.attachment(name);
    if (attachment?.metadata.deletionTimestamp)
      throw new VolumeError("volume attachment is being deleted");
    if (attachment?.status?.attached) return attachment.status.attachmentMetadata ?? {};
    // The CSIDriver may be created, or replaced, after the pod.
    if (!attachment) csiVolume.driverObject = await host.csi.driverObject(driver.name);
    if (needsNone()) return {};
    const { message, errorCode } = attachment?.status?.attachError ?? {};
    if (
      errorCode === Code.ResourceExhausted &&
      csiVolume.driverObject?.spec.nodeAllocatableUpdatePeriodSeconds
    ) {
      await host.csi.refreshVolumeLimit(driver.name);
      throw new AttachLimitError(message);
    }
    if (message) throw new VolumeError(message);
  };
  const publishContext = await pollUntil(metadata, {
    interval: ATTACH_PERIOD,
    timeout: CALL_TIMEOUT,
    clock: host.csi.clock,
  });
  if (!publishContext)
    throw new VolumeError(
      `timed out waiting for external-attacher of ${driver.name} CSI driver to attach volume ${handle}`,
    );
  return publishContext;
}

async function secretOf(
  host: VolumeHost,
  ref: coreV1.SecretReference | undefined,
): Promise<Record<string, string>> {
  if (!ref?.name) return {};
  const { data = {} } = await host.csi.secret(ref.namespace ?? "", ref.name);
  const text = (key: string, value: string) =>
    utf8(Buffer.from(value, "base64"), `key ${key} of Secret ${ref.namespace}/${ref.name}`);
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, text(key, value)]));
}

/** Returns the service account tokens that the driver requests, as one volume attribute. */
async function tokens(
  { driverObject }: CsiVolume,
  { pod, host }: VolumeTarget,
): Promise<Record<string, string>> {
  const requests = driverObject?.spec.tokenRequests ?? [];
  if (requests.length === 0) return {};
  const issued = await Promise.all(
    requests.map(
      async ({ audience, expirationSeconds }) =>
        [audience, await host.csi.token(pod, { audience, expirationSeconds })] as const,
    ),
  );
  return { "csi.storage.k8s.io/serviceAccount.tokens": JSON.stringify(Object.fromEntries(issued)) };
}

const capabilityOf = ({ driver, volume, fsType, label }: CsiVolume, group: number | undefined) =>
  capability({
    accessModes: volume?.spec.accessModes,
    volumeMode: volume?.spec.volumeMode,
    fsType,
    mountOptions: [...(volume?.spec.mountOptions ?? []), ...contextOptions(label)],
    ...(driver.hasCapability("VOLUME_MOUNT_GROUP") ? { group } : {}),
    supportsMultiWriter: driver.hasCapability("SINGLE_NODE_MULTI_WRITER"),
  });

async function stageVolume(
  csiVolume: CsiVolume,
  target: VolumeTarget,
  publishContext: Record<string, string>,
): Promise<void> {
  const { driver, driverObject, handle, volume } = csiVolume;
  const { pod, host } = target;
  const data: VolumeData = {
    ...idOf(csiVolume),
    specVolID: volume!.metadata.name,
    seLinuxMountContext: csiVolume.label,
    attachRequired: driverObject?.spec.attachRequired === false ? "false" : undefined,
    mountPath: isBlock(target) ? `${DEVICES_DIR}/staging/${volume!.metadata.name}` : undefined,
  };
  await stage(host.csi, data, async () => {
    const request = {
      volumeId: handle,
      publishContext,
      volumeCapability: capabilityOf(csiVolume, pod.spec.securityContext?.fsGroup),
      secrets: await secretOf(host, volume!.spec.csi!.nodeStageSecretRef),
      volumeContext: csiVolume.attributes,
    };
    return (path) =>
      driver.node.nodeStageVolume(
        { ...request, stagingTargetPath: path },
        { timeout: CALL_TIMEOUT },
      );
  }).catch(failedIn(target, "MountDevice", "SetUpDevice"));
}

/**
 * Returns the SELinux mount label. Throws if the volume is staged with a different label, because
 * all its mounts must share one label.
 */
async function labelOf(
  { driver, driverObject, handle, volume }: CsiVolume,
  { pod, name, host }: VolumeTarget,
): Promise<string | undefined> {
  if (!host.seLinuxMountEnabled || !volume) return undefined;
  const label = mountLabel(pod, name, driverObject);
  const staged = await loadStaged(host.csi, { driverName: driver.name, volumeHandle: handle });
  if (staged && !staged.vacant && staged.seLinuxMountContext !== label)
    throw new VolumeError(
      `conflicting SELinux labels of volume ${volume.metadata.name}: ${JSON.stringify(staged.seLinuxMountContext ?? "")} and ${JSON.stringify(label ?? "")}; use the same label, or seLinuxChangePolicy: Recursive, in all of its pods`,
    );
  return label;
}

/**
 * Records the mount as `vacant` (not mounted yet) before calling the driver, so that teardown also
 * finds a partial mount.
 */
async function recordMount(csiVolume: CsiVolume, target: VolumeTarget): Promise<VolumeData> {
  const { driver, handle, volume } = csiVolume;
  const { pod, name, path, host } = target;
  const before = await loadIntactVolumeData(path);
  if (before) return before;
  const { nodeName } = host.csi;
  const data: VolumeData = {
    specVolID: volume?.metadata.name ?? name,
    volumeHandle: handle,
    driverName: driver.name,
    nodeName,
    volumeLifecycleMode: volume ? "Persistent" : "Ephemeral",
    attachmentID: attachmentName(handle, driver.name, nodeName),
    seLinuxMountContext: await labelOf(csiVolume, target),
    mountPath: isBlock(target)
      ? `${DEVICES_DIR}/publish/${volume!.metadata.name}/${pod.metadata.uid}`
      : undefined,
    vacant: "true",
  };
  await mkdir(dirname(path), { recursive: true, mode: 0o750 });
  saveVolumeData(path, data);
  return data;
}

async function publish(
  csiVolume: CsiVolume,
  target: VolumeTarget,
  publishContext: Record<string, string>,
  { vacant, ...data }: VolumeData,
): Promise<void> {
  const { driver, driverObject, handle, volume } = csiVolume;
  const { pod, path, host } = target;
  const mountPath = mountPathOf(host.csi.rootDir, path, data);
  const accountTokens = await tokens(csiVolume, target);
  const isSecret = driverObject?.spec.serviceAccountTokenInSecrets ?? false;
  const ref = volume ? volume.spec.csi!.nodePublishSecretRef : inlineSecret(target);
  const request = {
    volumeId: handle,
    publishContext,
    stagingTargetPath: volume ? await stagingTargetPath(host.csi, data) : "",
    targetPath: driver.pathFor(mountPath),
    volumeCapability: capabilityOf(csiVolume, pod.spec.securityContext?.fsGroup),
    readonly: csiVolume.readOnly,
    secrets: { ...(await secretOf(host, ref)), ...(isSecret ? accountTokens : {}) },
    volumeContext: {
      ...csiVolume.attributes,
      ...(driverObject?.spec.podInfoOnMount ? podInfo(pod, !volume) : {}),
      ...(isSecret ? {} : accountTokens),
    },
  };
  await mkdir(dirname(mountPath), { recursive: true, mode: 0o750 });
  if (vacant) saveVolumeData(path, data);
  try {
    await driver.node.nodePublishVolume(request, { timeout: CALL_TIMEOUT });
  } catch (error) {
    // A driver that has refused a volume may refuse to unpublish it too, which would keep the pod
    // forever. It is still asked to if it has left something at the path.
    if (vacant && isFinalError(error))
      await removeEntry(mountPath).then(
        () => saveVolumeData(path, { ...data, vacant }),
        () => undefined,
      );
    throw error;
  }
  if (data.mountPath)
    for (const link of [path, deviceLinkOf(path)]) await ensureLink(link, mountPath);
}

async function ensureLink(link: string, target: string): Promise<void> {
  await mkdir(dirname(link), { recursive: true, mode: 0o750 });
  await symlink(target, link).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
}

function inlineSecret({ pod, name }: VolumeTarget): coreV1.SecretReference | undefined {
  const ref = pod.spec.volumes?.find((v) => v.name === name)?.csi?.nodePublishSecretRef;
  return ref && { name: ref.name, namespace: pod.metadata.namespace };
}

async function mount(source: VolumeSource<"csi">, target: VolumeTarget): Promise<CsiVolume> {
  const csiVolume = await resolveVolume(source, target);
  const context = csiVolume.volume ? await waitForAttachment(csiVolume, target) : {};
  await withVolumeLock(idOf(csiVolume), async () => {
    // The pod may have been deleted while the call for another pod was slow.
    target.signal?.throwIfAborted();
    const data = await recordMount(csiVolume, target);
    csiVolume.label = data.seLinuxMountContext;
    if (csiVolume.volume) await stageVolume(csiVolume, target, context);
    await publish(csiVolume, target, context, data).catch(
      failedIn(target, "SetUp", "MapPodDevice"),
    );
  });
  return csiVolume;
}

export async function tearDown(path: string, { csi }: VolumeHost): Promise<void> {
  const data = await loadVolumeData(path);
  if (!data) return;
  const mountPath = mountPathOf(csi.rootDir, path, data);
  await withVolumeLock(data, async () => {
    if (!data.vacant) {
      const driver = csi.driver(data.driverName);
      await driver.node.nodeUnpublishVolume(
        { volumeId: data.volumeHandle, targetPath: driver.pathFor(mountPath) },
        { timeout: CALL_TIMEOUT },
      );
    }
    if (data.mountPath) await removeEntry(deviceLinkOf(path));
    await removeMountPoint(csi.rootDir, path, data);
    if (data.mountPath) removeDirIfEmpty(dirname(mountPath));
  });
  if (data.volumeLifecycleMode !== "Ephemeral") await unstageIfUnused(csi, data);
}

/** Expands the file system to the volume's size. */
async function expand(csiVolume: CsiVolume, target: VolumeTarget): Promise<void> {
  const { driver, handle, volume, readOnly } = csiVolume;
  const { path, host } = target;
  if (!volume || !driver.hasCapability("EXPAND_VOLUME")) return;
  const id = idOf(csiVolume);
  const grow = async ({ spec }: coreV1.PersistentVolume, size: string): Promise<void> => {
    const request = {
      volumeId: handle,
      volumePath: driver.pathFor(mountPathOf(host.csi.rootDir, path, await loadVolumeData(path))),
      capacityRange: { requiredBytes: BigInt(toBytes(size)) },
      stagingTargetPath: await stagingTargetPath(host.csi, id),
      volumeCapability: capabilityOf(csiVolume, undefined),
      secrets: await secretOf(host, spec.csi?.nodeExpandSecretRef),
    };
    await withVolumeLock(id, () =>
      driver.node.nodeExpandVolume(request, { timeout: CALL_TIMEOUT }),
    );
  };
  await expansions.run([uniqueVolumeName(driver.name, handle)], () =>
    expandIfNeeded(target, { state: stateOf(host.csi, id), readOnly, grow }),
  );
}

export async function usage(path: string, host: VolumeHost): Promise<VolumeUsage | undefined> {
  const data = await loadVolumeData(path);
  const driver = data && host.csi.driver(data.driverName);
  if (!driver?.hasCapability("GET_VOLUME_STATS")) return undefined;
  const volumePath = driver.pathFor(mountPathOf(host.csi.rootDir, path, data));
  const { usage: parts } = await driver.node.nodeGetVolumeStats(
    { volumeId: data!.volumeHandle, volumePath },
    { timeout: CALL_TIMEOUT },
  );
  if (parts.length === 0) throw new VolumeError("NodeGetVolumeStats returned no usage");
  const usageIn = (unit: Unit) => parts.find((part) => part.unit === unit);
  const [bytes, inodes] = [usageIn(Unit.BYTES), usageIn(Unit.INODES)];
  const bytesAndInodes = (what: "used" | "available" | "total") => ({
    bytes: Number(bytes?.[what] ?? 0n),
    inodes: Number(inodes?.[what] ?? 0n),
  });
  return {
    used: bytesAndInodes("used"),
    free: bytesAndInodes("available"),
    capacity: bytesAndInodes("total"),
  };
}

/** This function and the next two implement MountPlugin. */
export async function setUp(source: VolumeSource<"csi">, target: VolumeTarget): Promise<void> {
  const csiVolume = await mount(source, target);
  const { fsGroup: group, fsGroupChangePolicy: policy } = target.pod.spec.securityContext ?? {};
  const { readOnly, fsType, volume } = csiVolume;
  const appliesFsGroup = supportsFsGroup(csiVolume.driverObject, {
    readOnly,
    fsType,
    accessModes: volume?.spec.accessModes,
    isInline: !volume,
  });
  if (
    group !== undefined &&
    appliesFsGroup &&
    !isBlock(target) &&
    !csiVolume.driver.hasCapability("VOLUME_MOUNT_GROUP")
  ) {
    const data = await loadVolumeData(target.path);
    // Apply fsGroup only once, to preserve the pod's later permission changes.
    if (data?.fsGroup !== String(group)) {
      await setVolumeOwnership(target.path, { group, policy, readOnly });
      saveVolumeData(target.path, { ...data!, fsGroup: String(group) });
    }
  }
  if (isBlock(target)) {
    const name = JSON.stringify(volume!.metadata.name);
    const dir = JSON.stringify(csiVolume.driver.pathFor(dirname(deviceLinkOf(target.path))));
    const message = `MapVolume.MapPodDevice succeeded for volume ${name} volumeMapPath ${dir}`;
    target.host.csi.event({ pod: target.pod }, "Normal", "SuccessfulMountVolume", message);
  }
  await expand(csiVolume, target);
}

/** Leaves the files' group alone, because the pod is running. */
export async function remount(source: VolumeSource<"csi">, target: VolumeTarget): Promise<void> {
  await mount(source, target);
}

export async function reconcile(source: VolumeSource<"csi">, target: VolumeTarget): Promise<void> {
  const csiVolume = await resolveVolume(source, target);
  // Some drivers' volumes have changing content, such as tokens.
  if (csiVolume.driverObject?.spec.requiresRepublish) await mount(source, target);
  if (csiVolume.readOnly) return;
  await expand(csiVolume, target).catch((error: unknown) => {
    if (error instanceof RpcError) {
      const separator = isInfeasible(error) ? " " : " : ";
      const why = `Expander.NodeExpand failed to expand the volume${separator}${formatRpcError(error)}`;
      const name = JSON.stringify(target.volume!.metadata.name);
      const message = `NodeExpandVolume.NodeExpandVolume failed for volume ${name} : ${why}`;
      target.host.csi.event({ pod: target.pod }, "Warning", "VolumeResizeFailed", message);
    }
    throw error;
  });
}
