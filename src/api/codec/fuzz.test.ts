// Each corrupted body must decode or fail with a decoding error. The seed is fixed, so failures are
// reproducible.
//
// @integration
import { expect, test } from "bun:test";
import { corruptBytes } from "../../testing/damaged.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { messageSchema } from "../schema.ts";
import { CborError, decodeCbor, decodeCborSequence, encodeCbor } from "./cbor.ts";
import { DecodeError, decodeJson } from "./json.ts";
import { decodeProtobuf, encodeProtobuf, WireError } from "./protobuf.ts";
import { JsonSyntaxError, parseJsonStrict } from "./strict.ts";
import { decodeYaml, encodeYaml, YamlError } from "./yaml.ts";

const tries = rounds(800);
const schema = messageSchema("k8s.io.api.core.v1.Pod");
const { object: pod } = decodeJson(schema, {
  apiVersion: "v1",
  kind: "Pod",
  metadata: {
    name: "a",
    labels: { app: "web", "a.b/c": "ü" },
    creationTimestamp: "2026-01-02T03:04:05Z",
    finalizers: ["a.b/c"],
  },
  spec: {
    containers: [
      {
        name: "c",
        image: "busybox:1",
        ports: [{ containerPort: 80 }],
        resources: { requests: { cpu: "100m", memory: "1Gi" } },
        readinessProbe: { httpGet: { port: "http", path: "/" }, periodSeconds: 3 },
      },
    ],
    tolerations: [{ operator: "Exists", tolerationSeconds: 300 }],
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
  },
});

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const rows: [
  name: string,
  good: Uint8Array,
  read: (bytes: Uint8Array) => unknown,
  refusals: (new (...args: never[]) => Error)[],
][] = [
  [
    "protobuf",
    encodeProtobuf(schema, pod as never),
    (b) => decodeProtobuf(b, () => schema),
    [WireError, DecodeError],
  ],
  ["CBOR", encodeCbor(pod), (b) => decodeJson(schema, decodeCbor(b)), [CborError, DecodeError]],
  [
    "a sequence of CBOR",
    Buffer.concat([encodeCbor(pod), encodeCbor(pod)]),
    decodeCborSequence,
    [CborError],
  ],
  [
    "JSON",
    Buffer.from(JSON.stringify(pod)),
    (b) => decodeJson(schema, parseJsonStrict(text(b)).value),
    [JsonSyntaxError, DecodeError],
  ],
  [
    "YAML",
    Buffer.from(encodeYaml(pod)),
    (b) => decodeJson(schema, decodeYaml(b).value),
    [YamlError, DecodeError],
  ],
];

test("unbounded nesting and alias bombs are rejected", () => {
  const open = "[".repeat(500_000);
  expect(() => parseJsonStrict(open)).toThrow(JsonSyntaxError);
  expect(() => parseJsonStrict(`${open}${"]".repeat(500_000)}`)).toThrow("exceeded max depth");
  const lines = [
    "a: &a [x]",
    ..."bcdefgh".split("").map((c, i) => `${c}: &${c} [${`*${"abcdefg"[i]},`.repeat(9)}]`),
  ];
  expect(() => decodeYaml(lines.join("\n"))).toThrow("excessive aliasing");
});

test("an object may be as deep as Go's are, and no deeper", () => {
  const nested = (levels: number) => `${'{"a":'.repeat(levels)}1${"}".repeat(levels)}`;
  expect(parseJsonStrict(nested(10_000)).duplicates).toEqual([]);
  for (const levels of [10_001, 400_000]) {
    expect(() => parseJsonStrict(nested(levels))).toThrow("exceeded max depth");
    expect(() => decodeYaml(nested(levels))).toThrow("exceeded max depth");
  }
});

test("deeply nested YAML is rejected early, and brackets in strings do not count", () => {
  const before = process.cpuUsage();
  for (const open of ["[", "{a: ", "- "])
    expect(() => decodeYaml(`${open === "- " ? "" : "a: "}${open.repeat(300_000)}`)).toThrow(
      "exceeded max depth",
    );
  // CPU time, which other processes do not change.
  expect(process.cpuUsage(before).user).toBeLessThan(5_000_000);
  const text = "\u001b[31m".repeat(12_000);
  expect(decodeYaml(`a: |\n  ${"[".repeat(12_000)}\nb: "${"[".repeat(12_000)}"`).value).toEqual({
    a: `${"[".repeat(12_000)}\n`,
    b: "[".repeat(12_000),
  });
  expect(decodeYaml(encodeYaml({ text })).value).toEqual({ text });
  const list = Array.from({ length: 12_000 }, (_, i) => i);
  expect(decodeYaml(encodeYaml({ list })).value).toEqual({ list });
});

test("an invalid date is rejected", () => {
  expect(() =>
    decodeCbor(Uint8Array.from([0xc1, 0xfb, 0x7e, 0x37, 0xe4, 0x3c, 0x88, 0, 0x75, 0x9c])),
  ).toThrow(CborError);
});

for (const [name, good, read, refusals] of rows)
  test(`damaged ${name} is decoded or rejected, without other errors`, () => {
    const random = seeded();
    let refused = 0;
    for (let i = 0; i < tries; i++) {
      const bytes = corruptBytes(good, random);
      try {
        read(bytes);
      } catch (error) {
        refused++;
        if (!refusals.some((kind) => error instanceof kind))
          throw new Error(`round ${i}: ${Buffer.from(bytes).toString("base64")}`, { cause: error });
      }
    }
    expect(refused).toBeGreaterThan(tries / 100);
  });
