import { expect, mock, test } from "bun:test";
import { forbidden } from "../../api/status.ts";
import { textReply } from "../http/reply.ts";
import type { Attributes } from "../model/request.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withAuthorization } from "./authorization.ts";

test("a non-resource URL is authorized by its method and its decoded path", async () => {
  const asked: Attributes[] = [];
  const authorizeAttributes = (attributes: Attributes): never => {
    asked.push(attributes);
    throw forbidden({ resource: "" }, "", "no");
  };
  const reply = await chainOf([withAuthorization({ authorizeAttributes })])(
    requestOf("HEAD /%6detrics?a=b"),
  );
  expect(reply.code).toBe(403);
  expect(asked).toMatchObject([{ user: { name: "alice" }, verb: "head", path: "/metrics" }]);
});

test("the handler runs only after a webhook has allowed the request", async () => {
  const handler = mock(() => textReply(200, "ok"));
  const authorizeAttributes = mock(async () => {});
  authorizeAttributes.mockRejectedValueOnce(forbidden({ resource: "" }, "", "no"));
  const chain = chainOf([withAuthorization({ authorizeAttributes })], handler);
  expect((await chain(requestOf("GET /metrics"))).code).toBe(403);
  expect(handler).not.toHaveBeenCalled();
  expect((await chain(requestOf("GET /metrics"))).code).toBe(200);
});

test.each([
  ["/api/v1/pods", 0],
  ["/api/v1", 1],
  ["/apis/apps/v1", 1],
])("%s is authorized %d times before its route", async (path, count) => {
  const authorizeAttributes = mock(() => undefined);
  const reply = await chainOf([withAuthorization({ authorizeAttributes })])(
    requestOf(`GET ${path}`),
  );
  expect(reply.code).toBe(200);
  expect(authorizeAttributes).toHaveBeenCalledTimes(count);
});
