// Serves the pages of each Website: a ConfigMap holds them, a Deployment serves
// them, and a Service exposes them.
import { builtin, Client, collection, type KubeObject, operate } from "kubun/client";

interface Website extends KubeObject {
  spec: { replicas: number; pages: Record<string, string> };
  status?: { readyReplicas?: number; address?: string };
}

const websites = collection<Website>("example.com", "v1", "websites", "Website");
const configMaps = builtin("v1/ConfigMap");
const deployments = builtin("apps/v1/Deployment");
const services = builtin("v1/Service");

/** What each pod of a website runs. The kubelet updates the mounted files when the pages change. */
const SERVER = `
Bun.serve({
  port: 8080,
  async fetch(request) {
    const pages = JSON.parse(await Bun.file("/site/pages.json").text());
    const page = pages[new URL(request.url).pathname];
    return new Response(page ?? "No such page\\n", { status: page === undefined ? 404 : 200, headers: { "content-type": "text/html" } });
  },
});
process.on("SIGTERM", () => process.exit(0));
`;

const end = new AbortController();
process.on("SIGTERM", () => end.abort());

using client = await Client.connect("website-operator");

await operate<Website>(
  client,
  {
    of: websites,
    owns: [configMaps, deployments, services],
    async reconcile(site, { event }) {
      const { name, namespace } = site.metadata;
      const metadata = { name, namespace, labels: { website: name! } };
      const selector = { website: name! };
      const owner = site;

      const data = { "server.ts": SERVER, "pages.json": JSON.stringify(site.spec.pages) };
      await client.apply(configMaps, { metadata, data }, { owner });

      const deployment = await client.apply(
        deployments,
        {
          metadata,
          spec: {
            replicas: site.spec.replicas,
            selector: { matchLabels: selector },
            template: {
              metadata: { labels: selector },
              spec: {
                containers: [
                  {
                    name: "server",
                    image: process.env.SERVER_IMAGE ?? "kubun.dev/bun",
                    imagePullPolicy: "IfNotPresent",
                    args: ["/site/server.ts"],
                    ports: [{ name: "http", containerPort: 8080 }],
                    readinessProbe: { tcpSocket: { port: "http" }, periodSeconds: 1 },
                    volumeMounts: [{ name: "site", mountPath: "/site" }],
                  },
                ],
                volumes: [{ name: "site", configMap: { name } }],
              },
            },
          },
        },
        { owner },
      );
      const service = await client.apply(
        services,
        { metadata, spec: { selector, ports: [{ port: 80, targetPort: "http" }] } },
        { owner },
      );

      const readyReplicas = deployment.status?.readyReplicas ?? 0;
      const status = { readyReplicas, address: `http://${service.spec.clusterIP}/` };
      await client.apply(websites, { metadata: { name, namespace }, status } as Website, {
        subresource: "status",
      });
      if (readyReplicas > 0 && !site.status?.readyReplicas)
        event("Normal", "Ready", `Answers at ${status.address}`);
    },
  },
  end.signal,
);
