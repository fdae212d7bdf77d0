// An upgrade from 0.4.0 keeps a kind cluster's metrics ports on loopback.
import { readText } from "../../platform/files.ts";
import { resolveInside } from "../../runtime/images/layer.ts";
import { controlPlaneComponents } from "./images.ts";
import { manifestFile } from "./node.ts";

/**
 * Whether 0.4.0 has started the node last. Only the manifests tell that release from later ones,
 * whose components request no CPU.
 */
export function hasManifestsWithLoopbackMetrics(root: string): boolean {
  const manifests = controlPlaneComponents
    .map((component) => readText(resolveInside(root, manifestFile(component))) ?? "")
    .join("\n");
  return manifests.includes("cpu: 100m") && !manifests.includes('cpu: "0"');
}
