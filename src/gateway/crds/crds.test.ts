import { afterAll, expect, test } from "bun:test";
import { HttpTransport } from "../../client/http.ts";
import { resource } from "../../client/resources.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until, untilTrue } from "../../testing/until.ts";
import { ClassController } from "../classes.ts";
import { GROUP, gatewayClasses } from "../model/api.ts";
import { customResourceDefinitions } from "../model/definitions.ts";
import { gatewayApiCrds, installCrds } from "./mod.ts";

const server = await startApiServer();
afterAll(() => server[Symbol.asyncDispose]());
const transport = new HttpTransport({ server: server.server, ca: server.ca, ...server.admin });
await installCrds(transport);

const create = (kind: string, spec: object, query = "?dryRun=All") =>
  server.call("POST", `/apis/${GROUP}/v1/namespaces/default/${kind.toLowerCase()}s${query}`, {
    apiVersion: `${GROUP}/v1`,
    kind,
    metadata: { name: "x" },
    spec,
  });

test("a route gets the standard defaults", async () => {
  const { body } = await create("HTTPRoute", {
    parentRefs: [{ name: "gw" }],
    rules: [{ backendRefs: [{ name: "a", port: 80 }] }],
  });
  expect(body.spec).toEqual({
    parentRefs: [{ group: GROUP, kind: "Gateway", name: "gw" }],
    rules: [
      {
        matches: [{ path: { type: "PathPrefix", value: "/" } }],
        backendRefs: [{ group: "", kind: "Service", name: "a", port: 80, weight: 1 }],
      },
    ],
  });
});

const listener = { name: "a", port: 80, protocol: "HTTP" };
const rewrite = {
  type: "URLRewrite",
  urlRewrite: { path: { type: "ReplacePrefixMatch", replacePrefixMatch: "/" } },
};
test.each([
  [
    "Gateway",
    { gatewayClassName: "c", listeners: [listener, { ...listener, name: "b" }] },
    "listeners must differ",
  ],
  [
    "Gateway",
    { gatewayClassName: "c", listeners: [{ ...listener, protocol: "HTTPS", tls: {} }] },
    "needs certificateRefs",
  ],
  ["HTTPRoute", { parentRefs: [{ name: "gw" }, { name: "gw" }] }, "must differ in sectionName"],
  ["HTTPRoute", { rules: [{ backendRefs: [{ name: "a" }] }] }, "needs a port"],
  ["HTTPRoute", { rules: [{ matches: [{ path: { value: "/a/../b" } }] }] }, "dot segments"],
  [
    "HTTPRoute",
    { rules: [{ filters: [{ type: "RequestRedirect" }] }] },
    "requestRedirect must be set",
  ],
  [
    "HTTPRoute",
    { rules: [{ matches: [{ path: { type: "Exact" } }], filters: [rewrite] }] },
    "exactly one match",
  ],
  ["GRPCRoute", { rules: [{ matches: [{ method: {} }] }] }, "service or method"],
])("an invalid %s is refused: %j", async (kind, spec, message) => {
  expect((await create(kind, spec)).body.message).toContain(message);
});

test("the class is accepted before anything runs, and the first Gateway of it is noticed", async () => {
  let isDemanded = false;
  const classes: ClassController = new ClassController(transport, [], () => {
    isDemanded ||= classes.isNeeded;
  });
  try {
    await classes.start();
    await until(
      "the GatewayClass is accepted",
      async () =>
        (await resource(transport, gatewayClasses).list()).items[0]?.status?.conditions?.[0]
          ?.status === "True",
    );
    expect(isDemanded).toBe(false);
    await create("Gateway", { gatewayClassName: "kubun", listeners: [listener] }, "");
    await untilTrue(() => isDemanded);
  } finally {
    await classes.stop();
  }
});

test("nothing is installed or changed once a user has written one of the CRDs", async () => {
  const crds = resource(transport, customResourceDefinitions);
  const [first, second] = gatewayApiCrds().map(({ metadata }) => metadata.name!) as [
    string,
    string,
  ];
  const downgrade = (name: string, fieldManager: string) =>
    crds.patch(
      name,
      "merge",
      { metadata: { annotations: { [`${GROUP}/bundle-version`]: "v1.0.0" } } },
      { fieldManager },
    );
  await downgrade(first, "kubectl");
  const { metadata } = await downgrade(second, "kubun-gateway");
  await installCrds(transport);
  expect((await crds.get(first)).metadata.annotations?.[`${GROUP}/bundle-version`]).toBe("v1.0.0");
  expect((await crds.get(second)).metadata.resourceVersion).toBe(metadata.resourceVersion);
});
