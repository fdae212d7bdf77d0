import { afterAll, beforeAll } from "bun:test";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { apiContract } from "./testing/contract.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
});
afterAll(() => s?.[Symbol.asyncDispose]());

apiContract(() => s);
