// Whether the Services behind an Ingress can take requests.
import type * as core from "../../../api/gen/core/v1.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import type * as networking from "../../../api/gen/networking/v1.ts";
import type { Health } from "./health.ts";

export const INGRESSES = "ingresses.networking.k8s.io";
export const ENDPOINT_SLICES = "endpointslices.discovery.k8s.io";
/** The label of an EndpointSlice that names its Service. */
export const SERVICE_NAME_LABEL = "kubernetes.io/service-name";

export const readyEndpoints = ({ endpoints }: discovery.EndpointSlice): discovery.Endpoint[] =>
  (endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);

/**
 * Returns a function that says what is wrong with an Ingress's backends, or undefined if all can
 * take requests.
 */
export function ingressHealthChecker(
  services: readonly core.Service[],
  slices: readonly discovery.EndpointSlice[],
): (ingress: networking.Ingress) => Health | undefined {
  const byName = new Map(
    services.map((service) => [`${service.metadata.namespace}/${service.metadata.name}`, service]),
  );
  const readyServices = new Set(
    slices
      .filter((slice) => readyEndpoints(slice).length > 0)
      .map(({ metadata }) => `${metadata.namespace}/${metadata.labels?.[SERVICE_NAME_LABEL]}`),
  );
  const problemOf = (
    namespace: string | undefined,
    { name, port }: networking.IngressServiceBackend,
  ): string[] => {
    const service = byName.get(`${namespace}/${name}`);
    if (!service) return [`Service ${name} does not exist`];
    if (service.spec?.type === "ExternalName") return [];
    if (
      !service.spec?.ports?.some((one) =>
        port?.name ? one.name === port.name : one.port === port?.number,
      )
    )
      return [`Service ${name} has no port ${port?.name ?? port?.number}`];
    return readyServices.has(`${namespace}/${name}`)
      ? []
      : [`Service ${name} has no ready endpoints`];
  };
  return ({ metadata, spec }) => {
    const backends = [
      spec?.defaultBackend,
      ...(spec?.rules ?? []).flatMap(({ http }) => http?.paths.map(({ backend }) => backend) ?? []),
    ];
    const problems = new Set(
      backends.flatMap((backend) =>
        backend?.service ? problemOf(metadata.namespace, backend.service) : [],
      ),
    );
    return problems.size > 0
      ? { label: "No endpoints", tone: "bad", detail: [...problems].join("; ") }
      : undefined;
  };
}
