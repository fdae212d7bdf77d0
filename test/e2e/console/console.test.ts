// The console in Chromium, on a cluster with three control planes and two nodes. src/console
// has what needs no containers. KUBUN_PICTURES=DIR keeps a picture of every view, to be looked at.
//
// @needs cpu
// @long
// @reads src/console/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type User, userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster, until } from "../support/cluster.ts";
import { buildBox } from "../support/images.ts";
import { root } from "../support/tools.ts";

const pictures = process.env.KUBUN_PICTURES;

/**
 * Each view, and a text that it has once it has loaded. A word in capitals stands for a name that
 * the cluster chooses.
 */
const views: readonly [name: string, hash: string, shows: string][] = [
  ["overview", "#/", "Recent warnings"],
  ["applications", "#/applications", "80→http"],
  ["table", "#/pods", "too-large"],
  ["events", "#/events", "Scheduled"],
  ["new", "#/configmaps?new=", "apiVersion: v1"],
  ["crashing", "#/pods/shop/PAYMENTS", "FATAL cannot connect"],
  ["deployment", "#/deployments.apps/shop/web", "(current)"],
  ["node", "#/nodes/-/NODE", "log-agent-"],
  ["service", "#/services/shop/web", "Pod web-"],
  ["secret", "#/secrets/shop/database", "web-"],
  ["yaml", "#/deployments.apps/shop/web/yaml", "apiVersion: apps/v1"],
  ["object-events", "#/pods/shop/WEB/events", "Started"],
  ["placement", "#/pods/shop/WEB/placement", "Scheduled on"],
  ["pending", "#/pods/shop/too-large/placement", "Insufficient cpu"],
  ["logs", "#/deployments.apps/shop/web/logs", "INFO GET /cart"],
  ["terminal", "#/pods/shop/WEB/terminal", "Command"],
  ["network", "#/network", "Pod CIDR"],
  ["reachability", "#/reachability?from=shop/WEB&to=192.0.2.1&port=443&protocol=TCP", "may reach"],
];

/**
 * These are built from the same parts as the summaries above, so only `test:all` has axe check
 * them.
 */
const summaries: typeof views = [
  ["pod", "#/pods/shop/WEB", "DB_PASSWORD from Secret database key password"],
  ["unschedulable", "#/pods/shop/too-large", "Insufficient cpu"],
  ["failing-deployment", "#/deployments.apps/shop/payments", "FATAL cannot connect"],
  ["replicaset", "#/replicasets.apps/shop/REPLICASET", "2 desired, 2 ready"],
  ["statefulset", "#/statefulsets.apps/shop/postgres", "postgres-0"],
  ["daemonset", "#/daemonsets.apps/shop/log-agent", "2 desired, 2 ready"],
  ["cronjob", "#/cronjobs.batch/shop/backup", "backup-manual-"],
  ["job", "#/jobs.batch/shop/JOB", "1 succeeded"],
  ["ingress", "#/ingresses.networking.k8s.io/shop/web", "web:http"],
  ["endpointslice", "#/endpointslices.discovery.k8s.io/shop/SLICE", "http 8080/TCP"],
  [
    "networkpolicy",
    "#/networkpolicies.networking.k8s.io/shop/postgres",
    "pods with app=web in this namespace",
  ],
  ["configmap", "#/configmaps/shop/settings", "currency: EUR"],
  ["autoscaler", "#/horizontalpodautoscalers.autoscaling/shop/payments", "80%"],
  ["budget", "#/poddisruptionbudgets.policy/shop/web", "2 of 2, 1 required"],
  ["quota", "#/resourcequotas/shop/objects", "services"],
  ["claim", "#/persistentvolumeclaims/shop/data-postgres-0", "Running"],
  ["volume", "#/persistentvolumes/-/VOLUME", "data-postgres-0"],
  ["storageclass", "#/storageclasses.storage.k8s.io/-/STORAGECLASS", "Provisioner"],
  ["serviceaccount", "#/serviceaccounts/shop/web", "RoleBinding web-reader"],
  ["role", "#/roles.rbac.authorization.k8s.io/shop/reader", "RoleBinding web-reader"],
  ["binding", "#/rolebindings.rbac.authorization.k8s.io/shop/web-reader", "ServiceAccount web"],
  ["namespace", "#/namespaces/-/shop", "postgres-0"],
  ["event", "#/events/shop/EVENT", "Last seen"],
  [
    "crd",
    "#/customresourcedefinitions.apiextensions.k8s.io/-/catalogs.shop.example.com",
    "Versions",
  ],
  ["custom", "#/catalogs.shop.example.com/shop/spring", "garden"],
];

