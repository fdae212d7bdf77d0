// Generates writes of a custom resource and a Deployment, with changes of the CRD's schema and of
// the server's gates between them. The values are few, so that they often meet the schema's rules.

import * as fc from "fast-check";
import type { ApiServerOptions } from "../mod.ts";
import { types } from "./raw-requests.ts";

export const BOARDS = "/apis/example.com/v1/namespaces/default/boards";
const DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments";

/** Each makes the schema prune, default, refuse or merge something that it otherwise does not. */
const schemaChanges = [
  "adds a default",
  "drops a field",
  "has a pattern",
  "has a format",
  "has a rule",
  "has a transition rule",
  "freezes a field",
  "makes a list atomic",
  "changes a type",
  "embeds a resource",
  "has a costly rule",
] as const;
export type SchemaChange = (typeof schemaChanges)[number];

export function boardSchema(changes: readonly SchemaChange[]): object {
  const has = (change: SchemaChange): boolean => changes.includes(change);
  const rules = (...all: [SchemaChange, string][]): object => ({
    "x-kubernetes-validations": all.filter(([c]) => has(c)).map(([, rule]) => ({ rule })),
  });
  const text = { type: "string", maxLength: 64 };
  const keyed = (items: object): object => ({
    type: "array",
    maxItems: 8,
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["name"],
    items: { type: "object", required: ["name"], ...items },
  });
  const card = {
    ...rules(
      ["has a rule", "!has(self.size) || self.size != 2"],
      [
        "has a transition rule",
        "!has(self.size) || !has(oldSelf.size) || self.size != 3 || oldSelf.size != 3",
      ],
    ),
    properties: {
      name: text,
      size: { type: "integer" },
      title: { ...text, ...(has("has a pattern") && { pattern: "^[a-z]+$" }) },
      color: { ...text, ...(has("adds a default") && { default: "red" }) },
      ...(!has("drops a field") && { note: has("changes a type") ? { type: "integer" } : text }),
      owner: { ...text, ...(has("has a format") && { format: "k8s-short-name" }) },
    },
  };
  const cards = has("makes a list atomic")
    ? { type: "array", maxItems: 8, items: { type: "object", properties: card.properties } }
    : keyed(card);
  // A card that is moved here keeps its identity, and meets another schema.
  const strictCard = { properties: { ...card.properties, size: { type: "integer", maximum: 3 } } };
  const lane = {
    ...rules(
      ["freezes a field", "has(self.labels) == has(oldSelf.labels)"],
      [
        "has a costly rule",
        "!has(self.cards) || self.cards.all(a, self.cards.exists_one(b, a.name == b.name))",
      ],
    ),
    properties: { name: text, cards, labels: { type: "object", additionalProperties: text } },
  };
  const free = {
    type: "object",
    "x-kubernetes-preserve-unknown-fields": true,
    ...(has("embeds a resource") && { "x-kubernetes-embedded-resource": true }),
  };
  const content = {
    type: "object",
    properties: { lanes: keyed(lane), spare: keyed(strictCard), free },
  };
  return { type: "object", properties: { spec: content, status: content } };
}

export type Gates = Pick<
  ApiServerOptions,
  "kubernetesVersion" | "featureGates" | "allowPrivileged"
>;

export interface WriteStep {
  readonly collection: string;
  readonly subresource: "" | "/status";
  readonly manager: string;
  /** An update is the current object after a merge patch. */
  readonly type: "update" | (typeof types)["merge" | "apply" | "jsonPatch" | "strategic"];
  readonly body: object;
}

export type Step =
  | { readonly write: WriteStep }
  | { readonly schema: readonly SchemaChange[] }
  | { readonly gates: Gates };

const optional = <T extends object>(shape: { [K in keyof T]: fc.Arbitrary<T[K]> }) =>
  fc.record(shape, { requiredKeys: [], noNullPrototype: true });
const named = (rest: fc.Arbitrary<object>): fc.Arbitrary<object[]> =>
  fc
    .uniqueArray(fc.tuple(fc.constantFrom("a", "b", "c"), rest), {
      selector: ([name]) => name,
      minLength: 1,
    })
    .map((all) => all.map(([name, fields]) => ({ name, ...fields })));

const word = fc.constantFrom("plain", "plain", "other", "A <b> & ü");
const labels = fc.dictionary(fc.constantFrom("x", "10", "9", "a"), fc.constantFrom("p", "q"), {
  noNullPrototype: true,
});
const cards = named(
  optional({
    size: fc.integer({ min: 0, max: 5 }),
    title: word,
    note: word,
    owner: word,
  }),
);
const free = fc.constantFrom(
  { apiVersion: "v1", kind: "Thing", z: { b: [1, null], a: "<" }, metadata: { name: "n", odd: 1 } },
  { apiVersion: "v1", kind: "Thing", z: { a: "<", b: [1, null] }, big: { n: 2n ** 60n } },
  { unknown: { deep: [{ b: 1, a: 2 }] } },
);
const content = optional({ lanes: named(optional({ cards, labels })), spare: cards, free });
const metadata = optional({ labels, annotations: labels });

