// The schemas of HTTPRoute and GRPCRoute.
import { backendRef, grpcFilters, headerName, httpFilters, methods } from "./filters.ts";
import {
  type CelRule,
  int32,
  keyedList,
  list,
  nonEmpty,
  object,
  oneOf,
  type Schema,
  set,
  string,
  stringAllowingEmpty,
  withDefault,
  withValidations,
} from "./schema.ts";
import { conditions, controllerName, domain, hostname, parentRef } from "./shared.ts";

const MAX_RULES = 16;
const matchType = withDefault(oneOf("Exact", "RegularExpression"), "Exact");
const rootPath = { type: "PathPrefix", value: "/" };

const valueMatches = (maxLength: number) =>
  keyedList(
    "name",
    object({
      "name!": [headerName, "The name."],
      type: [matchType, "How the value is compared."],
      "value!": [string(maxLength), "The value, or a regular expression for all of it."],
    }),
    16,
  );
const headers = [valueMatches(4096), "Headers that must all match."] as const;

const same = (field: string) =>
  `has(a.${field}) == has(b.${field}) && (!has(a.${field}) || a.${field} == b.${field})`;
const sameParent = `a.group == b.group && a.kind == b.kind && a.name == b.name && ${same("__namespace__")}`;
const parentRefs = withValidations(
  list(parentRef, 32),
  [
    `self.all(a, self.all(b, !(${sameParent}) || has(a.sectionName) == has(b.sectionName)))`,
    "several references to one parent must all have a sectionName",
  ],
  [
    `self.all(a, self.exists_one(b, ${sameParent} && ${same("sectionName")}))`,
    "several references to one parent must differ in sectionName",
  ],
);

const matchCount = Array.from(
  { length: MAX_RULES },
  (_, i) => `(size(self) > ${i} && has(self[${i}].matches) ? size(self[${i}].matches) : 0)`,
).join(" + ");

const rules = (rule: Schema) =>
  withValidations(
    list(rule, MAX_RULES),
    [
      "self.all(a, !has(a.name) || self.exists_one(b, has(b.name) && a.name == b.name))",
      "the names of rules must be unique",
    ],
    [`${matchCount} <= 128`, "a route may have at most 128 matches in all its rules"],
  );

const ruleFields = (filters: Schema, matches: Schema) =>
  ({
    name: [domain, "Unique within the route."],
    matches: [matches, "The rule applies to a request that any of these matches."],
    filters: [filters, "What is done to requests and responses."],
    backendRefs: [
      list(
        backendRef({
          weight: [
            withDefault(int32(0, 1_000_000), 1),
            "Its share of requests, relative to the other backends.",
          ],
          filters: [filters, "Filters for this backend only."],
        }),
        16,
      ),
      "Where requests go. A backend in another namespace needs a ReferenceGrant.",
    ],
  }) as const;

const parentStatus = object({
  "parentRef!": [parentRef, "The parent."],
  "controllerName!": [controllerName, "The controller that wrote this entry."],
  "conditions!": [
    nonEmpty(conditions),
    "Whether the parent accepts the route, and whether its references are valid.",
  ],
});

const route = (ruleList: Schema) =>
  ({
    "spec!": [
      object({
        parentRefs: [parentRefs, "The Gateways to attach to."],
        hostnames: [list(hostname, 16), "The hosts to serve; by default all of the listener's."],
        rules: [ruleList, "Which requests go where."],
      }),
      "The desired state.",
    ],
    status: [
      object({ "parents!": [list(parentStatus, 32), "The route's state for each parent."] }),
      "The observed state.",
    ],
  }) as const;

const literalPath = (rule: string, message: string): CelRule => [
  `self.type == 'RegularExpression' || ${rule}`,
  message,
];

