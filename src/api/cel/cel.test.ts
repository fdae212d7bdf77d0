import { expect, test } from "bun:test";
import { FeatureGates } from "../features/gates.ts";
import {
  CelError,
  CostExceeded,
  CostTracker,
  compileExpression,
  fromJson,
  PER_CALL_COST_LIMIT,
  type Schema,
  typeOfSchema,
  types,
} from "./mod.ts";

const schema: Schema = {
  type: "object",
  properties: {
    replicas: { type: "integer" },
    ratio: { type: "number" },
    name: { type: "string", maxLength: 10 },
    text: { type: "string" },
    hosts: {
      type: "array",
      maxItems: 5,
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["host-name"],
      items: {
        type: "object",
        required: ["host-name"],
        properties: { "host-name": { type: "string", maxLength: 20 }, port: { type: "integer" } },
      },
    },
    labels: {
      type: "object",
      maxProperties: 3,
      additionalProperties: { type: "string", maxLength: 5 },
    },
    limit: { "x-kubernetes-int-or-string": true },
    since: { type: "string", format: "date-time" },
    wait: { type: "string", format: "duration" },
  },
};
const self = {
  replicas: 3,
  ratio: 2,
  name: "héllo",
  text: "one two",
  hosts: [{ "host-name": "a", port: 80 }, { "host-name": "b" }],
  labels: { app: "web" },
  limit: "5%",
  since: "2024-02-03T04:05:06+02:00",
  wait: "1h30m",
};
const variables = { self: typeOfSchema(schema)! };

function evaluate(source: string, limit?: number) {
  const compiled = compileExpression(source, { variables, costRoot: variables.self });
  if ("error" in compiled) throw new Error(compiled.error);
  const meter = new CostTracker(limit);
  const value = compiled.program(
    (name) => (name === "self" ? fromJson(self, schema) : undefined),
    meter,
  );
  return { value, spent: meter.actualCost, most: compiled.maxCost };
}

// The runtime and estimated costs that kube-apiserver reports for the same rules.
test.each<[rule: string, spent: number, most: number]>([
  ["self.replicas > 2 && self.name.size() == 5", 7, 7],
  ["self.hosts.all(h, h.host__dash__name != '')", 13, 28],
  ["self.hosts.exists(h, has(h.port) && h.port == 80)", 14, 38],
  ["self.labels.all(k, self.labels[k].startsWith('w'))", 10, 27],
  ["self.text.matches('^one')", 3, 314575],
  ["self.hosts.map(h, h.host__dash__name).size() == 2", 33, 85],
  ["self.name in ['héllo', 'x']", 2, 14],
  ["self.since.getHours() == 2 && string(self.since).endsWith('+02:00')", 10, 8],
  ["[1, 2].exists(x, 1 / (x - 1) == 1)", 17, 27],
  ["[3, 1, 2].sort() == [1, 2, 3] && ['bb', 'a'].sortBy(s, s.size()) == ['a', 'bb']", 81, 141],
  ["type(self.limit) == string ? self.limit == '5%' : self.limit == 5", 7, 7],
])("%s costs %d of at most %d", (rule, spent, max) => {
  expect(evaluate(rule)).toEqual({ value: true, spent, most: max });
});

test.each([
  "1 + 2 * 3 == 7 && -7 / 2 == -3 && -7 % 2 == -1 && 7u / 2u == 3u",
  "dyn(1) == 1.0 && 1u < 1.5 && double('1e3') == 1000.0",
  "self.ratio == 2.0 && type(self.ratio) == double && type(self.replicas) == int",
  "self.since.getHours() == 2 && self.since.getHours('+02:00') == 4 && string(self.since).endsWith('+02:00')",
  "self.since + self.wait > self.since && self.wait == duration('90m')",
  "self.hosts[?7].?port.orValue(1) == 1 && !self.hosts[1].?port.hasValue()",
  "{'a': 1, ?'b': optional.none()}.size() == 1 && [1, ?optional.of(2)] == [1, 2]",
  "[3, 1, 2].sort() == [1, 2, 3] && ['bb', 'a'].sortBy(s, s.size()) == ['a', 'bb'] && [1, 1].distinct() == [1]",
  "self.hosts.transformMap(i, h, has(h.port), h.port) == {0: 80}",
  "sets.equivalent([1, 2], [2, 1, 1]) && [1, 2, 3].max() == 3 && ['a', 'b'].join('-') == 'a-b'",
  "'%s %d %.1f %x %s'.format([self.name, 3, 2.25, 255, [1, 2]]) == 'héllo 3 2.2 ff [1, 2]'",
  "'tacocat'.substring(4) == 'cat' && 'héllo'.indexOf('l') == 2 && 'a,b,c'.split(',', 2) == ['a', 'b,c']",
  "'a1b22'.findAll('[0-9]+') == ['1', '22'] && 'abc'.find('[x-z]') == ''",
  "quantity('1.5Gi').isGreaterThan(quantity('1G')) && quantity('50k').add(20) == quantity('50020')",
  "cidr('192.168.0.0/16').containsIP('192.168.1.1') && ip('::1').isLoopback() && !isIP('1.2.3')",
  "url('https://user@example.com:8080/a b?q=1').getHost() == 'example.com:8080'",
  "semver('1.0.0-rc.1').isLessThan(semver('1.0.0')) && semver('v1.2', true).minor() == 2",
  "!format.dns1123Label().validate('my-name').hasValue() && format.named('uuid').hasValue()",
  "1 / 0 == 1 || true",
  "[1, 2].exists(x, 1 / (x - 1) == 1)",
  "r'\\d' == '\\\\d' && b'\\xff'.size() == 1 && '\\u00e9' == 'é' && '''a\n''' == 'a\\n'",
])("holds: %s", (rule) => {
  expect(evaluate(rule).value).toBe(true);
});

