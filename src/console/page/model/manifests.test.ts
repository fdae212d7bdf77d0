import { expect, spyOn, test } from "bun:test";
import { Lexer } from "yaml";
import { parseManifests, problemsOf } from "./manifests.ts";
import { parseWarnings } from "./text.ts";

const TEXT = `# A comment.
---
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Pod
  metadata:
    namespace: shop
    labels:
      app.kubernetes.io/name: web
  spec:
    containers:
    - name: a
    - name: b
      limits: {}
---
---
{"apiVersion": "v1", "kind": "Secret"}
`;

test("documents and the items of a List are objects, whose lines are those of the text", () => {
  for (const text of [TEXT, `\ufeff${TEXT.replaceAll("\n", "\r\n")}`]) {
    const { manifests, problems } = parseManifests(text);
    expect([problems, manifests.map(({ kind, namespace }) => `${kind} ${namespace}`)]).toEqual([
      [],
      ["Pod shop", "Secret "],
    ]);
    expect(manifests[0]!.lineOf("kind")).toBe(7);
    expect(manifests[1]!.lineOf("kind")).toBe(19);
  }
});

test("each field of an error gets its line, or that of the nearest field above it", () => {
  const [pod] = parseManifests(TEXT).manifests;
  const lines = (message: string, ...fields: string[]) =>
    problemsOf(pod!, { message, causes: fields.map((field) => ({ field })) }).map(
      ({ line }) => line,
    );
  expect(
    lines(
      'strict decoding error: unknown field "spec.containers[1].limits", unknown field "metadata.labels"',
    ),
  ).toEqual([16, 10]);
  expect(
    lines("invalid", "spec.containers[1].image", "metadata.labels[app.kubernetes.io/name]"),
  ).toEqual([15, 11]);
  expect(
    lines(
      "json: cannot unmarshal string into Go struct field PodSpec.spec.containers of type []v1.Container",
    ),
  ).toEqual([13]);
  expect(lines("forbidden")).toEqual([7]);
});

test("a document that is not an object, or not YAML, is a problem at its line", () => {
  expect(
    parseManifests("a: 1\n---\ntext\n---\nb: 1\n  c: 2\n").problems.map(({ line }) => line),
  ).toEqual([3, 5]);
});

test("Warning headers are split and unquoted", () => {
  expect(parseWarnings('299 - "a, \\"b\\"", 299 - "caf\u00c3\u00a9"')).toEqual(['a, "b"', "café"]);
});

test("a Secret's key has its line under stringData too", () => {
  const [secret] = parseManifests("data:\n  a: YQ==\nstringData:\n  b: c\n").manifests;
  expect(["data.a", "data.b", "data[b]"].map(secret!.lineOf)).toEqual([2, 4, 4]);
});

test("a valid text is read once, however many documents it has", () => {
  const text = "---\nkind: A\nmetadata:\n  name: a\n".repeat(50);
  using lex = spyOn(Lexer.prototype, "lex");
  expect(parseManifests(text).manifests).toHaveLength(50);
  // A parse makes two lexers, of which one is for the check of its size.
  expect(lex.mock.calls.map(([source]) => source).join("").length).toBe(2 * text.length);
});

test("the problems of a later document name the lines of the whole text", () => {
  const later = (text: string) => parseManifests(`a: 1\n---\n${text}\n`);
  expect(later("b: 1\nb: 2").repeats).toMatchObject([{ line: 4 }]);
  expect(later("b: 1\n...\nc: 2").problems).toMatchObject([{ line: 5 }]);
  expect(later("b: 1\nc:\u00a02").problems[0]!.message).toContain("line 4 has a no-break space");
});
