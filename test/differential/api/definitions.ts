// Cases with generated CRDs: their schemas, their rules, and several versions behind a conversion
// webhook.
import { startConverter } from "../../../src/apiserver/testing/converter.ts";
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { differencesOf } from "./compare.ts";
import type { Schema } from "./custom-resource.ts";
import type { Random } from "./edits.ts";
import { randomExpression } from "./expressions.ts";
import { hasListAsString, objectSchema, operandsOf, randomValue } from "./schemas.ts";
import type { Generator, Session } from "./session.ts";

const CRD = "CustomResourceDefinition";
const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const KIND = "Widget";
const REQUESTS = 30;

const groupOf = ({ name }: Session): string => `${name}.example.com`;
const pathOf = (session: Session, version: string): string =>
  `/apis/${groupOf(session)}/${version}/widgets`;

/** @param schemas of `spec` and `status` in v1, v2 and so on */
function definitionOf(
  session: Session,
  schemas: readonly Record<string, Schema>[],
  conversion?: object,
): object {
  const versions = schemas.map((properties, i) => ({
    name: `v${i + 1}`,
    served: true,
    storage: i === 0,
    subresources: { status: {} },
    schema: { openAPIV3Schema: { type: "object", properties } },
  }));
  const group = groupOf(session);
  return {
    metadata: { name: `widgets.${group}` },
    spec: {
      group,
      scope: "Cluster",
      names: { kind: KIND, plural: "widgets" },
      versions,
      conversion,
    },
  };
}

async function withDefinition(
  session: Session,
  definition: object,
  use: () => Promise<void>,
): Promise<void> {
  if (!(await session.create(CRD, CRDS, definition))) return;
  await session.waitFor({ method: "GET", path: pathOf(session, "v1") }, "WidgetList");
  await use();
  await session.send({ method: "DELETE", path: `${pathOf(session, "v1")}/a` });
  await session.send({ method: "DELETE", path: `${CRDS}/widgets.${groupOf(session)}` });
}

function applyOf(session: Session, version: string, fields: object, rest: string): RawRequest {
  const body = {
    apiVersion: `${groupOf(session)}/${version}`,
    kind: KIND,
    metadata: { name: "a" },
    ...fields,
  };
  return { method: "PATCH", path: `${pathOf(session, version)}/a${rest}`, type: types.apply, body };
}

async function writeObjects(
  session: Session,
  schemas: readonly Record<string, Schema>[],
  random: Random,
): Promise<void> {
  for (let i = 0; i < REQUESTS && !session.hasDiverged; i++) {
    const index = random.below(schemas.length);
    const version = `v${index + 1}`;
    const [field, subresource] = random.chance(0.15) ? ["status", "/status"] : ["spec", ""];
    const value = randomValue(schemas[index]![field]!, random);
    const rest = `${subresource}?fieldManager=${random.pick(["one", "two"])}${random.chance(0.1) ? "&fieldValidation=Strict" : ""}`;
    const apply = applyOf(session, version, { [field]: value }, rest);
    const create = {
      method: "POST",
      path: `${pathOf(session, version)}?fieldManager=one`,
      body: apply.body,
    };
    const others: RawRequest[] = [
      apply,
      apply,
      { ...apply, path: `${apply.path}&force=true` },
      { ...apply, type: types.merge },
      { ...apply, type: types.jsonPatch, body: [{ op: "add", path: `/${field}`, value }] },
      { method: "GET", path: `${pathOf(session, version)}/a` },
    ];
    const request = random.pick(i === 0 ? [create, apply] : others);
    await session.compare(KIND, request, differencesOf, {
      hasListAsString: hasListAsString(value, schemas[index]![field]),
    });
  }
}

export const customResources: Generator = (session, random) => {
  const schemas = [{ spec: objectSchema(random, 3), status: objectSchema(random, 1) }];
  return withDefinition(session, definitionOf(session, schemas), () =>
    writeObjects(session, schemas, random),
  );
};

export const convertedResources: Generator = async (session, random) => {
  const names = ["first", "second", "third"].slice(0, random.pick([2, 3]));
  await using converter = startConverter(names);
  const [{ properties }, renamed, status] = [
    objectSchema(random, 1),
    objectSchema(random, 2).properties!.a!,
    objectSchema(random, 1),
  ];
  const schemas = names.map((name) => ({
    spec: { type: "object", properties: { ...properties, [name]: renamed } },
    status,
  }));
  await withDefinition(session, definitionOf(session, schemas, converter.conversion), () =>
    writeObjects(session, schemas, random),
  );
};

const text: Schema = { type: "string", maxLength: 30 };
const everyType: Record<string, Schema> = {
  i: { type: "integer" },
  n: { type: "number" },
  s: text,
  b: { type: "boolean" },
  d: { ...text, format: "duration" },
  t: { ...text, format: "date-time" },
  ints: { type: "array", maxItems: 3, items: { type: "integer" } },
  texts: { type: "array", maxItems: 3, items: text },
  m: { type: "object", maxProperties: 3, additionalProperties: text },
};

/** Many rules in one CRD. Each that fails names itself or shows a value. */
export const celRules: Generator = async (session, random) => {
  const spec: Schema = { type: "object", properties: everyType, required: Object.keys(everyType) };
  const operands = operandsOf(spec, "self");
  const all = Array.from({ length: 20 }, () => {
    const value = randomExpression("string", operands, random, 3);
    return random.pick([
      { rule: randomExpression("bool", operands, random, 3) },
      { rule: `${value} == '-'`, messageExpression: value },
    ]);
  });
  // A field for each rule, so that each has a cause of its own.
  const ruled = (rules: readonly object[]): object =>
    definitionOf(session, [
      Object.fromEntries(
        rules.map((rule, i) => [`f${i}`, { ...spec, "x-kubernetes-validations": [rule] }]),
      ),
    ]);
  const responses = await session.compare(CRD, {
    method: "POST",
    path: `${CRDS}?dryRun=All&fieldManager=test`,
    body: ruled(all),
  });
  const valid = all.filter((_, i) => !responses.some(({ text }) => text.includes(`[f${i}]`)));
  await withDefinition(session, ruled(valid), async () => {
    for (let i = 0; i < 3; i++) {
      const value = randomValue(spec, random, 0);
      await session.compare(
        KIND,
        applyOf(
          session,
          "v1",
          Object.fromEntries(valid.map((_, i) => [`f${i}`, value])),
          "?fieldManager=one&dryRun=All",
        ),
      );
    }
  });
};
