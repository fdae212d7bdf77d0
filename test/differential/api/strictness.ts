// Bodies with unknown and repeated fields at random places, in every format and with every
// fieldValidation. Clients show the warnings and errors in their order.
import { type RawResponse, types } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Difference } from "./compare.ts";
import type { Random } from "./edits.ts";
import type { Generator } from "./session.ts";

const REQUESTS = 20;

/** An object that can have a key twice. */
class Members {
  readonly pairs: [string, unknown][];
  constructor(pairs: [string, unknown][]) {
    this.pairs = pairs;
  }
}

/** Adds members to the objects of a value, except to maps, whose keys are never unknown. */
function disturbed(value: unknown, random: Random): unknown {
  if (Array.isArray(value)) return value.map((item) => disturbed(item, random));
  if (typeof value !== "object" || value === null) return value;
  // A repeated key directly follows the first, because kubun orders its error by that one's place.
  const runs = Object.entries(value).map(([key, member]): [string, unknown][] => {
    const isMap = /abels$|^value$/.test(key);
    const pair: [string, unknown] = [key, isMap ? member : disturbed(member, random)];
    return typeof member !== "object" && random.chance(0.1) ? [pair, pair] : [pair];
  });
  for (const name of ["aaa", "zzz"])
    if (random.chance(0.15)) runs.splice(random.below(runs.length + 1), 0, [[name, 1]]);
  return new Members(runs.flat());
}

/** JSON with a member on each line, which is YAML too. */
function textOf(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(textOf)}]`;
  if (!(value instanceof Members)) return JSON.stringify(value);
  return `{${value.pairs.map(([key, member]) => `\n "${key}": ${textOf(member)}`)}}`;
}

/** The object that an error quotes has its keys in another order. */
function outcomeOf({ code, text, warnings }: RawResponse): string {
  const message: string = code < 400 ? "" : JSON.parse(text).message;
  return JSON.stringify([code, warnings, message.replace(/Invalid value: ".*[}\]]": /s, "")]);
}

function* differences(...responses: [RawResponse, RawResponse]): Iterable<Difference> {
  const [ours, upstream] = responses.map(outcomeOf) as [string, string];
  if (ours !== upstream) yield { aspect: "form", field: "strictness", ours, upstream };
}

const labels = { a: "b" };
const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "i" }] } };

export const strictness: Generator = async (session, random) => {
  const [kind, apiVersion, plural, spec] = random.pick([
    [
      "Deployment",
      "apps/v1",
      "deployments",
      { selector: { matchLabels: labels }, template, replicas: 1 },
    ],
    ["Widget", "example.com/v1", "widgets", { replicas: 1 }],
  ] as const);
  const collection = `/apis/${apiVersion}/namespaces/${session.name}/${plural}`;
  const objectOf = (name: string) => ({ kind, apiVersion, metadata: { name }, spec });
  const namespace = { metadata: { name: session.name } };
  await session.send({ method: "POST", path: "/api/v1/namespaces", body: namespace });
  await session.create(kind, collection, objectOf("a"));
  const operations = [
    { op: "add", path: "/metadata/labels", value: labels },
    { op: "add", path: "/spec/b", value: 1 },
  ];
  for (let i = 0; i < REQUESTS; i++) {
    const [method, type, value] = random.pick<[string, string, object]>([
      ["POST", types.json, objectOf("new")],
      ["POST", types.yaml, objectOf("new")],
      ["PATCH", types.merge, { spec }],
      ["PATCH", kind === "Widget" ? types.merge : types.strategic, { spec }],
      ["PATCH", types.jsonPatch, operations.slice(0, 1 + random.below(2))],
    ]);
    const query = `dryRun=All&fieldValidation=${random.pick(["Strict", "Warn", "Warn", "Ignore"])}`;
    const path = `${collection}${method === "POST" ? "" : "/a"}?${query}`;
    const body = Buffer.from(textOf(disturbed(value, random)));
    await session.compare(kind, { method, path, type, body }, differences);
  }
};
