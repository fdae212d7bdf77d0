// Builds the file content of a clusterTrustBundle projection (KEP-3257).
import type * as certificatesV1 from "../../api/gen/certificates/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { encodePem, pemBlocks } from "../../platform/crypto/x509/pem.ts";

/**
 * The certificates of the selected bundles in PEM, deduplicated and without comments. They are
 * sorted, so that the file changes only when the set of certificates does. Throws if nothing is
 * selected and the projection is not optional.
 */
export function trustAnchors(
  bundles: Iterable<certificatesV1.ClusterTrustBundle>,
  { name, signerName, labelSelector, optional }: coreV1.ClusterTrustBundleProjection,
): string {
  const selector = labelSelectorAsSelector(labelSelector);
  const selected = [...bundles].filter(({ metadata, spec }) =>
    name === undefined
      ? spec.signerName === signerName && selector.matches(metadata.labels)
      : metadata.name === name,
  );
  if (selected.length === 0 && !optional)
    throw new Error(
      name === undefined
        ? "combination of signerName and labelSelector matched zero ClusterTrustBundles"
        : `while getting ClusterTrustBundle: clustertrustbundle.certificates.k8s.io ${JSON.stringify(name)} not found`,
    );
  const anchors = selected
    .flatMap(({ spec }) => pemBlocks(spec.trustBundle))
    .map(({ bytes }) => encodePem("CERTIFICATE", bytes));
  return [...new Set(anchors)].sort().join("");
}