const queries: Readonly<Record<string, readonly string[]>> = {
  WEB: ["pods", "-l", "app=web"],
  PAYMENTS: ["pods", "-l", "app=payments"],
  REPLICASET: ["replicasets", "-l", "app=web"],
  JOB: ["jobs"],
  SLICE: ["endpointslices"],
  VOLUME: ["persistentvolumes"],
  STORAGECLASS: ["storageclasses"],
  EVENT: ["events"],
  NODE: ["nodes"],
};

describe.skipIf(lacks("chromium"))("the console of a whole cluster", () => {
  let cluster: TestCluster;
  let page: BrowserPage;
  let user: User;
  let command: Bun.Subprocess | undefined;
  const shop = (...args: string[]) => cluster.kubectl(["-n", "shop", ...args]);
  const rolledOut = (workload: string) => shop("rollout", "status", workload, "--timeout=120s");
  const field = (path: string, ...what: string[]) =>
    shop("get", ...what, "-o", `jsonpath={${path}}`);

  beforeAll(async () => {
    cluster = await TestCluster.up(["--control-planes=3", "--nodes=2"]);
    await buildBox(cluster);
    await cluster.kubectl(["apply", "-f", join(root, "test/e2e/testdata/console.yaml")]);
    for (const workload of ["deployment/web", "statefulset/postgres", "daemonset/log-agent"])
      await rolledOut(workload);
    const spec = { sections: [{ name: "garden", tags: ["new", "sale"] }], currency: "EUR" };
    const catalog = {
      apiVersion: "shop.example.com/v1",
      kind: "Catalog",
      metadata: { name: "spring", namespace: "shop" },
      spec,
    };
    await cluster.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(catalog) });
    const pki = (file: string) => join(cluster.dataDir, "pki", file);
    page = await openPage(`${cluster.state.server}/console/`, {
      certificate: { cert: pki("admin.crt"), key: pki("admin.key") },
    });
    user = userOf(page);
  });
  afterAll(async () => {
    command?.kill();
    await page?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
  });

  const names = new Map<string, Promise<string>>();
  const go = async (hash: string) => {
    const [word] = Object.keys(queries).filter((one) => hash.includes(one));
    if (word && !names.has(word))
      names.set(word, field(".items[0].metadata.name", ...queries[word]!));
    await user.navigate(word ? hash.replace(word, await names.get(word)!) : hash);
  };

  test("a browser with a client certificate is signed in, and sees how each member of the store answers", async () => {
    await user.waitForLoad();
    await page.until(`document.querySelector(".user").textContent === "kubernetes-admin"`);
    const rows = `[...document.querySelectorAll("tr")].map((row) => row.innerText).filter((text) => text.includes("control-plane-"))`;
    await page.until(`${rows}.length === 3`);
    await eventually(async () => {
      const told = await page.evaluate<string[]>(rows);
      expect(told.filter((row) => row.includes("leader"))).toHaveLength(1);
      expect(told.filter((row) => /[\d.]+ ms|local/.test(row))).toHaveLength(3);
    });
  });

  test("the overview shows the errors of status", async () => {
    const bindTo = (name: string) =>
      cluster.kubectl([
        "patch",
        "clusterrolebinding",
        "system:kube-scheduler",
        "-p",
        JSON.stringify({ subjects: [{ kind: "User", name }] }),
      ]);
    await bindTo("nobody");
    try {
      await page.waitForText("kube-scheduler is not healthy");
    } finally {
      await bindTo("system:kube-scheduler");
    }
    await page.until(`!document.body.innerText.includes("The cluster is not ready")`);
  });

  test("up and status name the console, and kubun console opens it signed in and leaves no code in the URL", async () => {
    const dataDir = `--data-dir=${cluster.dataDir}`;
    for (const output of [await cluster.start(), (await cluster.kubun(["status", dataDir])).stdout])
      expect(output).toContain(`${cluster.state.server}/console/`);
    const [browser, opened] = [join(cluster.dir, "browser"), join(cluster.dir, "opened")];
    writeFileSync(browser, `#!/bin/sh\necho "$1" > ${opened}\n`, { mode: 0o755 });
    command = Bun.spawn([...program, "console", dataDir], {
      env: { ...process.env, BROWSER: browser, SUDO_UID: "" },
      stdout: "ignore",
    });
    const url = await until(
      "the browser to be started",
      () => existsSync(opened) && readFileSync(opened, "utf8").trim(),
    );
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/console\/#code=/);
    await page.goto(url);
    await page.until("location.protocol === 'http:'");
    await user.waitForLoad();
    await page.waitForText("kubernetes-admin");
    const devTools = await page.context().newCDPSession(page);
    const { entries } = await devTools.send("Page.getNavigationHistory");
    expect(entries.map((one) => one.url).join()).not.toContain("code=");
  });

  test("nodes that share a machine count once, and pods have CPU and memory columns", async () => {
    const cores = Number(await field(".items[0].status.capacity.cpu", "nodes"));
    await page.until(`document.querySelector(".tiles").innerText.includes("of ${cores}.0 cores")`);
    await page.waitForText("Nodes that share a machine are counted once.");
    await go("#/pods?filter=postgres-0");
    await page.until(String.raw`/\d+m\s+\d+Mi/.test(document.querySelector(".rows").innerText)`);
  });

  test("a crashing pod shows its exit code and last log lines first, and is not green", async () => {
    await go("#/pods/shop/PAYMENTS");
    await eventually(async () => {
      await page.until(
        `/Container api exited with code 3.*BackOff.*FATAL cannot connect/s.test(document.querySelector(".summary > :first-child").innerText)`,
      );
      expect(await page.evaluate<number>("document.querySelectorAll('main .good').length")).toBe(0);
    });
  });

  test("kubectl's changes appear at once", async () => {
    await go("#/deployments.apps");
    await page.waitForText("2/2");
    await shop("scale", "deployment/web", "--replicas=3");
    await page.waitForText("3/3");
    await shop("scale", "deployment/web", "--replicas=2");
    await page.waitForText("2/2");
  });

  test("the logs of a whole Deployment are in color, each line with its pod", async () => {
    await until(
      "two pods",
      async () => (await field(".items[*].metadata.name", ...queries.WEB!)).split(" ").length === 2,
    );
    await go("#/deployments.apps/shop/web/logs");
    for (const pod of (await field(".items[*].metadata.name", ...queries.WEB!)).split(" "))
      await page.waitForText(`${pod} INFO GET /cart 200`);
    expect(
      await page.evaluate<boolean>(
        `[...document.querySelectorAll(".log span")].some((s) => s.textContent === "INFO" && s.style.color !== "")`,
      ),
    ).toBe(true);
  });

  test("a container's log is shown, and its shell responds", async () => {
    await go("#/pods/shop/WEB/logs");
    await page.waitForText("INFO GET /cart 200");
    await go("#/pods/shop/WEB/terminal");
    await page.until("document.activeElement.closest('.shell')");
    await page.keyboard.type("echo $((6*7)) of them\n");
    await page.until("document.querySelector('.shell').innerText.includes('42 of them')");
  });

  test("a triggered CronJob runs a Job", async () => {
    await go("#/cronjobs.batch/shop/backup");
    await user.clickAndConfirm("Trigger");
    await page.until("location.hash.startsWith('#/jobs.batch/shop/backup-manual-')");
    await page.waitForText("1 succeeded");
  });

  const keepPicture = async (name: string) => {
    if (!pictures) return;
    await page.screenshot({ path: join(pictures, `${name}.png`) });
  };

  // Colors are those of a scheme on every screen; all else is the same in both.
  const screens = [
    { name: "wide-light", scheme: "light", width: 1280, height: 800, rules: {} },
    { name: "phone-light", scheme: "light", width: 390, height: 844, rules: {} },
    {
      name: "wide-dark",
      scheme: "dark",
      width: 1280,
      height: 800,
      rules: { runOnly: ["color-contrast"] },
    },
  ] as const;
  for (const screen of screens)
    test(`axe finds nothing wrong with any view, and each fits the screen: ${screen.name}`, async () => {
      const { scheme, width, height, rules } = screen;
      await page.emulateMedia({ colorScheme: scheme });
      await page.setViewportSize({ width, height });
      const found: string[] = [];
      const inspect = async (name: string, withAxe = true) => {
        if (withAxe)
          found.push(...(await user.accessibilityProblems(rules)).map((one) => `${name}: ${one}`));
        if (
          await page.evaluate(
            "[document.documentElement, document.querySelector('main')].some((box) => box.scrollWidth > box.clientWidth)",
          )
        )
          found.push(`${name} is wider than the screen`);
        await keepPicture(`${name}-${screen.name}`);
      };
      const isThorough = isExhaustive || pictures !== undefined;
      for (const view of [...views, ...(screen === screens[0] || isThorough ? summaries : [])]) {
        const [name, hash, text] = view;
        await go(hash);
        await page.until(
          `document.querySelector("main").innerText.includes(${JSON.stringify(text)})`,
        );
        await inspect(name, views.includes(view) || isThorough);
      }
      for (const [hash, verb, text] of [
        ["#/nodes/-/NODE", "Drain", "Stays"],
        ["#/deployments.apps/shop/web", "Scale", "Replicas"],
      ] as const) {
        await go(hash);
        await user.click(verb);
        await page.until(`document.querySelector("dialog").innerText.includes("${text}")`);
        await inspect(verb.toLowerCase());
        await user.click("Cancel");
      }
      expect(found).toEqual([]);
    }, 600_000);

  test("a restart is a new revision of each kind of workload, and a rollback returns to the template before it", async () => {
    for (const [kind, name] of [
      ["deployments.apps", "web"],
      ["statefulsets.apps", "postgres"],
      ["daemonsets.apps", "log-agent"],
    ] as const) {
      const template = () => field(".spec.template", kind, name);
      const before = await template();
      await go(`#/${kind}/shop/${name}`);
      await user.clickAndConfirm("Restart");
      expect(await template()).toContain("kubectl.kubernetes.io/restartedAt");
      await page.waitForText("2 (current)");
      await user.clickAndConfirm("Roll back");
      expect(await template()).toBe(before);
      await page.waitForText("3 (current)");
    }
  });

  test("a drained node is cordoned and keeps only its DaemonSet's pod", async () => {
    await rolledOut("deployment/web");
    const node = await field(".items[0].spec.nodeName", ...queries.WEB!);
    await go(`#/nodes/-/${node}`);
    await user.clickAndConfirm("Drain");
    await page.waitForText("Cordoned");
    await eventually(async () =>
      expect(
        await field(
          ".items[*].metadata.labels.app",
          "pods",
          `--field-selector=spec.nodeName=${node}`,
        ),
      ).toBe("log-agent"),
    );
  });
});
