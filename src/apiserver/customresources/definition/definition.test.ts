import { expect, test } from "bun:test";
import type {
  CustomResourceDefinition,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import { customResourceDefinition } from "../../../api/kinds/apiextensions/custom-resource-definition.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { acceptNames } from "./names.ts";
import { statusOf } from "./status.ts";
import { validateCrd } from "./validate.ts";
import { schemaWarnings } from "./warnings.ts";

type Change = (definition: CustomResourceDefinition) => void;

/** A valid CRD with a change applied. */
function define(
  change: Change = () => {},
  spec: JSONSchemaProps = { type: "object" },
): CustomResourceDefinition {
  const definition: CustomResourceDefinition = {
    metadata: { name: "widgets.example.com" },
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "widgets", kind: "Widget" },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: "object", properties: { spec } } },
        },
      ],
    },
  };
  change(definition);
  customResourceDefinition.defaults!(definition, defaultGates);
  return definition;
}

const wrong = (definition: CustomResourceDefinition, old?: CustomResourceDefinition) =>
  validateCrd(definition, old, defaultGates).map(({ field, message }) => `${field}: ${message}`);
const WITHIN = "spec.validation.openAPIV3Schema.properties[spec]";

test.each<[string, Change, string]>([
  [
    "a name",
    (d) => (d.metadata.name = "x"),
    'metadata.name: Invalid value: "x": must be spec.names.plural+"."+spec.group',
  ],
  [
    "a scope",
    (d) => (d.spec.scope = "Odd"),
    'spec.scope: Unsupported value: "Odd": supported values: "Cluster", "Namespaced"',
  ],
  [
    "a version",
    (d) => {
      d.spec.versions[0]!.storage = false;
      d.status = { storedVersions: ["v1"] };
    },
    "must have exactly one version marked as storage version",
  ],

  [
    "a schema",
    (d) => delete d.spec.versions[0]!.schema,
    "spec.versions[0].schema.openAPIV3Schema: Required value",
  ],
  [
    "a kind",
    (d) => (d.spec.names.listKind = "Widget"),
    'spec.names.listKind: Invalid value: "Widget": kind and listKind may not be the same',
  ],
  [
    "a column",
    (d) =>
      (d.spec.versions[0]!.additionalPrinterColumns = [
        { name: "A", type: "text", jsonPath: ".a" },
      ]),
    'spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of boolean,date,integer,number,string',
  ],
  [
    "a group of Kubernetes' own",
    (d) => {
      d.spec.group = "a.k8s.io";
      d.metadata.name = "widgets.a.k8s.io";
    },
    'metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must have approval annotation "api-approved.kubernetes.io", see https://github.com/kubernetes/enhancements/pull/1111',
  ],
  [
    "a conversion",
    (d) =>
      (d.spec.conversion = {
        strategy: "Webhook",
        webhook: { clientConfig: { url: "http://a" }, conversionReviewVersions: ["v1"] },
      }),
    `spec.conversion.webhookClientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]`,
  ],
])("%s is rejected if invalid", (_, change, text) => {
  const found = wrong(define(change));
  expect(found).toHaveLength(1);
  expect(found[0]).toContain(text);
});

const text = { type: "string" };

test.each<[JSONSchemaProps, string[]]>([
  [{ type: "object", properties: { a: text } }, []],
  [
    { type: "file" },
    [
      `${WITHIN}.type: Unsupported value: "file": supported values: "array", "boolean", "integer", "number", "object", "string"`,
    ],
  ],
  [
    {
      type: "array",
      items: { type: "object", properties: { a: text } },
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["a"],
    },
    [
      `${WITHIN}.items.properties[a].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property`,
    ],
  ],
  [
    { type: "object", properties: { a: text }, default: { b: 1 } },
    [`${WITHIN}.default: Invalid value: {"b":1}: must not have unknown fields`],
  ],
  [
    {
      type: "object",
      properties: { a: { "x-kubernetes-int-or-string": true, default: 0.5 } },
      default: { a: true },
    },
    [],
  ],
  [
    { type: "integer", minimum: 3, default: 1 },
    [`${WITHIN}.default: Invalid value: 1:  in body should be greater than or equal to 3`],
  ],
  [
    { type: "string", "x-kubernetes-validations": [{ rule: "self.size() > 1" }, { rule: "self" }] },
    [
      `${WITHIN}.x-kubernetes-validations[1].rule: Invalid value: {"Rule":"self","Message":"","MessageExpression":"","Reason":null,"FieldPath":"","OptionalOldSelf":null}: cel expression must evaluate to a bool`,
    ],
  ],
  [
    {
      type: "array",
      items: text,
      "x-kubernetes-validations": [{ rule: "self.all(x, self.all(y, x == y))" }],
    },
    [
      `${WITHIN}.x-kubernetes-validations[0].rule: Forbidden: estimated rule cost exceeds budget by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)`,
      "spec.validation.openAPIV3Schema",
    ],
  ],
])("a schema must follow upstream's rules: %j", (schema, expected) => {
  const found = wrong(define(undefined, schema));
  for (const text of expected) expect(found.join("\n")).toContain(text);
  if (expected.length === 0) expect(found).toEqual([]);
});

