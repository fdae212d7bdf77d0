// The conformance cases of the CEL specification, as far as Kubernetes' environment has what they
// use.
import { expect, test } from "bun:test";
import { tests as conformance } from "@bufbuild/cel-spec/testdata/conformance.js";
import { CelError, compileExpression, types, type Value } from "./mod.ts";
import { isMap, List, MutableMap, TypeValue, Uint } from "./model/values.ts";

/** A cel.expr.Value, a cel.expr.Type and a SimpleTest, in protobuf's JSON form. */
interface SpecValue {
  nullValue?: null;
  boolValue?: boolean;
  int64Value?: string;
  uint64Value?: string;
  doubleValue?: number | string;
  stringValue?: string;
  bytesValue?: string;
  typeValue?: string;
  listValue?: { values?: SpecValue[] };
  mapValue?: { entries?: { key: SpecValue; value: SpecValue }[] };
}

interface SpecType {
  primitive?: string;
  listType?: { elemType: SpecType };
  mapType?: { keyType: SpecType; valueType: SpecType };
}

interface Case {
  name: string;
  expr: string;
  container?: string;
  disableCheck?: boolean;
  checkOnly?: boolean;
  typeEnv?: { name: string; ident?: { type: SpecType } }[];
  bindings?: Record<string, { value: SpecValue }>;
  value?: SpecValue;
  evalError?: object;
  typedResult?: { result?: SpecValue };
}

/** Kubernetes has no protobuf messages or enums in CEL, and does not load these extensions. */
const otherSuites = [
  "block_ext",
  "encoders_ext",
  "math_ext",
  "network_ext",
  "proto2_ext",
  "proto2",
  "proto3",
  "enums",
  "dynamic",
  "wrappers",
];
const USES_MESSAGES =
  /TestAllTypes|google\.protobuf\.(?!Timestamp$|Duration$)|objectValue|messageType/;

const primitives: Record<string, types.Type> = {
  BOOL: types.boolType,
  INT64: types.intType,
  UINT64: types.uintType,
  DOUBLE: types.doubleType,
  STRING: types.stringType,
  BYTES: types.bytesType,
};

function typeFrom({ primitive = "", listType, mapType }: SpecType): types.Type {
  if (listType) return types.list(typeFrom(listType.elemType));
  if (mapType) return types.map(typeFrom(mapType.keyType), typeFrom(mapType.valueType));
  return primitives[primitive] ?? types.dynType;
}

function valueFrom(v: SpecValue): Value {
  if (v.int64Value !== undefined) return BigInt(v.int64Value);
  if (v.uint64Value !== undefined) return new Uint(BigInt(v.uint64Value));
  if (v.doubleValue !== undefined) return Number(v.doubleValue);
  if (v.bytesValue !== undefined) return new Uint8Array(Buffer.from(v.bytesValue, "base64"));
  if (v.typeValue !== undefined) return new TypeValue(types.opaque(v.typeValue));
  if (v.listValue) return new List((v.listValue.values ?? []).map(valueFrom));
  if (v.mapValue)
    return (v.mapValue.entries ?? []).reduce(
      (map, e) => map.add(valueFrom(e.key), valueFrom(e.value)),
      new MutableMap(),
    );
  return v.boolValue ?? v.stringValue ?? null;
}

/** Equal only for values of the same type, unlike CEL's own equality. */
function describe(v: Value): string {
  if (v instanceof List) return `[${v.items.map(describe)}]`;
  if (v instanceof Uint) return `${v.value}u`;
  if (v instanceof TypeValue) return `type ${v.type.name}`;
  if (v instanceof Uint8Array) return `bytes ${Buffer.from(v).toString("hex")}`;
  if (!isMap(v)) return `${typeof v} ${v}`;
  const entries = v.keys().map((key) => `${describe(key)}: ${describe(v.get(key)!)}`);
  return `{${entries.sort()}}`;
}

