// The labels that a kubelet may set on its own Node.
import { REGION_LABEL, ZONE_LABEL } from "./well-known.ts";

/** The well-known labels that kubelets may set (k8s.io/kubelet/pkg/apis). */
const kubeletLabels: ReadonlySet<string> = new Set([
  "kubernetes.io/hostname",
  "kubernetes.io/os",
  "kubernetes.io/arch",
  "beta.kubernetes.io/os",
  "beta.kubernetes.io/arch",
  "node.kubernetes.io/instance-type",
  "beta.kubernetes.io/instance-type",
  ZONE_LABEL,
  REGION_LABEL,
  "failure-domain.beta.kubernetes.io/zone",
  "failure-domain.beta.kubernetes.io/region",
]);

const isWithin = (domain: string, ...parents: string[]) =>
  parents.some((parent) => domain === parent || domain.endsWith(`.${parent}`));

/** Whether a node label is reserved for administrators, so that a kubelet may not set it. */
export function isReservedNodeLabel(label: string): boolean {
  const domain = label.includes("/") ? label.slice(0, label.indexOf("/")) : "";
  if (!isWithin(domain, "kubernetes.io", "k8s.io")) return false;
  return (
    !kubeletLabels.has(label) && !isWithin(domain, "kubelet.kubernetes.io", "node.kubernetes.io")
  );
}
