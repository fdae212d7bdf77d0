// Cases in which ordinary requests have their methods, queries, headers and bodies spelled as some
// client might.

import {
  type RawRequest,
  type RawResponse,
  types,
} from "../../../src/apiserver/testing/raw-requests.ts";
import { type Difference, differencesOf } from "./compare.ts";
import type { Random } from "./edits.ts";
import type { Generator } from "./session.ts";
import { isWeb } from "./web-server.ts";

const REQUESTS = 50;

type Choices = Readonly<Record<string, readonly string[]>>;

const booleans = ["true", "True", "1", "false", "False", "0", "", "no"];
const numbers = ["5", "0", "-1", "05", "%2B5", "+5", "5.0", "", "9223372036854775808"];

/** Deno's HTTP server rejects an unescaped ">" before kubun sees the request. */
const greaterThan = isWeb ? "a%3E1" : "a>1";

const anyParameters: Choices = { pretty: booleans, timeout: ["1m", "0", "60", ""], unknown: ["a"] };
const listParameters: Choices = {
  labelSelector: [
    "a",
    "!a",
    "a=b",
    "a%3D%3Db",
    "a!=b",
    "a+in+(b,c)",
    "a%20notin%20(b)",
    "a=",
    greaterThan,
    "a=b,",
    "a=b;c",
    "a=%zz",
    "",
  ],
  fieldSelector: [
    "metadata.name=a",
    "metadata.name!%3Da",
    "metadata.name==b,",
    "metadata.name",
    "a=b",
    "",
  ],
  limit: numbers,
  watch: ["false", "False", "0"],
  resourceVersion: ["", "a"],
  resourceVersionMatch: ["Exact", "exact", ""],
  continue: ["", "a"],
  allowWatchBookmarks: booleans,
  includeObject: ["None", "Object", "none", ""],
};
const writeParameters: Choices = {
  dryRun: ["All", "all", "true", ""],
  fieldManager: ["a", "a+b", "%C3%A9", "%0A", "", "a;b"],
  fieldValidation: ["Strict", "Ignore", "strict", ""],
  force: booleans,
};
const deleteParameters: Choices = {
  gracePeriodSeconds: numbers,
  orphanDependents: booleans,
  propagationPolicy: ["Orphan", "Foreground", "Background", "background", ""],
};

const as = (kind: string): string => `application/json;as=${kind};g=meta.k8s.io;v=v1`;
const headers: Choices = {
  accept: [
    ...["*/*", "", "text/html", "text/html, */*;q=0.1", "application/json; charset=utf-8"],
    ...[
      "application/json;pretty=1",
      "application/json;stream=watch",
      "application/json;q=0.5, application/yaml",
      types.yaml,
    ],
    ...[
      `${types.protobuf},${types.json}`,
      as("Table"),
      as("PartialObjectMetadata"),
      as("PartialObjectMetadataList"),
      `${as("Other")}, */*`,
    ],
  ],
  "user-agent": ["curl/8", "Mozilla/5.0", "a b/1", "/1"],
  "impersonate-user": ["system:anonymous", "nobody", "system:serviceaccount:a:b"],
};

function randomQuery(choices: Choices, random: Random): string[] {
  return Array.from({ length: random.below(3) }, () => {
    const [name, values] = random.pick(Object.entries({ ...anyParameters, ...choices }));
    const pair = (): string => `${name}=${random.pick(values)}`;
    return random.chance(0.8)
      ? pair()
      : random.pick([
          `${pair()}&${pair()}`,
          pair().toUpperCase(),
          `${pair()}&`,
          name === "dryRun" ? name : `${pair()}%`,
        ]);
  });
}

/**
 * What may stand for a slash. Deno's HTTP server resolves dot segments before kubun sees the
 * request.
 */
const slashes = [
  "%2F",
  "%2F",
  "%2f",
  "%252F",
  "//",
  "/%0A/",
  ...(isWeb ? [] : ["/./", "/a/../", "/%2E/", "/a/%2e%2E/", "/../"]),
];

