// Who may use the kubelet's API: clients with a certificate of the cluster's
// authority or a bearer token, as RBAC says for nodes/… (Kubernetes
// documentation, "Kubelet authentication/authorization").
import type * as authenticationV1 from "../../api/gen/authentication/v1.ts";
import type * as authorizationV1 from "../../api/gen/authorization/v1.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { HttpError } from "./http.ts";

interface User {
  name: string;
  groups: string[];
}

const ALLOW_FOR = 300_000;
const DENY_FOR = 30_000;
const MAX_ANSWERS = 1024;

const subresources: [prefix: string, subresource: string][] = [
  ["/stats", "stats"],
  ["/metrics", "metrics"],
  ["/logs", "log"],
  ["/spec", "spec"],
  ["/checkpoint", "checkpoint"],
  ["/configz", "configz"],
  ["/healthz", "healthz"],
  ["/pods", "pods"],
  ["/runningpods", "pods"],
];
const verbs: Record<string, string> = { GET: "get", HEAD: "get", POST: "create", PUT: "update", PATCH: "patch", DELETE: "delete" };

function userOf(certificate: Uint8Array): User | undefined {
  const { commonName: name, organizations } = subjectOf(certificate);
  return name ? { name, groups: [...organizations, "system:authenticated"] } : undefined;
}

export class Authorizer {
  readonly #transport: ApiTransport;
  readonly #node: string;
  readonly #answers = new Map<string, { allowed: boolean; until: number }>();

  constructor(transport: ApiTransport, node: string) {
    this.#transport = transport;
    this.#node = node;
  }

  /**
   * Throws HttpError 401 or 403.
   * @param certificate the client's verified certificate in DER
   */
  async check(certificate: Uint8Array | undefined, authorization: string | undefined, method: string, path: string): Promise<void> {
    const user = (certificate && userOf(certificate)) ?? (await this.#token(authorization));
    if (!user) throw new HttpError(401, "Unauthorized");
    if (user.groups.includes("system:masters")) return;
    const verb = verbs[method] ?? "get";
    const fine = subresources.find(([prefix]) => path === prefix || path.startsWith(`${prefix}/`))?.[1];
    // nodes/proxy covers all; the finer ones came later.
    for (const subresource of fine ? [fine, "proxy"] : ["proxy"]) if (await this.#allowed(user, verb, subresource)) return;
    throw new HttpError(
      403,
      `Forbidden (user=${user.name}, verb=${verb}, resource=nodes, subresource(s)=[${fine ? `${fine} proxy` : "proxy"}])\n`,
    );
  }

  async #token(authorization: string | undefined): Promise<User | undefined> {
    const token = /^Bearer (\S+)$/.exec(authorization ?? "")?.[1];
    if (!token) return undefined;
    const review = await this.#transport.create<authenticationV1.TokenReview>(
      { group: "authentication.k8s.io", version: "v1", resource: "tokenreviews" },
      { apiVersion: "authentication.k8s.io/v1", kind: "TokenReview", metadata: {}, spec: { token } },
    );
    const user = review.status?.authenticated ? review.status.user : undefined;
    return user?.username ? { name: user.username, groups: user.groups ?? [] } : undefined;
  }

  async #allowed(user: User, verb: string, subresource: string): Promise<boolean> {
    const key = JSON.stringify([user, verb, subresource]);
    const known = this.#answers.get(key);
    if (known && known.until > performance.now()) return known.allowed;
    const review = await this.#transport.create<authorizationV1.SubjectAccessReview>(
      { group: "authorization.k8s.io", version: "v1", resource: "subjectaccessreviews" },
      {
        apiVersion: "authorization.k8s.io/v1",
        kind: "SubjectAccessReview",
        metadata: {},
        spec: {
          user: user.name,
          groups: user.groups,
          resourceAttributes: { verb, version: "v1", resource: "nodes", subresource, name: this.#node },
        },
      },
    );
    const allowed = review.status?.allowed ?? false;
    if (this.#answers.size >= MAX_ANSWERS) this.#answers.clear();
    this.#answers.set(key, { allowed, until: performance.now() + (allowed ? ALLOW_FOR : DENY_FOR) });
    return allowed;
  }
}
