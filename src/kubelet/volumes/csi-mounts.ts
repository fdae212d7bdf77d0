// Stages CSI volumes once per node and publishes them to each pod (upstream's pkg/volume/csi).

import { lstat, mkdir, rmdir, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { utf8 } from "../../pod/utf8.ts";
import { VolumeUsage_Unit as Unit } from "../../rpc/gen/csi/v1_pb.ts";
import { Code } from "../../rpc/model/types.ts";
import type { CsiDriver } from "../model/csi-driver.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import { hasOtherMounts, loadVolumeData, saveVolumeData, type VolumeData } from "./csi-data.ts";
import { isFinalError } from "./csi-errors.ts";
import { expandIfNeeded } from "./csi-expansion.ts";
import { attachmentName, inlineHandle, stagingDir, uniqueVolumeName } from "./csi-names.ts";
import { capability, podInfo, supportsFsGroup } from "./csi-requests.ts";
import { setVolumeOwnership } from "./ownership.ts";
import {
  AttachLimitError,
  VolumeError,
  type VolumeHost,
  type VolumeSource,
  type VolumeTarget,
} from "./plugin.ts";
import { contextOptions, mountLabel } from "./selinux.ts";
import { fileSystemUsage, type VolumeUsage } from "./usage.ts";

/**
 * Timeout of driver calls and of waiting for an attachment, in milliseconds (upstream's
 * csiTimeout).
 */
const TIMEOUT = 120_000;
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

/** Serializes calls per volume. */
const lock = new KeyedLock();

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

const stagingPath = (host: VolumeHost, driver: string, handle: string): string =>
  join(
    host.csi.rootDir,
    "plugins",
    "kubernetes.io",
    "csi",
    stagingDir(driver, handle),
    "globalmount",
  );

/** Waits for the VolumeAttachment, if the driver needs one, and returns its publish context. */
async function waitForAttachment(
  { driver, driverObject, handle }: CsiVolume,
  { host, signal }: VolumeTarget,
): Promise<Record<string, string>> {
  if (driverObject?.spec.attachRequired === false) return {};
  const name = attachmentName(handle, driver.name, host.csi.nodeName);
  const metadata = async (): Promise<Record<string, string> | undefined> => {
    signal?.throwIfAborted();
    const attachment = await host.csi.attachment(name);
    if (attachment?.metadata.deletionTimestamp)
      throw new VolumeError("volume attachment is being deleted");
    if (attachment?.status?.attached) return attachment.status.attachmentMetadata ?? {};
    const { message, errorCode } = attachment?.status?.attachError ?? {};
    if (
      errorCode === Code.ResourceExhausted &&
      driverObject?.spec.nodeAllocatableUpdatePeriodSeconds
    ) {
      await host.csi.refreshVolumeLimit(driver.name);
      throw new AttachLimitError(message);
    }
    if (message) throw new VolumeError(message);
  };
  const publishContext = await pollUntil(metadata, {
    interval: ATTACH_PERIOD,
    timeout: TIMEOUT,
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

async function stage(
  csiVolume: CsiVolume,
  { pod, host }: VolumeTarget,
  publishContext: Record<string, string>,
): Promise<string> {
  const { driver, handle, volume } = csiVolume;
  const path = stagingPath(host, driver.name, handle);
  await mkdir(path, { recursive: true, mode: 0o750 });
  // Write vol_data.json even if the driver does not support staging, because the Node's
  // volumesInUse is derived from these files.
  const before = await loadVolumeData(path);
  const data = {
    volumeHandle: handle,
    driverName: driver.name,
    seLinuxMountContext: csiVolume.label,
  };
  saveVolumeData(path, data);
  if (!before) host.csi.onVolumesInUseChanged();
  if (!driver.hasCapability("STAGE_UNSTAGE_VOLUME")) return "";
  const request = {
    volumeId: handle,
    publishContext,
    stagingTargetPath: driver.pathFor(path),
    volumeCapability: capabilityOf(csiVolume, pod.spec.securityContext?.fsGroup),
    secrets: await secretOf(host, volume!.spec.csi!.nodeStageSecretRef),
    volumeContext: csiVolume.attributes,
  };
  await driver.node.nodeStageVolume(request, { timeout: TIMEOUT }).catch((error: unknown) => {
    if (isFinalError(error) && (!before || before.vacant))
      saveVolumeData(path, { ...data, vacant: "true" });
    throw error;
  });
  return path;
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
  const staged = await loadVolumeData(stagingPath(host, driver.name, handle));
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
  const { name, path, host } = target;
  const before = await loadVolumeData(path);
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
  staging: string,
): Promise<void> {
  const { driver, driverObject, handle, volume } = csiVolume;
  const { pod, path, host } = target;
  const accountTokens = await tokens(csiVolume, target);
  const isSecret = driverObject?.spec.serviceAccountTokenInSecrets ?? false;
  const ref = volume ? volume.spec.csi!.nodePublishSecretRef : inlineSecret(target);
  const request = {
    volumeId: handle,
    publishContext,
    stagingTargetPath: staging && driver.pathFor(staging),
    targetPath: driver.pathFor(path),
    volumeCapability: capabilityOf(csiVolume, pod.spec.securityContext?.fsGroup),
    readonly: csiVolume.readOnly,
    secrets: { ...(await secretOf(host, ref)), ...(isSecret ? accountTokens : {}) },
    volumeContext: {
      ...csiVolume.attributes,
      ...(driverObject?.spec.podInfoOnMount ? podInfo(pod, !volume) : {}),
      ...(isSecret ? {} : accountTokens),
    },
  };
  await driver.node.nodePublishVolume(request, { timeout: TIMEOUT });
}

function inlineSecret({ pod, name }: VolumeTarget): coreV1.SecretReference | undefined {
  const ref = pod.spec.volumes?.find((v) => v.name === name)?.csi?.nodePublishSecretRef;
  return ref && { name: ref.name, namespace: pod.metadata.namespace };
}

async function mount(source: VolumeSource<"csi">, target: VolumeTarget): Promise<CsiVolume> {
  const csiVolume = await resolveVolume(source, target);
  const context = csiVolume.volume ? await waitForAttachment(csiVolume, target) : {};
  await lock.run([uniqueVolumeName(csiVolume.driver.name, csiVolume.handle)], async () => {
    const { vacant: isUnmounted, ...data } = await recordMount(csiVolume, target);
    csiVolume.label = data.seLinuxMountContext;
    const staging = csiVolume.volume ? await stage(csiVolume, target, context) : "";
    if (isUnmounted) saveVolumeData(target.path, data);
    await publish(csiVolume, target, context, staging);
  });
  return csiVolume;
}

/**
 * Removes a target path and its data file. The driver should have removed the target, but not all
 * drivers do.
 */
async function removeTarget(path: string): Promise<void> {
  const ignoreMissing = (error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  };
  // A block volume is published as a file.
  const stats = await lstat(path).catch(ignoreMissing);
  if (stats) await (stats.isDirectory() ? rmdir(path) : unlink(path));
  await unlink(join(dirname(path), "vol_data.json")).catch(ignoreMissing);
  await rmdir(dirname(path)).catch(ignoreMissing);
}

async function unstage(host: VolumeHost, data: VolumeData): Promise<void> {
  const path = stagingPath(host, data.driverName, data.volumeHandle);
  const staged = await loadVolumeData(path);
  if (!staged) return;
  const driver = host.csi.driver(data.driverName);
  if (!staged.vacant && driver.hasCapability("STAGE_UNSTAGE_VOLUME"))
    await driver.node.nodeUnstageVolume(
      { volumeId: data.volumeHandle, stagingTargetPath: driver.pathFor(path) },
      { timeout: TIMEOUT },
    );
  await removeTarget(path);
  host.csi.onVolumesInUseChanged();
}

export async function tearDown(path: string, host: VolumeHost): Promise<void> {
  const data = await loadVolumeData(path);
  if (!data) return;
  await lock.run([uniqueVolumeName(data.driverName, data.volumeHandle)], async () => {
    if (!data.vacant) {
      const driver = host.csi.driver(data.driverName);
      await driver.node.nodeUnpublishVolume(
        { volumeId: data.volumeHandle, targetPath: driver.pathFor(path) },
        { timeout: TIMEOUT },
      );
    }
    if (
      data.volumeLifecycleMode !== "Ephemeral" &&
      !(await hasOtherMounts(host.csi.rootDir, data, path))
    )
      await unstage(host, data);
    // Delete the data file last, because a retried teardown needs that file to identify the volume.
    await removeTarget(path);
  });
}

/** Expands the file system to the volume's size. */
async function expand(csiVolume: CsiVolume, { path, host }: VolumeTarget): Promise<void> {
  const { driver, handle, volume } = csiVolume;
  if (!volume || csiVolume.readOnly || !driver.hasCapability("EXPAND_VOLUME")) return;
  await expandIfNeeded(volume, host, async ({ spec }, size) => {
    const request = {
      volumeId: handle,
      volumePath: driver.pathFor(path),
      capacityRange: { requiredBytes: BigInt(toBytes(size)) },
      stagingTargetPath: driver.hasCapability("STAGE_UNSTAGE_VOLUME")
        ? driver.pathFor(stagingPath(host, driver.name, handle))
        : "",
      volumeCapability: capabilityOf(csiVolume, undefined),
      secrets: await secretOf(host, spec.csi?.nodeExpandSecretRef),
    };
    await lock.run([uniqueVolumeName(driver.name, handle)], () =>
      driver.node.nodeExpandVolume(request, { timeout: TIMEOUT }),
    );
  });
}

/**
 * The timeout of NodeGetVolumeStats, in milliseconds. It is short because the node's summary waits
 * for every volume.
 */
const STATS_TIMEOUT = 10_000;

export async function usage(path: string, host: VolumeHost): Promise<VolumeUsage> {
  const data = await loadVolumeData(path);
  const driver = data && host.csi.driver(data.driverName);
  if (!driver?.hasCapability("GET_VOLUME_STATS")) return fileSystemUsage(path);
  const { usage: parts } = await driver.node.nodeGetVolumeStats(
    { volumeId: data!.volumeHandle, volumePath: driver.pathFor(path) },
    { timeout: STATS_TIMEOUT },
  );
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

/** This function and `reconcile` implement MountPlugin. */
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
    volume?.spec.volumeMode !== "Block" &&
    !csiVolume.driver.hasCapability("VOLUME_MOUNT_GROUP")
  ) {
    const data = await loadVolumeData(target.path);
    // Apply fsGroup only once, to preserve the pod's later permission changes.
    if (data?.fsGroup !== String(group)) {
      await setVolumeOwnership(target.path, { group, policy, readOnly });
      saveVolumeData(target.path, { ...data!, fsGroup: String(group) });
    }
  }
  await expand(csiVolume, target);
}

export async function reconcile(source: VolumeSource<"csi">, target: VolumeTarget): Promise<void> {
  const csiVolume = await resolveVolume(source, target);
  // Some drivers' volumes have changing content, such as tokens.
  if (csiVolume.driverObject?.spec.requiresRepublish) await mount(source, target);
  await expand(csiVolume, target);
}
