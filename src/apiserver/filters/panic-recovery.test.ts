import { expect, test } from "bun:test";
import { badRequest, forbidden } from "../../api/status.ts";
import { setLogWriter } from "../../platform/log.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import type { Filter } from "./context.ts";

test.each([
  ["an Error", new Error("broken")],
  ["a string", "broken"],
])("throwing %s gives a Status with code 500", async (_, thrown) => {
  const reply = await chainOf([], () => Promise.reject(thrown))(requestOf("GET /api"));
  expect(JSON.parse(String(reply.payload))).toMatchObject({
    code: 500,
    message: expect.stringContaining("broken"),
  });
});

test("an internal error is logged with its stack", async () => {
  const lines: string[] = [];
  using _ = { [Symbol.dispose]: setLogWriter((line) => lines.push(line)) };
  await chainOf([], () => Promise.reject(new TypeError("broken")))(requestOf("GET /api"));
  expect(lines.join("")).toMatch(
    /Failed to handle request .* stack="TypeError.*recovery\.test\.ts/,
  );
});

test("an error after the handler replaces its response, in the accepted media type", async () => {
  const failLate: Filter = async (_, next) => {
    await next();
    throw forbidden({ resource: "pods" }, "a", "no");
  };
  const reply = await chainOf([failLate])(requestOf("GET /api", { accept: "application/yaml" }));
  expect([reply.code, Buffer.from(reply.payload as Uint8Array).toString()]).toEqual([
    403,
    expect.stringContaining("reason: Forbidden\n"),
  ]);
});

test("an error response has the warnings that preceded the error", async () => {
  const chain = chainOf([], (c) => {
    c.env.state.warnings.add("deprecated");
    throw badRequest("wrong");
  });
  expect((await chain(requestOf("POST /api/v1/nodes"))).headerFields.warning).toEqual([
    '299 - "deprecated"',
  ]);
});

test("a filter that reads the user before authentication gets an error", () => {
  expect(() => requestOf("GET /api").state.user).toThrow("has not been authenticated");
});
