import { expect, test } from "bun:test";
import { legacyLine } from "./legacy.ts";

test("an event is one line of upstream's old format", () => {
  const fields = {
    auditID: "id",
    stage: "ResponseComplete",
    requestURI: "/api/v1/pods",
    verb: "list",
    userAgent: "kubectl",
    user: { username: "jane", groups: ["a", "b"] },
    sourceIPs: ["192.0.2.1"],
    responseStatus: { code: 200 },
    requestReceivedTimestamp: "2026-01-31T10:20:30.400000Z",
  };
  expect(legacyLine({ fields, json: "" })).toBe(
    '2026-01-31T10:20:30.4Z AUDIT: id="id" stage="ResponseComplete" ip="192.0.2.1" method="list" user="jane" groups="\\"a\\",\\"b\\"" ' +
      'as="<self>" asgroups="<lookup>" user-agent="kubectl" namespace="<none>" uri="/api/v1/pods" response="200"\n',
  );
});
