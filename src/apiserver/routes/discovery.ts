// The documents that describe the server and its API.

import type { FeatureGates } from "../../api/features/gates.ts";
import { enabledZPagePaths } from "../../api/features/z-pages.ts";
import { methodNotAllowed } from "../../api/status.ts";
import type { DiscoveryDocuments, DocumentRequest } from "../http/documents.ts";
import { jsonReply } from "../http/reply.ts";
import type { Api } from "../verbs/api.ts";
import { createRoutes, type RouteContext, type Routes } from "./routes.ts";

const fixedPaths = [
  "/.well-known/openid-configuration",
  "/api",
  "/apis",
  "/healthz",
  "/livez",
  "/metrics",
  "/metrics/slis",
  "/openapi/v2",
  "/openapi/v3",
  "/openid/v1/jwks",
  "/readyz",
  "/version",
];

function rootPaths({ discovery }: DiscoveryDocuments, gates: FeatureGates): string[] {
  const versions = discovery
    .groupVersions()
    .map(({ group, version }) => (group ? `/apis/${group}/${version}` : `/api/${version}`));
  const groups = versions
    .filter((path) => path.startsWith("/apis/"))
    .map((path) => path.slice(0, path.lastIndexOf("/")));
  return [...new Set([...fixedPaths, ...enabledZPagePaths(gates), ...groups, ...versions])].sort();
}

const requestOf = (c: RouteContext): DocumentRequest => ({
  incoming: c.env,
  query: c.env.state.requestInfo.query,
});

export function discoveryRoutes(documents: DiscoveryDocuments, api: Api): Routes {
  async function openapiV3(c: RouteContext): Promise<Response> {
    const { path, query } = c.env.state.requestInfo;
    return (
      (await documents.openapiV3(path.slice("/openapi/v3/".length), query, c.env)) ?? c.notFound()
    );
  }

  async function groups(c: RouteContext): Promise<Response> {
    await api.whenServed();
    return documents.root("apis", requestOf(c));
  }

  async function versions(c: RouteContext, group: string): Promise<Response> {
    await api.whenServed(group);
    return (await documents.group(group, requestOf(c))) ?? c.notFound();
  }

  async function resources(c: RouteContext, group: string, version: string): Promise<Response> {
    await api.whenServed(group);
    return (await documents.resources(group, version, requestOf(c))) ?? c.notFound();
  }

  async function refuseMethod(c: RouteContext, group: string): Promise<Response> {
    if (!documents.discovery.resources({ group, version: c.req.param("version")! }))
      return c.notFound();
    throw methodNotAllowed();
  }

  return createRoutes()
    .get("/", () => jsonReply(200, { paths: rootPaths(documents, api.registry.gates) }))
    .get("/version", () => documents.version())
    .get("/.well-known/openid-configuration", () => documents.openid())
    .get("/openid/v1/jwks", () => documents.jwks())
    .get("/openapi/v2", (c) => documents.openapiV2(c.env))
    .get("/openapi/v3/*", openapiV3)
    .get("/api", (c) => documents.root("api", requestOf(c)))
    .get("/api/:version", (c) => resources(c, "", c.req.param("version")!))
    .get("/apis", groups)
    .get("/apis/:group", (c) => versions(c, c.req.param("group")!))
    .get("/apis/:group/:version", (c) =>
      resources(c, c.req.param("group")!, c.req.param("version")!),
    )
    .all("/api/:version", (c) => refuseMethod(c, ""))
    .all("/apis/:group/:version", (c) => refuseMethod(c, c.req.param("group")!));
}
