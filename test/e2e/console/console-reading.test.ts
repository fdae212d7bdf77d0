// What the console shows agrees with the cluster: lists, logs, the history and the diagnosis, also
// for a user of one namespace and on a phone.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConsoleCommand, startConsoleCommand } from "../../../src/console/testing/command.ts";
import { marksOn } from "../../../src/console/testing/drawing.ts";
import { type User, userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage, phone } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster, until } from "../support/cluster.ts";
import { recordMarks, slowApp, statusOf } from "../support/console-app.ts";
import { BOX, buildBox } from "../support/images.ts";

const crd = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {kind: Widget, plural: widgets}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      additionalPrinterColumns:
        - {name: Size, type: string, jsonPath: .size}
        - {name: Ratio, type: number, jsonPath: .ratio}
        - {name: Count, type: integer, jsonPath: .count}
        - {name: Seen, type: date, jsonPath: .seen}
`;

/** In ascending order of every column, which is not the order of their names. */
const widgets = (
  [
    ["c", "500Mi", 0.125, -10, 0.5, "web"],
    ["a", "2Gi", 0.25, -5, 5, "db"],
    ["d", "10Gi", 0.5, 3, 72, "cache"],
    ["b", "1Ti", 2, 1990, 240, "web"],
  ] as const
).map(([name, size, ratio, count, hours, tier]) => ({
  apiVersion: "example.com/v1",
  kind: "Widget",
  metadata: { name, labels: { tier } },
  size,
  ratio,
  count,
  seen: new Date(Date.now() - hours * 3_600_000).toISOString(),
}));

/** Each run prints its number, and ends when it is told to. */
const restartingPod = `
apiVersion: v1
kind: Pod
metadata: {name: runs}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: state, emptyDir: {}}]
  containers:
    - name: server
      image: ${BOX}
      volumeMounts: [{name: state, mountPath: /state}]
      command: [sh, -c, ': >>/state/n; read n </state/n; let n+=1; echo $n >/state/n; echo run $n; echo server up; until [ -e /state/end-$n ]; do sleep 0.2; done']
