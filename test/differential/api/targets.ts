// What scripts are played to: a resource, with the valid objects that they start from.
import { kindNamed } from "../../../src/api/kinds/mod.ts";
import { kindForVersion } from "../../../src/api/kinds/model/kind.ts";
import type { MessageSchema } from "../../../src/api/schema.ts";
import { DEFAULT_VERSION } from "../../../src/api/version.ts";
import { widgetSchema } from "./custom-resource.ts";
import type { JsonObject } from "./edits.ts";
import { betaSamples, samples } from "./samples.ts";

export interface Target {
  apiVersion: string;
  kind: string;
  /** The path of the collection. */
  path: string;
  schema: MessageSchema;
  subresources: readonly string[];
  samples: readonly JsonObject[];
  /**
   * Only created, and as a dry run: the objects would change how the servers answer other scripts,
   * or are never stored.
   */
  isCreateOnly: boolean;
  /** kubun's API server writes their status, which upstream's controller manager does. */
  hasStatusController: boolean;
}

const createOnly: readonly string[] = [
  "APIService",
  "CustomResourceDefinition",
  "IPAddress",
  "ServiceCIDR",
];

const widgets = {
  kind: "Widget",
  plural: "widgets",
  namespaced: true,
  virtual: false,
  schema: widgetSchema,
  subresources: ["status", "scale"],
};

/** @param name such as "apps/v1/Deployment" */
export function targetOf(name: string): Target {
  const apiVersion = name.slice(0, name.lastIndexOf("/"));
  // In a version that lacks a subresource, both servers must answer 404.
  const info = name.endsWith("/Widget")
    ? widgets
    : kindForVersion(DEFAULT_VERSION, kindNamed(name as never));
  const { kind, plural, namespaced, virtual, schema, subresources } = info;
  return {
    apiVersion,
    kind,
    path: `/${apiVersion === "v1" ? "api" : "apis"}/${apiVersion}${namespaced ? "/namespaces/default" : ""}/${plural}`,
    schema,
    subresources,
    samples: [
      samples[name] ?? betaSamples[name] ?? samples[name.replace(/v1beta\d/, "v1")],
    ].flat() as JsonObject[],
    isCreateOnly: virtual || createOnly.includes(kind),
    hasStatusController: kind === "ValidatingAdmissionPolicy",
  };
}

interface Subresource {
  /** Whether an edit may start at this field of the body. */
  edits(field: string): boolean;
  /** The kind of the body and a valid one, unless the body is the object itself. */
  body?: readonly [kind: string, sample: JsonObject];
  /** Edits that make the object a sensible body. */
  sample?: JsonObject;
  isCreated?: boolean;
}

const only = (name: string) => (field: string) => field === name;

/** The subresources that scripts use. */
export const subresources: Readonly<Record<string, Subresource>> = {
  "": { edits: (field) => field !== "status" },
  status: { edits: only("status") },
  approval: {
    edits: only("status"),
    sample: { status: { conditions: [{ type: "Approved", status: "True" }] } },
  },
  finalize: { edits: only("spec") },
  resize: { edits: only("spec") },
  ephemeralcontainers: {
    edits: only("spec"),
    sample: { spec: { ephemeralContainers: [{ name: "e", image: "i:1" }] } },
  },
  scale: { edits: only("spec"), body: ["autoscaling/v1/Scale", { spec: { replicas: 2 } }] },
  binding: {
    edits: () => true,
    body: ["v1/Binding", { target: { kind: "Node", name: "n" } }],
    isCreated: true,
  },
  eviction: { edits: only("metadata"), body: ["policy/v1/Eviction", {}], isCreated: true },
};
