// The time from opening the applications to their first picture, and the size of the first load.
import { startApiServer, type TestApiServer } from "../../src/testing/api-server.ts";
import { type BrowserPage, openPage } from "../../src/testing/browser.ts";
import { type Benchmark, NO_PEER, type Row, spread } from "../report.ts";

const WORKLOADS = 100;
const REPLICAS = 10;
const names = Array.from({ length: WORKLOADS }, (_, index) => `app-${index}`);

async function create(
  server: TestApiServer,
  api: string,
  plural: string,
  object: object,
): Promise<void> {
  const { code, body } = await server.call("POST", `${api}/namespaces/default/${plural}`, object);
  if (code !== 201) throw new Error(body.message);
}

async function createWorkload(server: TestApiServer, name: string): Promise<void> {
  const metadata = { name };
  const labels = { app: name, "pod-template-hash": "1" };
  const env = [{ name: "KEY", valueFrom: { secretKeyRef: { name, key: "key" } } }];
  const spec = { containers: [{ name: "app", image: "app", env }] };
  const setStatus = (path: string, status: object) =>
    server.call("PATCH", `${path}/status`, { status }, "application/merge-patch+json");
  await create(server, "/api/v1", "secrets", { metadata, stringData: { key: "value" } });
  await create(server, "/api/v1", "services", {
    metadata,
    spec: { selector: labels, ports: [{ port: 80 }] },
  });
  await create(server, "/apis/apps/v1", "deployments", {
    metadata,
    spec: {
      replicas: REPLICAS,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
  await setStatus(`/apis/apps/v1/namespaces/default/deployments/${name}`, {
    replicas: REPLICAS,
    updatedReplicas: REPLICAS,
    readyReplicas: REPLICAS,
  });
  const ownerReferences = [
    { apiVersion: "apps/v1", kind: "ReplicaSet", name: `${name}-1`, uid: name, controller: true },
  ];
  for (let replica = 0; replica < REPLICAS; replica++) {
    const pod = `${name}-1-${replica}`;
    await create(server, "/api/v1", "pods", {
      metadata: { name: pod, labels, ownerReferences },
      spec,
    });
    await setStatus(`/api/v1/namespaces/default/pods/${pod}`, {
      phase: "Running",
      conditions: [{ type: "Ready", status: "True" }],
    });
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
  await using server = await startApiServer({
    tokens: [{ token: "bench", user: "bench", groups: ["system:masters"] }],
    disabledAdmission: ["ServiceAccount"],
  });
  await using page = await openPage(`${server.server}/console/`);
  await page.until("document.querySelector('#token')");
  await page.evaluate("sessionStorage.setItem('kubun-token', 'bench')");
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
  await Promise.all(names.map((name) => createWorkload(server, name)));
  await measure("each on its own");
  const paths = names.map((name) => ({
    path: `/${name}`,
    pathType: "Prefix",
    backend: { service: { name, port: { number: 80 } } },
  }));
  await create(server, "/apis/networking.k8s.io/v1", "ingresses", {
    metadata: { name: "all" },
    spec: { rules: [{ http: { paths } }] },
  });
  await measure("behind one Ingress");
  return rows;
};
