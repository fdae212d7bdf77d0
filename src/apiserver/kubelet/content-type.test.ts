import { expect, test } from "bun:test";
import { fieldValue } from "../../rpc/model/fields.ts";
import { withContentType } from "./content-type.ts";

test.each<[body: string, given: string[], type: string | undefined]>([
  ["hello\n", [], "text/plain; charset=utf-8"],
  [" <html>", [], "text/html; charset=utf-8"],
  ["a\0b", [], "application/octet-stream"],
  ["<html>", ["content-type", "a/b"], "a/b"],
  ["", [], undefined],
])("a proxied %j with the headers %j has the type %s", async (text, given, type) => {
  const sent = {
    status: 200,
    headers: ["content-length", String(text.length), ...given],
    body: new Blob([text]).stream(),
  };
  const { headers, body } = await withContentType(sent);
  expect([fieldValue(headers, "content-type"), await new Response(body).text()]).toEqual([
    type,
    text,
  ]);
});

test("the headers of a silent stream are not held back", async () => {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const { headers, body } = await withContentType({ status: 200, headers: [], body: readable });
  void new Blob(["late"]).stream().pipeTo(writable);
  expect([headers, await new Response(body).text()]).toEqual([[], "late"]);
});
