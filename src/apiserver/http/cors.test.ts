import { expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { AllowedOrigins } from "./cors.ts";

async function ask(
  { server, ca }: TestApiServer,
  method: string,
  path: string,
  origin: string,
): Promise<[number, object]> {
  const response = await fetch(server + path, { method, headers: { origin }, tls: { ca } });
  return [
    response.status,
    Object.fromEntries(
      [...response.headers].filter(([name]) => name.startsWith("access-control-")),
    ),
  ];
}

const ORIGIN = "https://app.test:8443";

test("an allowed origin gets kube-apiserver's headers, also on errors, and its preflight needs no credentials", async () => {
  await using s = await startApiServer({
    corsAllowedOrigins: ["^http://other$", "(?i)//APP\\.test(:|$)"],
  });
  const headers = {
    "access-control-allow-credentials": "true",
    "access-control-allow-headers":
      "Content-Type, Content-Length, Accept-Encoding, X-CSRF-Token, Authorization, X-Requested-With, If-Modified-Since",
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE, PATCH",
    "access-control-allow-origin": ORIGIN,
    "access-control-expose-headers": "Date",
  };
  expect(await ask(s, "OPTIONS", "/api/v1/pods", ORIGIN)).toEqual([204, headers]);
  expect(await ask(s, "GET", "/version", ORIGIN)).toEqual([200, headers]);
  expect(await ask(s, "GET", "/api/v1/pods", ORIGIN)).toEqual([403, headers]);
  for (const origin of ["https://app.test.evil.test", "https://myapp.test", "null"])
    expect(await ask(s, "OPTIONS", "/api", origin)).toEqual([403, {}]);
});

test("no origin is allowed by default", async () => {
  await using s = await startApiServer();
  expect(await ask(s, "GET", "/version", ORIGIN)).toEqual([200, {}]);
  expect(await ask(s, "OPTIONS", "/kubun.cluster.v1.Objects/List", ORIGIN)).toEqual([404, {}]);
});

test.each([".*", "app.test", "^app", "^($"])("the pattern %s is rejected", (pattern) => {
  expect(() => new AllowedOrigins([pattern])).toThrow(
    "--cors-allowed-origins has an invalid regular expression",
  );
});
