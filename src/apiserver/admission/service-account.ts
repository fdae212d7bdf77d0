// The ServiceAccount admission plugin. It defaults a pod's serviceAccountName, mounts the service
// account's token unless automountServiceAccountToken is false, and limits the Secrets that a pod
// may reference.

import { deepFreeze } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { POD_TOKEN_SECONDS } from "../../api/rules/account-secrets.ts";
import { randomSuffix } from "../../api/rules/generated-names.ts";
import { secretsOf } from "../../api/rules/pod-references.ts";
import { initAndRegularContainers, isMirrorPod } from "../../api/rules/pods.ts";
import { ClientMistakeError, forbidden } from "../../api/status.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import {
  type AdmissionPluginFactory,
  type AdmissionSource,
  isPodCreate,
  nameInErrors,
} from "./model/admission.ts";
import { mountableSecretsViolation } from "./mountable-secrets.ts";

const MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount";
const NAME_PREFIX = "kube-api-access-";
/**
 * Milliseconds that a pod waits for the controller to create a new namespace's default
 * ServiceAccount. Upstream waits between 0.9 and 1.8 s.
 */
const DEFAULT_ACCOUNT_TIMEOUT = 1500;

/** The source of the kube-api-access volume. It is frozen because all pods share this object. */
const projected: core.ProjectedVolumeSource = deepFreeze({
  sources: [
    { serviceAccountToken: { expirationSeconds: POD_TOKEN_SECONDS, path: "token" } },
    { configMap: { name: "kube-root-ca.crt", items: [{ key: "ca.crt", path: "ca.crt" }] } },
    {
      downwardAPI: {
        items: [
          { path: "namespace", fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } },
        ],
      },
    },
  ],
  defaultMode: 0o644,
});

const projectsToken = (volume: core.Volume): boolean =>
  !!volume.projected?.sources?.some((s) => s.serviceAccountToken);

function mountToken(pod: core.Pod): void {
  const existing = pod.spec.volumes?.find((v) => v.name.startsWith(NAME_PREFIX));
  const volume = existing ?? { name: `${NAME_PREFIX}${randomSuffix()}`, projected };
  let used = false;
  for (const c of initAndRegularContainers(pod.spec)) {
    if (c.volumeMounts?.some((m) => m.mountPath === MOUNT_PATH)) continue;
    c.volumeMounts = [
      ...(c.volumeMounts ?? []),
      { name: volume.name, readOnly: true, mountPath: MOUNT_PATH },
    ];
    used = true;
  }
  if (used && !existing) pod.spec.volumes = [...(pod.spec.volumes ?? []), volume];
}

function reject(pod: core.Pod, why: string): never {
  throw forbidden({ resource: "pods" }, nameInErrors(pod), why);
}

/** A kubelet creates mirror pods itself, so they must not give it access to credentials. */
function validateMirrorPod(pod: core.Pod): void {
  if (pod.spec.serviceAccountName) reject(pod, "a mirror pod may not reference service accounts");
  if (secretsOf(pod).size > 0) reject(pod, "a mirror pod may not reference secrets");
  if (pod.spec.volumes?.some(projectsToken))
    reject(pod, "a mirror pod may not use ServiceAccountToken volume projections");
}

async function serviceAccountOf(
  source: AdmissionSource,
  pod: core.Pod,
): Promise<core.ServiceAccount> {
  const { namespace } = pod.metadata;
  const name = pod.spec.serviceAccountName;
  if (!name) reject(pod, `no service account specified for pod ${namespace}/${pod.metadata.name}`);
  const account = (await pollUntil(() => source.get("", "serviceaccounts", namespace, name), {
    interval: 50,
    timeout: name === "default" ? DEFAULT_ACCOUNT_TIMEOUT : 0,
  })) as core.ServiceAccount | undefined;
  return (
    account ??
    reject(
      pod,
      `error looking up service account ${namespace}/${name}: serviceaccount "${name}" not found`,
    )
  );
}

export const serviceAccount: AdmissionPluginFactory = (source) => ({
  async admit(request) {
    if (!isPodCreate(request)) return;
    const pod = request.object as unknown as core.Pod;
    if (isMirrorPod(pod)) return validateMirrorPod(pod);
    pod.spec.serviceAccountName ||= "default";
    pod.spec.serviceAccount = pod.spec.serviceAccountName;
    const account = await serviceAccountOf(source, pod);
    if (pod.spec.automountServiceAccountToken ?? account.automountServiceAccountToken ?? true)
      mountToken(pod);
    if (!pod.spec.imagePullSecrets?.length && account.imagePullSecrets?.length)
      pod.spec.imagePullSecrets = account.imagePullSecrets.map((s) => ({ ...s }));
    const violation = mountableSecretsViolation(pod.spec, account);
    if (violation) reject(pod, violation);
  },
  async validate(request) {
    const pod = request.object as unknown as core.Pod;
    if (isPodCreate(request)) {
      if (isMirrorPod(pod)) return validateMirrorPod(pod);
      const violation = mountableSecretsViolation(pod.spec, await serviceAccountOf(source, pod));
      if (violation) reject(pod, violation);
    } else if (request.subresource === "ephemeralcontainers") {
      const { ephemeralContainers } = pod.spec;
      const violation = mountableSecretsViolation(
        { ephemeralContainers },
        await serviceAccountOf(source, pod),
      );
      // Upstream responds with 500 here, not 403.
      if (violation) throw new ClientMistakeError(violation);
    }
  },
});
