// An int64 field is stored exactly, or the write is refused.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { encodeCbor } from "../../api/codec/cbor.ts";
import { protobufSerializer } from "../../api/codec/protobuf.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { type RawRequest, send, types } from "../testing/raw-requests.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ featureGates: { CBORServingAndStorage: true } });
});
afterAll(() => s[Symbol.asyncDispose]());

const PATH = "/apis/apps/v1/namespaces/default/controllerrevisions";
const objectWith = (name: string, revision: bigint | number) => ({
  apiVersion: "apps/v1",
  kind: "ControllerRevision",
  metadata: { name },
  data: {},
  revision,
});
const json = (value: unknown): Uint8Array => Buffer.from(stringifyJson(value));

/** The encoder takes only numbers. The revision's varint comes last, and its lowest bits first. */
function protobuf(name: string, revision: bigint): Uint8Array {
  const bytes = Buffer.from(protobufSerializer.encodeObject(objectWith(name, 2 ** 53)));
  bytes[bytes.lastIndexOf(Buffer.from("8080808080808010", "hex"))]! += Number(revision - 2n ** 53n);
  return bytes;
}

const post = (type: string, body: Uint8Array): RawRequest => ({
  method: "POST",
  path: PATH,
  type,
  body,
});
const patch = (name: string, type: string, body: unknown): RawRequest => ({
  method: "PATCH",
  path: `${PATH}/${name}?fieldManager=test${type === types.apply ? "&force=true" : ""}`,
  type,
  body: json(body),
});

const writes: Record<string, (name: string, revision: bigint) => RawRequest> = {
  json: (name, revision) => post(types.json, json(objectWith(name, revision))),
  yaml: (name, revision) =>
    post(
      "application/yaml",
      Buffer.from(`metadata: {name: ${name}}\ndata: {}\nrevision: ${revision}`),
    ),
  cbor: (name, revision) => post("application/cbor", encodeCbor(objectWith(name, revision))),
  protobuf: (name, revision) =>
    post("application/vnd.kubernetes.protobuf", protobuf(name, revision)),
  merge: (name, revision) => patch(name, types.merge, { revision }),
  operations: (name, value) =>
    patch(name, "application/json-patch+json", [{ op: "replace", path: "/revision", value }]),
  apply: (name, revision) => patch(name, types.apply, objectWith(name, revision)),
};

test.each(Object.keys(writes))(
  "a write by %s refuses 2^53 + 1, and stores 2^53 + 2",
  async (name) => {
    const inexact = writes[name]!(name, 2n ** 53n + 1n);
    if (inexact.method === "PATCH") await s.call("POST", PATH, objectWith(name, 1));
    const refused = await send(s, inexact);
    expect([refused.code, JSON.parse(refused.text).message]).toEqual([
      422,
      expect.stringContaining(
        "revision: Invalid value: 9007199254740993: cannot be stored exactly",
      ),
    ]);
    expect((await send(s, writes[name]!(name, 2n ** 53n + 2n))).text).toContain(
      '"revision":9007199254740994',
    );
  },
);

test("a grace period that would be rounded is refused", async () => {
  const { code, body } = await s.call("DELETE", `${PATH}/a?gracePeriodSeconds=9007199254740993`);
  expect([code, body.details.causes[0].field]).toEqual([422, "gracePeriodSeconds"]);
});

const binaryForms: Record<string, string> = {
  cbor: "1b7fffffffffffffff",
  protobuf: "ffffffffffffffff7f",
};
const LARGEST = 2n ** 63n - 1n;

test.each(Object.keys(writes).filter((name) => name !== "protobuf"))(
  "a write by %s stores the largest int64, and refuses the integers near it",
  async (type) => {
    const name = `largest-${type}`;
    const write = (revision: bigint) => writes[type]!(name, revision);
    if (write(0n).method === "PATCH") await s.call("POST", PATH, objectWith(name, 1));
    for (const near of [LARGEST - 1n, LARGEST - 1807n, LARGEST - 2047n])
      expect((await send(s, write(near))).code).toBe(422);
    expect((await send(s, write(LARGEST))).text).toContain(`"revision":${LARGEST}`);
  },
);

test.each(["json", "yaml", "cbor", "protobuf"] as const)(
  "the largest int64 is read exactly as %s, and can be written back",
  async (format) => {
    const type = types[format];
    const path = `${PATH}/read-${format}`;
    await send(s, writes.json!(`read-${format}`, LARGEST));
    const response = await fetch(s.server + path, {
      headers: { accept: type },
      tls: { ca: s.ca, ...s.admin },
    });
    const body = new Uint8Array(await response.arrayBuffer());
    const digits = binaryForms[format];
    expect(Buffer.from(body).toString(digits ? "hex" : "utf8")).toContain(
      digits ?? String(LARGEST),
    );
    const written = await send(s, { method: "PUT", path, type, body });
    expect(written.text).toContain(`"revision":${LARGEST}`);
  },
);

test("an integer that an earlier release has rounded to stays as it is", async () => {
  const { text } = await send(s, writes.json!("rounded", LARGEST - 807n));
  expect(text).toContain('"revision":9223372036854775000');
});
