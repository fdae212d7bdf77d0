// The three metrics APIs, as an aggregated API server on loopback.
import { builtin } from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { newPki } from "../../../../src/library/control-plane.ts";
import { issueCertificate } from "../../../../src/platform/crypto/certificate.ts";
import { until } from "../../../../src/testing/until.ts";

const DAY = 86_400_000;

const listKinds: Readonly<Record<string, string>> = {
  "metrics.k8s.io/v1beta1": "PodMetricsList",
  "custom.metrics.k8s.io/v1beta2": "MetricValueList",
  "external.metrics.k8s.io/v1beta1": "ExternalMetricValueList",
};

export class MetricsAdapter {
  readonly #items = new Map<string, readonly object[]>();

  /** @param path below /apis/, with its query and not encoded. Any other has no items. */
  serve(path: string, items: readonly object[]): void {
    this.#items.set(path, items);
  }

  /** Starts a server for one cluster. */
  async register(api: ApiTransport, resources: AsyncDisposableStack): Promise<void> {
    const { ca } = newPki();
    const validity = {
      notBefore: new Date(Date.now() - DAY),
      notAfter: new Date(Date.now() + DAY),
    };
    const tls = issueCertificate(
      {
        commonName: "adapter",
        hosts: ["adapter.default.svc"],
        usages: ["serverAuth"],
        ...validity,
      },
      ca,
    );
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls,
      fetch: ({ url }) => this.#respond(new URL(url)),
    });
    resources.defer(() => server.stop(true));
    await api.create(
      { ...builtin("v1/Service"), namespace: "default" },
      { metadata: { name: "adapter" }, spec: { type: "ExternalName", externalName: "localhost" } },
    );
    for (const groupVersion of Object.keys(listKinds)) {
      const [group, version] = groupVersion.split("/");
      const target = {
        ...builtin("apiregistration.k8s.io/v1/APIService"),
        name: `${version}.${group}`,
      };
      const service = { namespace: "default", name: "adapter", port: server.port };
      const priorities = { groupPriorityMinimum: 100, versionPriority: 100 };
      const body = {
        apiVersion: "apiregistration.k8s.io/v1",
        kind: "APIService",
        metadata: { name: target.name },
        spec: { group, version, service, caBundle: btoa(ca.cert), ...priorities },
      };
      await api.patch(target, "apply", body, { fieldManager: "test", force: true });
      await until(`${group} is served`, async () => {
        const { status } = await api.get<{ status?: { conditions?: { reason: string }[] } }>(
          target,
        );
        return status?.conditions?.[0]?.reason === "Passed";
      });
    }
  }

  #respond({ pathname, searchParams }: URL): Response {
    const [, , group, version, ...rest] = pathname.split("/").map(decodeURIComponent);
    const apiVersion = `${group}/${version}`;
    if (!listKinds[apiVersion]) return new Response(null, { status: 404 });
    if (rest.length === 0) {
      const resources = [{ name: "any", kind: "Any", namespaced: true, verbs: ["get"] }];
      return Response.json({ kind: "APIResourceList", groupVersion: apiVersion, resources });
    }
    const selector = searchParams.get("labelSelector");
    const path = [apiVersion, ...rest].join("/") + (selector ? `?labelSelector=${selector}` : "");
    const items = this.#items.get(path) ?? [];
    return Response.json({ apiVersion, kind: listKinds[apiVersion], metadata: {}, items });
  }
}
