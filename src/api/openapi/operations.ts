// The paths, verbs, parameters and bodies of each resource, independent of the OpenAPI version.

import { type Format, mediaTypes, streamTypes } from "../codec/media.ts";
import { subresourceOf } from "../discovery/discovery.ts";
import { kindOf } from "../kinds/mod.ts";
import { type Kind, patchTypesOf } from "../kinds/model/kind.ts";
import { apiVersion, type GroupVersionKind, nameOfKind } from "../object.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "../schema.ts";
import { docOf } from "./docs.ts";

export type Method = "get" | "post" | "put" | "patch" | "delete" | "head" | "options";

export interface Parameter {
  name: string;
  in: "query" | "path";
  description: string;
  type: "string" | "boolean" | "integer";
}

export interface Operation {
  method: Method;
  /** "list", "get", "post", "put", "patch", "delete", "deletecollection", "connect" */
  action: string;
  id: string;
  description: string;
  tag: string;
  kind: GroupVersionKind;
  /** The response formats. */
  formats: readonly Format[];
  /** Media types of patches. */
  patchMediaTypes: readonly string[];
  parameters: Parameter[];
  /** Shape of the request's body; "patch" for any of the patch types. */
  body?: MessageSchema | "patch";
  /** The response's schema; "string" for plain text. */
  response: MessageSchema | "string";
  /** Success codes. */
  successCodes: number[];
  /** The response may be a watch stream. */
  stream?: boolean;
}

/** The media types of an operation's response. */
export function responseTypes({ response, formats, stream }: Operation): readonly string[] {
  if (response === "string") return ["*/*"];
  const objects = formats.map((f) => mediaTypes[f]);
  return stream ? [...objects, ...formats.flatMap((f) => streamTypes[f] ?? [])] : objects;
}

export interface Path {
  path: string;
  /** Parameters that all operations on the path share. */
  parameters: Parameter[];
  operations: Operation[];
}

const META = "k8s.io.apimachinery.pkg.apis.meta.v1.";
const statusSchema = messageSchema(`${META}Status`);
export const deleteOptionsSchema = messageSchema(`${META}DeleteOptions`);
const podLogOptions = messageSchema("k8s.io.api.core.v1.PodLogOptions");

const query = (name: string, type: Parameter["type"], description: string): Parameter => ({
  name,
  in: "query",
  type,
  description,
});
const pretty = query("pretty", "string", "If 'true', the output is pretty printed.");
const nameParameter = (kind: string): Parameter => ({
  name: "name",
  in: "path",
  type: "string",
  description: `name of the ${kind}`,
});
const namespaceParameter: Parameter = {
  name: "namespace",
  in: "path",
  type: "string",
  description: "object name and auth scope, such as for teams and projects",
};

const dryRun = query(
  "dryRun",
  "string",
  "With 'All', the request is processed but nothing is persisted.",
);
const fieldManager = query(
  "fieldManager",
  "string",
  "The name of the actor that makes the change, for managed fields.",
);
const fieldValidation = query(
  "fieldValidation",
  "string",
  "What to do about unknown and duplicate fields: Ignore, Warn or Strict.",
);
const force = query(
  "force",
  "boolean",
  "Force an apply to take over conflicting fields from other managers.",
);

const writeParameters = [dryRun, fieldManager, fieldValidation];
const listParameters = [
  query("allowWatchBookmarks", "boolean", "Request watch events of type BOOKMARK."),
  query("continue", "string", "The token of the previous page of a list."),
  query(
    "fieldSelector",
    "string",
    "Restricts the list of returned objects by their fields; everything by default.",
  ),
  query(
    "labelSelector",
    "string",
    "Restricts the list of returned objects by their labels; everything by default.",
  ),
  query("limit", "integer", "The maximum number of objects in a page of a list."),
  query(
    "resourceVersion",
    "string",
    "Sets a constraint on which resource versions the request may be served from.",
  ),
  query(
    "resourceVersionMatch",
    "string",
    "How resourceVersion is applied to a list: Exact or NotOlderThan.",
  ),
  query(
    "sendInitialEvents",
    "boolean",
    "Begin a watch with events for all existing objects, followed by a bookmark.",
  ),
  query("timeoutSeconds", "integer", "Timeout of the list or watch in seconds."),
  query(
    "watch",
    "boolean",
    "Watch for changes to the described resources instead of listing them.",
  ),
];
const deleteParameters = [
  dryRun,
  query(
    "gracePeriodSeconds",
    "integer",
    "Seconds that the object has to terminate; zero deletes it immediately.",
  ),
  query(
    "ignoreStoreReadErrorWithClusterBreakingPotential",
    "boolean",
    "Delete an object even though it can't be read.",
  ),
  query("orphanDependents", "boolean", "Deprecated: use propagationPolicy."),
  query(
    "propagationPolicy",
    "string",
    "How dependents are garbage collected: Orphan, Background or Foreground.",
  ),
];

