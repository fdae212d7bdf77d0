// A matrix of single requests: the object's state, the method, the subresource, the identity that
// the body claims, the caller's verbs and the envelope. Each request gets an object of its own.

import {
  type RawRequest,
  type RawResponse,
  types,
} from "../../../src/apiserver/testing/raw-requests.ts";
import { isAccepted } from "./accepted.ts";
import type { Client } from "./client.ts";
import { type Difference, differencesOf } from "./compare.ts";
import { discover } from "./discovery.ts";
import type { JsonObject, Random } from "./edits.ts";
import { circumstancesOf } from "./patterns.ts";
import { samples } from "./samples.ts";
import type { Servers } from "./servers.ts";
import { subresources, type Target, targetOf } from "./targets.ts";

/** A kind's collection, one of its objects, or a subresource. */
export interface Route {
  readonly target: Target;
  /** Undefined for the collection, and "" for the object. */
  readonly subresource: string | undefined;
}

const states = ["absent", "live", "terminating"] as const;

const operations = {
  get: { method: "GET", verb: "get" },
  create: { method: "POST", verb: "create" },
  update: { method: "PUT", verb: "update" },
  merge: { method: "PATCH", verb: "patch", type: types.merge },
  strategic: { method: "PATCH", verb: "patch", type: types.strategic },
  jsonPatch: { method: "PATCH", verb: "patch", type: types.jsonPatch },
  apply: { method: "PATCH", verb: "patch", type: types.apply },
  delete: { method: "DELETE", verb: "delete" },
  options: { method: "OPTIONS", verb: "*" },
} as const;
type Operation = keyof typeof operations;
const operationNames = Object.keys(operations) as Operation[];

/** Each has a user who may use only that verb. */
const verbs = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

const OTHER_UID = "00000000-0000-4000-8000-000000000000";
const FINALIZER = "example.com/hold";

/** What a request's metadata says about the object, given the stored metadata. */
const claims = {
  currentVersion: ({ resourceVersion = "1" }) => ({ resourceVersion }),
  paddedVersion: ({ resourceVersion = "1" }) => ({ resourceVersion: `0${resourceVersion}` }),
  staleVersion: () => ({ resourceVersion: "1" }),
  zeroVersion: () => ({ resourceVersion: "0" }),
  emptyVersion: () => ({ resourceVersion: "" }),
  currentUid: ({ uid = OTHER_UID }) => ({ uid }),
  otherUid: () => ({ uid: OTHER_UID }),
  emptyUid: () => ({ uid: "" }),
  otherDeletion: () => ({ deletionTimestamp: "2020-01-01T00:00:00Z" }),
  noDeletion: () => ({ deletionTimestamp: null }),
  zeroGrace: () => ({ deletionGracePeriodSeconds: 0 }),
  otherGrace: () => ({ deletionGracePeriodSeconds: 7 }),
  otherCreation: () => ({ creationTimestamp: "2020-01-01T00:00:00Z" }),
  otherGeneration: () => ({ generation: 9 }),
  otherName: () => ({ name: "other" }),
  otherNamespace: () => ({ namespace: "kube-public" }),
  generateName: () => ({ generateName: "a-" }),
  noFinalizers: () => ({ finalizers: null }),
} satisfies Record<string, (stored: JsonObject) => JsonObject>;
type Claim = keyof typeof claims;

const withQuery = (request: RawRequest, query: string): RawRequest => ({
  ...request,
  path: `${request.path}&${query}`,
});
const accepting =
  (accept: string) =>
  (request: RawRequest): RawRequest => ({ ...request, headers: { ...request.headers, accept } });
const typed =
  (type: string) =>
  (request: RawRequest): RawRequest => ({ ...request, type });
const withBody =
  (body: string) =>
  (request: RawRequest): RawRequest => ({ ...request, body: Buffer.from(body) });
const withoutBody = (request: RawRequest): RawRequest => ({ ...request, body: undefined });
const withType = (request: RawRequest, typeMeta: object): RawRequest =>
  request.body && !Array.isArray(request.body)
    ? { ...request, body: { ...(request.body as object), ...typeMeta } }
    : request;
const TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1";

/** Ways to wrap one request. */
const envelopes = {
  plain: (request) => request,
  // Upstream ignores the query of a deletion that has a body.
  dryRun: (request) =>
    withQuery(request.method === "DELETE" ? withoutBody(request) : request, "dryRun=All"),
  strict: (request) => withQuery(request, "fieldValidation=Strict"),
  watchParameter: (request) =>
    request.method === "GET" ? request : withQuery(request, "watch=true"),
  trailingSlash: (request) => ({ ...request, path: request.path.replace("?", "/?") }),
  otherVersion: (request) => ({ ...request, path: request.path.replace(/\/v\d\//, "/v9/") }),
  emptyNamespace: (request) => ({
    ...request,
    path: request.path.replace(/\/namespaces\/[^/?]+\/(?!status|finalize)/, "/namespaces//"),
  }),
  noNamespace: (request) => ({
    ...request,
    // A read would list the objects of other cases.
    path:
      request.path.includes("/widgets") && request.method !== "GET"
        ? request.path.replace(/\/namespaces\/[^/?]+\//, "/")
        : request.path,
  }),
  namedCoreGroup: (request) =>
    (request.body as JsonObject | undefined)?.apiVersion === "v1"
      ? withType(request, { apiVersion: "/v1" })
      : request,
  noBody: withoutBody,
  noBodyAsText: (request) => typed("text/plain")(withoutBody(request)),
  noBodyAsPatch: (request) => typed(types.merge)(withoutBody(request)),
  nullBody: withBody("null"),
  emptyObject: withBody("{}"),
  blankBody: withBody(" \n"),
  blankYaml: (request) => typed(types.yaml)(withBody("\n")(request)),
  asYaml: typed(types.yaml),
  noType: typed(""),
  withCharset: (request) => typed(`${request.type ?? types.json}; charset=UTF-8`)(request),
  noTypeMeta: (request) => withType(request, { kind: undefined, apiVersion: undefined }),
  nullTypeMeta: (request) =>
    request.method === "PATCH" ? request : withType(request, { kind: null, apiVersion: null }),
  unknownField: (request) => withType(request, { unknown: 1 }),
  table: accepting(TABLE),
  tableAsProtobuf: accepting(`${TABLE.replace(types.json, types.protobuf)}, application/json`),
  tableOrJson: accepting(`${TABLE}, application/json`),
  metadataOnly: accepting("application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"),
  latin1: accepting("application/json; charset=iso-8859-1"),
  zeroQuality: accepting("application/json;q=0"),
  emptyStream: accepting("application/json;stream="),
} satisfies Record<string, (request: RawRequest) => RawRequest>;
type Envelope = keyof typeof envelopes;

export interface Case {
  readonly route: Route;
  readonly state: (typeof states)[number];
  readonly operation: Operation;
  readonly claims: readonly Claim[];
  /** The caller's only verb. By default, the caller is an administrator. */
  readonly verb?: string;
  readonly envelope: Envelope;
}

export const describeCase = ({ route: { target, subresource }, ...rest }: Case): string =>
  `${target.apiVersion} ${target.kind} ${subresource ?? "(collection)"} ${JSON.stringify(rest)}`;

/** The routes of every stored kind that has a sample, from upstream's discovery. */
export async function routesOf(upstream: Client): Promise<Route[]> {
  return (await discover(upstream)).flatMap(({ apiVersion, responseKind, subresources = [] }) => {
    const name = `${apiVersion}/${responseKind.kind}`;
    if (!(name in samples)) return [];
    const target = targetOf(name);
    if (target.isCreateOnly || target.hasStatusController) return [];
    const names = [undefined, "", ...subresources.map(({ subresource }) => subresource)];
    return names.map((subresource) => ({ target, subresource }));
  });
}

/** Creates a user for each verb, and waits until both servers know the last one. */
export async function createCallers({ both }: Servers): Promise<RawRequest> {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  for (const verb of [...verbs, "*"]) {
    const metadata = { name: `only:${verb}` };
    const rules = [{ apiGroups: ["*"], resources: ["*"], verbs: [verb] }];
    const binding = {
      metadata,
      roleRef: { kind: "ClusterRole", name: metadata.name },
      subjects: [{ kind: "User", name: metadata.name }],
    };
    for (const client of both) {
      await client.send({
        method: "POST",
        path: `${rbac}/clusterroles`,
        body: { metadata, rules },
      });
      await client.send({ method: "POST", path: `${rbac}/clusterrolebindings`, body: binding });
    }
  }
  return { method: "GET", path: "/api/v1/namespaces", headers: { "impersonate-user": "only:*" } };
}

/** Every method on every subresource, by a caller who has only that method's verb. */
export const methodCases = (routes: readonly Route[]): Case[] =>
  routes
    .filter(({ subresource }) => subresource)
    .flatMap((route) =>
      (["get", "create", "update", "merge", "delete", "options"] as const).map((operation) => ({
        route,
        state: "live" as const,
        operation,
        claims: ["currentVersion" as const],
        verb: operations[operation].verb,
        envelope: operation === "get" ? ("tableOrJson" as const) : ("plain" as const),
      })),
    );

/** Reads and deletions of every collection and object below /namespaces//. */
export const emptyNamespaceCases = (routes: readonly Route[]): Case[] =>
  routes
    .filter(({ target, subresource }) => !subresource && target.path.includes("/namespaces/"))
    // Upstream adds its warnings about these kinds to the refusal.
    .filter(({ target }) => target.kind !== "Job" && target.kind !== "Endpoints")
    .flatMap((route) =>
      (["get", "delete"] as const).map((operation) => ({
        route,
        state: "live" as const,
        operation,
        claims: [],
        envelope: "emptyNamespace" as const,
      })),
    );

/** Kinds whose writes have rules of their own, and so are drawn more often. */
const FAVORED = /^(Pod|Namespace|Service|ServiceAccount|Deployment|Lease|Widget)$/;

/** With an empty namespace, both refuse a creation, but upstream with 422. */
const drawnEnvelopes = (Object.keys(envelopes) as Envelope[]).filter((e) => e !== "emptyNamespace");

const NAMELESS = /^(noBody|nullBody|emptyObject|blank)/;

export function randomCase(routes: readonly Route[], random: Random): Case {
  const favored = routes.filter(({ target }) => FAVORED.test(target.kind));
  const route = random.pick(random.chance(0.6) ? favored : routes);
  const isCreated = route.subresource === undefined || bodyKinds[route.subresource]?.isCreated;
  const operation = isCreated && random.chance(0.7) ? "create" : random.pick(operationNames);
  const claimNames = Object.keys(claims) as Claim[];
  const drawn = Array.from({ length: random.below(3) }, () => random.pick(claimNames));
  const envelope = random.chance(0.6) ? "plain" : random.pick(drawnEnvelopes);
  // For a Service without a name, upstream tries every IP address while other requests wait.
  if (route.target.kind === "Service" && operation === "create" && NAMELESS.test(envelope))
    return randomCase(routes, random);
  return {
    route,
    state: random.pick(states),
    operation,
    claims: random.chance(0.5) ? ["currentVersion", ...drawn] : drawn,
    ...(random.chance(0.2) && {
      verb: random.chance(0.6) ? operations[operation].verb : random.pick(verbs),
    }),
    envelope,
  };
}

const bodyKinds: typeof subresources = {
  ...subresources,
  token: {
    edits: () => true,
    body: ["authentication.k8s.io/v1/TokenRequest", { spec: {} }],
    isCreated: true,
  },
};

/** A Node's sample has addresses, to which its proxy would connect. */
function sampleOf({ kind, apiVersion, samples }: Target, name: string): JsonObject {
  const sample = kind === "Node" ? {} : samples[0]!;
  const metadata = { ...(sample.metadata as JsonObject), name, labels: { case: name } };
  return { apiVersion, kind, ...sample, metadata };
}

function bodyOf({ route, operation }: Case, name: string, claimed: JsonObject): object | undefined {
  const { uid, resourceVersion } = claimed;
  if (operation === "get" || operation === "options") return undefined;
  if (operation === "delete") return { preconditions: { uid, resourceVersion } };
  if (operation === "jsonPatch")
    return Object.entries(claimed).map(([key, value]) => ({
      op: "add",
      path: `/metadata/${key}`,
      value,
    }));
  const [type, own] = bodyKinds[route.subresource ?? ""]?.body ?? [];
  const annotations = { written: "true" };
  if (operation === "merge" || operation === "strategic")
    return { ...own, metadata: { annotations, ...claimed } };
  const object: JsonObject = type
    ? {
        apiVersion: type.slice(0, type.lastIndexOf("/")),
        kind: type.split("/").at(-1)!,
        metadata: { name },
        ...own,
      }
    : sampleOf(route.target, name);
  const metadata = { ...(object.metadata as JsonObject), annotations, ...claimed };
  return { ...object, metadata };
}

/** Brings an object into a state, and returns its metadata. */
async function prepare(client: Client, { route, state }: Case, name: string): Promise<JsonObject> {
  if (state === "absent") return {};
  const { path } = route.target;
  const body = sampleOf(route.target, name);
  if (state === "terminating") (body.metadata as JsonObject).finalizers = [FINALIZER];
  let response = await client.send({ method: "POST", path: `${path}?fieldManager=test`, body });
  if (state === "terminating" && response.code === 201)
    response = await client.send({ method: "DELETE", path: `${path}/${name}` });
  if (response.code > 201) throw new Error(`${path}/${name} is not ${state}: ${response.text}`);
  return JSON.parse(response.text).metadata;
}

/** Returns the response to the case's request, and the object afterwards. */
async function playOn(client: Client, one: Case, name: string): Promise<RawResponse[]> {
  const { target, subresource } = one.route;
  const stored = await prepare(client, one, name);
  const claimed = Object.assign({}, ...one.claims.map((claim) => claims[claim](stored)));
  if (claimed.name) claimed.name += `-${name}`;
  const object = `${target.path}/${name}`;
  const path =
    subresource === undefined ? target.path : `${object}${subresource && "/"}${subresource}`;
  const force = one.operation === "apply" ? "&force=true" : "";
  const request: RawRequest = {
    ...operations[one.operation],
    path: `${path}?fieldManager=matrix&labelSelector=case%3D${name}${force}`,
    body: bodyOf(one, name, claimed),
    headers: one.verb ? { "impersonate-user": `only:${one.verb}` } : {},
  };
  // Upstream has no table for these.
  const lacksTable =
    /^(ResourceClaim|DeviceTaintRule)$/.test(target.kind) && subresource === "status";
  const envelope = lacksTable && one.envelope.startsWith("table") ? "plain" : one.envelope;
  const response = await client.send(envelopes[envelope](request));
  return [comparable(response), await client.send({ method: "GET", path: object })];
}

/** Wraps a body that is not JSON, and hides tokens and the resourceVersions in errors. */
function comparable(response: RawResponse): RawResponse {
  const { text } = response;
  if (!text.startsWith("{")) return { ...response, text: "{}" };
  const hidden = text
    .replace(/"(token|expirationTimestamp)":"[^"]+"/g, '"$1":""')
    .replace(/(?<=precondition(: | \()|object meta: )\d+(?=[,)"])/g, "N");
  return { ...response, text: hidden };
}

/** Plays a case to both servers, and returns the differences that are not accepted. */
export async function playCase(servers: Servers, one: Case, name: string): Promise<Difference[]> {
  const [ours, upstream] = await Promise.all(
    servers.both.map((client) => playOn(client, one, name)),
  );
  const circumstances = {
    ...circumstancesOf(one.route.target.kind, servers.versions),
    verb: one.operation,
    subresource: one.route.subresource ?? "",
    hasStatus: "status" in sampleOf(one.route.target, name),
    isRejected: ours![0]!.code >= 400,
  };
  const ofResponse = [...differencesOf(ours![0]!, upstream![0]!)];
  // After different responses, the objects may differ too.
  const all = ofResponse.length > 0 ? ofResponse : [...differencesOf(ours![1]!, upstream![1]!)];
  return all.filter((difference) => !isAccepted(difference, circumstances));
}
