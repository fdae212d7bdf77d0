// Reads a CRD in apiextensions.k8s.io/v1beta1, which no server serves, but kube-apiserver stores.
import type * as v1 from "../../../api/gen/apiextensions/v1.ts";

type Column = v1.CustomResourceColumnDefinition & { JSONPath?: string };

type Version = v1.CustomResourceDefinitionVersion & { additionalPrinterColumns?: Column[] };

type Conversion = v1.CustomResourceConversion & {
  webhookClientConfig?: v1.WebhookClientConfig;
  conversionReviewVersions?: string[];
};

/** What all versions have in common is in the spec, and not in each version. */
type Spec = v1.CustomResourceDefinitionSpec &
  Pick<Version, "subresources" | "additionalPrinterColumns" | "selectableFields"> & {
    version?: string;
    validation?: v1.CustomResourceValidation;
  };

function columnToV1({ JSONPath, ...column }: Column): v1.CustomResourceColumnDefinition {
  return { ...column, jsonPath: JSONPath ?? column.jsonPath };
}

function versionToV1(version: Version): v1.CustomResourceDefinitionVersion {
  const columns = version.additionalPrinterColumns;
  return columns ? { ...version, additionalPrinterColumns: columns.map(columnToV1) } : version;
}

function conversionToV1({
  webhookClientConfig: clientConfig,
  conversionReviewVersions = [],
  ...conversion
}: Conversion): v1.CustomResourceConversion {
  if (!clientConfig) return conversion;
  return { ...conversion, webhook: { clientConfig, conversionReviewVersions } };
}

function specToV1({
  version: name = "",
  // Before Kubernetes 1.11, a CRD had one version, and before 1.15, nothing was pruned.
  versions = [{ name, served: true, storage: true }],
  preserveUnknownFields = true,
  validation,
  subresources,
  additionalPrinterColumns,
  selectableFields,
  conversion,
  ...spec
}: Spec): v1.CustomResourceDefinitionSpec {
  const common = {
    ...(validation && { schema: validation }),
    ...(subresources && { subresources }),
    ...(additionalPrinterColumns && { additionalPrinterColumns }),
    ...(selectableFields && { selectableFields }),
  };
  return {
    ...spec,
    versions: versions.map((version) => versionToV1({ ...version, ...common })),
    ...(conversion && { conversion: conversionToV1(conversion) }),
    ...(preserveUnknownFields && { preserveUnknownFields }),
  };
}

export function crdToV1(stored: v1.CustomResourceDefinition): v1.CustomResourceDefinition {
  // Upstream writes null until its controllers have set a condition.
  const { conditions, ...status } = stored.status ?? {};
  return {
    ...stored,
    apiVersion: "apiextensions.k8s.io/v1",
    spec: specToV1(stored.spec),
    status: { ...status, ...(conditions && { conditions }) },
  };
}
