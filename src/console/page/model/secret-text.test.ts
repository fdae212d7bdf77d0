import { expect, test } from "bun:test";
import type { KubeObject } from "../../../api/object.ts";
import { unencodedKeys, withoutStringData, withStringData } from "./secret-text.ts";

const secret = (fields: object): KubeObject => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: {},
  ...fields,
});

test.each([
  [{ data: { a: "ZsO2dXI=", empty: "" } }, { stringData: { a: "föur", empty: "" } }],
  [{ data: { a: "YQ==", binary: "/wA=" } }, { data: { binary: "/wA=" }, stringData: { a: "a" } }],
  [{ data: { binary: "/wA=" } }, { data: { binary: "/wA=" } }],
  [{}, {}],
])("a Secret with %j is shown as %j, and stored as it was", (stored, shown) => {
  expect(withStringData(secret(stored))).toEqual(secret(shown));
  expect(withoutStringData(secret(shown))).toEqual(secret(stored));
});

test("stringData wins over data, as on the server", () => {
  expect(withoutStringData(secret({ data: { a: "YQ==" }, stringData: { a: "b" } }))).toEqual(
    secret({ data: { a: "Yg==" } }),
  );
});

test.each([
  { stringData: { pin: 1234 } },
  { stringData: "a" },
  { stringData: { a: "b" }, data: "a" },
])("the mistake %j is left for the server to refuse", (fields) => {
  expect(withoutStringData(secret(fields))).toEqual(secret(fields));
});

test.each([{ kind: "ConfigMap" }, { apiVersion: "example.com/v1" }])(
  "the values of %j are not a Secret's",
  (type) => {
    const other = secret({ ...type, data: { a: "YQ==", user: "root" }, stringData: { b: "b" } });
    expect([withStringData(other), withoutStringData(other)]).toEqual([other, other]);
    expect(unencodedKeys(other, undefined)).toEqual([]);
  },
);

test("only a new word that decodes to no text is taken for a forgotten encoding", () => {
  const data = {
    word: "root",
    changed: "password",
    control: "AAAA",
    unchanged: "root",
    text: btoa("secret"),
    line: btoa("admin\n"),
    padded: "/wA=",
    key: "/".repeat(44),
    number: 1234,
  };
  const before = secret({ data: { unchanged: "root", changed: "root" } });
  expect(unencodedKeys(secret({ data }), before)).toEqual(["word", "changed", "control"]);
  expect(unencodedKeys(secret({ data: ["root"] }), before)).toEqual([]);
});
