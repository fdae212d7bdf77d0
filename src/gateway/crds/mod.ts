// The CRDs of Gateway API's standard channel for the kinds that are implemented, and their
// installation.
import type { KubeObject } from "../../api/object.ts";
import { type Collection, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import {
  GROUP,
  gatewayClasses,
  gateways,
  grpcRoutes,
  httpRoutes,
  referenceGrants,
} from "../model/api.ts";
import { customResourceDefinitions, isEstablished } from "../model/definitions.ts";
import { FIELD_MANAGER, isManagedByGateway } from "../model/ownership.ts";
import { gateway, gatewayClass, referenceGrant } from "./gateway.ts";
import { grpcRoute, httpRoute } from "./routes.ts";
import { anyString, object } from "./schema.ts";

const log = logger("gateway");

/** The Gateway API release that these schemas match. */
const VERSION = "v1.7.1";
/** The review that approved the API; a group below k8s.io needs this annotation. */
const APPROVAL = "https://github.com/kubernetes-sigs/gateway-api/pull/5371";
/** Milliseconds for the API server to serve the new kinds. */
const ESTABLISH_TIMEOUT = 30_000;

const column = (name: string, jsonPath: string) => ({ name, type: "string", jsonPath });
const conditionColumn = (type: string) =>
  column(type, `.status.conditions[?(@.type=="${type}")].status`);
const age = { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" };
const routeColumns = [column("Hostnames", ".spec.hostnames"), age];

interface CrdTemplate {
  /** The collection, whose version is the storage version. */
  collection: Collection;
  description: string;
  fields: Parameters<typeof object>[0];
  columns: readonly object[];
  shortName?: string;
  versions?: readonly string[];
}

const templates: readonly CrdTemplate[] = [
  {
    collection: gatewayClasses,
    description: "A GatewayClass names the controller that serves the Gateways of the class.",
    fields: gatewayClass,
    columns: [
      column("Controller", ".spec.controllerName"),
      conditionColumn("Accepted"),
      age,
      { ...column("Description", ".spec.description"), priority: 1 },
    ],
    shortName: "gc",
  },
  {
    collection: gateways,
    description: "A Gateway is an address with listeners, to which routes attach.",
    fields: gateway,
    columns: [
      column("Class", ".spec.gatewayClassName"),
      column("Address", ".status.addresses[*].value"),
      conditionColumn("Programmed"),
      age,
    ],
    shortName: "gtw",
  },
  {
    collection: httpRoutes,
    description: "An HTTPRoute sends HTTP requests from a Gateway to backends.",
    fields: httpRoute,
    columns: routeColumns,
  },
  {
    collection: grpcRoutes,
    description: "A GRPCRoute sends gRPC calls from a Gateway to backends.",
    fields: grpcRoute,
    columns: routeColumns,
    versions: ["v1"],
  },
  {
    collection: referenceGrants,
    description: "A ReferenceGrant lets objects in other namespaces refer to objects in its own.",
    fields: referenceGrant,
    columns: [age],
    shortName: "refgrant",
  },
];

function buildCrd({
  collection,
  description,
  fields,
  columns,
  shortName,
  versions = ["v1", "v1beta1"],
}: CrdTemplate): KubeObject & { spec: object } {
  const { properties, ...root } = object({
    apiVersion: [anyString, "The API group and version."],
    kind: [anyString, "The kind."],
    ...fields,
  });
  const openAPIV3Schema = {
    ...root,
    description,
    properties: { ...(properties as object), metadata: { type: "object" } },
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: {
      name: `${collection.resource}.${GROUP}`,
      annotations: {
        "api-approved.kubernetes.io": APPROVAL,
        [`${GROUP}/bundle-version`]: VERSION,
        [`${GROUP}/channel`]: "standard",
      },
    },
    spec: {
      group: GROUP,
      scope: collection.namespaced ? "Namespaced" : "Cluster",
      names: {
        kind: collection.kind,
        listKind: `${collection.kind}List`,
        plural: collection.resource,
        singular: collection.kind.toLowerCase(),
        categories: ["gateway-api"],
        ...(shortName && { shortNames: [shortName] }),
      },
      versions: versions.map((name) => ({
        name,
        served: true,
        storage: name === collection.version,
        additionalPrinterColumns: columns,
        schema: { openAPIV3Schema },
        subresources: "status" in fields ? { status: {} } : {},
      })),
    },
  };
}

export const gatewayApiCrds = (): (KubeObject & { spec: object })[] => templates.map(buildCrd);

/**
 * Whether kubun is the CRD's only field manager. A user who applies the official CRDs takes them
 * over.
 */
const isManagedOnlyByKubun = (crd: KubeObject): boolean =>
  isManagedByGateway(crd) &&
  crd.metadata.managedFields!.every(
    ({ manager, subresource }) => manager === FIELD_MANAGER || subresource === "status",
  );

/**
 * Installs or upgrades the CRDs, and waits until they are served. Does nothing if someone else has
 * installed any Gateway API CRD.
 */
export async function installCrds(transport: ApiTransport): Promise<void> {
  const crds = resource(transport, customResourceDefinitions);
  const existing = (await crds.list()).items.filter(({ spec }) => spec.group === GROUP);
  const foreign = existing.find((crd) => !isManagedOnlyByKubun(crd));
  // All or none: a mix of two releases is not supported by Gateway API.
  if (foreign)
    return log.info(
      "Leaving the Gateway API CRDs alone, because they were installed by someone else",
      { crd: foreign.metadata.name },
    );
  const current = existing
    .filter((crd) => crd.metadata.annotations?.[`${GROUP}/bundle-version`] === VERSION)
    .map(({ metadata }) => metadata.name);
  const outdated = gatewayApiCrds().filter(({ metadata }) => !current.includes(metadata.name));
  await Promise.all(outdated.map((crd) => install(transport, crd)));
}

async function install(transport: ApiTransport, crd: KubeObject): Promise<void> {
  const crds = resource(transport, customResourceDefinitions);
  const name = crd.metadata.name!;
  const applied = await crds.patch(name, "apply", crd, { fieldManager: FIELD_MANAGER });
  if (isEstablished(applied)) return;
  const from = {
    fieldSelector: `metadata.name=${name}`,
    resourceVersion: applied.metadata.resourceVersion!,
  };
  for await (const event of crds.watch(from, AbortSignal.timeout(ESTABLISH_TIMEOUT)))
    if (isEstablished(event.object)) return;
}
