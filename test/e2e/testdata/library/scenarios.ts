// What a user's tests do with the package. This file uses no API of Node.js, Bun or Deno.
import { Cluster, isForbidden, isNotFound, type KubeObject, operate, StatusError } from "kubun";
import { builtin, Client } from "kubun/client";
import { Objects } from "kubun/cluster/v1";
import { connectServices } from "kubun/grpc";
import type { PluginFactory } from "kubun/scheduler";

export const plugin: PluginFactory = { name: "None", create: () => ({}) };

function check(actual: unknown, expected: unknown): void {
  if (JSON.stringify(actual) !== JSON.stringify(expected))
    throw new Error(`expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`);
}

const errorOf = (promise: Promise<unknown>): Promise<unknown> => promise.then(() => undefined).catch((error: unknown) => error);

const web = `
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: web}]}
`;

export const scenarios: Record<string, () => Promise<void>> = {
  async "a Deployment runs on simulated nodes, and one of them fails"() {
    await using cluster = await Cluster.start({ nodes: 2, simulated: true });
    await cluster.apply(web);
    await cluster.waitFor("apps/v1/Deployment", "web", ({ status }) => status?.readyReplicas === 2);
    const { items } = await cluster.in("v1/Pod", "default").list();
    check(items.map((pod) => pod.spec.nodeName).sort(), ["simulated-0", "simulated-1"]);
    // @ts-expect-error The objects are typed.
    check(items[0]?.spec.nodename, undefined);
    await cluster.stopNode("simulated-0");
    await cluster.clock.advance(90_000);
    await cluster.waitFor("v1/Node", "simulated-0", ({ spec }) => Boolean(spec.taints?.length));
  },

  async "a timeout names its cause, with options under their flags' names"() {
    await using cluster = await Cluster.start({ simulatedNodes: 1, strictNodes: true });
    await cluster.apply(web.replace("image: web", "image: web, envFrom: [{secretRef: {name: db}}]"));
    const timeoutOf = async (name: string) => String(await errorOf(cluster.waitFor("apps/v1/Deployment", name, "Available", { timeout: 200 })));
    let message = "";
    for (let attempt = 0; attempt < 100 && !message.includes("db"); attempt++) message = await timeoutOf("web");
    check(/secret "db" not found/.exec(message)?.[0] ?? message, 'secret "db" not found');
    check(/waited .* default\/wbe/.test(await timeoutOf("wbe")), true);
  },

  async "mistakes get kubun's errors, and none of a missing built-in"() {
    await using cluster = await Cluster.start();
    const mistakes: [Promise<unknown>, RegExp][] = [
      [errorOf(Cluster.start({ strict: false, strictNodes: true })), /give only one/],
      [errorOf(Cluster.start({ apiserverArg: "no-such=1" })), /no-such/],
      [errorOf(Cluster.start({ kubernetesVersion: "1.2" })), /1\.3\d/],
      [errorOf(cluster.apply("a: [")), /line|YAML/i],
      [errorOf(cluster.apply(web.replace("Deployment", "Deploymnt"))), /Deploymnt/],
      [errorOf(cluster.apply(web.replace("replicas: 2", "replicas: -1"))), /spec\.replicas/],
      [errorOf(cluster.stopNode("none")), /none/],
      [errorOf(Client.connect("none", { kubeconfig: "/no/such" })), /\/no\/such/],
    ];
    for (const [error, pattern] of mistakes) {
      const message = String(await error);
      check(pattern.test(message) || message, true);
    }
  },

  async "a clone has the objects and the time of its source, and a life of its own"() {
    await using source = await Cluster.start();
    await source.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "prepared" } });
    await source.clock.advance(60_000);
    await using first = await source.clone();
    await using second = await Cluster.start({ from: source });
    await first.in("v1/ConfigMap", "default").delete("prepared");
    for (const cluster of [source, second]) await cluster.in("v1/ConfigMap", "default").get("prepared");
    check(second.clock.now() - Date.now() > 59_000, true);
  },

  async "errors keep their classes, and values their content"() {
    check((await errorOf(Cluster.start({ nodes: -1, simulated: true }))) instanceof RangeError, true);
    await using cluster = await Cluster.start();
    const pods = cluster.in("v1/Pod", "default");
    check(isNotFound(await errorOf(pods.get("none"))), true);
    check(isForbidden(await errorOf(cluster.clientOf("jane").in(builtin("v1/Pod")).list())), true);
    {
      using _ = cluster.inject(({ verb }) => (verb === "list" ? new Error("connection reset") : undefined));
      check(String(await errorOf(pods.list())), "Error: connection reset");
    }
    const data = { nul: "\u00001", lines: "a\nb\u2028c", long: "1234567890123456789" };
    await cluster.apply(JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "odd" }, data }));
    const stored = (await cluster.in("v1/ConfigMap", "default").get("odd")).data;
    check([stored?.nul, stored?.lines, stored?.long], Object.values(data));
  },

  async "the calls are the same on each transport, and an operator ends with its cluster"() {
    await using cluster = await Cluster.start({ nodes: 1, simulated: true });
    const kubeconfig = await cluster.kubeconfig();
    using rest = await Client.connect("rest", { kubeconfig });
    using grpcWeb = await Client.connect("grpc-web", { kubeconfig, protocol: "grpc-web" });
    const running = operate(cluster.client, { of: builtin("v1/Pod"), async reconcile() {}, async finalize() {} });
    for (const client of [cluster.client, rest, grpcWeb]) {
      const { name } = client;
      const pods = client.in("v1/Pod", "default");
      const refused = pods.watch({ labelSelector: "((" })[Symbol.asyncIterator]().next();
      check((await errorOf(refused)) instanceof StatusError, true);
      await using informer = pods.informer();
      const deleted = new Promise<string>((resolve) => informer.on({ delete: (pod) => resolve(pod.metadata.name) }));
      await informer.synced;
      await pods.create({ metadata: { name }, spec: { containers: [{ name: "c", image: "c" }] } });
      await pods.patch(name, { metadata: { annotations: { "kubun.dev/logs": "hello" } } });
      for await (const { object } of pods.watch()) if (object.status?.phase === "Running") break;
      let log = "";
      for await (log of client.logs(name, { follow: true })) break;
      check(log, "hello\n");
      await pods.subresource("eviction").create(name);
      check([await deleted, isNotFound(await errorOf(pods.get(name)))], [name, true]);
    }
    await cluster.stop();
    await running;
  },

  async "an operator works over HTTPS, and a client over gRPC"() {
    await using cluster = await Cluster.start({ kubernetesVersion: "1.36" });
    const kubeconfig = await cluster.kubeconfig();
    using client = await Client.connect("settings", { kubeconfig });
    const configMaps = builtin("v1/ConfigMap");
    const end = new AbortController();
    const reconcile = async ({ metadata: { name } }: KubeObject) =>
      void (await client.apply(configMaps, { metadata: { name: "settings", namespace: name }, data: { team: name! } }));
    const running = operate<KubeObject>(client, { of: builtin("v1/Namespace"), reconcile }, end.signal);
    await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "blue" } });
    check((await cluster.waitFor(configMaps, "settings", () => true, { namespace: "blue" })).data, { team: "blue" });
    check((await errorOf(client.in(configMaps, "blue").get("none"))) instanceof StatusError, true);
    end.abort();
    await running;
    check(((await client.transport.raw("/version")) as { minor: string }).minor, "36");

    await cluster.faults.add({ type: "error", code: 503, resources: ["secrets"] });
    check(((await errorOf(client.in(builtin("v1/Secret"), "blue").get("none"))) as StatusError).code, 503);
    check((await cluster.faults.list()).length, 1);
    await cluster.faults.clear();

    using services = await connectServices({ kubeconfig });
    const { content } = await services.objects.get({ apiVersion: "v1", kind: "ConfigMap", namespace: "blue", name: "settings" });
    check([Objects.typeName, content.case], ["kubun.cluster.v1.Objects", "json"]);
  },
};
