// A cluster in a browser tab, whose pods are still there after a reload. Run `npx vite` in this
// directory.
import { Cluster, indexedDbStorage } from "kubun/web";

const cluster = await Cluster.start({
  nodes: 3,
  simulated: true,
  storage: indexedDbStorage("example"),
});
await cluster.apply(`
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 3
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: nginx}]}
`);
await cluster.waitFor("apps/v1/Deployment", "web", "Available");

const { items } = await cluster.in("v1/Pod").list();
document.querySelector("pre")!.textContent = items
  .map((pod) => `${pod.metadata.name} runs on ${pod.spec.nodeName}`)
  .join("\n");

// For the browser's developer console: `await cluster.stopNode("simulated-0")`.
Object.assign(globalThis, { cluster });
