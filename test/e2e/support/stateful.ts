// A StatefulSet that writes a random ID to its volume once, and serves it from there.
import { until } from "./cluster.ts";
import type { TestHost } from "./hosts.ts";

const SERVER = `
if (!fs.existsSync("/data/id")) fs.writeFileSync("/data/id", crypto.randomUUID(), { mode: 0o600 });
Bun.serve({ port: 8080, fetch: () => new Response(Bun.file("/data/id")) });`;

/** In kubectl's current context. */
export async function applyDatabase(host: TestHost, node?: string): Promise<void> {
  const [metadata, labels] = [{ name: "db" }, { app: "db" }];
  const container = {
    name: "db",
    image: "kubun.dev/bun",
    imagePullPolicy: "IfNotPresent",
    args: ["-e", SERVER],
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const pod = {
    runtimeClassName: "bun",
    terminationGracePeriodSeconds: 0,
    securityContext: { runAsUser: 999 },
    nodeSelector: node && { "kubernetes.io/hostname": node },
    containers: [container],
  };
  const claim = {
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: pod },
    volumeClaimTemplates: [claim],
  };
  const items = [
    { apiVersion: "apps/v1", kind: "StatefulSet", metadata, spec },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] },
    },
  ];
  await host.sh("kubectl create --validate=false -f -", {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
}

/** The ID, through the Service, once the pod serves. */
export async function askDatabase(host: TestHost): Promise<string> {
  const ip = await host.sh("kubectl get service db -o jsonpath={.spec.clusterIP}");
  const ask = () =>
    host.sh(`curl -sSf --noproxy '*' --max-time 2 http://${ip}/ || { sleep 0.3; exit 1; }`);
  return until("the StatefulSet to answer", ask).catch(async (error: Error) => {
    const { stdout } = await host.run([
      "sh",
      "-c",
      "kubectl get pods,nodes,endpointslices -o wide; kubectl get events; kubun logs --tail 30",
    ]);
    throw new Error(`${error.message}\n${stdout}`);
  });
}
