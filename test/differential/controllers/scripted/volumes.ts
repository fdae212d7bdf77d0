import { attachmentName } from "../../../../src/controllers/attachdetach/names.ts";
import { SCOPE } from "../scenario.ts";
import { claimSpec, HOLD, nodeOf, podSpec, release, runningPod } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const ATTACH_DETACH = "persistentvolume-attach-detach-controller";
const EPHEMERAL = "ephemeral-volume-controller";
const EXPANDER = "persistentvolume-expander-controller";
const CLASS_PROTECTION = "volumeattributesclass-protection-controller";
const ATTACHMENT = "storage.k8s.io/v1/VolumeAttachment";
const CLASS = "storage.k8s.io/v1/VolumeAttributesClass";
const CLAIM = "v1/PersistentVolumeClaim";
const VOLUME = "v1/PersistentVolume";
const DRIVER = `${SCOPE}.example.com`;

const managed = {
  metadata: { annotations: { "volumes.kubernetes.io/controller-managed-attach-detach": "true" } },
  status: { conditions: [{ type: "Ready", status: "True" }] },
};

async function addNodes(t: Script, ...names: string[]): Promise<void> {
  for (const name of names) await t.create("v1/Node", nodeOf(name), managed);
}

interface VolumeOptions {
  handle?: string;
  mode?: string;
  /** The PVC that the PV is bound to. */
  claim?: string;
}

async function addVolume(t: Script, name: string, options: VolumeOptions = {}): Promise<void> {
  const { handle = name, mode = "ReadWriteOnce", claim = name } = options;
  await t.create(VOLUME, `${SCOPE}-${name}`, (view) => ({
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: [mode],
      csi: { driver: DRIVER, volumeHandle: handle },
      claimRef: { namespace: SCOPE, name: claim, uid: view.get(CLAIM, claim)!.metadata.uid },
    },
  }));
}

const addClaim = (t: Script, name: string, volume = name): Promise<void> =>
  t.create(CLAIM, name, { spec: claimSpec({ volumeName: `${SCOPE}-${volume}` }) });

const markBound = (t: Script, claim: string): Promise<void> =>
  t.setStatus(CLAIM, claim, { phase: "Bound", capacity: { storage: "1Gi" } });

/** A PVC with its PV. */
async function addDisk(t: Script, name: string, options?: VolumeOptions): Promise<void> {
  await addClaim(t, name);
  await addVolume(t, name, options);
  await markBound(t, name);
}

const addPod = (t: Script, name: string, node: string, ...claims: string[]): Promise<void> =>
  t.create("v1/Pod", name, {
    spec: podSpec({
      nodeName: nodeOf(node),
      volumes: claims.map((claimName) => ({
        name: claimName,
        persistentVolumeClaim: { claimName },
      })),
    }),
  });

const attachmentOf = (t: Script, handle: string, node: string): string =>
  attachmentName(
    { driver: DRIVER.replace(SCOPE, t.scope), volumeHandle: handle },
    `${t.scope}-${node}`,
  );

const attachments = (count: number) => (view: View) => view.all(ATTACHMENT).length === count;
const reported = (node: string, count: number) => (view: View) =>
  (view.get("v1/Node", nodeOf(node))?.status?.volumesAttached ?? []).length === count;

const setInUse = (t: Script, node: string, ...handles: string[]): Promise<void> =>
  t.setStatus("v1/Node", nodeOf(node), {
    volumesInUse: handles.map((handle) => `kubernetes.io/csi/${DRIVER}^${handle}`),
  });

/** Acts as the driver's attacher. */
async function attach(t: Script, node: string, count = 1): Promise<void> {
  await t.until("the attachments are requested", attachments(count));
  await t.patchAll(ATTACHMENT, { status: { attached: true } }, "status");
  await t.compare("the node has the volumes", reported(node, count));
}

/** The pod "a" runs on the node "one" with the volume "data" mounted. */
async function mounted(t: Script): Promise<void> {
  await addNodes(t, "one", "two");
  await addDisk(t, "data");
  await addPod(t, "a", "one", "data");
  await attach(t, "one");
  await setInUse(t, "one", "data");
}

/** A volume of its own shows that the controller has seen all that came before. */
async function attachAnother(t: Script, node: string, total: number): Promise<void> {
  await addDisk(t, "other");
  await addPod(t, "other", node, "other");
  await t.compare("another volume is attached", attachments(total));
}

const ephemeralPod = (spec: object = {}): object => ({
  spec: podSpec({
    volumes: [
      {
        name: "scratch",
        ephemeral: {
          volumeClaimTemplate: {
            metadata: { labels: { a: "b" }, annotations: { c: "d" } },
            spec: claimSpec(),
          },
        },
      },
    ],
    ...spec,
  }),
});

