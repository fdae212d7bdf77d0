// Sends corrupted objects through every write path. Each must be accepted or rejected, without a
// server error.
//
// @integration
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { kindOf } from "../api/kinds/mod.ts";
import { type ApiResponse, startApiServer } from "../testing/api-server.ts";
import { rounds, seed, seeded } from "../testing/seed.ts";

type Json = Record<string, unknown>;

/** Replacements for valid values. */
const odd = [
  null,
  null,
  null,
  "",
  "x",
  "x".repeat(300),
  0,
  -1,
  1.5,
  2 ** 53,
  true,
  {},
  { a: null },
  [],
  [null],
  [{}],
  ["x"],
];

const definition: Json = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "as.b.c" },
  spec: {
    group: "b.c",
    scope: "Cluster",
    names: { plural: "as", kind: "A", shortNames: ["x"] },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        subresources: {
          status: {},
          scale: { specReplicasPath: ".spec.r", statusReplicasPath: ".status.r" },
        },
        additionalPrinterColumns: [{ name: "a", type: "string", jsonPath: ".spec.a" }],
        schema: {
          openAPIV3Schema: {
            type: "object",
            properties: {
              spec: {
                type: "object",
                properties: { a: { type: "string", default: "x" }, r: { type: "integer" } },
                "x-kubernetes-validations": [{ rule: "self.a != 'z'" }],
              },
              status: { type: "object", properties: { r: { type: "integer" } } },
            },
          },
        },
      },
    ],
  },
};

/** Objects of many kinds that upstream accepted. */
const good = readFileSync(
  join(import.meta.dirname, "../api/validation/testdata/upstream.txt"),
  "utf8",
)
  .trimEnd()
  .split("\n")
  .flatMap((line): Json[] => {
    const [name, errors, text] = line.split("\t") as [string, string, string];
    const [group, version, kind] = name.split("/") as [string, string, string];
    return errors === ""
      ? [{ ...JSON.parse(text), apiVersion: group ? `${group}/${version}` : version, kind }]
      : [];
  })
  .concat(definition);

function pathOf({ apiVersion, kind }: Json): string {
  const [group, version] = `${apiVersion}`.includes("/")
    ? (`${apiVersion}`.split("/") as [string, string])
    : ["", `${apiVersion}`];
  const { plural, namespaced } = kindOf({ group, version, kind: `${kind}` })!;
  return `${group ? `/apis/${group}` : "/api"}/${version}${namespaced ? "/namespaces/default" : ""}/${plural}`;
}

/** Every nested value, as its parent and key. */
function places(value: unknown): [within: Json, name: string][] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, below]) => [
    [value as Json, name],
    ...places(below),
  ]);
}

test("a corrupted object never causes a server error", async () => {
  const random = seeded();
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  await using server = await startApiServer();
  const make = (path: string, object: Json) =>
    server.call("POST", `/api/v1/namespaces/default/${path}`, { apiVersion: "v1", ...object });
  // These objects make more admission plugins process a pod before validation.
  await make("serviceaccounts", { kind: "ServiceAccount", metadata: { name: "default" } });
  const limits = [
    { type: "Container", default: { memory: "1Gi" } },
    { type: "Pod", max: { cpu: "1000" } },
  ];
  await make("limitranges", { kind: "LimitRange", metadata: { name: "limits" }, spec: { limits } });
  await make("resourcequotas", {
    kind: "ResourceQuota",
    metadata: { name: "quota" },
    spec: { hard: { "requests.cpu": "1000" } },
  });
  const codes = new Map<number, number>();
  const check = ({ code, body }: ApiResponse, how: string, sent: unknown) => {
    codes.set(code, (codes.get(code) ?? 0) + 1);
    // Upstream has this code for an apply or a strategic patch whose lists lack their keys.
    if (
      code < 500 ||
      /^failed to create typed patch object|^map: .* does not contain declared merge key/s.test(
        body.message,
      )
    )
      return;
    throw new Error(
      `KUBUN_SEED=${seed}: ${how} was answered with ${code} ${body.message}: ${JSON.stringify(sent)}`,
    );
  };
  for (let round = rounds(60); round > 0; round--) {
    const whole = structuredClone(pick(good));
    const {
      resourceVersion: _,
      uid: __,
      namespace: ___,
      ...metadata
    } = (whole.metadata ?? {}) as Json;
    whole.metadata = { name: "x", ...metadata };
    const path = pathOf(whole);
    const at = `${path}/${(whole.metadata as Json).name}`;
    const created = await server.call("POST", path, whole);
    check(created, `POST ${path}`, whole);
    const wrong = structuredClone(
      random() < 0.5 && created.code === 201 ? (created.body as Json) : whole,
    );
    for (let n = random() < 0.5 ? 1 : 2; n > 0; n--) {
      const [within, name] = pick(
        places(wrong).filter(([, name]) => name !== "apiVersion" && name !== "kind"),
      );
      within[name] = structuredClone(pick(odd));
    }
    check(await server.call("PUT", at, wrong), `PUT ${at}`, wrong);
    check(await server.call("PUT", `${at}/status`, wrong), `PUT ${at}/status`, wrong);
    for (const type of ["merge-patch+json", "strategic-merge-patch+json", "apply-patch+yaml"]) {
      const query = type.startsWith("apply") ? "?fieldManager=a&force=true" : "";
      check(
        await server.call("PATCH", `${at}${query}`, wrong, `application/${type}`),
        `PATCH ${at} by ${type}`,
        wrong,
      );
    }
    check(await server.call("DELETE", `${at}?gracePeriodSeconds=0`), `DELETE ${at}`, undefined);
    const { metadata: stored } = wrong;
    if (typeof stored === "object" && stored !== null)
      for (const name of ["uid", "resourceVersion"]) delete (stored as Json)[name];
    check(await server.call("POST", `${path}?dryRun=All`, wrong), `POST ${path}`, wrong);
  }
  const some = (min: number, max: number) =>
    [...codes].some(([code, n]) => code >= min && code < max && n > rounds(60) / 3);
  expect([some(200, 300), some(400, 500)]).toEqual([true, true]);
});

test.each<[what: string, path: string, object: Json, refusal: string]>([
  [
    "a pod",
    "/api/v1/namespaces/default/pods",
    { apiVersion: "v1", kind: "Pod", spec: { containers: null } },
    "spec.containers: Required value",
  ],
  [
    "a definition",
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
    { ...definition, spec: { ...(definition.spec as Json), versions: null } },
    "must have exactly one version marked as storage version",
  ],
])("%s whose list is null is refused as one with none", async (_, path, object, refusal) => {
  await using server = await startApiServer();
  const make = (resource: string, kind: string, more = {}) =>
    server.call("POST", `/api/v1/namespaces/default/${resource}`, {
      apiVersion: "v1",
      kind,
      metadata: { name: "default" },
      ...more,
    });
  await make("serviceaccounts", "ServiceAccount");
  await make("limitranges", "LimitRange", {
    spec: { limits: [{ type: "Container", default: { memory: "1Gi" } }] },
  });
  const { code, body } = await server.call("POST", path, { metadata: { name: "a" }, ...object });
  expect(code).toBe(422);
  expect(body.message).toContain(refusal);
});
