// Authenticates kubelet API clients by certificate or bearer token, and authorizes them for node
// subresources (Kubernetes documentation, "Kubelet authentication/authorization").
import { DelegatedAuth } from "../../client/delegated-auth.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { HttpError } from "./http.ts";
import type { ServerSettings } from "./settings.ts";

/** By the first segment of a path, the subresources of which any grants it. The default is proxy. */
const subresourcesByRoute: ReadonlyMap<string, readonly string[]> = new Map([
  ["stats", ["stats"]],
  ["metrics", ["metrics"]],
  ["logs", ["log"]],
  ["configz", ["configz", "proxy"]],
  ["flagz", ["configz", "proxy"]],
  ["statusz", ["statusz", "proxy"]],
  ["healthz", ["healthz", "proxy"]],
  ["pods", ["pods", "proxy"]],
  ["runningpods", ["pods", "proxy"]],
]);
const verbs: Record<string, string> = {
  GET: "get",
  HEAD: "get",
  POST: "create",
  PUT: "update",
  PATCH: "patch",
  DELETE: "delete",
};

export class Authorizer {
  readonly #auth: DelegatedAuth;
  readonly #node: string;
  readonly #allowsAll: boolean;

  constructor(transport: ApiTransport, node: string, settings: ServerSettings) {
    this.#auth = new DelegatedAuth(transport, settings);
    this.#node = node;
    this.#allowsAll = settings.authorizationMode === "AlwaysAllow";
  }

  /**
   * Throws HttpError 401 or 403.
   * @param certificate the client's verified certificate in DER
   * @param route the first segment of the path, decoded
   */
  async check(
    certificate: Uint8Array | undefined,
    authorization: string | undefined,
    method: string,
    route: string,
  ): Promise<void> {
    const user = await this.#auth.authenticate(certificate, authorization);
    if (!user) throw new HttpError(401, "Unauthorized");
    if (this.#allowsAll) return;
    // The empty verb matches only wildcard rules.
    const verb = Object.hasOwn(verbs, method) ? verbs[method]! : "";
    const subresources = subresourcesByRoute.get(route) ?? ["proxy"];
    for (const subresource of subresources) {
      const resourceAttributes = {
        verb,
        version: "v1",
        resource: "nodes",
        subresource,
        name: this.#node,
      };
      if (await this.#auth.allows(user, { resourceAttributes })) return;
    }
    throw new HttpError(
      403,
      `Forbidden (user=${user.name}, verb=${verb}, resource=nodes, subresource(s)=[${subresources.join(" ")}])\n`,
    );
  }
}
