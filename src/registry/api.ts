// Routes the requests of the OCI Distribution Specification 1.1 to their handlers.
import { Blobs } from "./blobs.ts";
import { RegistryError } from "./errors.ts";
import {
  json,
  type RegistryRequest,
  type RegistryResponse,
  type RepositoryRequest,
} from "./http.ts";
import type { ImageSource } from "./image-source.ts";
import { Manifests } from "./manifests.ts";
import { checkedRepository } from "./names.ts";
import type { Storage } from "./storage.ts";

type Handler = (request: RepositoryRequest) => RegistryResponse | Promise<RegistryResponse>;

/** Throws RegistryError. */
export type Api = (request: RegistryRequest) => Promise<RegistryResponse>;

export function registryApi(storage: Storage, source: ImageSource): Api {
  const [blobs, manifests] = [new Blobs(storage), new Manifests(storage, source)];
  const routes: readonly [path: RegExp, methods: Readonly<Record<string, Handler>>][] = [
    [/^\/v2\/?$/, { GET: () => json({}) }],
    [/^\/v2\/_catalog$/, { GET: (r) => manifests.catalog(r) }],
    [/^\/v2\/(.+)\/tags\/list$/, { GET: (r) => manifests.tags(r) }],
    [
      /^\/v2\/(.+)\/manifests\/([^/]+)$/,
      {
        GET: (r) => manifests.get(r),
        PUT: (r) => manifests.put(r),
        DELETE: (r) => manifests.delete(r),
      },
    ],
    [/^\/v2\/(.+)\/referrers\/([^/]+)$/, { GET: (r) => manifests.referrers(r) }],
    [/^\/v2\/(.+)\/blobs\/uploads\/?$/, { POST: (r) => blobs.beginUpload(r) }],
    [
      /^\/v2\/(.+)\/blobs\/uploads\/([^/]+)$/,
      {
        GET: (r) => blobs.uploadStatus(r),
        PATCH: (r) => blobs.continueUpload(r),
        PUT: (r) => blobs.completeUpload(r),
        DELETE: (r) => blobs.cancelUpload(r),
      },
    ],
    [/^\/v2\/(.+)\/blobs\/([^/]+)$/, { GET: (r) => blobs.get(r), DELETE: (r) => blobs.delete(r) }],
  ];
  return async (request) => {
    const path = request.url.pathname.replace(/%3A/gi, ":");
    const route = routes.find(([pattern]) => pattern.test(path));
    if (!route)
      throw new RegistryError(
        "UNSUPPORTED",
        `there is nothing at ${path}: the API is below /v2/`,
        404,
      );
    const [pattern, methods] = route;
    const method = request.method === "HEAD" ? "GET" : request.method;
    if (!Object.hasOwn(methods, method))
      throw new RegistryError("UNSUPPORTED", `${request.method} is not supported at ${path}`);
    const [, name, reference = ""] = pattern.exec(path)!;
    return methods[method]!({
      ...request,
      repository: name === undefined ? "" : checkedRepository(name),
      reference,
    });
  };
}
