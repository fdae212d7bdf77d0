// Finds the Services that lose their endpoints during an upgrade.
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { serviceKeyOf } from "../../api/rules/endpoint-slices.ts";
import { pvcNamesOf } from "../../api/rules/pod-references.ts";
import { idOf, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { podsByWorkload } from "./pods.ts";
import type { ReleaseGraph } from "./references.ts";

const keyOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;

const hasReadyEndpoint = ({ endpoints }: discovery.EndpointSlice): boolean =>
  endpoints?.some(({ conditions }) => conditions?.ready !== false) === true;

/** The "namespace/name" of each Service that has a ready endpoint. */
export const servingServices = (slices: readonly discovery.EndpointSlice[]): Set<string> =>
  new Set(slices.filter(hasReadyEndpoint).map((slice) => serviceKeyOf(slice) ?? ""));

/** A single pod must stop before its successor starts, if that takes over its name or its volume. */
const cannotOverlap = (workload: KubeObject, pods: readonly core.Pod[]): boolean =>
  pods.length === 1 && (workload.kind !== "Deployment" || pvcNamesOf(pods[0]!).size > 0);

/** @param interrupted the Services that had endpoints, and then had none for a time */
export function outageProblems(
  state: ClusterState,
  { selections }: ReleaseGraph,
  interrupted: ReadonlySet<string>,
): Problem[] {
  const serving = servingServices(state.slices);
  const avoidable = new Set(
    [...podsByWorkload(state)].flatMap(([workload, pods]) =>
      cannotOverlap(workload, pods) ? [] : idOf(workload),
    ),
  );
  return selections
    .filter(
      ({ source }) =>
        source.kind === "Service" && interrupted.has(keyOf(source)) && serving.has(keyOf(source)),
    )
    .flatMap(({ source, objects }): Problem[] => {
      const workload = objects.map(idOf).find((id) => avoidable.has(id));
      const message = "loses all of its endpoints during the upgrade";
      return workload
        ? [{ severity: "warning", object: refOf(source), message, sharedCause: workload }]
        : [];
    });
}
