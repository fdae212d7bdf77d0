// The ServiceAccount admission plugin. It defaults a pod's serviceAccountName, and mounts the service account's token
// unless automountServiceAccountToken is false.

import { deepFreeze } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { randomSuffix } from "../../api/rules/generated-names.ts";
import { initAndRegularContainers, isMirrorPod } from "../../api/rules/pods.ts";
import { forbidden } from "../../api/status.ts";
import { type AdmissionPluginFactory, isPodCreate } from "./model/admission.ts";

const MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount";
const NAME_PREFIX = "kube-api-access-";
/** As upstream, this unusual lifetime identifies automatically mounted tokens. */
const EXPIRATION_SECONDS = 3607;

/** The source of the kube-api-access volume. It is frozen because all pods share this object. */
const projected: core.ProjectedVolumeSource = deepFreeze({
  defaultMode: 0o644,
  sources: [
    { serviceAccountToken: { expirationSeconds: EXPIRATION_SECONDS, path: "token" } },
    { configMap: { name: "kube-root-ca.crt", items: [{ key: "ca.crt", path: "ca.crt" }] } },
    { downwardAPI: { items: [{ path: "namespace", fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } }] } },
  ],
});

function mountToken(pod: core.Pod): void {
  const existing = pod.spec.volumes?.find(
    (v) => v.name.startsWith(NAME_PREFIX) && v.projected?.sources?.some((s) => s.serviceAccountToken),
  );
  const volume = existing ?? { name: `${NAME_PREFIX}${randomSuffix()}`, projected };
  let used = false;
  for (const c of initAndRegularContainers(pod.spec)) {
    if (c.volumeMounts?.some((m) => m.mountPath === MOUNT_PATH)) continue;
    c.volumeMounts = [...(c.volumeMounts ?? []), { name: volume.name, readOnly: true, mountPath: MOUNT_PATH }];
    used = true;
  }
  if (used && !existing) pod.spec.volumes = [...(pod.spec.volumes ?? []), volume];
}

export const serviceAccount: AdmissionPluginFactory = (source) => ({
  async admit(request) {
    if (!isPodCreate(request)) return;
    const pod = request.object as unknown as core.Pod;
    // Mirror pods must not reference API objects.
    if (isMirrorPod(pod)) return;
    pod.spec.serviceAccountName ||= "default";
    pod.spec.serviceAccount = pod.spec.serviceAccountName;
    const { namespace, name } = pod.metadata;
    const account = (await source.get("", "serviceaccounts", namespace, pod.spec.serviceAccountName)) as core.ServiceAccount | undefined;
    if (!account) {
      throw forbidden(
        { resource: "pods" },
        name ?? "",
        `error looking up service account ${namespace}/${pod.spec.serviceAccountName}: serviceaccount "${pod.spec.serviceAccountName}" not found`,
      );
    }
    if (pod.spec.automountServiceAccountToken ?? account.automountServiceAccountToken ?? true) mountToken(pod);
    if (!pod.spec.imagePullSecrets?.length && account.imagePullSecrets?.length)
      pod.spec.imagePullSecrets = account.imagePullSecrets.map((s) => ({ ...s }));
  },
});
