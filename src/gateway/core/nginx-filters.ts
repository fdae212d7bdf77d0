// The annotations of ingress-nginx that redirect or change requests and responses.

import type { AnnotationStep, Pattern, StaticCors } from "../model/table.ts";
import { withGroupNumbers } from "../model/template.ts";
import {
  type AnnotationReader,
  bool,
  integer,
  listOf,
  type Parser,
  printable,
  regexValidator,
  template,
} from "./nginx-reader.ts";
import { compilePattern } from "./pattern.ts";

const DEFAULT_METHODS = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const DEFAULT_HEADERS =
  "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const DEFAULT_MAX_AGE = 1_728_000;
const ABSOLUTE_URL = /^(https?:\/\/|\$scheme)/;

/**
 * The request headers that ingress-nginx adds by default, in addition to the X-Forwarded-* headers
 * that every backend gets.
 */
const defaultHeaders: AnnotationStep = {
  type: "setHeaders",
  headers: [
    ["x-request-id", template("$req_id")],
    ["x-forwarded-scheme", template("$scheme")],
    ["x-scheme", template("$scheme")],
  ],
};

function readCors(reader: AnnotationReader): StaticCors | undefined {
  const setting = <T>(name: string, parse: Parser<T>) => reader.get(`cors-${name}`, parse);
  const origins = setting("allow-origin", listOf(String))?.map((origin) => origin.toLowerCase());
  const values = {
    "allow-credentials": setting("allow-credentials", bool) === false ? undefined : "true",
    "allow-methods": setting("allow-methods", printable) ?? DEFAULT_METHODS,
    "allow-headers": setting("allow-headers", printable) ?? DEFAULT_HEADERS,
    "expose-headers": setting("expose-headers", printable),
    "max-age": String(setting("max-age", integer) ?? DEFAULT_MAX_AGE),
  };
  if (!reader.get("enable-cors", bool)) return undefined;
  return {
    origins: origins?.includes("*") ? undefined : origins,
    headers: Object.entries(values).flatMap(([name, value]) =>
      value ? [`access-control-${name}`, value] : [],
    ),
  };
}

function readRedirect(
  reader: AnnotationReader,
  name: string,
  defaultStatus: number,
): AnnotationStep | undefined {
  const status =
    reader.get(`${name}-code`, (value) =>
      Number(regexValidator(/^30[0-8]$/, "a status from 300 to 308")(value)),
    ) ?? defaultStatus;
  const location = reader.get(name, (url) =>
    template(regexValidator(ABSOLUTE_URL, "an http or https URL")(url)),
  );
  return location && { type: "redirectTo", status, location };
}

/**
 * Parses `rewrite-target`, which works like nginx's rewrite directive. An absolute URL causes a
 * redirect. The request's query string is appended to the target's query string, unless the target
 * ends in "?".
 */
function rewriteStep(target: string, groups: Pattern): AnnotationStep {
  const keepsQuery = !target.endsWith("?");
  const text = regexValidator(/^\S*$/, "a path or URL")(keepsQuery ? target : target.slice(0, -1));
  if (ABSOLUTE_URL.test(text)) {
    const location = template(text);
    const withQuery: typeof location = (variables, groups) => {
      const url = location(variables, groups);
      return keepsQuery && variables.query.length > 1
        ? url + (url.includes("?") ? "&" : "?") + variables.query.slice(1)
        : url;
    };
    return { type: "redirectTo", status: 302, location: withQuery, groups };
  }
  const queryStart = text.indexOf("?");
  const parts =
    queryStart < 0
      ? { path: template(text) }
      : { path: template(text.slice(0, queryStart)), query: template(text.slice(queryStart + 1)) };
  return { type: "setPath", groups, ...parts, keepsQuery };
}