const containers = named(
  optional({
    env: named(optional({ value: word })),
    securityContext: fc.record({ privileged: fc.boolean() }, { noNullPrototype: true }),
    lifecycle: fc.constant({ stopSignal: "SIGUSR1" }),
  }).map((fields) => ({ image: "web", ...fields })),
);
const selected = { app: "web" };
const deploymentSpec = fc.tuple(containers, fc.nat(2)).map(([containers, replicas]) => ({
  replicas,
  selector: { matchLabels: selected },
  template: { metadata: { labels: selected }, spec: { containers, os: { name: "linux" } } },
}));

const boardPaths = [
  "/spec/spare",
  "/spec/lanes/0/cards",
  "/status/spare",
  "/spec/lanes",
  "/spec/free/z",
];
const operation = fc.oneof(
  fc.constant({ op: "move", from: "/spec/lanes/0/cards", path: "/spec/spare" }),
  fc.record({
    op: fc.constantFrom("move", "copy"),
    from: fc.constantFrom(...boardPaths),
    path: fc.constantFrom(...boardPaths),
  }),
  fc.record({
    op: fc.constant("add"),
    path: fc.constant("/spec/lanes/0/cards/0/size"),
    value: fc.nat(4),
  }),
  fc.record({ op: fc.constant("remove"), path: fc.constant("/spec/lanes/0") }),
);

function writes(
  collection: string,
  type: fc.Arbitrary<WriteStep["type"]>,
  body: fc.Arbitrary<object>,
): fc.Arbitrary<Step> {
  const write = fc.record({
    collection: fc.constant(collection),
    subresource: fc.constantFrom("", "", "/status"),
    manager: fc.constantFrom("one", "one", "two"),
    type,
    body,
  });
  return write.map((write) => ({ write }));
}

const boardWrite = fc.constantFrom("update", types.merge, types.apply);
const deploymentWrite = fc.constantFrom("update", types.strategic, types.apply);
const gates = fc.constantFrom<Gates>(
  { kubernetesVersion: "1.33" },
  { kubernetesVersion: "1.37", allowPrivileged: true },
  {
    kubernetesVersion: "1.37",
    allowPrivileged: false,
    featureGates: { ContainerStopSignals: true },
  },
);

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 30,
    arbitrary: writes(BOARDS, boardWrite, optional({ spec: content, status: content })),
  },
  { weight: 20, arbitrary: writes(BOARDS, boardWrite, fc.record({ metadata })) },
  { weight: 25, arbitrary: writes(BOARDS, fc.constant(types.jsonPatch), fc.tuple(operation)) },
  {
    weight: 12,
    arbitrary: writes(DEPLOYMENTS, deploymentWrite, fc.record({ spec: deploymentSpec })),
  },
  { weight: 8, arbitrary: writes(DEPLOYMENTS, deploymentWrite, fc.record({ metadata })) },
  {
    weight: 8,
    arbitrary: fc.subarray([...schemaChanges], { maxLength: 3 }).map((schema) => ({ schema })),
  },
  { weight: 1, arbitrary: gates.map((gates) => ({ gates })) },
);

/** Writes that change next to nothing, so that all parts are checked or skipped. */
const touches = (mark: number): Step[] =>
  [BOARDS, DEPLOYMENTS].flatMap((collection) =>
    [types.merge, types.apply].map((type) => ({
      write: {
        collection,
        subresource: "",
        manager: "touch",
        type,
        body: {
          metadata: { labels: { [type === types.apply ? "applied" : "merged"]: `${mark}` } },
        },
      },
    })),
  );

const mergePatch = (subresource: WriteStep["subresource"], body: object): Step => ({
  write: { collection: BOARDS, subresource, manager: "one", type: types.merge, body },
});

function writeCard(size: number): Step {
  const card = { name: "a", size, title: "A <b>", note: "plain", owner: "A <b>" };
  return mergePatch("", {
    spec: { lanes: [{ name: "a", cards: [card] }], spare: null, free: null },
  });
}

/** Whatever the seed, each change of the schema meets a stored card that it concerns. */
const eachChange: readonly Step[] = schemaChanges.flatMap((change) => [
  { schema: [] },
  mergePatch("/status", { status: null }),
  writeCard(2),
  { schema: [change] },
  writeCard(3),
]);

export async function sampleSteps(count: number): Promise<Step[]> {
  const steps = [...(await fc.sample(step, { numRuns: count })), ...eachChange];
  return steps.flatMap((one, i) =>
    "write" in one ? [one] : [...touches(2 * i), one, ...touches(2 * i + 1)],
  );
}
