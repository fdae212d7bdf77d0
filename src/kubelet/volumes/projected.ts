import type * as coreV1 from "../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../api/rules/pods.ts";
import { trustAnchors } from "../config/trust-anchors.ts";
import type { Payload } from "./atomic-writer.ts";
import { configMapFiles } from "./config-map.ts";
import { downwardFiles } from "./downward-api.ts";
import { VolumeError } from "./plugin.ts";
import { projectionPlugin, type RenderInput } from "./rendered.ts";
import { secretFiles } from "./secret.ts";

/** Returns the effective runAsUser if it is the same for all containers. */
function commonUser({ spec }: coreV1.Pod): number | undefined {
  const all = initAndRegularContainers(spec);
  const users = new Set(
    all.map((c) => c.securityContext?.runAsUser ?? spec.securityContext?.runAsUser),
  );
  return users.size === 1 ? [...users][0] : undefined;
}

/**
 * Builds credential files, with mode 0600 if they have an owner UID or the pod has an fsGroup.
 * Entries without a path are skipped.
 */
function privateFiles(
  { pod, mode, user }: RenderInput,
  owner: number | undefined,
  ...files: readonly [path: string | undefined, text: string][]
): Payload {
  const uid = owner ?? user ?? commonUser(pod);
  const isPrivate = uid !== undefined || pod.spec.securityContext?.fsGroup !== undefined;
  const access = { mode: isPrivate ? 0o600 : mode, ...(uid === undefined ? {} : { uid }) };
  return new Map(
    files.flatMap(([path, text]) => (path ? [[path, { data: Buffer.from(text), ...access }]] : [])),
  );
}

const needsGate = (source: string, gate: string) =>
  new VolumeError(
    `${source} projections need Kubernetes 1.37 or later with the feature gate ${gate}`,
  );

async function trustBundleFile(
  projection: coreV1.ClusterTrustBundleProjection,
  input: RenderInput,
): Promise<Payload> {
  const { trustBundles } = input.host;
  if (!trustBundles && !projection.optional)
    throw needsGate("clusterTrustBundle", "ClusterTrustBundleProjection");
  return privateFiles(input, projection.user, [
    projection.path,
    trustAnchors((await trustBundles?.(input.pod)) ?? [], projection),
  ]);
}

async function certificateFiles(
  projection: coreV1.PodCertificateProjection,
  index: number,
  input: RenderInput,
): Promise<Payload> {
  const { certificates } = input.host;
  if (!certificates) throw needsGate("podCertificate", "PodCertificateRequest");
  const { key, chain } = await certificates.get(input.pod, `${input.name}/${index}`, projection);
  const { credentialBundlePath, keyPath, certificateChainPath } = projection;
  return privateFiles(
    input,
    projection.user,
    [credentialBundlePath, key + chain],
    [keyPath, key],
    [certificateChainPath, chain],
  );
}

async function filesOf(
  part: coreV1.VolumeProjection,
  index: number,
  input: RenderInput,
): Promise<Payload> {
  if (part.configMap) return configMapFiles(part.configMap, input);
  if (part.secret) return secretFiles(part.secret, input);
  if (part.downwardAPI) return downwardFiles(part.downwardAPI.items, input);
  const { serviceAccountToken: token } = part;
  if (token)
    return privateFiles(input, token.user, [
      token.path,
      await input.host.tokens.get(input.pod, token),
    ]);
  if (part.podCertificate) return certificateFiles(part.podCertificate, index, input);
  return part.clusterTrustBundle ? trustBundleFile(part.clusterTrustBundle, input) : new Map();
}

export const projected = projectionPlugin({
  type: "projected",
  dirName: "projected",
  inMemory: true,
  async files({ sources }, input) {
    const reading = (sources ?? []).map((part, i) => filesOf(part, i, input));
    // Wait even after a failure: a source that is still being read would request its certificate
    // again at the next attempt.
    await Promise.allSettled(reading);
    const parts = await Promise.all(reading);
    // If two files have the same path, the later wins.
    return new Map(parts.flatMap((part) => [...part]));
  },
});
