import { expect, test } from "bun:test";
import { unauthorized } from "../../api/status.ts";
import type { Audit } from "../audit/mod.ts";
import { AuditRecord } from "../audit/record.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withAudit, withFailedAuthenticationAudit } from "./audit.ts";
import { withAuditInit } from "./audit-init.ts";
import type { Filter } from "./context.ts";

/** The stage, user and code of each event of one request. */
async function eventsOf(line: string, authenticate: Filter): Promise<unknown[]> {
  const events: unknown[] = [];
  const begin: Audit["begin"] = (request) =>
    new AuditRecord(
      request,
      { level: "Metadata", omitStages: [], omitManagedFields: false },
      ({ json }) => {
        const { stage, user, responseStatus } = JSON.parse(json);
        events.push([stage, user.username, responseStatus.code]);
        return true;
      },
    );
  const audit = { begin, waitForDelivery: (_: AuditRecord) => undefined } as Audit;
  const request = requestOf(line);
  await chainOf([
    withAuditInit,
    withFailedAuthenticationAudit(audit),
    authenticate,
    withAudit(audit),
  ])(request);
  events.push("sent");
  request.done();
  return events;
}

const asBob: Filter = (c, next) => {
  c.env.state.authenticatedUser = { name: "bob", groups: [] };
  return next();
};

test("a response is audited before it is sent, and a watch again when it ends", async () => {
  expect(await eventsOf("GET /api/v1/pods", asBob)).toEqual([
    ["ResponseComplete", "bob", 200],
    "sent",
  ]);
  expect(await eventsOf("GET /api/v1/pods?watch=1", asBob)).toEqual([
    ["ResponseStarted", "bob", 200],
    "sent",
    ["ResponseComplete", "bob", 200],
  ]);
});

test("a failed authentication is audited once, without a user", async () => {
  expect(await eventsOf("GET /api", () => Promise.reject(unauthorized()))).toEqual([
    ["ResponseStarted", undefined, 401],
    "sent",
  ]);
});