/** @param paths all of the Ingress, whose named groups the target may use */
function rewriteTarget(target: string, paths: readonly string[]): (path: string) => AnnotationStep {
  const found = paths.flatMap((path) => [...path.matchAll(/\(\?P?<(\w+)>/g)]);
  const names = new Set(found.map(([, name]) => name!));
  const stepFor = (path: string): AnnotationStep => {
    const groups = compilePattern(path, "location");
    return rewriteStep(withGroupNumbers(target, names, groups.groupNumbers), groups);
  };
  // Throws now if the target is invalid.
  stepFor("/");
  return stepFor;
}

/** The filters of one Ingress. */
export class Filters {
  /**
   * The redirect from the `app-root` annotation, which applies to requests for "/" on the Ingress's
   * hosts.
   */
  readonly appRoot: AnnotationStep | undefined;
  readonly #useRegex: boolean;
  readonly #target: string | undefined;
  readonly #rewrite: ((path: string) => AnnotationStep) | undefined;
  readonly #forwardedPrefix: AnnotationStep | undefined;
  readonly #https: { always: boolean; withTls: boolean; step: AnnotationStep };
  readonly #beforeRewrite: readonly (AnnotationStep | undefined)[];
  readonly #afterRewrite: readonly (AnnotationStep | undefined)[];

  /**
   * @param useNginxDefaults whether to apply ingress-nginx's defaults: the HTTPS redirect and the
   *   extra request headers
   */
  constructor(reader: AnnotationReader, useNginxDefaults: boolean, paths: readonly string[]) {
    const root = reader.get("app-root", (path) =>
      template(`$scheme://$http_host${regexValidator(/^\/\S+$/, "a path below /")(path)}`),
    );
    this.appRoot = root && { type: "redirectTo", status: 302, location: root };
    this.#useRegex = reader.get("use-regex", bool) ?? false;
    this.#rewrite = reader.get("rewrite-target", (target) => rewriteTarget(target, paths));
    this.#target = this.#rewrite && reader.peek("rewrite-target");
    const prefix = reader.get("x-forwarded-prefix", template);
    this.#forwardedPrefix = prefix && {
      type: "setHeaders",
      headers: [["x-forwarded-prefix", prefix]],
    };
    this.#https = {
      always: reader.get("force-ssl-redirect", bool) ?? false,
      withTls: reader.get("ssl-redirect", bool) ?? useNginxDefaults,
      step: {
        type: "requireHttps",
        keepsTrailingSlash: reader.get("preserve-trailing-slash", bool) ?? false,
      },
    };
    const cors = readCors(reader);
    const [temporal, permanent] = [
      readRedirect(reader, "temporal-redirect", 302),
      readRedirect(reader, "permanent-redirect", 301),
    ];
    this.#beforeRewrite = [cors && { type: "staticCors", cors }, temporal ?? permanent];
    const host = reader.get("upstream-vhost", template);
    this.#afterRewrite = [
      host && { type: "setHost", host },
      useNginxDefaults ? defaultHeaders : undefined,
    ];
  }

  /**
   * Whether `use-regex` or `rewrite-target` applies to the path. If so, ingress-nginx treats all
   * paths of the host as regexes.
   */
  isRegex(path: string): boolean {
    return this.#useRegex || this.#rewrites(path);
  }

  /**
   * @param https whether the host has TLS, or "exempt" for a path that is never redirected to HTTPS
   * @throws {UnsupportedValue} if the path is rewritten but is not a valid regular expression
   */
  stepsFor(path: string, https: boolean | "exempt"): AnnotationStep[] {
    const { always, withTls, step } = this.#https;
    const rewrite = this.#rewrites(path) ? [this.#rewrite!(path), this.#forwardedPrefix] : [];
    const redirect = https !== "exempt" && (always || (withTls && https)) ? step : undefined;
    return [...this.#beforeRewrite, ...rewrite, redirect, ...this.#afterRewrite].filter(
      (each) => each !== undefined,
    );
  }

  #rewrites(path: string): boolean {
    return this.#target !== undefined && this.#target !== path;
  }
}
