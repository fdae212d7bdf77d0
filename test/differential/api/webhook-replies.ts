// Cases in which a webhook's reply has one field null, absent, empty, of the wrong type or in
// another letter case.
import { isObject } from "../../../src/api/equal.ts";
import type { RawRequest, RawResponse } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Json, JsonObject } from "./edits.ts";
import type { Session } from "./session.ts";
import type { Replier, Responder, WebhookServer } from "./webhook-server.ts";

type Path = readonly string[];
type Entry = [key: string, value: Json];

function emptyLike(value: Json): Json {
  if (Array.isArray(value)) return [];
  if (isObject(value)) return {};
  if (typeof value === "string") return "";
  return typeof value === "boolean" ? false : 0;
}

/** Each returns what takes the place of a field or of a list's element. */
const changes: Record<string, (entry: Entry) => Entry[]> = {
  null: ([key]) => [[key, null]],
  absent: () => [],
  empty: ([key, value]) => [[key, emptyLike(value)]],
  "of the wrong type": ([key, value]) => [[key, typeof value === "string" ? 1 : "true"]],
  "in upper case": ([key, value]) => [[key.toUpperCase(), value]],
};

function pathsIn(value: Json): Path[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, member]) => [
    [key],
    ...pathsIn(member as Json).map((rest) => [key, ...rest]),
  ]);
}

function changed(value: Json, [first, ...rest]: Path, change: (entry: Entry) => Entry[]): Json {
  const entries = (Object.entries(value as object) as Entry[]).flatMap(([key, member]): Entry[] => {
    if (key !== first) return [[key, member]];
    return rest.length > 0 ? [[key, changed(member, rest, change)]] : change([key, member]);
  });
  return Array.isArray(value) ? entries.map(([, member]) => member) : Object.fromEntries(entries);
}

type Case<R = Replier> = readonly [title: string, replier: R];

/** @param sample a review for which the replier makes a reply with all of its fields */
function variantsOf(replier: Replier, sample: JsonObject): Case[] {
  const variants = pathsIn(replier(sample)).flatMap((path) =>
    Object.entries(changes).map(
      ([how, change]): Case => [
        `${path.join(".")} ${how}`,
        (review) => changed(replier(review), path, change),
      ],
    ),
  );
  return [["unchanged", replier], ...variants];
}

/** Changes of a reply as a whole. */
function bodiesOf(replier: Replier, otherVersion: string): Case[] {
  const withFields = (fields: JsonObject): Case => [
    JSON.stringify(fields),
    (review) => ({ ...(replier(review) as JsonObject), ...fields }),
  ];
  return [
    ...["", "null", "{}", "[]", "{"].map((body): Case => [`the body '${body}'`, () => body]),
    ["in YAML", (review) => Bun.YAML.stringify(replier(review), null, 2)],
    withFields({ apiVersion: otherVersion }),
    withFields({ kind: "Other" }),
    withFields({ unknown: [1] }),
  ];
}

/** See accepted.ts. */
const CORRUPT_OBJECT = /^Internal error occurred: StorageError: corrupt object.*? revision=\d+: /;