`;

describe.skipIf(lacks("chromium"))("reading the cluster in the console", () => {
  let cluster: TestCluster;
  let served: ConsoleCommand;
  let page: BrowserPage;
  let user: User;
  let port: number;
  let token: string;

  const kubectl = (line: string, stdin?: string) => cluster.kubectl(line.split(" "), { stdin });
  const texts = (selector: string, on = page) => on.locator(selector).allTextContents();
  const rowsAre = (names: readonly string[]) =>
    eventually(async () =>
      // The elements of rows are reused, so only their index gives the order.
      expect(
        await page.evaluate<
          readonly string[]
        >(`[...document.querySelectorAll("[role=rowgroup] [role=row]")]
          .sort((a, b) => a.ariaRowIndex - b.ariaRowIndex).map((row) => row.querySelector("a").textContent)`),
      ).toEqual(names),
    );
  const widgetNames = async (flag: string) =>
    (await kubectl(`get widgets -o jsonpath={..metadata.name} ${flag}`)).split(" ");

  beforeAll(async () => {
    port = await freePort();
    cluster = await TestCluster.up([`--ingress-http-port=${port}`]);
    await buildBox(cluster);
    await kubectl("create namespace team");
    await kubectl(
      "apply -f -",
      [crd, restartingPod, slowApp("web", { namespace: "team" })].join("---"),
    );
    await kubectl("create serviceaccount ann");
    await kubectl("create rolebinding ann -n team --clusterrole=view --serviceaccount=default:ann");
    token = (await kubectl("create token ann")).trim();
    await kubectl("wait --for=condition=Established crd/widgets.example.com");
    await kubectl("create -f -", widgets.map((widget) => JSON.stringify(widget)).join("\n"));
    served = await startConsoleCommand([...program, "console", `--data-dir=${cluster.dataDir}`]);
    page = await openPage(served.signInUrl);
    user = userOf(page);
    await user.waitForLoad();
  }, 400_000);
  afterAll(async () => {
    for (const one of [page, served, cluster]) await one?.[Symbol.asyncDispose]();
  });

  test("quantities, numbers and dates sort by their values", async () => {
    const ascending = await widgetNames("--sort-by=.count");
    await user.navigate("#/widgets.example.com");
    for (const column of ["Size", "Ratio", "Count", "Seen"]) {
      await user.click(column);
      await rowsAre(ascending);
      await user.click(column);
      await rowsAre(ascending.toReversed());
    }
  });

  test("a filter gives its rows, or says that it is not understood", async () => {
    await user.navigate("#/widgets.example.com");
    await user.fill("[type=search]", "tier=web|tier=db");
    await rowsAre(await widgetNames("-l tier!=cache"));
    await user.fill("[type=search]", "count>=1990");
    await rowsAre(["b"]);
    await user.fill("[type=search]", "name!=a*");
    await page.waitForText("a* is not supported");
    await user.navigate("#/pods?namespace=default&filter=memory>=0");
    await rowsAre(["runs"]);
    expect(await kubectl("top pods --no-headers")).toMatch(/^runs .*Mi\s*$/);
  });

  test("a search in a log ignores a hidden name, and the previous container stays current", async () => {
    const endRun = async (run: number): Promise<void> => {
      await eventually(async () => expect(await kubectl("logs runs")).toContain(`run ${run}`));
      await cluster.tryKubectl(["exec", "runs", "--", "sh", "-c", `: >/state/end-${run}`]);
    };
    const linesAre = (...lines: string[]) =>
      eventually(async () => expect(await texts(".log > div")).toEqual(lines));
    await user.navigate("#/pods/default/runs/logs");
    await linesAre("run 1", "server up");
    await user.fill("[type=search]", "server");
    await linesAre("server up");
    await user.fill("[type=search]", "");
    await endRun(1);
    await linesAre("run 1", "server up", "── The container was restarted ──", "run 2", "server up");
    await user.click(page.getByLabel("Previous container"));
    await linesAre("run 1", "server up");
    await endRun(2);
    await linesAre("run 2", "server up");
    expect(await kubectl("logs runs --previous")).toBe("run 2\nserver up\n");
  });

  test("the history names who asked for a deletion, also with a ServiceAccount's token", async () => {
    await kubectl("create rolebinding ann --clusterrole=edit --serviceaccount=default:ann");
    await kubectl("create configmap doomed");
    const asAnn = `--kubeconfig=${annsKubeconfig()}`;
    await eventually(() =>
      kubectl(`delete configmap doomed -n default --cascade=foreground ${asAnn}`),
    );
    await kubectl("delete rolebinding ann");
    expect(await kubectl("get configmap doomed --ignore-not-found")).toBe("");
    await user.navigate("#/history?kind=configmaps");
    await page.waitForText("All kinds");
    expect(
      (await texts("[name=kind] option")).filter((kind) => /^(Event|Lease)\b/.test(kind)),
    ).toEqual([]);
    await eventually(async () =>
      expect((await texts(".entry"))[0]).toMatch(
        /deleted.*doomedby system:serviceaccount:default:anncompleted by system:/,
      ),
    );
  });

  test("a rollout that fails no request is not marked", async () => {
    await kubectl("rollout status -n team deployment/web");
    await eventually(async () => expect(await statusOf("web", port)).toBe(200));
    await user.navigate("#/applications?namespace=team");
    await page.waitForText("1 Running");
    const marks = await recordMarks(page);
    const oldPod = await kubectl("get pods -n team -o jsonpath={.items[0].metadata.name}");
    await kubectl("apply -f -", slowApp("web", { namespace: "team", isHeld: true }));
    const newPod = await until("a failed probe of the new pod", async () => {
      const flags = "--field-selector=reason=Unhealthy -o jsonpath={..involvedObject.name}";
      return (await kubectl(`get events -n team ${flags}`))
        .split(" ")
        .find((name) => name !== oldPod);
    });
    await page.until("/1 Not ready/.test(document.body.innerText)");
    await kubectl(`exec -n team ${newPod} -- busybox touch /tmp/go`);
    const failures: number[] = [];
    await until("the end of the rollout", async () => {
      const status = await statusOf("web", port);
      const pods = await kubectl("get pods -n team -o jsonpath={.items[*].metadata.name}");
      if (status !== 200) failures.push(status);
      return !pods.includes(oldPod);
    });
    expect(failures).toEqual([]);
    expect(await marks()).toEqual([]);
  });

  test("a request before the server listens leaves no mark", async () => {
    await user.navigate("#/applications?namespace=default&filter=early");
    await kubectl("apply -f -", slowApp("early", { isProbed: false, isHeld: true }));
    await eventually(async () => expect(await statusOf("early", port)).toBe(502));
    await page.waitForText("last request to");
    await kubectl("exec deployment/early -- busybox touch /tmp/go");
    await eventually(async () => expect(await marksOn(page)).toEqual([]));
    expect(await kubectl("get events")).not.toContain("BackendReachable");
    expect(await statusOf("early", port)).toBe(200);
  });

  function annsKubeconfig(): string {
    const file = join(cluster.dir, "ann.kubeconfig");
    const ca = readFileSync(join(cluster.dataDir, "pki/ca.crt"), "base64");
    const config = {
      apiVersion: "v1",
      kind: "Config",
      "current-context": "ann",
      clusters: [
        { name: "c", cluster: { server: cluster.state.server, "certificate-authority-data": ca } },
      ],
      users: [{ name: "ann", user: { token } }],
      contexts: [{ name: "ann", context: { cluster: "c", user: "ann", namespace: "team" } }],
    };
    writeFileSync(file, JSON.stringify(config));
    return file;
  }

  test("a viewer of one namespace starts there, and is offered what works", async () => {
    const asAnn = `--kubeconfig=${annsKubeconfig()}`;
    await using anns = await startConsoleCommand([...program, "console", asAnn]);
    await using window = await page.openWindow(anns.signInUrl);
    const ann = userOf(window);
    await ann.waitForLoad();
    await window.waitForText("Pods\n1\nAll healthy");
    expect(await window.inputValue("#namespace")).toBe("team");
    await eventually(async () => expect(await texts("#sidebar a", window)).not.toContain("Nodes"));
    const offered = await texts("#sidebar a", window);
    for (const kind of ["Pods", "ConfigMaps", "Secrets", "Roles", "PersistentVolumes"]) {
      const { code } = await cluster.tryKubectl(["get", kind.toLowerCase(), asAnn]);
      expect([kind, offered.includes(kind)]).toEqual([kind, code === 0]);
    }
    expect(offered).not.toContain("Network map");
    await ann.click("Applications");
    await ann.click(window.getByText("Your permissions limit these checks"));
    await window.waitForText("cannot check the ports on which pods listen");
    expect(await texts(".notice, [role=alert]", window)).toEqual([]);
    await ann.navigate("#/secrets?namespace=team");
    await window.waitForText("You may not list secrets in team.");
    await ann.navigate("#/?namespace=kube-system");
    await ann.navigate("#/history");
    await window.waitForText("You may not list anything in kube-system");
    await ann.navigate("#/configmaps/team/absent/history");
    await window.waitForText("No changes that you may read.");
  });

  test("on a phone, the namespace is legible, Show reveals the cause, and the focus stays", async () => {
    await kubectl("create service clusterip lost --tcp=80");
    await kubectl("create serviceaccount root");
    await kubectl(
      "create clusterrolebinding root --clusterrole=cluster-admin --serviceaccount=default:root",
    );
    await using window = await page.openWindow(`${cluster.state.server}/console/`, phone);
    const root = userOf(window);
    await root.signIn((await kubectl("create token root")).trim());
    expect((await window.locator("#namespace").boundingBox())!.width).toBeGreaterThan(110);
    await root.click(window.locator(".explained", { hasText: "app=lost" }).getByText("Show"));
    await eventually(async () => {
      const { x, width } = (await window.locator(".mark", { hasText: "app=lost" }).boundingBox())!;
      expect([x >= 0, x + width <= phone.viewport.width]).toEqual([true, true]);
    });
    const focusIsInView = () => window.until("document.activeElement.closest('main')");
    await root.click("Menu");
    await root.click("Services");
    await focusIsInView();
    await root.click(window.getByLabel("Select all"));
    await root.click("Clear selection");
    await focusIsInView();
  });
});
