// The messages of a container's events that differ between Kubernetes versions.
import type { FeatureGates } from "../api/features/gates.ts";

export const createdMessage = (name: string, gates: FeatureGates): string =>
  gates.has("ContainerEventsWithoutName") ? "Container created" : `Created container: ${name}`;

export const startedMessage = (name: string, gates: FeatureGates): string =>
  gates.has("ContainerEventsWithoutName") ? "Container started" : `Started container ${name}`;

export function imagePresentMessage(image: string, gates: FeatureGates): string {
  const message = `Container image ${JSON.stringify(image)} already present on machine`;
  return gates.has("PulledEventNamesAccess")
    ? `${message} and can be accessed by the pod`
    : message;
}
