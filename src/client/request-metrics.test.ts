import { expect, test } from "bun:test";
import { HttpTransport } from "./http.ts";
import { RestClientMetrics } from "./request-metrics.ts";
import { namespaces } from "./resources.ts";

test("requests are counted by status code, method and host, and their results pass through", async () => {
  const fetch = async (url: string) => {
    if (url.endsWith("/unreachable")) throw new Error("connection refused");
    return url.endsWith("/missing")
      ? new Response("no", { status: 404 })
      : Response.json({ metadata: { name: "a" } });
  };
  const meter = new RestClientMetrics();
  const api = meter.wrap(new HttpTransport({ server: "http://api.test:6443/prefix" }, { fetch }));
  expect(await api.create<object>(namespaces, {})).toEqual({ metadata: { name: "a" } });
  await expect(api.get({ ...namespaces, name: "missing" })).rejects.toMatchObject({ code: 404 });
  await expect(api.delete({ ...namespaces, name: "unreachable" })).rejects.toThrow(
    "connection refused",
  );
  expect(meter.text().match(/^rest_client_requests_total.*/gm)).toEqual([
    'rest_client_requests_total{code="404",host="api.test:6443",method="GET"} 1',
    'rest_client_requests_total{code="201",host="api.test:6443",method="POST"} 1',
    'rest_client_requests_total{code="<error>",host="api.test:6443",method="DELETE"} 1',
  ]);
  expect(meter.text()).toContain(
    'rest_client_request_duration_seconds_bucket{host="api.test:6443",verb="POST",le="+Inf"} 1\n',
  );
});
