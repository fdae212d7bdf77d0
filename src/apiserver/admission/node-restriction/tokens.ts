// A kubelet may request service account tokens only for its own pods, with audiences that they or
// their CSI drivers use.
import type * as authentication from "../../../api/gen/authentication/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as storage from "../../../api/gen/storage/v1.ts";
import { pvcNameOf } from "../../../api/rules/pod-references.ts";
import { aggregateMessages } from "../../../api/status.ts";
import { forbiddenError, mustGet, type NodeRequest } from "./rule.ts";

export async function admitTokenRequest(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  if (request.operation !== "create" || request.subresource !== "token") return;
  const refuse = (why: string) => forbiddenError(nodeRequest, why);
  const { spec, metadata } = request.object as unknown as authentication.TokenRequest;
  const ref = spec?.boundObjectRef;
  if (ref?.apiVersion !== "v1" || ref.kind !== "Pod" || !ref.name)
    throw refuse("node requested token not bound to a pod");
  if (!ref.uid) throw refuse("node requested token with a pod binding without a uid");
  const pod = await mustGet<core.Pod>(source, "pods", metadata.namespace, ref.name);
  if (ref.uid !== pod.metadata.uid)
    throw refuse(
      `the UID in the bound object reference (${ref.uid}) does not match the UID in record. The object might have been deleted and then recreated`,
    );
  if (pod.spec.nodeName !== node)
    throw refuse("node requested token bound to a pod scheduled on a different node");
  if (!source.gates.enabled("ServiceAccountNodeAudienceRestriction")) return;
  const [audience = "", ...others] = spec.audiences ?? [];
  if (others.length > 0) throw refuse("node may only request 0 or 1 audiences");
  const missing: string[] = [];
  const find: Find = async <T>(group: string, plural: string, name: string, namespace?: string) => {
    const found = await source.get(group, plural, namespace, name);
    const resource = [plural.replace(/s$/, ""), group].filter(Boolean).join(".");
    if (!found) missing.push(`${resource} ${JSON.stringify(name)} not found`);
    return found as T | undefined;
  };
  if (await podUsesAudience(find, pod, audience)) return;
  const { user } = request.context;
  const { name, namespace } = metadata;
  // An administrator can authorize more audiences (KEP-4412). The authorization check uses the
  // audience as its `resource` attribute.
  const audienceResource = {
    group: "",
    version: "v1",
    resource: audience,
    ...(namespace && { namespace }),
    ...(name && { name }),
  };
  if (
    await source.allowed({
      user,
      verb: "request-serviceaccounts-token-audience",
      path: "",
      resource: audienceResource,
    })
  )
    return;
  const quoted = JSON.stringify(audience);
  if (missing.length > 0)
    throw refuse(
      `error validating audience ${quoted}: ${aggregateMessages([...new Set(missing)])}`,
    );
  throw refuse(
    source.gates.has("ShortAudienceRefusal")
      ? `${user.name} is not authorized to request tokens for audience ${quoted}`
      : `audience ${quoted} not found in pod spec volume, ${user.name} is not authorized to request tokens for this audience`,
  );
}

/** Gets an object. One that is missing may have named the audience, so the refusal reports it. */
type Find = <T>(
  group: string,
  plural: string,
  name: string,
  namespace?: string,
) => Promise<T | undefined>;

async function podUsesAudience(find: Find, pod: core.Pod, audience: string): Promise<boolean> {
  for (const volume of pod.spec.volumes ?? []) {
    if (
      volume.projected?.sources?.some(
        (s) => s.serviceAccountToken && (s.serviceAccountToken.audience ?? "") === audience,
      )
    )
      return true;
    const name = await driverOf(find, pod, volume);
    if (!name) continue;
    const driver = await find<storage.CSIDriver>("storage.k8s.io", "csidrivers", name);
    if (driver?.spec.tokenRequests?.some((r) => r.audience === audience)) return true;
  }
  return false;
}

/** The CSI drivers that replace in-tree volume plugins (k8s.io/csi-translation-lib). */
const migrated = {
  awsElasticBlockStore: "ebs.csi.aws.com",
  azureDisk: "disk.csi.azure.com",
  azureFile: "file.csi.azure.com",
  cinder: "cinder.csi.openstack.org",
  gcePersistentDisk: "pd.csi.storage.gke.io",
  portworxVolume: "pxd.portworx.com",
  vsphereVolume: "csi.vsphere.vmware.com",
} as const;

function driverIn(volume: core.Volume | core.PersistentVolumeSpec): string | undefined {
  if (volume.csi) return volume.csi.driver;
  for (const [field, driver] of Object.entries(migrated))
    if (volume[field as keyof typeof migrated]) return driver;
  return undefined;
}

/** The CSI driver of a pod's volume, if any. */
async function driverOf(
  find: Find,
  pod: core.Pod,
  volume: core.Volume,
): Promise<string | undefined> {
  const name = pvcNameOf(pod, volume);
  if (!name) return driverIn(volume);
  const { namespace } = pod.metadata;
  const claim = await find<core.PersistentVolumeClaim>(
    "",
    "persistentvolumeclaims",
    name,
    namespace,
  );
  const bound = claim?.spec?.volumeName;
  const found = bound && (await find<core.PersistentVolume>("", "persistentvolumes", bound));
  return found ? driverIn(found.spec) : undefined;
}
