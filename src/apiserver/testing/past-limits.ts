// Requests that exceed the limits in docs/reference/limitations.md#size-limits, used by the tests
// and the event loop stall benchmark.
import type { TestApiServer } from "../../testing/api-server.ts";
import { times } from "./dimensions.ts";
import { defineWidgets, type RawRequest, types, WIDGETS, widget } from "./raw-requests.ts";

export const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
const PODS = "/api/v1/namespaces/default/pods";
export const keys = (n: number, prefix = "k"): Record<string, string> =>
  Object.fromEntries(times(n, (i) => [prefix + i, "v"]));
export const post = (path: string, body: RawRequest["body"], type?: string): RawRequest => ({
  method: "POST",
  path,
  body,
  type,
});
const jsonPatch = (body: object[]): RawRequest => ({
  method: "PATCH",
  path: `${WIDGETS}/w`,
  body,
  type: types.jsonPatch,
});
export const yaml = (any: string): RawRequest =>
  post(
    WIDGETS,
    `apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: z}\nspec:\n  any: ${any}`,
    types.yaml,
  );
export const pod = (container: object): RawRequest =>
  post(PODS, {
    metadata: { name: "p" },
    spec: { containers: [{ name: "c", image: "i", ...container }] },
  });
export const nested = (depth: number, leaf = "1"): string =>
  `${'{"a":'.repeat(depth)}${leaf}${"}".repeat(depth)}`;
const billionLaughs = times(30, (i) => `l${i + 1}: &l${i + 1} [*l${i}, *l${i}]`).join(", ");
/** A CBOR bomb: each list contains the previous one twice, through the tags for shared values. */
const sharedCbor = Uint8Array.from([
  0x98,
  24,
  0xd8,
  28,
  0x80,
  ...times(23, (i) => [0xd8, 28, 0x82, 0xd8, 29, i, 0xd8, 29, i]).flat(),
]);

const hundred = times(100, String);
const hugeRole: RawRequest = {
  ...post(`${RBAC}/roles`, {
    metadata: { name: "r" },
    rules: [{ apiGroups: hundred, resources: hundred, resourceNames: hundred, verbs: hundred }],
  }),
  headers: { "impersonate-user": "jane" },
};

/**
 * Creates the CRD, the widget and the RBAC objects that the requests in {@link overLimitRequests}
 * need.
 */
export async function prepareOverLimitRequests(s: Pick<TestApiServer, "call">): Promise<void> {
  await defineWidgets(s);
  await s.call("POST", WIDGETS, widget("w", { any: { a: ["x".repeat(1000)] } }));
  const rules = [{ apiGroups: ["*"], resources: ["roles"], verbs: ["create"] }];
  await s.call("POST", `${RBAC}/roles`, { metadata: { name: "author" }, rules });
  const binding = {
    roleRef: { kind: "Role", name: "author" },
    subjects: [{ kind: "User", name: "jane" }],
  };
  await s.call("POST", `${RBAC}/rolebindings`, { metadata: { name: "author" }, ...binding });
}

export const overLimitRequests: [
  name: string,
  request: RawRequest,
  code: number,
  message: string,
][] = [
  [
    "JSON patch copies",
    jsonPatch(times(30, () => ({ op: "copy", from: "/spec/any/a", path: "/spec/any/a/-" }))),
    422,
    "limit 3145728",
  ],
  [
    "JSON patch operations",
    jsonPatch(times(10_001, () => ({ op: "test", path: "/x" }))),
    413,
    "is 10000, got 10001",
  ],
  [
    "aliases of a long YAML string",
    yaml(`[&a ${"x".repeat(100_000)}${", *a".repeat(900)}]`),
    400,
    "at most 3145728 bytes",
  ],
  ["nested YAML aliases", yaml(`{l0: &l0 [x], ${billionLaughs}}`), 400, "excessive aliasing"],
  [
    "YAML merges",
    yaml(`[&a ${JSON.stringify(keys(1000))}${", {<<: *a}".repeat(1000)}]`),
    400,
    "excessive aliasing",
  ],
  ["a YAML anchor in itself", yaml("&a [*a]"), 400, "contains itself"],
  ["YAML depth", yaml("[".repeat(9000) + "]".repeat(9000)), 400, "max depth of 1000"],
  ["YAML tokens", yaml(`\n${"  - 1\n".repeat(300_000)}`), 400, "more than 1000000 tokens"],
  ["JSON depth", post(WIDGETS, nested(10_001)), 400, "max depth of 10000"],
  ["shared CBOR values", post(WIDGETS, sharedCbor, types.cbor), 400, "shared and packed"],
  [
    "defaults of a CRD",
    post(WIDGETS, widget("z", { defaulted: times(1000, () => ({})) })),
    413,
    "at most 3145728 bytes",
  ],
  [
    "built-in defaults",
    post(PODS, { spec: { containers: times(100_000, () => ({})) } }),
    413,
    "8388608 bytes",
  ],
  ["fields", post(WIDGETS, widget("z", { any: times(200_001, () => ({})) })), 413, "200000 fields"],
  [
    "a duration that backtracks",
    post(WIDGETS, widget("z", { duration: `${"111μs".repeat(30)}!` })),
    422,
    "must be of type duration",
  ],
  [
    "a long quantity",
    pod({ resources: { limits: { cpu: "1".repeat(100_000) } } }),
    400,
    "longer than 1000 characters",
  ],
  [
    "a quantity's exponent",
    pod({ resources: { limits: { cpu: "1e9999" } } }),
    400,
    "may not exceed 1000",
  ],
  [
    "errors of a built-in kind",
    post(CONFIG_MAPS, { metadata: { name: "m" }, data: keys(20_000, "!") }),
    422,
    "only the first 200 errors",
  ],
  [
    "errors of a custom kind",
    post(WIDGETS, widget("z", { numbers: times(20_000, () => "x") })),
    422,
    "only the first 200 errors",
  ],
  [
    "unknown fields",
    post(`${WIDGETS}?fieldValidation=Strict`, widget("z", keys(20_000))),
    400,
    "unknown field",
  ],
  [
    "label selector terms",
    { method: "GET", path: `${PODS}?labelSelector=${times(1001, (i) => `a${i}`).join()}` },
    400,
    "at most 1000 terms",
  ],
  [
    "field selector terms",
    { method: "GET", path: `${PODS}?fieldSelector=${"a=,".repeat(1001)}` },
    400,
    "at most 1000 terms",
  ],
  ["combinations of RBAC rules", hugeRole, 403, "more than 20000 combinations"],
  ["the body of an unauthorized request", { ...yaml("["), anonymous: true }, 403, "cannot create"],
];
