// Serves the pages of each Website: a ConfigMap holds them, a Deployment serves
// them, and a Service exposes them.
import {
  builtin,
  customResource,
  type ObjectOf,
  type Operator,
  statusCondition,
} from "kubun/client";
import * as z from "zod";

export const websites = customResource({
  group: "example.com",
  version: "v1",
  kind: "Website",
  plural: "websites",
  shortNames: ["site"],
  spec: z.object({
    replicas: z.int32().min(0).default(1),
    pages: z.record(z.string(), z.string().max(100_000)).meta({
      description: "The text of each page by its path.",
      minProperties: 1,
      maxProperties: 100,
      "x-kubernetes-validations": [
        { rule: "self.all(path, path.startsWith('/'))", message: "a page's path begins with /" },
      ],
    }),
  }),
  status: z.object({ readyReplicas: z.int32().optional(), address: z.string().optional() }),
  scale: { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.readyReplicas" },
  additionalPrinterColumns: [
    { name: "Ready", type: "integer", jsonPath: ".status.readyReplicas" },
    { name: "Address", type: "string", jsonPath: ".status.address" },
    { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
  ],
});
type Website = ObjectOf<typeof websites>;

const configMaps = builtin("v1/ConfigMap");
const deployments = builtin("apps/v1/Deployment");
const services = builtin("v1/Service");

/** What each pod of a website runs. Changed pages reach its mounted files within 90 seconds. */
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

export const websiteOperator: Operator<Website> = {
  of: websites,
  owns: [configMaps, deployments, services],
  generationChangesOnly: true,
  async reconcile(site, { client, event }) {
    const { name, namespace, resourceVersion } = site.metadata;
    const metadata = { name, namespace, labels: { website: name } };
    const selector = { website: name };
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
    const isReady = readyReplicas >= site.spec.replicas;
    const ready = statusCondition(site, {
      type: "Ready",
      status: isReady ? "True" : "False",
      reason: isReady ? "PodsReady" : "PodsStarting",
    });
    const address = `http://${service.spec.clusterIP}/`;
    const status = { readyReplicas, address, conditions: [ready] };
    await client.apply(
      websites,
      { metadata: { name, namespace, resourceVersion }, status },
      { subresource: "status" },
    );
    if (readyReplicas > 0 && !site.status?.readyReplicas)
      event("Normal", "Ready", `Answers at ${address}`);
  },
};
