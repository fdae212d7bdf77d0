// Requests through real ports. port.test.ts has the slower cases.
import { afterEach, expect, test } from "bun:test";
import { freePort } from "../../testing/ports.ts";
import { ingress, withNginx } from "../testing.ts";
import { HostPorts } from "./ports.ts";
import {
  catchAllIngress,
  cleanUp,
  cleanups,
  dataPath,
  echo,
  frontendsOf,
  open,
} from "./testing.ts";

afterEach(cleanUp);

test("the machine's sockets are reported only while they have something to serve", async () => {
  const port = freePort();
  const ports = new HostPorts(dataPath({}), ["127.0.0.1"], { http: port, https: 0 });
  cleanups.push(() => ports.close(0));
  await ports.update(frontendsOf(catchAllIngress), []);
  expect(ports.sockets).toEqual([{ address: "127.0.0.1", port }]);
  await ports.update([], []);
  expect(ports.sockets).toEqual([]);
});

test("a path that no rule of a host serves is not found, unlike one whose Service is missing", async () => {
  const ingresses = [withNginx(ingress("i", ["x Prefix /gone gone"]))];
  const { get } = await open([], { ingresses, adoptedClasses: ["nginx"] });
  async function answer(path: string): Promise<string> {
    const response = await get(path, { headers: { host: "x" } });
    return `${response.status} ${await response.text()}`;
  }
  expect(await answer("/")).toMatch(/^404 .*no Ingress or route matches/s);
  expect(await answer("/gone")).toMatch(/^503 .*backend reference/s);
});

test("a rewrite-target has a path's groups by name, and nothing for those of another path", async () => {
  const paths = [
    "/u/(?P<user>[a-z]+)/(?<page>.*)",
    "/p/(?<page>.*)",
    `/many/${"(.)".repeat(10)}(?<page>.*)`,
  ];
  const rules = paths.map((path) => `- ImplementationSpecific ${path} a`);
  const annotations = { "rewrite-target": `/$page/\${user}/$request_method/$1` };
  const { echoed } = await open([echo()], {
    ingresses: [withNginx(ingress("i", rules), annotations, false)],
  });
  const rewritten = async (path: string) => new URL((await echoed(path)).url).pathname;
  expect(await rewritten("/u/ann/home")).toBe("/home/ann/GET/ann");
  expect(await rewritten("/p/home")).toBe("/home//GET/home");
  expect(await rewritten("/many/0123456789home")).toBe("/home//GET/0");
});
