// OpenAPI v3.0 of one group version (/openapi/v3/apis/GROUP/VERSION).
import {
  deleteOptionsSchema,
  type Operation,
  type Parameter,
  type Path,
  responseTypes,
} from "./operations.ts";
import { type Json, PATCH_NAME, schemaRef } from "./schemas.ts";

const codes: Record<number, string> = {
  200: "OK",
  201: "Created",
  202: "Accepted",
  401: "Unauthorized",
};

const parameter = (p: Parameter): Json => ({
  name: p.name,
  in: p.in,
  description: p.description,
  ...(p.in === "path" ? { required: true } : {}),
  schema: { type: p.type, uniqueItems: true },
});

const content = (types: readonly string[], schema: Json): Json =>
  Object.fromEntries(types.map((t) => [t, { schema }]));

function operation(o: Operation): Json {
  const schema = o.response === "string" ? { type: "string" } : schemaRef(o.response, 3);
  const types = responseTypes(o);
  const out: Json = {
    tags: [o.tag],
    description: o.description,
    operationId: o.id,
    ...(o.parameters.length > 0 ? { parameters: o.parameters.map(parameter) } : {}),
  };
  if (o.body === "patch")
    out.requestBody = {
      content: content(o.patchMediaTypes, { $ref: `#/components/schemas/${PATCH_NAME}` }),
      required: true,
    };
  else if (o.body !== undefined)
    out.requestBody = {
      content: content(["*/*"], schemaRef(o.body, 3)),
      ...(o.body === deleteOptionsSchema ? {} : { required: true }),
    };
  out.responses = Object.fromEntries([
    ...o.successCodes.map((c) => [c, { description: codes[c], content: content(types, schema) }]),
    [401, { description: codes[401] }],
  ]);
  out["x-kubernetes-action"] = o.action;
  out["x-kubernetes-group-version-kind"] = o.kind;
  return out;
}

export const v3PathItem = (p: Path): Json => ({
  ...Object.fromEntries(p.operations.map((o) => [o.method, operation(o)])),
  parameters: p.parameters.map(parameter),
});

export function v3Document(version: string, paths: unknown, definitions: unknown): Json {
  return {
    openapi: "3.0.0",
    info: { title: "Kubernetes", version },
    paths,
    components: {
      schemas: definitions,
      securitySchemes: {
        BearerToken: {
          type: "apiKey",
          description: "Bearer Token authentication",
          name: "authorization",
          in: "header",
        },
      },
    },
    security: [{ BearerToken: [] }],
  };
}
