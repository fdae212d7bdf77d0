import { expect, test } from "bun:test";
import { join } from "node:path";
import { testPki } from "../../testing/certificates.ts";

/** Prints the response to each request. It runs with the proxy variables set. */
const PROGRAM = `
const { directFetch } = await import(process.argv[1]);
const [plain, secure] = process.argv.slice(2);
const print = async (answer) => console.log(await (await answer).text());
await print(fetch(plain));
for (const url of [plain, plain + "moved", secure]) await print(directFetch(url, { tls: { rejectUnauthorized: false } }));
`;

test("directFetch ignores the proxy environment variables", async () => {
  const respondWith = (text: string) => (request: Request) =>
    request.url.endsWith("/moved")
      ? new Response("", { status: 302, headers: { Location: "/" } })
      : new Response(text);
  const options = { port: 0, hostname: "127.0.0.1" };
  using host = Bun.serve({ ...options, fetch: respondWith("host") });
  using secure = Bun.serve({
    ...options,
    fetch: respondWith("host"),
    tls: testPki().issue("localhost"),
  });
  using proxy = Bun.serve({ ...options, fetch: () => new Response("proxy") });
  const names = [
    "HTTP_PROXY",
    "http_proxy",
    "HTTPS_PROXY",
    "https_proxy",
    "ALL_PROXY",
    "all_proxy",
  ];
  const env = {
    ...Object.fromEntries(names.map((name) => [name, proxy.url.href])),
    NO_PROXY: "elsewhere.test",
    NODE_USE_ENV_PROXY: "1",
  };
  const argv = [
    process.execPath,
    "-e",
    PROGRAM,
    join(import.meta.dir, "direct-fetch.ts"),
    host.url.href,
    secure.url.href,
  ];
  const child = Bun.spawn(argv, { env, stdout: "pipe" });
  const lines = (await new Response(child.stdout).text()).trim().split("\n");
  // The first request uses plain fetch, which proves that the variables are in effect.
  expect(lines).toEqual(["proxy", "host", "host", "host"]);
});