test("a stored list can mix types after a dyn element, and a new one cannot", () => {
  const source = "[[1], [dyn(1)], ['a']].size() == 3";
  expect(compileExpression(source, { variables })).not.toHaveProperty("error");
  expect(compileExpression(source, { variables, isNew: true })).toHaveProperty("error");
});

test("lists of type map are equal in any order", () => {
  const host = (name: string) => ({ "host-name": name });
  const compiled = compileExpression("a == b && (a + b).size() == 2", {
    variables: { a: variables.self.fields!.get("hosts")!, b: variables.self.fields!.get("hosts")! },
  });
  if ("error" in compiled) throw new Error(compiled.error);
  const hosts = { a: [host("x"), host("y")], b: [host("y"), host("x")] };
  expect(compiled.program((name) => fromJson(hosts[name as "a"], schema.properties!.hosts!))).toBe(
    true,
  );
});

test.each([
  ["self.size", "ERROR: <input>:1:5: undefined field 'size'\n | self.size\n | ....^"],
  [
    "self.replicas == 'a'",
    "ERROR: <input>:1:15: found no matching overload for '_==_' applied to '(int, string)'",
  ],
  ["self.name.foo(1)", "ERROR: <input>:1:14: undeclared reference to 'foo' (in container '')"],
  [
    "true &&\n other",
    "ERROR: <input>:2:2: undeclared reference to 'other' (in container '')\n |  other\n | .^",
  ],
  [
    "self.name.startsWith(1)",
    "found no matching overload for 'startsWith' applied to 'string.(int)'",
  ],
  ["[1, 'a']", "expected type 'int' but found 'string'"],
  [
    "self.replicas.all(x, true)",
    "expression of type 'int' cannot be range of a comprehension (must be list, map, or dynamic)",
  ],
  ["has(self)", "invalid argument to has() macro"],
  ["1 +", "Syntax error: mismatched input '<EOF>' expecting"],
  ["'a", "Syntax error: token recognition error at: ''a'"],
  ["for == 1", "reserved identifier: for"],
  ["9223372036854775808", "invalid int literal"],
  ["(".repeat(300), "expression recursion limit exceeded: 250"],
])("%s is rejected at the position of its error", (source, error) => {
  const compiled = compileExpression(source, { variables });
  expect("error" in compiled && compiled.error).toContain(error);
});

test("a chain of operators has a fixed limit, except for && and ||", () => {
  const resultOf = (source: string): unknown => {
    const compiled = compileExpression(source, { variables: {} });
    if ("error" in compiled) return compiled.error.split("\n")[0];
    return compiled.program(() => undefined, new CostTracker(PER_CALL_COST_LIMIT));
  };
  expect(resultOf(`${"1+".repeat(999)}1>0`)).toBe(true);
  expect(resultOf(`${"1+".repeat(9990)}1>0`)).toEndWith("max recursion depth exceeded");
  expect(resultOf(`a${".b".repeat(40_000)}{}+a${".b".repeat(2000)}`)).toEndWith("depth exceeded");
  expect(resultOf(`${"1>2||".repeat(15_000)}true`)).toBe(true);
});

