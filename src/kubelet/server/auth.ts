// Authenticates kubelet API clients by certificate or bearer token, and authorizes them for node
// subresources (Kubernetes documentation, "Kubelet authentication/authorization").
import { DelegatedAuth } from "../../client/delegated-auth.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { HttpError } from "./http.ts";
import type { ServerSettings } from "./settings.ts";

const subresources: [prefix: string, subresource: string][] = [
  ["/stats", "stats"],
  ["/metrics", "metrics"],
  ["/logs", "log"],
  ["/spec", "spec"],
  ["/checkpoint", "checkpoint"],
  ["/configz", "configz"],
  ["/flagz", "configz"],
  ["/statusz", "statusz"],
  ["/healthz", "healthz"],
  ["/pods", "pods"],
  ["/runningpods", "pods"],
];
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
   */
  async check(
    certificate: Uint8Array | undefined,
    authorization: string | undefined,
    method: string,
    path: string,
  ): Promise<void> {
    const user = await this.#auth.authenticate(certificate, authorization);
    if (!user) throw new HttpError(401, "Unauthorized");
    if (this.#allowsAll) return;
    // The empty verb matches only wildcard rules.
    const verb = Object.hasOwn(verbs, method) ? verbs[method]! : "";
    const fineGrained = subresources.find(
      ([prefix]) => path === prefix || path.startsWith(`${prefix}/`),
    )?.[1];
    // nodes/proxy also grants the fine-grained subresources.
    for (const subresource of fineGrained ? [fineGrained, "proxy"] : ["proxy"]) {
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
      `Forbidden (user=${user.name}, verb=${verb}, resource=nodes, subresource(s)=[${fineGrained ? `${fineGrained} proxy` : "proxy"}])\n`,
    );
  }
}
