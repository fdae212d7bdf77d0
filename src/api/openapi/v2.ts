// The OpenAPI v2 (Swagger) document of all served resources (/openapi/v2).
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
  uniqueItems: true,
  type: p.type,
  description: p.description,
  name: p.name,
  in: p.in,
  ...(p.in === "path" ? { required: true } : {}),
});

function body(o: Operation): Json | undefined {
  if (o.body === undefined) return undefined;
  const schema =
    o.body === "patch" ? { $ref: `#/definitions/${PATCH_NAME}` } : schemaRef(o.body, 2);
  return {
    name: "body",
    in: "body",
    ...(o.body === deleteOptionsSchema ? {} : { required: true }),
    schema,
  };
}

function operation(o: Operation): Json {
  const parameters = [body(o), ...o.parameters.map(parameter)].filter((p) => p !== undefined);
  const schema = o.response === "string" ? { type: "string" } : schemaRef(o.response, 2);
  return {
    description: o.description,
    consumes: o.body === "patch" ? o.patchMediaTypes : ["*/*"],
    produces: responseTypes(o),
    schemes: ["https"],
    tags: [o.tag],
    operationId: o.id,
    ...(parameters.length > 0 ? { parameters } : {}),
    responses: Object.fromEntries([
      ...o.successCodes.map((c) => [c, { description: codes[c], schema }]),
      [401, { description: codes[401] }],
    ]),
    "x-kubernetes-action": o.action,
    "x-kubernetes-group-version-kind": o.kind,
  };
}

export const v2PathItem = (p: Path): Json => ({
  ...Object.fromEntries(p.operations.map((o) => [o.method, operation(o)])),
  parameters: p.parameters.map(parameter),
});

export function v2Document(version: string, paths: unknown, definitions: unknown): Json {
  return {
    swagger: "2.0",
    info: { title: "Kubernetes", version },
    paths,
    definitions,
    securityDefinitions: {
      BearerToken: {
        description: "Bearer Token authentication",
        type: "apiKey",
        name: "authorization",
        in: "header",
      },
    },
    security: [{ BearerToken: [] }],
  };
}