test.each([
  ["self.hosts[2].port == 1", "index out of bounds: 2"],
  ["self.labels.nope == ''", "no such key: nope"],
  ["1 / (self.replicas - 3) == 1", "division by zero"],
  ["9223372036854775807 + self.replicas > 0", "integer overflow"],
  ["self.limit > 5", "no such overload"],
  ["dyn(null).all(x, true)", "got 'types.Null', expected iterable type"],
  ["dyn(1).all(k, v, true)", "unsupported comprehension range type: types.Int"],
  [
    "duration(self.name) == duration('1s')",
    "type conversion error from 'string' to 'google.protobuf.Duration'",
  ],
  ["self.name.matches('(')", "missing closing )"],
])("%s fails with: %s", (rule, error) => {
  expect(() => evaluate(rule)).toThrow(error);
  expect(() => evaluate(rule)).toThrow(CelError);
});

test("exceeding the cost limit aborts evaluation, even inside ||", () => {
  const many = "lists.range(1000)";
  expect(() =>
    evaluate(`${many}.all(x, ${many}.all(y, x + y >= 0)) || true`, PER_CALL_COST_LIMIT),
  ).toThrow(CostExceeded);
});

test("a pattern that makes other engines backtrack matches in linear time", () => {
  expect(
    evaluate(`'${"a".repeat(40)}'.matches('^(a+)+$') && !'${"a".repeat(40)}!'.matches('^(a+)+$')`)
      .value,
  ).toBe(true);
  // A backtracking engine never gets to the second alternative: it runs for years, or gives up and
  // reports no match.
  expect(evaluate(`'${"a".repeat(100)}!'.matches('^(a+)+$|^a+!$')`).value).toBe(true);
});

test("variables have their declared types", () => {
  const compiled = compileExpression("request.user.name + x", {
    variables: { x: types.stringType, request: types.dynType },
  });
  if ("error" in compiled) throw new Error(compiled.error);
  expect(compiled.type.kind).toBe("string");
  expect([...compiled.usedVariables].sort()).toEqual(["request", "x"]);
});

test.each([
  ["duration('1 hour') > duration('1s')", "1:10: invalid duration argument"],
  ["timestamp('today') > timestamp(0)", "1:11: invalid timestamp argument"],
  ["'a'.matches('(')", "1:13: invalid matches argument"],
])("%s is refused when it is new, and stays usable where it is stored", (source, why) => {
  expect(compileExpression(source, { variables: {}, isNew: true })).toEqual({
    error: expect.stringContaining(why),
  });
  expect(compileExpression(source, { variables: {} })).toHaveProperty("program");
});

test.each(["namespace", "package", "if"])("a field named %s needs no escape", (word) => {
  const schema: Schema = { type: "object", properties: { [word]: { type: "string" } } };
  const rule = `has(self.${word}) && self.${word} == 'x' && self.?${word}.value() == self.__${word}__`;
  const compiled = compileExpression(rule, { variables: { self: typeOfSchema(schema)! } });
  expect(
    "error" in compiled
      ? compiled.error
      : compiled.program(() => fromJson({ [word]: "x" }, schema), new CostTracker()),
  ).toBe(true);
});

test("a stored expression keeps the functions that only kubun had", () => {
  expect(evaluate("quantity('1').sign() == 1 && jsonpatch.escapeKey('/') == '~1'").value).toBe(
    true,
  );
});

test.each([
  [
    "a map list differs from one with duplicates (kubernetes#140293)",
    "self.hosts != [self.hosts[0], self.hosts[0]] && (self.hosts + self.hosts).size() == 2",
  ],
  [
    "adding to a quantity does not change it (kubernetes#140556)",
    "[quantity('1e30')].all(q, q.add(q) != q && q == quantity('1e30'))",
  ],
  [
    "a zero with a large exponent is a number (kubernetes#141937)",
    "quantity('0e400').asApproximateFloat() == 0.0",
  ],
  [
    "a quantity of 19 digits is an integer (kubernetes#141938)",
    "quantity('9223372036854775807').isInteger()",
  ],
])("%s", (_, rule) => {
  expect(evaluate(rule).value).toBe(true);
});

test.each(["getScheme", "getHost", "getHostname", "getPort", "getEscapedPath"])(
  "the cost of a URL's %s is bounded by the URL's length from 1.38 (kubernetes#141984)",
  (part) => {
    const costIn = (version: "1.37" | "1.38") => {
      const compiled = compileExpression(`url('https://a/b').${part}().matches('^a')`, {
        variables: {},
        gates: new FeatureGates({}, version),
      });
      return "maxCost" in compiled && compiled.maxCost;
    };
    expect(costIn("1.37")).toBeGreaterThan(PER_CALL_COST_LIMIT);
    expect(costIn("1.38")).toBeLessThan(100);
  },
);
