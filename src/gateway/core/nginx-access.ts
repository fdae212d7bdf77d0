// The annotations of ingress-nginx that restrict access. They fail closed: an invalid one makes the
// Ingress respond with 503.
import type * as core from "../../api/gen/core/v1.ts";
import {
  addressBits,
  type Network,
  networkOf,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { UnsupportedValue } from "../model/errors.ts";
import { isLocalhost, isLocalName } from "../model/local-addresses.ts";
import { passwordCheck, SUPPORTED_HASHES } from "../model/passwords.ts";
import type { Access, Backend, ExternalAuth } from "../model/table.ts";
import { DISABLED_VALUE } from "./annotations.ts";
import type { Snapshot } from "./model.ts";
import {
  type AnnotationReader,
  bool,
  listOf,
  NGINX_PREFIX,
  oneOf,
  type Parser,
  printable,
  regexValidator,
  template,
  token,
} from "./nginx-reader.ts";
import { externalBackend, isProblem, resolveBackend, serviceKeyOf } from "./references.ts";

export interface AccessContext {
  readonly snapshot: Snapshot;
  readonly namespace: string;
  /** Whether a served Ingress names the host. */
  servesHost(host: string): boolean;
}

const URL_PARTS = /^(https?):\/\/([^\s/?#@]+?)((?:[/?]|\$\{?(?:request_)?uri\b)[^\s#]*)?$/;
/** Matches a snippet that sets a header which the subrequest already has. */
const REDUNDANT_SNIPPET = /^proxy_set_header\s+X-Forwarded-Host\s+\$(http_)?host;$/i;

const network: Parser<Network> = (text) => {
  const address = parseAddress(text);
  try {
    return address ? networkOf(address, addressBits(address.family)) : parseNetwork(text);
  } catch {
    throw new UnsupportedValue(`${JSON.stringify(text)} is not an IP address or a CIDR`);
  }
};

const unlessOff =
  <T>(parse: Parser<T>): Parser<T | undefined> =>
  (value) =>
    DISABLED_VALUE.test(value) ? undefined : parse(value);

/**
 * Caches each Secret's parsed users. The Map must be reused, because the data path caches verified
 * passwords per Map object.
 */
const parsedUsers = {
  "auth-file": new WeakMap<core.Secret, Map<string, string>>(),
  "auth-map": new WeakMap<core.Secret, Map<string, string>>(),
};

function usersOf(
  secret: core.Secret,
  format: keyof typeof parsedUsers,
): ReadonlyMap<string, string> {
  const known = parsedUsers[format].get(secret);
  if (known) return known;
  const text = (value = "") => Buffer.from(value, "base64").toString("latin1");
  const lines =
    format === "auth-file"
      ? text(secret.data?.auth)
          .replace(/^\xef\xbb\xbf/, "")
          .split("\n")
      : Object.entries(secret.data ?? {}).map(([user, hash]) => `${user}:${text(hash)}`);
  const users = new Map<string, string>();
  for (const line of lines) {
    const [user = "", hash] = line.trim().split(":");
    if (hash && !user.startsWith("#") && !users.has(user) && passwordCheck(hash))
      users.set(user, hash);
  }
  parsedUsers[format].set(secret, users);
  return users;
}

function basicAuth(
  reader: AnnotationReader,
  { snapshot, namespace }: AccessContext,
): Access["basic"] {
  if (!reader.getOrThrow("auth-type", unlessOff(oneOf("basic")))) return undefined;
  const format =
    reader.getOrThrow("auth-secret-type", oneOf("auth-file", "auth-map")) ?? "auth-file";
  const users = reader.getOrThrow("auth-secret", (name) => {
    const key = name.includes("/") ? name : `${namespace}/${name}`;
    if (!key.startsWith(`${namespace}/`))
      throw new UnsupportedValue("the Secret must be in the namespace of the Ingress");
    const secret = snapshot.secrets.get(key);
    if (!secret) throw new UnsupportedValue(`Secret ${key} not found`);
    const found = usersOf(secret, format);
    if (found.size > 0) return found;
    throw new UnsupportedValue(
      `Secret ${key} has no user${format === "auth-file" ? ' in the key "auth"' : ""} whose hash is ${SUPPORTED_HASHES}`,
    );
  });
  if (!users) throw new UnsupportedValue(`${NGINX_PREFIX}auth-secret is missing`);
  return { users, realm: reader.get("auth-realm", printable) ?? "" };
}

/**
 * Resolves the host of `auth-url` to a backend. Returns undefined if the subrequest must go through
 * the gateway's own routes. A host with a variable such as $host always does, because a client can
 * influence its value.
 */
function authBackend(
  scheme: "http" | "https",
  authority: string,
  context: AccessContext,
): Backend | undefined {
  if (authority.includes("$")) return undefined;
  const url = URL.parse(`${scheme}://${authority}`);
  if (!url) throw new UnsupportedValue(`${JSON.stringify(authority)} is not a host`);
  const host = url.hostname.replace(/^\[|[\].]$/g, "");
  const port = Number(url.port) || (scheme === "https" ? 443 : 80);
  const key = serviceKeyOf(host);
  if (!key && (context.servesHost(host) || (isLocalhost(host) && host !== "localhost")))
    return undefined;
  if (isLocalName(host)) throw new UnsupportedValue(`${host} is local to the machine`);
  const backend = key ? resolveBackend(context.snapshot, key, port) : externalBackend(host, port);
  if (isProblem(backend)) throw new UnsupportedValue(backend.message);
  return { ...backend, protocol: scheme };
}

/**
 * Appends the original request's URL to the sign-in URL as the query parameter `parameter`, unless
 * it is already present.
 */
function signInUrl(url: string, parameter: string): string {
  if (url.split(/[?&]/).some((part, i) => i > 0 && part.startsWith(`${parameter}=`))) return url;
  return `${url}${url.includes("?") ? "&" : "?"}${parameter}=$scheme://$http_host$escaped_request_uri`;
}

function externalAuth(reader: AnnotationReader, context: AccessContext): ExternalAuth | undefined {
  const server = reader.getOrThrow(
    "auth-url",
    unlessOff((url) => {
      const [, given, authority = "", path = "/"] = URL_PARTS.exec(
        regexValidator(URL_PARTS, "an http or https URL")(url),
      )!;
      const scheme = given as "http" | "https";
      const backend = authBackend(scheme, authority, context);
      return {
        scheme,
        backend,
        authority: template(authority),
        path: template(path.startsWith("?") ? `/${path}` : path),
      };
    }),
  );
  if (!server) return undefined;
  // Ignore the cache and keepalive annotations: auth responses are never cached, and connections
  // are always pooled.
  reader.markHandled("auth-cache-key", "auth-cache-duration");
  reader.markHandled(
    ...["", "-requests", "-timeout", "-share-vars"].map((suffix) => `auth-keepalive${suffix}`),
  );
  if (REDUNDANT_SNIPPET.test(reader.peek("auth-snippet") ?? "")) reader.markHandled("auth-snippet");
  const parameter = reader.get("auth-signin-redirect-param", token) ?? "rd";
  return {
    ...server,
    method:
      reader.getOrThrow(
        "auth-method",
        oneOf("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"),
      ) ?? "GET",
    redirect: reader.get("auth-request-redirect", template) ?? template("$request_uri"),
    signIn: reader.get("auth-signin", (url) => template(signInUrl(url, parameter))),
    responseHeaders: reader.getOrThrow("auth-response-headers", listOf(responseHeader)) ?? [],
    alwaysSetCookie: reader.get("auth-always-set-cookie", bool) ?? false,
  };
}

/** An authentication server must not change how the request is framed. */
const responseHeader: Parser<string> = (name) =>
  regexValidator(
    /^(?!(host|connection|content-length|transfer-encoding|upgrade|te)$)/,
    "a header that can be copied",
  )(token(name).toLowerCase());

/** @throws {UnsupportedValue} */
export function readAccess(reader: AnnotationReader, context: AccessContext): Access | undefined {
  const networks = (name: string) => reader.getOrThrow(name, unlessOff(listOf(network)));
  const [allow, legacyAllow] = [
    networks("allowlist-source-range"),
    networks("whitelist-source-range"),
  ];
  const checks = {
    deny: networks("denylist-source-range"),
    allow: allow ?? legacyAllow,
    basic: basicAuth(reader, context),
    external: externalAuth(reader, context),
  };
  const satisfyAny = reader.get("satisfy", oneOf("any", "all")) === "any";
  return Object.values(checks).some(Boolean) ? { ...checks, satisfyAny } : undefined;
}
