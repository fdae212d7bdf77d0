// Lists an API server's resources, fields, gates, roles and metrics as lines of text that can be
// diffed.
import type * as rbac from "../../src/api/gen/rbac/v1.ts";
import type { Client } from "../../test/differential/api/client.ts";
import { discover } from "../../test/differential/api/discovery.ts";

export const RBAC = "/apis/rbac.authorization.k8s.io/v1";

/** Upstream leaves this API to metrics-server. */
const METRICS_API = "metrics.k8s.io";

interface Inventory {
  title: string;
  of(client: Client): Promise<string[]>;
  /** Do not report lines that only kubun has. */
  ignoresExtras?: true;
}

async function resources(client: Client): Promise<string[]> {
  return (await discover(client))
    .filter(({ apiVersion }) => !apiVersion.startsWith(METRICS_API))
    .flatMap(
      ({
        apiVersion,
        resource,
        scope,
        verbs,
        shortNames = [],
        categories = [],
        subresources = [],
      }) => [
        `${apiVersion} ${resource}: ${[scope, ...verbs.toSorted(), ...shortNames, ...categories].join(" ")}`,
        ...subresources.map(
          (one) =>
            `${apiVersion} ${resource}/${one.subresource}: ${one.verbs.toSorted().join(" ")}`,
        ),
      ],
    );
}

interface Schema {
  type?: string;
  format?: string;
  $ref?: string;
  allOf?: Schema[];
  items?: Schema;
  additionalProperties?: Schema;
  properties?: Record<string, Schema>;
  required?: string[];
  enum?: string[];
}

const MERGE_RULES =
  /^x-kubernetes-(list-type|list-map-keys|map-type|patch-strategy|patch-merge-key)$/;

function typeOf(schema: Schema): string {
  const { $ref, allOf, items, additionalProperties: values, format, type } = schema;
  if (allOf) return typeOf(allOf[0]!);
  if (items) return `[]${typeOf(items)}`;
  return values ? `map[${typeOf(values)}]` : ($ref?.split(".").at(-1) ?? format ?? type ?? "any");
}

function* linesOf(name: string, { properties = {}, required = [] }: Schema): Generator<string> {
  for (const [field, schema] of Object.entries(properties)) {
    const path = `${name.replace(/^io\.k8s\.(api\.)?/, "")}.${field}`;
    yield `${path}: ${typeOf(schema)}`;
    if (required.includes(field)) yield `${path}: required`;
    for (const value of schema.enum ?? schema.items?.enum ?? []) yield `${path}: may be "${value}"`;
    for (const [key, value] of Object.entries(schema))
      if (MERGE_RULES.test(key)) yield `${path}: ${key} ${value}`;
  }
}

async function fields(client: Client): Promise<string[]> {
  const { paths } = await client.get<{ paths: object }>("/openapi/v3");
  const lines: string[] = [];
  for (const path of Object.keys(paths).filter(
    (one) => /^api(s\/[^/]+)?\/v\d/.test(one) && !one.includes(METRICS_API),
  )) {
    const { components } = await client.get<{ components: { schemas: Record<string, Schema> } }>(
      `/openapi/v3/${path}`,
    );
    for (const [name, schema] of Object.entries(components.schemas))
      lines.push(...linesOf(name, schema));
  }
  return lines;
}

const metricsText = async (client: Client): Promise<string> =>
  (await client.send({ method: "GET", path: "/metrics" })).text;

async function gates(client: Client): Promise<string[]> {
  const found = (await metricsText(client)).matchAll(
    /^kubernetes_feature_enabled\{name="(\w+)",stage="(\w*)"\} (\d)/gm,
  );
  return [...found].map(
    ([, name, stage, on]) => `${name}: ${stage || "GA"}, ${on === "1" ? "on" : "off"}`,
  );
}

/** A server shows most metrics only once they have a value. */
async function metrics(client: Client): Promise<string[]> {
  const text = await metricsText(client);
  const alpha = new Set([...text.matchAll(/^# HELP (\w+) \[ALPHA\]/gm)].map(([, name]) => name));
  const found = [...text.matchAll(/^# TYPE (?!go_)(\w+) (\w+)/gm)];
  return found.filter(([, name]) => !alpha.has(name)).map(([, name, type]) => `${name}: ${type}`);
}

function permissionsOf({
  apiGroups = [],
  resources = [],
  resourceNames = [""],
  nonResourceURLs = [],
}: rbac.PolicyRule): string[] {
  const qualified = apiGroups.flatMap((group) =>
    resources.map((resource) => (group ? `${resource}.${group}` : resource)),
  );
  return [
    ...nonResourceURLs,
    ...qualified.flatMap((resource) => resourceNames.map((name) => `${resource} ${name}`.trim())),
  ];
}

export async function roles(client: Client): Promise<string[]> {
  const lines: string[] = [];
  for (const plural of ["clusterroles", "roles", "clusterrolebindings", "rolebindings"]) {
    const { items } = await client.get<{ items: (rbac.ClusterRole & Partial<rbac.RoleBinding>)[] }>(
      `${RBAC}/${plural}`,
    );
    for (const { metadata, rules, aggregationRule, subjects = [] } of items) {
      const name = [plural, metadata.namespace, metadata.name].filter(Boolean).join("/");
      for (const { kind, name: subject } of subjects) lines.push(`${name}: ${kind} ${subject}`);
      for (const rule of aggregationRule ? [] : (rules ?? []))
        lines.push(
          ...permissionsOf(rule).flatMap((what) =>
            rule.verbs!.map((verb) => `${name}: ${what}: ${verb}`),
          ),
        );
    }
  }
  return lines;
}

export const inventories: readonly Inventory[] = [
  { title: "Resources (proto/, src/api/kinds/)", of: resources },
  { title: "Fields (proto/)", of: fields },
  { title: "Feature gates (src/api/features/table.ts)", of: gates },
  { title: "Roles (src/apiserver/auth/)", of: roles, ignoresExtras: true },
  { title: "Stable and beta metrics", of: metrics, ignoresExtras: true },
];
