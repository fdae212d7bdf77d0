import { expect, test } from "bun:test";
import { timeout } from "../../api/status.ts";
import type { FaultInjector } from "../faults/injector.ts";
import { textReply } from "../http/reply.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withFaultInjection } from "./faults.ts";

const nothingForwarded = { apiServiceForPath: () => undefined, peerOf: () => undefined };

test("a lost response replaces only the success of a resource request", async () => {
  const losesResponses = {
    needsName: () => false,
    admit: async () => {},
    afterWrite: () => Promise.reject(timeout("lost")),
  } as unknown as FaultInjector;
  const codeOf = async (line: string, code: number) =>
    (
      await chainOf([withFaultInjection(losesResponses, nothingForwarded)], () =>
        textReply(code, ""),
      )(requestOf(line))
    ).code;
  expect(await codeOf("POST /api/v1/nodes", 201)).toBe(504);
  expect(await codeOf("POST /api/v1/nodes", 409)).toBe(409);
  expect(await codeOf("GET /version", 200)).toBe(200);
});