test("an unknown format causes one warning", () => {
  const odd = define(undefined, { type: "string", format: "odd" });
  expect([
    schemaWarnings(odd, undefined, defaultGates),
    schemaWarnings(odd, odd, defaultGates),
  ]).toEqual([['unrecognized format "odd"'], []]);
  expect(
    schemaWarnings(
      define(undefined, { type: "string", format: "date-time" }),
      undefined,
      defaultGates,
    ),
  ).toEqual([]);
});

test("an update may keep existing violations, but not add any", () => {
  const old = define(undefined, { type: "file" });
  expect(wrong(define(undefined, { type: "file", description: "a" }), old)).toEqual([]);
  expect(wrong(define(undefined, { type: "file" }), define())).toHaveLength(1);
});

test("storage-related fields are immutable once the CRD is established", () => {
  const old = define((d) => {
    d.status = {
      conditions: [{ type: "Established", status: "True" }],
      storedVersions: ["v1", "v0"],
    };
  });
  const next = define((d) => {
    d.spec.scope = "Cluster";
    d.status = old.status;
  });
  expect(wrong(next, old)).toEqual([
    'spec.scope: Invalid value: "Cluster": field is immutable',
    expect.stringContaining(
      'status.storedVersions[1]: Invalid value: "v0": missing from spec.versions',
    ),
  ]);
});

test("a name belongs to the CRD that claimed it first", () => {
  const now = "2026-01-01T00:00:00Z";
  const first = define((d) => (d.spec.names.shortNames = ["w"]));
  first.status = statusOf(first, [first], now);
  const second = define((d) => {
    d.metadata.name = "wires.example.com";
    d.spec.names = { plural: "wires", singular: "wire", kind: "Widget", shortNames: ["w", "wi"] };
  });
  const verdict = acceptNames(second, [first, second]);
  expect(verdict.accepted).toEqual({ plural: "wires", singular: "wire", kind: "" });
  const { conditions } = statusOf(second, [first, second], now);
  expect(conditions).toEqual([
    {
      type: "NamesAccepted",
      status: "False",
      lastTransitionTime: now,
      reason: "ListKindConflict",
      message: '"WidgetList" is already in use',
    },
    {
      type: "Established",
      status: "False",
      lastTransitionTime: now,
      reason: "NotAccepted",
      message: "not all names are accepted",
    },
  ]);
});

test("an up-to-date status is returned unchanged", () => {
  const definition = define();
  definition.status = statusOf(definition, [definition], "2026-01-01T00:00:00Z");
  expect(statusOf(definition, [definition], "2026-01-02T00:00:00Z")).toBe(definition.status);
});

test("a stored version counts only for the first version of its name", () => {
  const twice = define((d) => {
    d.spec.versions.unshift({ ...d.spec.versions[0]!, storage: false });
    d.status = { storedVersions: ["v1"] };
  });
  expect(wrong(twice).join()).toContain("must have the storage version v1");
});

test("a default reports a rule's invalid constant as a compile error, unless the rule is already stored", () => {
  const definition = define(undefined, {
    type: "boolean",
    default: true,
    "x-kubernetes-validations": [{ rule: "self || bool('x')" }],
  });
  expect(wrong(definition)).toEqual([
    expect.stringMatching(/\.default: .*rule compile error: program instantiation failed/),
  ]);
  expect(wrong(definition, definition)).toEqual([]);
});
