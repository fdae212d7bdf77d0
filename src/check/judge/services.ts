// Finds the Services that have no endpoints.
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf } from "../../api/rules/endpoint-slices.ts";
import { selectorFromSet } from "../../api/rules/selectors.ts";
import { CRD, isKind, podTemplateOf, refOf } from "../model/manifest.ts";
import { type Problem, unchecked } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { isBuiltin } from "../plan/kinds.ts";

const keyOf = ({ metadata }: core.Service): string => `${metadata.namespace}/${metadata.name}`;

const hasReadyEndpoint = ({ endpoints }: discovery.EndpointSlice): boolean =>
  endpoints?.some(({ conditions }) => conditions?.ready !== false) === true;

/** The "namespace/name" of each Service that has a ready endpoint. */
export const servingServices = (slices: readonly discovery.EndpointSlice[]): Set<string> =>
  new Set(slices.filter(hasReadyEndpoint).map((slice) => serviceKeyOf(slice) ?? ""));

const selectingServices = ({ objects }: ClusterState): core.Service[] =>
  (objects.filter((object) => isKind(object, "/Service")) as core.Service[]).filter(
    ({ spec }) => spec.type !== "ExternalName" && Object.keys(spec.selector ?? {}).length > 0,
  );

function portProblems(service: core.Service, slices: discovery.EndpointSlice[]): Problem[] {
  const served = new Set(slices.flatMap(({ ports }) => ports?.map(({ name }) => name ?? "") ?? []));
  return (service.spec.ports ?? []).flatMap(({ name = "", port, targetPort }, index) =>
    served.has(name)
      ? []
      : {
          severity: "warning",
          object: refOf(service),
          field: `spec.ports[${index}].targetPort`,
          message: `port ${port} has no endpoints: no selected pod has a port named "${targetPort}"`,
        },
  );
}

function selectorProblem(service: core.Service, state: ClusterState): Problem[] {
  const { namespace, name } = service.metadata;
  const selector = selectorFromSet(service.spec.selector);
  const isSelected = (pod: core.Pod | undefined): boolean =>
    pod !== undefined &&
    pod.metadata.namespace === namespace &&
    selector.matches(pod.metadata.labels);
  const workload = state.objects.find((object) => isSelected(podTemplateOf(object)));
  if (workload?.kind === "Job" || workload?.kind === "CronJob") return [];
  const hasOperator = state.objects.some((object) => !isBuiltin(object) || isKind(object, CRD));
  if (!workload && (namespace === "kube-system" || hasOperator))
    return [unchecked(`the pods of Service ${name} are assumed to come from elsewhere`)];
  const labels = Object.entries(service.spec.selector!).map((label) => label.join("="));
  const message = `has no endpoints: no ready pod has the labels ${labels.join(",")}`;
  return [{ severity: "warning", object: refOf(service), field: "spec.selector", message }];
}

/** For a cluster whose workloads are all ready. */
export function serviceProblems(state: ClusterState): Problem[] {
  const slices = Map.groupBy(state.slices.filter(hasReadyEndpoint), serviceKeyOf);
  return selectingServices(state).flatMap((service) => {
    const own = slices.get(keyOf(service));
    return own ? portProblems(service, own) : selectorProblem(service, state);
  });
}

/** @param interrupted the Services that had endpoints, and then had none for a time */
export function outageProblems(state: ClusterState, interrupted: ReadonlySet<string>): Problem[] {
  const serving = servingServices(state.slices);
  return selectingServices(state)
    .filter((service) => interrupted.has(keyOf(service)) && serving.has(keyOf(service)))
    .map((service) => ({
      severity: "warning",
      object: refOf(service),
      message: "loses all of its endpoints during the upgrade",
    }));
}
