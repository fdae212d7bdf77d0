// Decides which CSI volumes to attach to a node and which to detach
// (k8s.io/kubernetes/pkg/controller/volume/attachdetach). The driver's external attacher acts on
// the VolumeAttachments.
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { attachmentName, isAttachmentName, sourceOf } from "./names.ts";

/** Milliseconds to wait for an unready node to unmount a volume before it is force-detached. */
const MAX_WAIT_FOR_UNMOUNT = 360_000;
/** Milliseconds after which the pods learn that the attacher has not answered. */
const ATTACH_TIMEOUT = 120_000;
/** Milliseconds after which a lasting failure is reported again, so that its Event stays. */
const REPORT_INTERVAL = 122_000;
const OUT_OF_SERVICE = "node.kubernetes.io/out-of-service";

export interface VolumeToAttach {
  readonly volume: core.PersistentVolume;
  readonly csi: core.CSIPersistentVolumeSource;
  /** The pods on this node that use the volume. */
  readonly pods: core.Pod[];
}

export interface Attachment {
  readonly object: storage.VolumeAttachment;
  /** The volume's unique name. Undefined if neither a PV nor the node's status tells it. */
  readonly volume: string | undefined;
  /** Whether this controller has deleted it. */
  readonly isDetaching: boolean;
}

export interface NodeInput {
  readonly name: string;
  /** Undefined if the node was deleted. */
  readonly node: core.Node | undefined;
  /** The volumes that the node last reported as mounted. Undefined if that is unknown. */
  readonly inUse: readonly string[] | undefined;
  /** By the names of their attachments. */
  readonly desired: ReadonlyMap<string, VolumeToAttach>;
  readonly attachments: readonly Attachment[];
  /** The pods that use a volume on the other nodes that have it. Undefined if no other has. */
  usersElsewhere(volume: VolumeToAttach): readonly core.Pod[] | undefined;
  /** The `since` of the node's last plan. */
  readonly since: ReadonlyMap<string, number>;
  /** Monotonic milliseconds. */
  readonly now: number;
  /** Whether to detach from an unready node that has not reported the unmount. */
  readonly forceDetachOnTimeout: boolean;
  readonly gates: FeatureGates;
}

export interface NodePlan {
  /** The node's new `status.volumesAttached`, which must be written before any detach. */
  volumesAttached?: core.AttachedVolume[];
  readonly detach: storage.VolumeAttachment[];
  /** By the names of their attachments. */
  readonly attach: Map<string, VolumeToAttach>;
  /** The FailedAttachVolume Events to record. */
  readonly failures: { pod: core.Pod; message: string }[];
  /** When each state that still lasts has begun. */
  readonly since: Map<string, number>;
  /** Milliseconds until the next timeout. */
  requeueAfter?: number;
}

export function reconcileNode(input: NodeInput): NodePlan {
  return new Planner(input).plan();
}

export const attachFailure = ({ volume }: VolumeToAttach, cause: string): string =>
  `AttachVolume.Attach failed for volume "${volume.metadata.name}" : ${cause}`;

const isMultiAttachAllowed = ({ spec }: core.PersistentVolume): boolean =>
  !spec.accessModes?.length ||
  spec.accessModes.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany");

/** Pods of other namespaces are only counted, because their names are not the reader's to see. */
function describeUsers(users: readonly core.Pod[], reader: core.Pod, saysWaiting: boolean): string {
  if (users.length === 0)
    return saysWaiting
      ? "Volume is already exclusively attached to one node, waiting on detach before it can be attached to another node"
      : "Volume is already exclusively attached to one node and can't be attached to another";
  const names = users
    .filter(({ metadata }) => metadata.namespace === reader.metadata.namespace)
    .map(({ metadata }) => metadata.name);
  const others = users.length - names.length;
  const parts = [
    names.length > 0 && `pod(s) ${names.join(", ")}`,
    others > 0 && `${others} pod(s) in different namespaces`,
  ];
  return `Volume is already used by ${parts.filter(Boolean).join(" and ")}`;
}

/** Other controllers can create attachments too, under names of their own or without a PV. */
function isOwn({ object, volume }: Attachment): boolean {
  const { metadata, spec } = object;
  if (!spec.source.persistentVolumeName) return false;
  if (volume === undefined) return isAttachmentName(metadata.name!);
  return metadata.name === attachmentName(sourceOf(volume)!, spec.nodeName);
}

class Planner {
  readonly #input: NodeInput;
  readonly #plan: NodePlan = { detach: [], attach: new Map(), failures: [], since: new Map() };
  readonly #inUse: ReadonlySet<string | undefined>;
  readonly #listed: ReadonlySet<string | undefined>;

