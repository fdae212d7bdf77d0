// The annotations of ingress-nginx that choose a backend or an endpoint, and how to connect to it.
import { createHash } from "node:crypto";
import { MAX_TIMER_DELAY } from "../../platform/time/clock.ts";
import type { ForwardPolicy } from "../../rpc/proxy/forward.ts";
import type { AffinityCookie, Backend, Canary, Target } from "../model/table.ts";
import type { Template } from "../model/template.ts";
import {
  type AnnotationReader,
  bool,
  integer,
  oneOf,
  type Parser,
  printable,
  regexValidator,
  template,
  token,
} from "./nginx-reader.ts";
import { compilePattern } from "./pattern.ts";

const protocols = {
  HTTP: "http",
  AUTO_HTTP: "http",
  HTTPS: "https",
  GRPC: "h2c",
  GRPCS: "h2",
  FCGI: undefined,
} as const;
const sizeUnits: Readonly<Record<string, number>> = { k: 2 ** 10, m: 2 ** 20, g: 2 ** 30 };

const size: Parser<number> = (value) =>
  Number.parseInt(regexValidator(/^\d{1,15}[kmg]?$/i, "a size such as 8m")(value), 10) *
  (sizeUnits[value.at(-1)!.toLowerCase()] ?? 1);
const milliseconds: Parser<number> = (value) => Math.min(MAX_TIMER_DELAY, integer(value) * 1000);
const attribute = regexValidator(/^[\x21-\x3a\x3c-\x7e]+$/, "a cookie attribute");

/** How to reach the backends of an Ingress. A canary shares this with its primary. */
export interface BackendConnectionOptions {
  readonly protocol: keyof typeof protocols | undefined;
  readonly connectTimeout: number | undefined;
  readonly policy: ForwardPolicy;
}

export function readConnection(reader: AnnotationReader): BackendConnectionOptions {
  const [read, send] = ["read", "send"].map((phase) =>
    reader.get(`proxy-${phase}-timeout`, milliseconds),
  );
  const protocol = reader.get(
    "backend-protocol",
    oneOf(...(Object.keys(protocols) as (keyof typeof protocols)[])),
  );
  // The gateway always terminates the client's TLS, so it re-encrypts for an ssl-passthrough
  // backend.
  const isPassthrough = reader.get("ssl-passthrough", bool);
  return {
    protocol: protocol ?? (isPassthrough ? "HTTPS" : undefined),
    connectTimeout: reader.get("proxy-connect-timeout", milliseconds) || undefined,
    policy: {
      maxBody: reader.get("proxy-body-size", size),
      idle: read || send ? { read, send } : undefined,
    },
  };
}

export function backendsOf(
  found: Backend | 503,
  { protocol: name, connectTimeout }: BackendConnectionOptions,
): Pick<Target, "backend" | "secureBackend"> {
  if (found === 503 || name === "FCGI") return { backend: 503 };
  const backend = { ...found, protocol: name ? protocols[name] : found.protocol, connectTimeout };
  return {
    backend,
    secureBackend: name === "AUTO_HTTP" ? { ...backend, protocol: "https" } : undefined,
  };
}

export interface Affinity {
  readonly hashBy: Template | undefined;
  /** @param path the default for the cookie's path */
  readonly cookie: ((backend: Backend | 503, path: string) => AffinityCookie) | undefined;
}

export function readAffinity(reader: AnnotationReader): Affinity {
  const hashBy = reader.get("upstream-hash-by", template);
  if (!reader.get("affinity", oneOf("cookie"))) return { hashBy, cookie: undefined };
  const setting = <T>(name: string, parse: Parser<T>) =>
    reader.get(`session-cookie-${name}`, parse);
  const cookie = {
    name: setting("name", token) ?? "INGRESSCOOKIE",
    persistent: reader.get("affinity-mode", oneOf("balanced", "persistent")) === "persistent",
    expires: setting("expires", (value) => Math.min(integer(value), 2 ** 31)),
    secure: setting("secure", bool),
  };
  const givenPath = setting("path", attribute);
  const optional = Object.entries({
    "Max-Age": setting("max-age", integer),
    Domain: setting("domain", attribute),
    SameSite: setting("samesite", oneOf("None", "Lax", "Strict")),
  }).flatMap(([name, value]) => (value === undefined ? [] : `; ${name}=${value}`));
  const idOf = (backend: Backend | 503) =>
    createHash("sha256")
      .update(backend === 503 ? "" : `${backend.service}:${backend.port}`)
      .digest("hex")
      .slice(0, 16);
  return {
    hashBy,
    cookie: (backend, path) => ({
      ...cookie,
      target: idOf(backend),
      attributes: `${optional.join("")}; Path=${givenPath ?? path}; HttpOnly`,
    }),
  };
}

export interface CanaryOptions extends Omit<Canary, "target"> {
  /**
   * Whether the canary also sets the primary Ingress's affinity cookie, so that a client sent to
   * the canary stays on the canary.
   */
  readonly isSticky: boolean;
}

export function readCanary(reader: AnnotationReader): CanaryOptions | undefined {
  if (!reader.get("canary", bool)) return undefined;
  const name = reader.get("canary-by-header", token)?.toLowerCase();
  const exact = reader.get("canary-by-header-value", printable);
  const expression = reader.get("canary-by-header-pattern", (source) =>
    compilePattern(printable(source), "search"),
  );
  return {
    header: name === undefined ? undefined : { name, value: exact ?? expression },
    cookie: reader.get("canary-by-cookie", token),
    fraction:
      (reader.get("canary-weight", integer) ?? 0) /
      Math.max(100, reader.get("canary-weight-total", integer) ?? 0),
    isSticky: reader.get("affinity-canary-behavior", oneOf("sticky", "legacy")) !== "legacy",
  };
}
