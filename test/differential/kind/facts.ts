// Turns objects and files into facts: lines of text that two clusters can be compared by.
import { parseDocuments } from "../../../src/api/config/documents.ts";

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

export interface KubeObject {
  kind: string;
  metadata: { name: string; namespace?: string; generateName?: string };
}

/** Fields that differ between any two clusters. */
const VOLATILE_FIELDS: ReadonlySet<string> = new Set([
  ...["uid", "resourceVersion", "generation", "observedGeneration", "managedFields", "lastState"],
  ...["restartCount", "containerID", "imageID", "leaseTransitions", "images", "nodeInfo"],
  "kubectl.kubernetes.io/last-applied-configuration",
]);

const VOLATILE_TEXTS: readonly (readonly [RegExp, string])[] = [
  [/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g, "PEM"],
  [/LS0tLS1CRUdJTi[\w+/=]+/g, "PEM"],
  [/eyJ[\w-]+\.[\w.-]+/g, "JWT"],
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, "UID"],
  [/\b[0-9a-f]{32,}\b/g, "HASH"],
  [/\b[b-df-hj-np-tv-xz4-9][b-df-hj-np-tv-xz24-9]{7,9}\b/g, "HASH"],
  [/(?<=HASH|kube-api-access|kube-proxy|kindnet|kube-dns|csr)-[b-df-hj-np-tv-xz24-9]{5}\b/g, "-ID"],
  [/apiserver-[a-z2-7]{26}/g, "apiserver-ID"],
  [/\b10\.244\.\d+\.(?!0\/)\d+/g, "POD-IP"],
];

/** A Go program reads each as an absent field. */
const ZERO_VALUES: readonly Json[] = [null, false, 0, "", "0", "0s"];

/** Replaces what is random or depends on the time. */
export const stable = (text: string): string =>
  VOLATILE_TEXTS.reduce((result, [pattern, name]) => result.replace(pattern, name), text);

const isObject = (value: Json): value is { [key: string]: Json } =>
  typeof value === "object" && value !== null && !Array.isArray(value);

function canonical(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonical).sort().join()}]`;
  if (!isObject(value)) return String(value);
  const entries = Object.entries(value).filter(([key]) => !VOLATILE_FIELDS.has(key));
  return `{${entries
    .map(([key, inner]) => `${key}:${canonical(inner)}`)
    .sort()
    .join()}}`;
}

/** Two sets of RBAC rules are the same if they allow the same. */
function* ruleFacts(path: string, rule: { [key: string]: Json }): Generator<string> {
  const { resources, verbs, ...rest } = rule;
  for (const resource of resources as string[])
    for (const verb of verbs as string[]) yield `${path}[] ${verb} ${resource} ${canonical(rest)}`;
}

/** One fact for each value. The order of a list is not a fact. */
export function* fieldFacts(path: string, value: Json): Generator<string> {
  if (Array.isArray(value)) {
    for (const item of value) {
      const key = isObject(item) ? (item.name ?? item.type) : undefined;
      if (typeof key === "string") yield* fieldFacts(`${path}[${key}]`, item);
      else if (isObject(item) && item.resources && item.verbs) yield* ruleFacts(path, item);
      else yield `${path}[] ${canonical(item)}`;
    }
  } else if (isObject(value)) {
    for (const [key, inner] of Object.entries(value))
      if (!VOLATILE_FIELDS.has(key)) yield* fieldFacts(`${path}.${key}`, inner);
  } else if (typeof value === "string" && /\n|^\{"apiVersion"/.test(value)) {
    yield* textFacts(path, value);
  } else if (!ZERO_VALUES.includes(value)) yield `${path} ${value}`;
}

/** The fields of a Kubernetes document, or the lines of any other text. */
export function* textFacts(path: string, text: string): Generator<string> {
  if (/^(apiVersion: |\{"apiVersion")/m.test(text))
    for (const document of parseDocuments(text)) yield* fieldFacts(`${path} `, document as Json);
  else
    for (const line of stable(text).split(path.endsWith(".env") ? /[\s"]/ : "\n"))
      if (line.trim() !== "") yield `${path} ${line.trim()}`;
}

export const titleOf = ({ kind, metadata: { namespace, name } }: KubeObject): string =>
  `${kind} ${namespace ? `${namespace}/` : ""}${name}`;

export const objectFacts = (object: KubeObject): string[] => [
  `object: ${titleOf(object)}`,
  ...fieldFacts(`field: ${titleOf(object)} `, object as unknown as Json),
];