  constructor(input: NodeInput) {
    this.#input = input;
    this.#inUse = new Set(input.inUse);
    this.#listed = new Set(input.node?.status?.volumesAttached?.map(({ name }) => name));
  }

  plan(): NodePlan {
    const { node, desired, attachments } = this.#input;
    const mountable = new Set<string>();
    for (const attachment of attachments.filter(isOwn))
      if (this.#syncAttachment(attachment) && attachment.volume) mountable.add(attachment.volume);
    if (!node) return this.#plan;
    const existing = new Set(attachments.map(({ object }) => object.metadata.name));
    for (const [name, wanted] of desired) if (!existing.has(name)) this.#attach(name, wanted);
    this.#updateStatus(node, mountable);
    return this.#plan;
  }

  /** @returns whether the kubelet may mount the volume */
  #syncAttachment({ object, volume, isDetaching }: Attachment): boolean {
    const { name = "", deletionTimestamp } = object.metadata;
    if (isDetaching) return false;
    const isAttached = object.status?.attached === true;
    const isMounted = !this.#input.inUse || this.#inUse.has(volume);
    // The volume can vanish at any moment, so no new pod may mount it.
    if (deletionTimestamp) return isAttached && isMounted && this.#listed.has(volume);
    const wanted = this.#input.desired.get(name);
    if (wanted && !isAttached) this.#reportPending(object, wanted);
    if (wanted || (isMounted && !this.#mayForceDetach(name))) return isAttached;
    this.#plan.detach.push(object);
    return false;
  }

  #mayForceDetach(attachment: string): boolean {
    const { node, forceDetachOnTimeout } = this.#input;
    if (node?.spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE)) return true;
    return (
      forceDetachOnTimeout &&
      this.#hasLasted(`unused ${attachment}`, MAX_WAIT_FOR_UNMOUNT) &&
      !(node && isReady(node))
    );
  }

  #reportPending({ metadata, status }: storage.VolumeAttachment, wanted: VolumeToAttach): void {
    const { driver, volumeHandle } = wanted.csi;
    const cause = status?.attachError
      ? (status.attachError.message ?? "")
      : `timed out waiting for external-attacher of ${driver} CSI driver to attach volume ${volumeHandle}`;
    if (!status?.attachError && !this.#hasLasted(`pending ${metadata.uid}`, ATTACH_TIMEOUT)) return;
    const message = attachFailure(wanted, cause);
    for (const pod of wanted.pods) this.#report(pod, message);
  }

  #attach(name: string, wanted: VolumeToAttach): void {
    const { volume, pods } = wanted;
    const users = isMultiAttachAllowed(volume) ? undefined : this.#input.usersElsewhere(wanted);
    if (!users) this.#plan.attach.set(name, wanted);
    else
      for (const pod of pods) {
        const saysWaiting = this.#input.gates.has("WaitingForDetachEvent");
        const cause = describeUsers(users, pod, saysWaiting);
        const what = saysWaiting ? "Waiting for detach" : "Multi-Attach error";
        const message = `${what} for volume "${volume.metadata.name}" ${cause}`;
        const state = `blocked ${name} ${pod.metadata.uid}`;
        if (!this.#input.since.has(state)) this.#plan.failures.push({ pod, message });
        this.#plan.since.set(state, this.#input.now);
      }
  }

  #report(pod: core.Pod, message: string): void {
    const state = `reported ${pod.metadata.uid} ${message}`;
    if (this.#input.since.has(state) && !this.#hasLasted(state, REPORT_INTERVAL)) return;
    this.#plan.failures.push({ pod, message });
    this.#plan.since.set(state, this.#input.now);
    this.#requeueAfter(REPORT_INTERVAL);
  }

  /** Records that a state holds, and asks for a sync when it has held for `duration`. */
  #hasLasted(state: string, duration: number): boolean {
    const { since, now } = this.#input;
    const start = since.get(state) ?? now;
    this.#plan.since.set(state, start);
    const left = start + duration - now;
    if (left > 0) this.#requeueAfter(left);
    return left <= 0;
  }

  #requeueAfter(delay: number): void {
    this.#plan.requeueAfter = Math.min(this.#plan.requeueAfter ?? delay, delay);
  }

  /** The kubelet mounts only the volumes in `status.volumesAttached`. */
  #updateStatus(node: core.Node, mountable: ReadonlySet<string>): void {
    const current = node.status?.volumesAttached ?? [];
    const kept = current.filter(({ name }) => !sourceOf(name) || mountable.has(name));
    const added = [...mountable].filter((name) => !this.#listed.has(name)).sort();
    if (kept.length < current.length || added.length > 0)
      this.#plan.volumesAttached = [...kept, ...added.map((name) => ({ name, devicePath: "" }))];
  }
}