/** Removes the names of upstream's source files and Go types. */
const wordingOf = (message: string): string =>
  message
    .replace(/ in scheme "[^"]*"/, "")
    .replace(/into Patch\.\d+ of/, "into Go value of")
    .replace(CORRUPT_OBJECT, "")
    .replace(/(couldn't get version\/kind; json parse error): .*/, "$1");

/** What a client sees of the webhook's reply. */
type Observe = (body: JsonObject) => unknown;

function outcomeOf({ code, text, warnings }: RawResponse, observe: Observe): string {
  const body = JSON.parse(text.replace(/[\da-f]{8}-[\da-f-]{27}/g, "UID"));
  const { status, reason, message = "", details } = body;
  const error = {
    status,
    reason: CORRUPT_OBJECT.test(message) ? undefined : reason,
    message: wordingOf(message),
    details: code === 500 ? undefined : details,
  };
  return JSON.stringify([code, warnings, body.kind === "Status" ? error : observe(body)]);
}

const CASES_AT_ONCE = 8;

/** Sends each case's request to both servers, and describes the differences. */
async function compare(
  session: Session,
  webhook: WebhookServer,
  cases: readonly Case<Responder>[],
  requestFor: (name: string) => RawRequest | Promise<RawRequest>,
  observe: Observe,
): Promise<string[]> {
  const differences: string[] = [];
  const queue = cases.values();
  const work = async (): Promise<void> => {
    for (const [title, replier] of queue) {
      const responses = await session.send(await requestFor(webhook.register(replier)));
      const [ours, upstream] = responses.map((response) => outcomeOf(response, observe));
      session.compared++;
      if (ours !== upstream)
        differences.push(`${title}\n  kubun:    ${ours}\n  upstream: ${upstream}`);
    }
  };
  await Promise.all(Array.from({ length: CASES_AT_ONCE }, work));
  return differences.sort();
}

const post = (path: string, body: object): RawRequest => ({ method: "POST", path, body });
const requestOf = (review: JsonObject): JsonObject => (review.request ?? {}) as JsonObject;

/** A reply with the review's type and UID. */
const respond =
  (response: JsonObject): Replier =>
  (review) => ({
    apiVersion: review.apiVersion ?? "",
    kind: review.kind ?? "",
    response: { uid: requestOf(review).uid ?? "", ...response },
  });

const addData = { op: "add", path: "/data", value: { added: "yes" } };
const withPatch = (patch: Json): JsonObject => ({
  allowed: true,
  patchType: "JSONPatch",
  patch: btoa(typeof patch === "string" ? patch : JSON.stringify(patch)),
});
const mutation = respond({
  ...withPatch([addData]),
  warnings: ["careful"],
  auditAnnotations: { key: "value" },
});
const denial = respond({
  allowed: false,
  status: {
    status: "Failure",
    code: 403,
    reason: "Forbidden",
    message: "no",
    details: { name: "a", causes: [{ reason: "FieldValueInvalid", field: "data" }] },
  },
});
const unsetFields: Case = [
  "unset fields as null",
  respond({ allowed: true, patch: null, patchType: null, status: null, warnings: null }),
];
const patches: Case[] = [
  ...["null", "[]", "{}", '"a"', "["].map(
    (patch): Case => [`the patch ${patch}`, respond(withPatch(patch))],
  ),
  ...variantsOf(() => [addData], {}).map(
    ([title, patchOf]): Case => [`the patch with ${title}`, respond(withPatch(patchOf({})))],
  ),
  ["a patch that is not in base64", respond({ ...withPatch([]), patch: [addData] })],
  ["a patch of another type", respond({ ...withPatch([addData]), patchType: "Merge" })],
  ["an empty patch of another type", respond({ ...withPatch([]), patchType: "Merge" })],
  ["a denial with a wrong patch", respond({ ...withPatch("{"), allowed: false })],
  unsetFields,
];

/** Responds to each review's first attempt with this code and Retry-After, and then denies it. */
function busyOnce(status: number, retryAfter: string): Case<Responder> {
  const seen = new Set<Json | undefined>();
  const responder: Responder = (review) => {
    const { uid } = requestOf(review);
    if (seen.has(uid)) return denial(review);
    seen.add(uid);
    return new Response("busy", {
      status,
      headers: { "retry-after": retryAfter, "content-type": "text/plain" },
    });
  };
  return [`${status} with Retry-After: ${retryAfter}`, responder];
}

const failure = { apiVersion: "v1", kind: "Status", status: "Failure", message: "not now" };
const statusCodes: Case<Responder>[] = [
  ...[403, 429, 500, 503].flatMap((status) =>
    ["0", "1", "0.5", "soon"].map((after) => busyOnce(status, after)),
  ),
  ...[200, 207, 400, 403, 406, 418, 500].flatMap((status): Case<Responder>[] => [
    [`${status} with a Status`, () => Response.json(failure, { status })],
    [`${status} with a denial`, (review) => Response.json(denial(review), { status })],
  ]),
];

interface Hook {
  readonly type: "Mutating" | "Validating";
  readonly version?: string;
  readonly failurePolicy?: string;
  readonly operation?: "CREATE" | "DELETE";
}

/** The cases of an admission webhook, which gets the ConfigMaps with the session's label. */
const admission =
  (
    { type, version = "v1", failurePolicy = "Fail", operation = "CREATE" }: Hook,
    cases: Case<Responder>[],
  ): Comparison =>
  async (session, webhook) => {
    const labels = { webhook: session.name };
    const configurations = `/apis/admissionregistration.k8s.io/v1/${type.toLowerCase()}webhookconfigurations`;
    const hook = {
      name: "replies.example.com",
      clientConfig: { url: webhook.url, caBundle: btoa(webhook.ca) },
      rules: [
        {
          apiGroups: [""],
          apiVersions: ["v1"],
          resources: ["configmaps"],
          operations: [operation],
        },
      ],
      objectSelector: { matchLabels: labels },
      admissionReviewVersions: [version],
      sideEffects: "None",
      timeoutSeconds: 30,
      failurePolicy,
    };
    await session.send(
      post(configurations, { metadata: { name: session.name }, webhooks: [hook] }),
    );
    const requestFor = async (name: string): Promise<RawRequest> => {
      const path = "/api/v1/namespaces/default/configmaps";
      const body = { metadata: { name, labels } };
      if (operation === "CREATE") return post(`${path}?dryRun=All`, body);
      await session.send(post(path, body));
      return { method: "DELETE", path: `${path}/${name}?dryRun=All` };
    };
    await session.waitFor(await requestFor(webhook.register(denial)), "denied the request");
    const differences = await compare(session, webhook, cases, requestFor, ({ data }) => data);
    await session.send({ method: "DELETE", path: `${configurations}/${session.name}` });
    return differences;
  };

const converted: Replier = (review) => {
  const { objects, desiredAPIVersion = "" } = requestOf(review);
  const [{ kind = "", metadata }] = (objects ?? [{ metadata: {} }]) as [JsonObject];
  const { name = "", uid = "" } = metadata as JsonObject;
  const object = {
    apiVersion: desiredAPIVersion,
    kind,
    metadata: { name, uid, labels: { converted: "yes" } },
    size: 2,
  };
  return respond({ convertedObjects: [object], result: { status: "Success", message: "why" } })(
    review,
  );
};

const conversion: Comparison = async (session, webhook) => {
  const group = "replies.example.com";
  const schema = {
    openAPIV3Schema: {
      type: "object",
      properties: { size: { "x-kubernetes-preserve-unknown-fields": true } },
    },
  };
  const clientConfig = { url: webhook.url, caBundle: btoa(webhook.ca) };
  const spec = {
    group,
    scope: "Cluster",
    names: { kind: "Tile", plural: "tiles" },
    versions: ["v1", "v2"].map((name) => ({ name, served: true, storage: name === "v1", schema })),
    conversion: {
      strategy: "Webhook",
      webhook: { clientConfig, conversionReviewVersions: ["v1"] },
    },
  };
  const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  await session.send(post(definitions, { metadata: { name: `tiles.${group}` }, spec }));
  await session.waitFor({ method: "GET", path: `/apis/${group}/v1/tiles` }, "TileList");
  // Each case has an object of its own, because kubun converts a revision only once.
  const requestFor = async (name: string): Promise<RawRequest> => {
    const tile = { apiVersion: `${group}/v1`, kind: "Tile", metadata: { name }, size: 1 };
    await session.send(post(`/apis/${group}/v1/tiles`, tile));
    return { method: "GET", path: `/apis/${group}/v2/tiles/${name}` };
  };
  const cases = [
    ...variantsOf(converted, {}),
    ...bodiesOf(converted, "apiextensions.k8s.io/v1beta1"),
  ];
  const observe: Observe = ({ metadata, size }) => [(metadata as JsonObject).labels, size];
  return compare(session, webhook, cases, requestFor, observe);
};

const withStatus =
  (status: JsonObject): Replier =>
  ({ apiVersion = "", kind = "" }) => ({ apiVersion, kind, metadata: { name: "a" }, status });

const authentication: Comparison = (session, webhook) => {
  const user = { username: "jane", uid: "7", groups: ["dev"], extra: { team: ["blue"] } };
  const replier = withStatus({ authenticated: true, user, audiences: ["vault"], error: "why" });
  const cases = [...variantsOf(replier, {}), ...bodiesOf(replier, "authentication.k8s.io/v1beta1")];
  const requestFor = (token: string): RawRequest =>
    post("/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token, audiences: ["vault"] } });
  // Upstream's error also has the reasons of its other authenticators, and it shows an extra
  // without values as it came: as null or as an empty list.
  const observe: Observe = ({ status }) =>
    JSON.stringify({ ...(status as JsonObject), error: undefined }).replace(
      '"team":null',
      '"team":[]',
    );
  return compare(session, webhook, cases, requestFor, observe);
};

const authorization: Comparison = (session, webhook) => {
  const allows = withStatus({ allowed: true, denied: false, reason: "why", evaluationError: "a" });
  const denies = withStatus({ denied: true });
  const cases = [
    ...variantsOf(allows, {}),
    ...variantsOf(denies, {}),
    ...bodiesOf(allows, "authorization.k8s.io/v1beta1"),
  ];
  const requestFor = (user: string): RawRequest =>
    post("/apis/authorization.k8s.io/v1/subjectaccessreviews", {
      spec: { user, resourceAttributes: { verb: "get", resource: "secrets" } },
    });
  const observe: Observe = ({ status }) => {
    const { evaluationError, ...decision } = status as JsonObject;
    return [decision, evaluationError !== undefined];
  };
  return compare(session, webhook, cases, requestFor, observe);
};

/** Resolves with the differences. */
type Comparison = (session: Session, webhook: WebhookServer) => Promise<string[]>;

const OTHER_VERSION = "admission.k8s.io/v1beta1";

export const webhookComparisons: Readonly<Record<string, Comparison>> = {
  mutation: admission({ type: "Mutating" }, [
    ...variantsOf(mutation, {}),
    ...bodiesOf(mutation, OTHER_VERSION),
    ...patches,
  ]),
  "mutation of a deletion": admission(
    { type: "Mutating", operation: "DELETE" },
    patches.slice(0, 6),
  ),
  "mutation that fails open": admission({ type: "Mutating", failurePolicy: "Ignore" }, patches),
  "mutation in v1beta1": admission({ type: "Mutating", version: "v1beta1" }, [
    ...variantsOf(mutation, {}).filter(([title]) => title.endsWith(" null")),
    ...bodiesOf(mutation, "admission.k8s.io/v1"),
  ]),
  validation: admission({ type: "Validating" }, [
    ...variantsOf(denial, {}),
    unsetFields,
    ["a patch", mutation],
  ]),
  "validation with other codes": admission({ type: "Validating" }, statusCodes),
  conversion,
  authentication,
  authorization,
};