const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);
const groupName = (group: string) =>
  group === ""
    ? "core"
    : group
        .replace(/\.k8s\.io$/, "")
        .split(/[.-]/)
        .map((p, i) => (i === 0 ? p : capitalize(p)))
        .join("");

/** Query parameters from the fields of an options message, such as PodLogOptions. */
function optionParameters(schema: MessageSchema): Parameter[] {
  const type = (f: FieldSchema): Parameter["type"] =>
    f.type === "bool" ? "boolean" : f.type === "int32" || f.type === "int64" ? "integer" : "string";
  return schema.jsonFields
    .filter((f) => f.type !== undefined || f.message?.json === "TIME")
    .map((f) => query(f.json, type(f), docOf(schema.name, f.json) ?? f.json));
}

/** The body schema of a resource or subresource, which may have a different kind. */
const schemaOf = (info: Kind, kind: GroupVersionKind): MessageSchema =>
  nameOfKind(kind) === nameOfKind(info) ? info.schema : kindOf(kind)!.schema;

/** All paths of one resource, subresources included. */
export function pathsOf(info: Kind): Path[] {
  const root = info.group === "" ? `/api/${info.version}` : `/apis/${apiVersion(info)}`;
  const scope = info.namespaced ? `${root}/namespaces/{namespace}` : root;
  const shared = info.namespaced ? [namespaceParameter, pretty] : [pretty];
  const name = nameParameter(info.kind);
  const out: Path[] = [];
  const add = (path: string, parameters: Parameter[], operations: (Operation | undefined)[]) => {
    const supported = operations.filter((o) => o !== undefined);
    if (supported.length > 0) out.push({ path, parameters, operations: supported });
  };
  const has = (verb: string) => info.verbs.includes(verb);
  add(`${scope}/${info.plural}`, shared, [
    has("list") ? list(info, "") : undefined,
    has("create") ? create(info) : undefined,
    has("deletecollection") ? deleteCollection(info) : undefined,
  ]);
  if (info.namespaced && has("list"))
    add(`${root}/${info.plural}`, [pretty], [list(info, "ForAllNamespaces")]);
  add(
    `${scope}/${info.plural}/{name}`,
    [name, ...shared],
    [
      has("get") ? read(info, "", info) : undefined,
      has("update") ? replace(info, "", info) : undefined,
      has("patch") ? patch(info, "", info) : undefined,
      has("delete") ? remove(info) : undefined,
    ],
  );
  for (const s of info.subresources)
    add(`${scope}/${info.plural}/{name}/${s}`, [name, ...shared], subresource(info, s));
  return out;
}

const operationId = (verb: string, info: Kind, suffix: string, forAll = false) =>
  `${verb}${capitalize(groupName(info.group))}${capitalize(info.version)}${info.namespaced && !forAll ? "Namespaced" : ""}${info.kind}${suffix}`;

const common = (info: Kind, kind: GroupVersionKind) => ({
  tag: `${groupName(info.group)}_${info.version}`,
  kind: { group: kind.group, version: kind.version, kind: kind.kind },
  formats: info.formats,
  patchMediaTypes: patchTypesOf(info),
});

const list = (info: Kind, suffix: string): Operation => ({
  ...common(info, info),
  method: "get",
  action: "list",
  id: operationId("list", info, suffix, suffix !== ""),
  description: `list or watch objects of kind ${info.kind}`,
  parameters: listParameters,
  response: info.listSchema,
  successCodes: [200],
  stream: true,
});

const create = (info: Kind): Operation => ({
  ...common(info, info),
  method: "post",
  action: "post",
  id: operationId("create", info, ""),
  description: `create a ${info.kind}`,
  parameters: writeParameters,
  body: info.schema,
  response: info.schema,
  successCodes: [200, 201, 202],
});

