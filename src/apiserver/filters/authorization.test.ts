import { expect, test } from "bun:test";
import { forbidden } from "../../api/status.ts";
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