/** The path with another spelling of one of its slashes, or with one at its end. */
function respelled(path: string, random: Random): string {
  const segments = path.split("/");
  const at = 2 + random.below(segments.length - 1);
  return segments.slice(0, at).join("/") + random.pick(slashes) + segments.slice(at).join("/");
}

function randomRequest(collection: string, typeMeta: object, random: Random): RawRequest {
  const object = `${collection}/${random.pick(["a", "a", "a", "a/", "%61", "absent", "a/absent"])}`;
  const body = {
    ...random.some(0.85, typeMeta),
    metadata: { name: "a", labels: { c: "d" } },
    ...random.some(0.2, { unknown: 1 }),
  };
  const [method, path, parameters, type] = random.pick<[string, string, Choices, string?]>([
    ["GET", collection + random.pick(["", "/"]), listParameters],
    ["GET", collection, listParameters],
    ["GET", object, { includeObject: listParameters.includeObject! }],
    ["POST", collection, writeParameters, random.pick([types.json, types.yaml])],
    ["PUT", object, writeParameters, types.json],
    ["PATCH", object, writeParameters, random.pick([types.merge, types.strategic, types.apply])],
    ["DELETE", object, deleteParameters],
    [random.pick(["OPTIONS", "TRACE", "HEAD"]), random.pick([collection, object]), {}],
    [
      random.pick(["GET", "GET", "HEAD", "DELETE"]),
      respelled(random.pick([collection, `${collection}/a`]), random),
      {},
    ],
    [
      random.pick(["GET", "HEAD"]),
      respelled(random.pick([collection, "/apis/apps/v1"]), random),
      {},
    ],
  ]);
  if (method === "POST") body.metadata.name = "new";
  const query = [...(method === "GET" ? [] : ["dryRun=All"]), ...randomQuery(parameters, random)];
  const chosen = Object.entries(headers).filter(([name]) =>
    random.chance(name === "accept" ? 0.4 : 0.1),
  );
  return {
    method,
    path: `${path}?${query.join("&")}`,
    headers: {
      "user-agent": "test",
      ...Object.fromEntries(chosen.map(([name, values]) => [name, random.pick(values)])),
    },
    ...(type && {
      body,
      type: random.chance(0.75)
        ? type
        : random.pick([`${type}; charset=UTF-8`, `${type};`, "", "text/plain", "*/*"]),
    }),
  };
}

/** What a client sees before it parses the body. */
const formOf = ({ code, type, text }: RawResponse): string =>
  `${code} ${type}${text.startsWith("{\n") ? " indented" : ""}`;

function* withForm(ours: RawResponse, upstream: RawResponse): Iterable<Difference> {
  if (formOf(ours) !== formOf(upstream))
    yield { aspect: "form", field: "", ours: formOf(ours), upstream: formOf(upstream) };
  else if (ours.type === types.json && ours.text) yield* differencesOf(ours, upstream);
}

export const spellings: Generator = async (session, random) => {
  const [kind, apiVersion, collection] = random.pick([
    ["ConfigMap", "v1", `/api/v1/namespaces/${session.name}/configmaps`],
    ["Widget", "example.com/v1", `/apis/example.com/v1/namespaces/${session.name}/widgets`],
  ] as const);
  await session.send({
    method: "POST",
    path: "/api/v1/namespaces",
    body: { metadata: { name: session.name } },
  });
  for (const metadata of [
    { name: "a", labels: { z: "", a: "b", 10: "", 9: "" } },
    { name: "b", annotations: { a: "<&>" } },
  ])
    await session.create(kind, collection, { kind, apiVersion, metadata });
  for (let i = 0; i < REQUESTS; i++) {
    const request = randomRequest(collection, { kind, apiVersion }, random);
    const hasOddSegment = /\/\/|\/\.+\/|[%\n]/.test(
      decodeURIComponent(request.path.split("?")[0]!),
    );
    await session.compare(kind, request, withForm, { hasOddSegment });
  }
};