const pathMatch = withValidations(
  object({
    type: [
      withDefault(oneOf("Exact", "PathPrefix", "RegularExpression"), rootPath.type),
      "PathPrefix matches whole segments.",
    ],
    value: [
      withDefault(stringAllowingEmpty(1024), rootPath.value),
      "The path, or a regular expression for all of it.",
    ],
  }),
  literalPath(
    `self.value.matches(r"^/([-A-Za-z0-9/._~!$&'()*+,;=:@]|%[0-9a-fA-F]{2})*$")`,
    "value must be an absolute, percent-encoded path without a query or fragment",
  ),
  literalPath(
    "!self.value.matches(r'//|/\\.\\.?(/|$)|%2[fF]')",
    "value must not have empty segments, dot segments or encoded slashes",
  ),
);

const httpMatch = object({
  path: [withDefault(pathMatch, rootPath), "The path must match."],
  method: [oneOf(...methods), "The method must be this one."],
  headers,
  queryParams: [valueMatches(1024), "Query parameters that must all match."],
});

const duration: Schema = { type: "string", pattern: "^([0-9]{1,5}(h|m|s|ms)){1,4}$" };

const timeouts = withValidations(
  object({
    request: [duration, "For the whole request, such as 30s; 0s is no limit."],
    backendRequest: [duration, "For each attempt to a backend."],
  }),
  [
    "!has(self.request) || !has(self.backendRequest) || duration(self.request) == duration('0s') || duration(self.backendRequest) <= duration(self.request)",
    "backendRequest must not be longer than request",
  ],
);

const retry = object({
  attempts: [{ type: "integer", minimum: 0, default: 1 }, "The maximum number of retries."],
  backoff: [duration, "The time between attempts."],
  codes: [
    set({ type: "integer", minimum: 400, maximum: 599 }),
    "Statuses of a backend that cause a retry.",
  ],
});

const ONE_PREFIX = "size(self.matches) == 1 && self.matches[0].path.type == 'PathPrefix'";
const replacesPrefix = (owner: string, field: string) =>
  `has(${owner}.filters) && ${owner}.filters.exists(f, has(f.${field}) && has(f.${field}.path) && has(f.${field}.path.replacePrefixMatch))`;
const needsOnePrefix = (field: string): CelRule[] =>
  [
    replacesPrefix("self", field),
    `has(self.backendRefs) && self.backendRefs.exists(b, ${replacesPrefix("b", field)})`,
  ].map((uses) => [
    `!(${uses}) || ${ONE_PREFIX}`,
    `${field}.path.replacePrefixMatch needs exactly one match, of type PathPrefix`,
  ]);

const httpRule = withValidations(
  object({
    ...ruleFields(httpFilters, withDefault(list(httpMatch, 64), [{ path: rootPath }])),
    timeouts: [timeouts, "Time limits; by default there are none."],
    retry: [retry, "When a request is sent again."],
  }),
  [
    "!has(self.backendRefs) || size(self.backendRefs) == 0 || !has(self.filters) || !self.filters.exists(f, has(f.requestRedirect))",
    "a rule with a RequestRedirect filter must not have backendRefs",
  ],
  ...needsOnePrefix("requestRedirect"),
  ...needsOnePrefix("urlRewrite"),
);

export const httpRoute = route(
  withDefault(nonEmpty(rules(httpRule)), [{ matches: [{ path: rootPath }] }]),
);

const IDENTIFIER = "[A-Za-z_][A-Za-z_0-9]*";

const methodMatch = withValidations(
  object({
    type: [matchType, "How service and method are compared."],
    service: [stringAllowingEmpty(1024), "The service with its package; by default any."],
    method: [stringAllowingEmpty(1024), "The method; by default any."],
  }),
  ["has(self.service) || has(self.method)", "service or method must be set"],
  [
    `self.type != 'Exact' || !has(self.service) || self.service.matches(r'^\\.?${IDENTIFIER}(\\.${IDENTIFIER})*$')`,
    "service must be identifiers with dots between them",
  ],
  [
    `self.type != 'Exact' || !has(self.method) || self.method.matches('^${IDENTIFIER}$')`,
    "method must be an identifier",
  ],
);

export const grpcRoute = route(
  rules(
    object(
      ruleFields(
        grpcFilters,
        list(object({ method: [methodMatch, "The call must match."], headers }), 64),
      ),
    ),
  ),
);