/** The result, or the error of compiling or evaluating. */
function outcome({ expr, typeEnv = [], bindings = {} }: Case): string {
  const variables = Object.fromEntries(
    typeEnv.flatMap(({ name, ident }) => (ident ? [[name, typeFrom(ident.type)]] : [])),
  );
  const compiled = compileExpression(expr, { variables, hasBind: true });
  if ("error" in compiled) return `error: ${compiled.error}`;
  try {
    return describe(compiled.program((name) => bindings[name] && valueFrom(bindings[name].value)));
  } catch (error) {
    if (error instanceof CelError) return `error: ${error.message}`;
    throw error;
  }
}

function agrees(c: Case, got: string): boolean {
  if (c.evalError) return got.startsWith("error: ");
  return got === describe(valueFrom(c.value ?? c.typedResult?.result ?? { boolValue: true }));
}

const cases = (conformance.suites ?? [])
  .filter(({ name }) => !otherSuites.includes(name))
  .flatMap((suite) =>
    (suite.suites ?? []).flatMap((section) =>
      (section.tests ?? []).map(
        ({ original }) =>
          ({
            ...original,
            name: `${suite.name}/${section.name}/${original.name}`,
          }) as unknown as Case,
      ),
    ),
  )
  .filter((c) => !c.container && !c.checkOnly && !USES_MESSAGES.test(JSON.stringify(c)));

/** Where kube-apiserver 1.35 gives another result than the specification, and that result. */
const asInKubernetes: Readonly<Record<string, string>> = {
  "fields/qualified_identifier_resolution/map_value_repeat_key": "bigint 3",
  "optionals/optionals/map_null_entry_no_such_key": "boolean false",
  "optionals/optionals/map_present_key_invalid_field": "boolean false",
  "string_ext/value_errors/indexof_out_of_range": "boolean true",
  "string_ext/value_errors/lastindexof_out_of_range": "boolean true",
};

/** Kubernetes has version 2 of the strings extension, which formats these in its own way. */
const usesOldFormat = ({ name }: Case): boolean =>
  /^string_ext\/format\/.*(scientific|NaN|infinity|list|map)/.test(name);

/** Kubernetes type-checks every expression, and refuses literal lists and maps of mixed types. */
const isRefusedByChecker = (c: Case, got: string): boolean =>
  c.disableCheck
    ? got.startsWith("error: compilation failed: ERROR: <input>")
    : /expected type '.*' but found/.test(got);

test("the specification's cases give its results", () => {
  const run = cases.filter((c) => !usesOldFormat(c)).map((c) => [c, outcome(c)] as const);
  const others = run.filter(([c, got]) => !agrees(c, got));
  const unexplained = others.filter(([c, got]) => !isRefusedByChecker(c, got));
  expect(Object.fromEntries(unexplained.map(([{ name }, got]) => [name, got]))).toEqual(
    asInKubernetes,
  );
  expect({
    agree: run.length - others.length,
    refused: others.length - unexplained.length,
  }).toEqual({ agree: 1306, refused: 71 });
});

test.each([
  ["has(dyn(null).a) || has(dyn(1).a) || dyn(null)[?0].hasValue()", "boolean false"],
  ["has(dyn([1]).a)", "error: unsupported index type 'string' in list"],
  ["dyn(1).a", "error: no such key: a"],
  ["uint(-0.5)", "error: unsigned integer overflow"],
  ["'%e %e'.format([2.71828, double('Infinity')])", "string 2.718280×10⁰⁰      ∞"],
  ["'%s'.format([[6, 4.2, 'a']])", 'string [6, 4.200000, "a"]'],
])("as in kube-apiserver, %s is %s", (expr, expected) => {
  expect(outcome({ name: "", expr })).toBe(expected);
});

test("a field name in backticks is refused in a new expression", () => {
  const compiled = compileExpression("{'a.b': 1}.`a.b` == 1", { variables: {}, isNew: true });
  expect(compiled).toEqual({ error: expect.stringContaining("unsupported syntax: '`'") });
});