const deleteCollection = (info: Kind): Operation => ({
  ...common(info, info),
  method: "delete",
  action: "deletecollection",
  id: operationId(
    "delete",
    {
      ...info,
      kind: `Collection${info.namespaced ? "Namespaced" : ""}${info.kind}`,
      namespaced: false,
    },
    "",
  ),
  description: `delete collection of ${info.kind}`,
  parameters: [
    ...deleteParameters,
    ...listParameters.filter((p) => p.name !== "allowWatchBookmarks" && p.name !== "watch"),
  ],
  body: deleteOptionsSchema,
  response: statusSchema,
  successCodes: [200],
});

const read = (info: Kind, suffix: string, kind: GroupVersionKind): Operation => ({
  ...common(info, kind),
  method: "get",
  action: "get",
  id: operationId("read", info, suffix),
  description: `read ${suffix ? `${suffix.toLowerCase()} of ` : ""}the specified ${info.kind}`,
  parameters: [],
  response: schemaOf(info, kind),
  successCodes: [200],
});

const replace = (info: Kind, suffix: string, kind: GroupVersionKind): Operation => ({
  ...common(info, kind),
  method: "put",
  action: "put",
  id: operationId("replace", info, suffix),
  description: `replace ${suffix ? `${suffix.toLowerCase()} of ` : ""}the specified ${info.kind}`,
  parameters: writeParameters,
  body: schemaOf(info, kind),
  response: schemaOf(info, kind),
  successCodes: [200, 201],
});

const patch = (info: Kind, suffix: string, kind: GroupVersionKind): Operation => ({
  ...common(info, kind),
  method: "patch",
  action: "patch",
  id: operationId("patch", info, suffix),
  description: `partially update ${suffix ? `${suffix.toLowerCase()} of ` : ""}the specified ${info.kind}`,
  parameters: [...writeParameters, force],
  body: "patch",
  response: schemaOf(info, kind),
  successCodes: [200, 201],
});

const remove = (info: Kind): Operation => ({
  ...common(info, info),
  method: "delete",
  action: "delete",
  id: operationId("delete", info, ""),
  description: `delete a ${info.kind}`,
  parameters: deleteParameters,
  body: deleteOptionsSchema,
  // Upstream declares a Status for a Namespace, although it returns the object.
  response: info.returnDeletedObject && info.kind !== "Namespace" ? info.schema : statusSchema,
  successCodes: [200, 202],
});

/** Subresources whose requests are upgraded to a stream or proxied. */
const connectSubresources = new Set(["attach", "exec", "portforward", "proxy"]);
const connectMethods: Record<string, Method> = {
  create: "post",
  get: "get",
  update: "put",
  patch: "patch",
  delete: "delete",
};

function subresource(info: Kind, name: string): Operation[] {
  const { verbs, kind } = subresourceOf(info, name);
  const suffix = capitalize(name);
  if (connectSubresources.has(name)) {
    return verbs.map((verb) => ({
      ...common(info, kind),
      method: connectMethods[verb]!,
      action: "connect",
      id: `connect${capitalize(groupName(info.group))}${capitalize(info.version)}${capitalize(connectMethods[verb]!)}${info.namespaced ? "Namespaced" : ""}${info.kind}${suffix}`,
      description: `connect ${connectMethods[verb]!.toUpperCase()} requests to ${name} of ${info.kind}`,
      parameters: optionParameters(schemaOf(info, kind)),
      response: "string",
      successCodes: [200],
    }));
  }
  const operations: Operation[] = [];
  if (verbs.includes("get")) {
    const operation = read(info, suffix, kind);
    if (name === "log")
      Object.assign(operation, { response: "string", parameters: optionParameters(podLogOptions) });
    operations.push(operation);
  }
  if (verbs.includes("create"))
    operations.push({
      ...create(info),
      ...common(info, kind),
      id: operationId("create", info, suffix),
      body: schemaOf(info, kind),
      response: schemaOf(info, kind),
    });
  if (verbs.includes("update")) operations.push(replace(info, suffix, kind));
  if (verbs.includes("patch")) operations.push(patch(info, suffix, kind));
  return operations;
}
