// The schemas of the filters of routes.
import {
  anyString,
  type CelRule,
  int32,
  keyedList,
  list,
  object,
  oneOf,
  type Schema,
  set,
  string,
  stringAllowingEmpty,
  unionMemberRule,
  withDefault,
  withValidations,
} from "./schema.ts";
import { domain, localRef, port, refTo } from "./shared.ts";

export const headerName = string(256, "^[A-Za-z0-9!#$%&'*+\\-.^_\\x60|~]+$");
export const methods = [
  "GET",
  "HEAD",
  "POST",
  "PUT",
  "DELETE",
  "CONNECT",
  "OPTIONS",
  "TRACE",
  "PATCH",
];

/** A reference to a backend, with further fields. */
export const backendRef = (more: Parameters<typeof object>[0] = {}): Schema =>
  withValidations(
    object({ ...refTo("", "Service"), port: [port, "The port of the Service."], ...more }),
    [
      "has(self.port) || self.group != '' || self.kind != 'Service'",
      "a reference to a Service needs a port",
    ],
  );

const headers = keyedList(
  "name",
  object({
    "name!": [headerName, "The header's name, in any case."],
    "value!": [string(4096), "Its value."],
  }),
  16,
);

const headerModifier = object({
  set: [headers, "Headers to replace."],
  add: [headers, "Headers to add to those that are there."],
  remove: [set(anyString, 16), "Names of headers to remove."],
});

const pathModifier = withValidations(
  object({
    "type!": [
      oneOf("ReplaceFullPath", "ReplacePrefixMatch"),
      "Which part of the path is replaced.",
    ],
    replaceFullPath: [stringAllowingEmpty(1024), "Replaces the whole path."],
    replacePrefixMatch: [stringAllowingEmpty(1024), "Replaces the prefix that the rule matched."],
  }),
  unionMemberRule("replaceFullPath", "ReplaceFullPath"),
  unionMemberRule("replacePrefixMatch", "ReplacePrefixMatch"),
);

const mirror = withValidations(
  object({
    "backendRef!": [backendRef(), "Where the copies go."],
    percent: [int32(0, 100), "The percentage of requests to copy; by default all."],
    fraction: [
      withValidations(
        object({
          "numerator!": [int32(0), "The numerator of the fraction of requests."],
          denominator: [withDefault(int32(1), 100), "The denominator of the fraction of requests."],
        }),
        ["self.numerator <= self.denominator", "numerator must not exceed denominator"],
      ),
      "The share of requests to copy.",
    ],
  }),
  ["!has(self.percent) || !has(self.fraction)", "percent and fraction are mutually exclusive"],
);

const redirect = object({
  scheme: [oneOf("http", "https"), "By default that of the request."],
  hostname: [domain, "By default that of the request."],
  port: [port, "By default the well-known port of scheme, or else the listener's."],
  path: [pathModifier, "By default that of the request."],
  statusCode: [
    { type: "integer", enum: [301, 302, 303, 307, 308], default: 302 },
    "The status of the response.",
  ],
});

const orWildcard = (items: Schema, max: number) =>
  withValidations(set(items, max), [
    "size(self) <= 1 || !('*' in self)",
    "'*' must be the only item",
  ]);
const origin = string(
  253,
  "(^\\*$)|(^(http(s)?):\\/\\/(((\\*\\.)?([a-zA-Z0-9\\-]+\\.)*[a-zA-Z0-9-]+|\\*)(:([0-9]{1,5}))?)$)",
);

const cors = object({
  allowOrigins: [
    orWildcard(origin, 64),
    "Origins such as https://*.example.com whose pages may read responses.",
  ],
  allowMethods: [orWildcard(oneOf(...methods, "*"), 9), "Methods that they may use."],
  allowHeaders: [orWildcard(headerName, 64), "Request headers that they may send."],
  exposeHeaders: [set(headerName, 64), "Response headers that they may read."],
  allowCredentials: [{ type: "boolean" }, "Whether they may send cookies and other credentials."],
  maxAge: [
    withDefault(int32(1), 5),
    "Seconds for which a browser may cache the response to a preflight request.",
  ],
});

const types = {
  RequestHeaderModifier: [
    "requestHeaderModifier",
    headerModifier,
    "Changes the request's headers.",
  ],
  ResponseHeaderModifier: [
    "responseHeaderModifier",
    headerModifier,
    "Changes the response's headers.",
  ],
  RequestMirror: [
    "requestMirror",
    mirror,
    "Sends copies of requests to another backend, and discards its responses.",
  ],
  RequestRedirect: ["requestRedirect", redirect, "Responds with a redirect."],
  URLRewrite: [
    "urlRewrite",
    object({
      hostname: [domain, "Replaces the Host header."],
      path: [pathModifier, "Changes the path."],
    }),
    "Changes the URL for the backend.",
  ],
  ExtensionRef: ["extensionRef", object(localRef), "A filter that is specific to the controller."],
  CORS: ["cors", cors, "Answers preflight requests and adds CORS headers."],
} as const;

type FilterType = keyof typeof types;

function filters(names: readonly FilterType[], ...more: CelRule[]): Schema {
  const fields = Object.fromEntries(
    names.map((type) => [types[type][0], [types[type][1], types[type][2]] as const]),
  );
  const filter = withValidations(
    object({ "type!": [oneOf(...names), "Which of the other fields is set."], ...fields }),
    ...names.map((type) => unionMemberRule(types[type][0], type)),
  );
  const single = names.filter((type) => type !== "RequestMirror" && type !== "ExtensionRef");
  return withValidations(
    list(filter, 16),
    ...single.map(
      (type): CelRule => [
        `size(self.filter(f, f.type == '${type}')) <= 1`,
        `there may be only one ${type} filter`,
      ],
    ),
    ...more,
  );
}

export const grpcFilters = filters([
  "ResponseHeaderModifier",
  "RequestHeaderModifier",
  "RequestMirror",
  "ExtensionRef",
]);
export const httpFilters = filters(Object.keys(types) as FilterType[], [
  "!self.exists(f, f.type == 'RequestRedirect') || !self.exists(f, f.type == 'URLRewrite')",
  "RequestRedirect and URLRewrite filters are mutually exclusive",
]);
