// @integration
import { expect, test } from "bun:test";
import { HttpTransport } from "../../../client/http.ts";
import { loadKubeconfig } from "../../../client/kubeconfig.ts";
import { configMaps } from "../../../client/resources.ts";
import { Code } from "../../../client/services.ts";
import { temporaryDirectory } from "../../../platform/temporary-directory.ts";
import { startApiServer } from "../../../testing/api-server.ts";
import { until } from "../../../testing/until.ts";
import { connectHistory } from "./client.ts";

const PREFIX = "/k8s/clusters/c-1";

test("the history is read and erased through a proxy whose URL has a path", async () => {
  using dir = await temporaryDirectory("history");
  await using server = await startApiServer({ history: { dir: dir.path, maxBytes: 2 ** 24 } });
  const config = await loadKubeconfig(server.kubeconfig);
  const { ca, cert, key, token } = config;
  await using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) =>
      fetch(config.server + new URL(request.url).pathname.slice(PREFIX.length), {
        method: request.method,
        headers: {
          "content-type": "application/json",
          "accept-encoding": "identity",
          ...(token && { authorization: `Bearer ${token}` }),
        },
        body: await request.bytes(),
        tls: { ca, cert, key },
      }),
  });
  const api = new HttpTransport(config);
  using _ = { [Symbol.dispose]: () => api.close() };
  await api.create({ ...configMaps, namespace: "default" }, { metadata: { name: "a" } });
  using client = connectHistory({ server: proxy.url.origin + PREFIX });
  const { history } = client;
  const object = { resource: "cm", namespace: "default", name: "a" };
  await until("the change", async () => (await history.listChanges(object)).changes.length === 1);
  expect(await history.forget(object)).toMatchObject({ changes: 1 });
  await expect(history.forget({ ...object, name: "" })).rejects.toMatchObject({
    code: Code.InvalidArgument,
  });
});
