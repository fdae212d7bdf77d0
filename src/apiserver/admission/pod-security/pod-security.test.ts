// Pod Security admission. The expected messages are upstream's.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";

const LABEL = "pod-security.kubernetes.io/";
const container = (securityContext?: core.SecurityContext, more: object = {}): core.Container =>
  ({ name: "c", image: "i", securityContext, ...more }) as core.Container;
const hardened: core.SecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
};

describe("in a cluster", () => {
  let s: TestApiServer;
  beforeAll(async () => {
    s = await startApiServer();
    const labels = { [`${LABEL}enforce`]: "baseline", [`${LABEL}warn`]: "restricted" };
    for (const metadata of [{ name: "guarded", labels }, { name: "open" }]) {
      await s.call("POST", "/api/v1/namespaces", { metadata });
      await s.call("POST", `/api/v1/namespaces/${metadata.name}/serviceaccounts`, {
        metadata: { name: "default" },
      });
    }
  });
  afterAll(async () => {
    await s?.[Symbol.asyncDispose]();
  });
  const merge = "application/merge-patch+json";
  const make = async (namespace: string, name: string, spec: Partial<core.PodSpec>) => {
    const pod = { metadata: { name }, spec: { containers: [container()], ...spec } };
    const { code, body, headers } = await s.call(
      "POST",
      `/api/v1/namespaces/${namespace}/pods`,
      pod,
    );
    return { code, message: body.message, warning: headers.get("warning") };
  };

  test("enforce rejects a violating pod, and warn admits it", async () => {
    expect(await make("guarded", "host", { hostNetwork: true })).toMatchObject({
      code: 403,
      message:
        'pods "host" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
    });
    expect((await s.call("GET", "/api/v1/namespaces/guarded/pods")).body.items).toEqual([]);
    expect(await make("guarded", "plain", {})).toMatchObject({
      code: 201,
      warning: expect.stringContaining(
        'would violate PodSecurity \\"restricted:latest\\": allowPrivilegeEscalation != false',
      ),
    });
    expect(await make("open", "host", { hostNetwork: true })).toMatchObject({
      code: 201,
      warning: null,
    });
  });

  test("ephemeral containers are checked", async () => {
    const path = "/api/v1/namespaces/guarded/pods/plain/ephemeralcontainers";
    const debug = (securityContext: object) => ({
      spec: { ephemeralContainers: [{ name: "debug", image: "i", securityContext }] },
    });
    const type = "application/strategic-merge-patch+json";
    expect((await s.call("PATCH", path, debug({ privileged: true }), type)).body.message).toContain(
      'violates PodSecurity "baseline:latest": privileged',
    );
    expect((await s.call("PATCH", path, debug({}), type)).code).toBe(200);
  });

  test("a template that would violate the standard is stored with a warning", async () => {
    const template = {
      metadata: { labels: { a: "b" } },
      spec: { hostPID: true, containers: [container(hardened)] },
    };
    const spec = { selector: { matchLabels: { a: "b" } }, template };
    const { code, headers } = await s.call("POST", "/apis/apps/v1/namespaces/guarded/deployments", {
      metadata: { name: "d" },
      spec,
    });
    expect([code, headers.get("warning")]).toEqual([
      201,
      expect.stringContaining("host namespaces (hostPID=true)"),
    ]);
  });

  test("labels are validated, and a stricter level warns about existing pods", async () => {
    const wrong = { metadata: { name: "wrong", labels: { [`${LABEL}enforce`]: "bogus" } } };
    expect((await s.call("POST", "/api/v1/namespaces", wrong)).body.message).toStartWith(
      'Namespace "wrong" is invalid: metadata.labels[',
    );
    const enforce = (level: string) =>
      s.call(
        "PATCH",
        "/api/v1/namespaces/open",
        { metadata: { labels: { [`${LABEL}enforce`]: level } } },
        merge,
      );
    const { code, headers } = await enforce("baseline");
    expect([code, headers.get("warning")]).toEqual([
      200,
      expect.stringContaining("host: host namespaces"),
    ]);
    expect((await enforce("none")).code).toBe(422);
    expect((await enforce("privileged")).headers.get("warning")).toBeNull();
  });
});