export const volumes: Suite = {
  name: "volumes",
  controllers: [ATTACH_DETACH, EPHEMERAL, EXPANDER, CLASS_PROTECTION],
  kinds: ["v1/Node", "v1/Pod", CLAIM, VOLUME, ATTACHMENT, CLASS],
  scripts: {
    async "a volume moves after its unmount"(t) {
      await mounted(t);
      await t.delete("v1/Pod", "a");
      await t.compare("it is still mounted", reported("one", 1));
      await addPod(t, "b", "two", "data");
      await t.compare("the new pod waits", (view) => view.hasEvent("FailedAttachVolume"));
      await setInUse(t, "one");
      await t.compare("it has moved", (view) =>
        view.get(ATTACHMENT, attachmentOf(t, "data", "two")),
      );
    },
    async "two PVs have one handle"(t) {
      await mounted(t);
      await addDisk(t, "twin", { handle: "data" });
      await addPod(t, "b", "two", "twin");
      await t.compare("the second pod waits", (view) => view.hasEvent("FailedAttachVolume"));
      await setInUse(t, "one");
      await t.setStatus("v1/Pod", "a", { phase: "Succeeded" });
      await t.compare("it has moved", (view) =>
        view.get(ATTACHMENT, attachmentOf(t, "data", "two")),
      );
    },
    async ReadWriteMany(t) {
      await addNodes(t, "one", "two");
      await addDisk(t, "data", { mode: "ReadWriteMany" });
      await addPod(t, "a", "one", "data");
      await addPod(t, "b", "two", "data");
      await t.compare("both nodes attach it", attachments(2));
    },
    async "a PVC names the PV of another"(t) {
      await addNodes(t, "one");
      await addDisk(t, "data");
      await addClaim(t, "pending", "data");
      await addClaim(t, "stale", "data");
      await markBound(t, "stale");
      await addPod(t, "a", "one", "pending", "stale");
      await attachAnother(t, "one", 1);
    },
    async "a PVC is bound late"(t) {
      await addNodes(t, "one");
      await addClaim(t, "data");
      await addVolume(t, "data");
      await addPod(t, "a", "one", "data");
      await attachAnother(t, "one", 1);
      await markBound(t, "data");
      await t.compare("it is attached", attachments(2));
    },
    async "an ephemeral volume has the name of another PVC"(t) {
      await addNodes(t, "one");
      await addDisk(t, "a-scratch");
      await t.create("v1/Pod", "a", ephemeralPod({ nodeName: nodeOf("one") }));
      await attachAnother(t, "one", 1);
      await t.patch(CLAIM, "a-scratch", release);
      await t.delete(CLAIM, "a-scratch");
      await t.compare("it gets its own", (view) => view.get(CLAIM, "a-scratch"));
    },
    async "a driver needs no attachments"(t) {
      await t.create("storage.k8s.io/v1/CSIDriver", DRIVER, { spec: { attachRequired: false } });
      await addNodes(t, "one");
      await addDisk(t, "data");
      await t.compare("the driver is known", attachments(0));
      await addPod(t, "a", "one", "data");
      await t.compare("nothing is attached", attachments(0));
    },
    async "the PV and PVC of a running pod are removed by force"(t) {
      await mounted(t);
      await t.patch(VOLUME, `${SCOPE}-data`, release);
      await t.delete(VOLUME, `${SCOPE}-data`);
      await t.patch(CLAIM, "data", release);
      await t.delete(CLAIM, "data");
      await attachAnother(t, "one", 2);
    },
    async "a terminating pod has no running container"(t) {
      await addNodes(t, "one");
      await addDisk(t, "data");
      await addDisk(t, "kept");
      await addPod(t, "a", "one", "data");
      await addPod(t, "b", "one", "kept");
      await t.setStatus("v1/Pod", "b", runningPod);
      await attach(t, "one", 2);
      await t.delete("v1/Pod", "b", { gracePeriodSeconds: 600 });
      await t.delete("v1/Pod", "a", { gracePeriodSeconds: 600 });
      await t.compare("its volume is detached", attachments(1));
    },
    async "a deleted node had unmounted the volume"(t) {
      await mounted(t);
      await setInUse(t, "one");
      await t.delete("v1/Node", nodeOf("one"));
      await t.compare("the pod keeps it", attachments(1));
      await t.delete("v1/Pod", "a");
      await t.compare("it is detached", attachments(0));
    },
    async "a deleted node had the volume mounted"(t) {
      await mounted(t);
      await t.delete("v1/Node", nodeOf("one"));
      await t.delete("v1/Pod", "a");
      await attachAnother(t, "two", 2);
    },
    async "a node is out of service"(t) {
      await mounted(t);
      await t.delete("v1/Pod", "a");
      const taints = [{ key: "node.kubernetes.io/out-of-service", effect: "NoExecute" }];
      await t.patch("v1/Node", nodeOf("one"), { spec: { taints } });
      await t.compare("it is detached", attachments(0));
    },
    async "the driver fails to attach"(t) {
      await addNodes(t, "one");
      await addDisk(t, "data");
      await addPod(t, "a", "one", "data");
      await t.until("the attachment is requested", attachments(1));
      const failed = { attached: false, attachError: { message: "no disk" } };
      await t.patchAll(ATTACHMENT, { status: failed }, "status");
      await t.compare("the pod has the error", (view) => view.hasEvent("FailedAttachVolume"));
      await addPod(t, "b", "one", "data");
      await t.compare("a later pod has it too", (view) =>
        view.all("v1/Event").some(({ involvedObject }) => involvedObject.name === "b"),
      );
    },
    async "the driver does not answer"(t) {
      await addNodes(t, "one");
      await addDisk(t, "data");
      await addPod(t, "a", "one", "data");
      await t.compare("it times out", (view) => view.hasEvent("FailedAttachVolume"), 130_000);
    },
    async "a pod returns during the detach"(t) {
      await mounted(t);
      await t.patchAll(ATTACHMENT, { metadata: { finalizers: [HOLD] } });
      await setInUse(t, "one");
      await t.delete("v1/Pod", "a");
      await t.compare("it is detaching", reported("one", 0));
      await addPod(t, "b", "one", "data");
      await setInUse(t, "one", "data");
      await t.compare("the kubelet may not mount it", reported("one", 0));
      await t.patchAll(ATTACHMENT, release);
      await t.compare("it is requested again", (view) =>
        view.all(ATTACHMENT).some(({ metadata }) => !metadata.deletionTimestamp),
      );
    },
    async "one attachment cannot be created"(t) {
      await addNodes(t, "one");
      await addDisk(t, "data");
      await addDisk(t, "logs");
      const failure = t.fail(ATTACH_DETACH, { names: [attachmentOf(t, "data", "one")] });
      await addPod(t, "a", "one", "data", "logs");
      await t.compare("the other one is", attachments(1));
      await failure.end();
      await t.compare("it is retried", attachments(2));
    },
    async "one attachment cannot be deleted"(t) {
      await mounted(t);
      const failure = t.fail(ATTACH_DETACH, { names: [attachmentOf(t, "data", "one")] });
      await setInUse(t, "one");
      await t.delete("v1/Pod", "a");
      await failure.hit();
      await attachAnother(t, "one", 2);
      await failure.end();
      await t.compare("it is retried", attachments(1));
    },
    async "the node's status cannot be written"(t) {
      await mounted(t);
      const failure = t.fail(ATTACH_DETACH, { names: [nodeOf("one")] });
      await setInUse(t, "one");
      await t.delete("v1/Pod", "a");
      await failure.hit();
      await attachAnother(t, "one", 2);
      await failure.end();
      await t.compare("it is detached", attachments(1));
    },
    async "an ephemeral volume's PVC cannot be created"(t) {
      const failure = t.fail(EPHEMERAL, { resources: ["persistentvolumeclaims"] });
      await t.create("v1/Pod", "a", ephemeralPod());
      await t.compare("the pod has the error", (view) => view.hasEvent("FailedBinding"));
      await failure.end();
      await t.compare("it is retried", (view) => view.get(CLAIM, "a-scratch"));
    },
    async "a PVC grows"(t) {
      await t.create("storage.k8s.io/v1/StorageClass", SCOPE, {
        provisioner: DRIVER,
        allowVolumeExpansion: true,
      });
      for (const name of ["data", "lost"]) {
        const spec = claimSpec({ volumeName: `${SCOPE}-${name}`, storageClassName: SCOPE });
        await t.create(CLAIM, name, { spec });
        if (name === "data") await addVolume(t, name);
        await markBound(t, name);
        await t.patch(CLAIM, name, { spec: { resources: { requests: { storage: "2Gi" } } } });
      }
      await t.compare("it waits for the driver", (view) => view.hasEvent("ExternalExpanding"));
    },
    async "a VolumeAttributesClass is deleted while in use"(t) {
      await t.create(CLASS, SCOPE, { driverName: DRIVER, parameters: { iops: "1" } });
      await t.create(CLAIM, "data", { spec: claimSpec({ volumeAttributesClassName: SCOPE }) });
      await t.compare("the PVC is known", (view) => view.get(CLASS, SCOPE));
      await t.delete(CLASS, SCOPE);
      await t.compare("it stays", (view) => view.get(CLASS, SCOPE));
      const failure = t.fail(CLASS_PROTECTION, { names: [SCOPE] });
      await t.patch(CLAIM, "data", release);
      await t.delete(CLAIM, "data");
      await failure.end();
      await t.compare("it is gone", (view) => !view.get(CLASS, SCOPE));
    },
  },
};
