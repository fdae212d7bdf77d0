import { expect, test } from "bun:test";
import type { OpenApiDocument } from "./complete.ts";
import { parseManifests } from "./manifests.ts";
import { findMistakes } from "./mistakes.ts";

const kind = { group: "example.com", version: "v1", kind: "Box" };
const QUANTITY = "io.k8s.apimachinery.pkg.api.resource.Quantity";
const document: OpenApiDocument = {
  components: {
    schemas: {
      [QUANTITY]: {},
      Box: {
        "x-kubernetes-group-version-kind": [kind],
        type: "object",
        properties: {
          amount: { $ref: `#/components/schemas/${QUANTITY}` },
          port: { format: "int-or-string" },
          map: { type: "object", additionalProperties: { type: "string" } },
          open: { type: "object", additionalProperties: true },
          list: { type: "array", items: { type: "string" } },
          flag: { type: "boolean" },
          ratio: { type: "number" },
          count: { type: "integer", format: "int32" },
          size: { type: "integer", format: "int64" },
          text: { type: "string" },
          bytes: { type: "string", format: "byte" },
          time: { type: "string", format: "date-time" },
          any: {},
        },
      },
    },
  },
};

const mistakesIn = (text: string): string[] =>
  Array.from(
    findMistakes(document, kind, parseManifests(text).manifests[0]!),
    ([field, message]) => `${field}: ${message}`,
  );

test.each([
  ["amount", ["512Mi", "250m", "2", "0.5", '"2"', '" 1Gi "', "9007199254740993"]],
  ["port", ["80", "http", "25%", "h2"]],
  ["map", ["{}", "{a: b}", "{a: null}"]],
  ["open", ["{a: 1, b: [2]}"]],
  ["list", ["[]", "[a, b]"]],
  ["flag", ["true", "false"]],
  ["ratio", ["0.5", "2"]],
  ["count", ["0", "-1", "2147483647"]],
  ["size", ["2147483648", "9007199254740993"]],
  ["text", ["a", '"80"', '""']],
  ["bytes", ["YQ==", "YWI=", '""', '"YWJj\\r\\nZA==\\n"']],
  ["time", ['"2030-01-31T12:00:00Z"']],
  ["any", ["1", "a", "[1]", "{a: 1}"]],
  ["unknown", ["1", "{a: 1}"]],
])("a valid %s is not blamed, and neither is null", (field, values) => {
  expect([...values, "null"].flatMap((value) => mistakesIn(`${field}: ${value}`))).toEqual([]);
});

const ANY_QUANTITY = "a quantity such as 512Mi, 2 or 250m";

test.each([
  ["512MB", "512Mi"],
  ["1 gi", "1Gi"],
  ["2GiB", "2Gi"],
  ["250 m", "250m"],
  ["0,5", "0.5"],
  ["2 cores", "2"],
  ["4vCPU", "4"],
  ["2 bananas", ANY_QUANTITY],
  ["1.2.3GB", ANY_QUANTITY],
  ["lots", ANY_QUANTITY],
  ["true", ANY_QUANTITY],
])("for the amount %s, the advice is %s", (written, advice) => {
  expect(mistakesIn(`amount: ${written}`)).toEqual([
    `amount: ${written} is not a quantity; write ${advice}`,
  ]);
});

test.each([
  ["amount: [1]", `this is not a quantity; write ${ANY_QUANTITY}`],
  ['port: "80"', "is read as a name; write 80 without quotes"],
  ["port: 1.5", "write a whole number or a string"],
  ["port: true", "write a whole number or a string"],
  ["map: a=b", "must be a map; write lines of KEY: VALUE below it"],
  ["map: [{a: b}]", "must be a map; write lines of KEY: VALUE below it, without dashes"],
  ["list: sleep 60", 'must be a list; write ["sleep", "60"]'],
  ["list: {a: 1}", 'must be a list; write a "- " before each item, as in "- name: NAME"'],
  ['flag: "false"', "must be a boolean; write false without quotes"],
  ["flag: 1", "must be a boolean; write true or false"],
  ['ratio: "-0.5"', "must be a number; write -0.5 without quotes"],
  ["ratio: half", "must be a number; write one such as 0.5"],
  ['count: "3"', "must be a whole number; write 3 without quotes"],
  ["count: 1.5", "must be a whole number; write only digits"],
  ["count: 30s", "must be a whole number; write only digits"],
  ["count: 2147483648", "is too large; write a number up to 2147483647"],
  ["text: 1.10", 'must be a string; write "1.10", with the quotes'],
  ["text: no", 'must be a string; write "no", with the quotes'],
  ["text: {a: b}", 'must be a string; write it in quotes, or as a block after "|"'],
  ["time: tomorrow", "must be a time; write one such as 2030-01-31T12:00:00Z"],
  ['time: "2030-01-31"', "must be a time; write one such as 2030-01-31T12:00:00Z"],
])("%s is explained", (text, message) => {
  expect(mistakesIn(text)).toEqual([`${text.split(":")[0]}: ${message}`]);
});

test.each(["hunter2", "pa$$word", "1234"])("%s is not base64", (value) => {
  expect(mistakesIn(`bytes: ${value}`)).toEqual([expect.stringContaining("must be base64")]);
});

test("every mistake is found, at its item or key, also behind an alias", () => {
  expect(mistakesIn("list: [a, &n 1, b, 2]\nmap: {a: b, c.d: *n}")).toEqual([
    'list[1]: must be a string; write "1", with the quotes',
    'list[3]: must be a string; write "2", with the quotes',
    'map.c.d: must be a string; write "1", with the quotes',
  ]);
});
