// The time from opening the applications to their first picture, and the size of the first load.

import type { ApiTransport, Target } from "../../src/client/transport.ts";
import { type BrowserPage, openPage } from "../../src/testing/browser.ts";
import { Server } from "../api/servers.ts";
import { type Benchmark, NO_PEER, type Row, spread } from "../report.ts";

const WORKLOADS = 100;
const REPLICAS = 10;
const names = Array.from({ length: WORKLOADS }, (_, index) => `app-${index}`);

const inDefault = (group: string, resource: string): Target => ({
  group,
  version: "v1",
  resource,
  namespace: "default",
});
const deployments = inDefault("apps", "deployments");
const pods = inDefault("", "pods");

async function createWorkload(api: ApiTransport, name: string): Promise<void> {
  const metadata = { name };
  const labels = { app: name, "pod-template-hash": "1" };
  const env = [{ name: "KEY", valueFrom: { secretKeyRef: { name, key: "key" } } }];
  const spec = { containers: [{ name: "app", image: "app", env }] };
  const setStatus = (target: Target & { name: string }, status: object) =>
    api.patch({ ...target, subresource: "status" }, "merge", { status });
  await api.create(inDefault("", "secrets"), { metadata, stringData: { key: "value" } });
  await api.create(inDefault("", "services"), {
    metadata,
    spec: { selector: labels, ports: [{ port: 80 }] },
  });
  await api.create(deployments, {
    metadata,
    spec: {
      replicas: REPLICAS,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
  await setStatus(
    { ...deployments, name },
    {
      replicas: REPLICAS,
      updatedReplicas: REPLICAS,
      readyReplicas: REPLICAS,
    },
  );
  const ownerReferences = [
    { apiVersion: "apps/v1", kind: "ReplicaSet", name: `${name}-1`, uid: name, controller: true },
  ];
  for (let replica = 0; replica < REPLICAS; replica++) {
    const pod = `${name}-1-${replica}`;
    await api.create(pods, {
      metadata: { name: pod, labels, ownerReferences },
      spec,
    });
    await setStatus(
      { ...pods, name: pod },
      {
        phase: "Running",
        conditions: [{ type: "Ready", status: "True" }],
      },
    );
  }
}

async function reloadAt(page: BrowserPage, hash: string, selector: string): Promise<void> {
  await page.evaluate(
    `window.isOld = true; history.replaceState(null, "", "${hash}"); location.reload()`,
  );
  await page.until(`!window.isOld && document.querySelector("${selector}")`);
}

/** Milliseconds in a new page, including the view's code and its requests. */
async function timeToDraw(page: BrowserPage): Promise<number> {
  await reloadAt(page, "#/nodes", "input[type=search]");
  return page.evaluate(`new Promise((resolve) => {
    const start = performance.now();
    location.hash = "#/applications?namespace=default";
    const look = () => {
      const drawn = document.querySelectorAll(".box[style] a.badge.good").length;
      if (drawn === ${WORKLOADS}) setTimeout(() => resolve(performance.now() - start));
      else requestAnimationFrame(look);
    };
    look();
  })`);
}

/** The compressed kilobytes of the scripts and styles that the overview loads. */
async function firstLoad(page: BrowserPage): Promise<number> {
  await reloadAt(page, "#/", ".tiles a");
  await page.until(
    `performance.getEntriesByType("resource").some(({ name }) => name.endsWith("/History"))`,
  );
  return page.evaluate(`performance.getEntriesByType("resource")
    .filter(({ name }) => /[.](js|css)$/.test(name))
    .reduce((sum, { encodedBodySize }) => sum + encodedBodySize / 1000, 0)`);
}

export const applications: Benchmark = async ({ quick }) => {
  await using server = await Server.startOurs(["--disable-admission-plugins=ServiceAccount"]);
  await using page = await openPage(`https://${server.host}/console/`);
  await page.until("document.querySelector('#token')");
  await page.evaluate(`sessionStorage.setItem('kubun-token', '${server.token}')`);
  const common = { name: "console", ...NO_PEER };
  const rows: Row[] = [
    {
      ...common,
      metric: "scripts and styles of the first load",
      unit: "kB",
      ours: spread([await firstLoad(page)]),
      aim: "no more than 0.4.0",
    },
  ];
  const measure = async (arrangement: string): Promise<void> => {
    const times: number[] = [];
    for (let run = 0; run < (quick ? 3 : 7); run++) times.push(await timeToDraw(page));
    const metric = `drawing ${WORKLOADS} workloads with ${WORKLOADS * REPLICAS} pods, ${arrangement}`;
    rows.push({ ...common, metric, unit: "ms", ours: spread(times), aim: "below 1000 ms" });
  };
  const api = await server.transport();
  await Promise.all(names.map((name) => createWorkload(api, name)));
  await measure("each on its own");
  const paths = names.map((name) => ({
    path: `/${name}`,
    pathType: "Prefix",
    backend: { service: { name, port: { number: 80 } } },
  }));
  await api.create(inDefault("networking.k8s.io", "ingresses"), {
    metadata: { name: "all" },
    spec: { rules: [{ http: { paths } }] },
  });
  await measure("behind one Ingress");
  return rows;
};
