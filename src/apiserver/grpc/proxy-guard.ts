// A proxy that adds its own credentials, such as kubectl proxy, rejects requests by their REST paths,
// which gRPC calls do not have. So a proxied call reaches commands, Secrets and tokens only with a
// token that the caller itself has sent.
import { CALLER_AUTHORIZATION } from "../../client/pod-access.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { ApiPeer } from "../http/incoming.ts";
import { decodePath, resourcePath } from "../http/path.ts";
import { Refusal } from "./errors.ts";

/** What the API server's flags allow with a proxy's credentials. */
export type ThroughProxy = Readonly<Record<"exec" | "secrets", boolean>>;

export class ProxyRefusal extends Refusal {}

const actions = { exec: "running commands", secrets: "using Secrets and tokens" } as const;

/** The non-resource URL that guards the values of Secrets in the history. */
export const SECRET_HISTORY_PATH = "/history/secrets";

/** kubectl proxy always adds X-Forwarded-For to TCP requests; clients cannot suppress it. */
const isProxied = (fields: readonly string[]): boolean =>
  fields.some((field, i) => i % 2 === 0 && /^(x-forwarded-.+|forwarded|via)$/.test(field));

function guardOf(url: string): keyof ThroughProxy | undefined {
  const path = decodePath(url.split("?", 1)[0]!);
  if (path === SECRET_HISTORY_PATH) return "secrets";
  const { group, resource, subresource } = resourcePath(path) ?? {};
  if (group !== "") return undefined;
  if (resource === "pods" && subresource === "exec") return "exec";
  const isToken = resource === "serviceaccounts" && subresource === "token";
  return isToken || resource === "secrets" ? "secrets" : undefined;
}

/**
 * The header fields with which a call makes the REST request for `url`.
 * @throws ProxyRefusal
 */
export function guardedFields(
  { requestFields: fields, client }: Pick<HandlerContext, "requestFields" | "client">,
  url: string,
  allowed: ThroughProxy,
): readonly string[] {
  // An application that embeds the API server decides itself who the caller is.
  const isGuarded = isProxied(fields) && !(client as ApiPeer).isInProcess;
  const guard = isGuarded ? guardOf(url) : undefined;
  if (!guard || allowed[guard]) return fields;
  const authorization = fieldValue(fields, CALLER_AUTHORIZATION);
  // A certificate would take precedence over the token.
  if (!authorization || client.certificate || client.unverified)
    throw new ProxyRefusal(
      `${actions[guard]} with a proxy's credentials is disabled: use a proxy without credentials, and send your own token also as "${CALLER_AUTHORIZATION}: Bearer TOKEN", as kubun's client does; or call the API server directly, or start the cluster with --apiserver-arg grpc-${guard}-through-proxy=true`,
    );
  const others = fields.filter((_, i) => fields[i - (i % 2)] !== "authorization");
  return [...others, "authorization", authorization];
}
