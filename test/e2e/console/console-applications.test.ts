// Plants faults in examples/site, one at a time, and watches the console's diagram in Chromium.
// KUBUN_PICTURES=DIR keeps a picture of each.
//
// @long
// @reads src/console/ src/api/rules/references/ src/api/rules/explain/ src/gateway/ src/calico/felix/blocked-ports examples/site/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConsoleCommand, startConsoleCommand } from "../../../src/console/testing/command.ts";
import { layoutFaultsOn, marksOn } from "../../../src/console/testing/drawing.ts";
import { userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, program, run, TestCluster } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { root } from "../support/tools.ts";

const VIEW = "#/applications?namespace=default";
const example = readFileSync(join(root, "examples/site/site.yaml"), "utf8");

const inContainer = (line: string): [string, string] => [
  "image: site:dev",
  `image: site:dev\n          ${line}`,
];
const secretKey = (key: string) =>
  inContainer(`env: [{name: A, valueFrom: {secretKeyRef: {name: db, key: ${key}}}}]`);

interface Fault {
  /** Replaces a text of the example. */
  edit?: [from: string, to: string];
  /** An object that exists only during the fault. */
  extra?: string;
  /** The status with which the Ingress responds. Without one, an older pod may go on serving. */
  status?: number;
  /** The box or the link that has the facts. */
  link: string;
  sentence: RegExp;
}

const faults: Readonly<Record<string, Fault>> = {
  "a wrong class": {
    edit: ["  rules:", "  ingressClassName: nginx\n  rules:"],
    link: "Ingress site",
    sentence: /The IngressClass nginx does not exist/,
  },
  "a wrong backend": {
    edit: ["service: { name: site", "service: { name: sight"],
    status: 503,
    link: "Ingress site",
    sentence: /Service default\/sight not found/,
  },
  "a wrong backend port": {
    edit: ["number: 80", "number: 81"],
    status: 503,
    link: "Ingress site",
    sentence: /has no TCP port 81/,
  },
  "a wrong selector": {
    edit: ["selector: { app: site }", "selector: { app: sight-with-a-very-long-label-value }"],
    status: 503,
    link: "Service site to Pods",
    sentence: /no pod has the labels app=sight/,
  },
  "a wrong targetPort": {
    edit: ["targetPort: http", "targetPort: 8081"],
    status: 502,
    link: "Service site to Deployment site",
    sentence: /port 8081, but pod \S+ listens only on 8080/,
  },
  "a wrong name as targetPort": {
    edit: ["targetPort: http", "targetPort: web"],
    status: 503,
    link: "Service site to Deployment site",
    sentence: /no selected pod has a port named "web"/,
  },
  "a UDP port": {
    edit: ["targetPort: http", "targetPort: 8080, protocol: UDP"],
    status: 503,
    link: "Ingress site",
    sentence: /port 80/,
  },
  "a wrong Secret key": {
    edit: secretKey("pasword"),
    link: "Deployment site to Pods",
    sentence: /find key pasword in Secret default\/db/,
  },
  "a missing ConfigMap": {
    edit: inContainer("envFrom: [{configMapRef: {name: settings}}]"),
    link: "Deployment site to Pods",
    sentence: /configmap "settings" not found/,
  },
  "an unbound PVC": {
    edit: ["claimName: site", "claimName: fast"],
    extra: `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: fast},
      spec: {storageClassName: ssd, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`,
    link: "PersistentVolumeClaim fast",
    sentence: /"ssd" not found/,
  },
  "a failing probe": {
    edit: ["httpGet: { port: http }", "httpGet: { port: http, path: /healthz }"],
    link: "Deployment site to Pods",
    sentence: /Readiness probe failed: .*404/,
  },
  "a NetworkPolicy": {
    extra:
      "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}",
    status: 0,
    link: "Service site to Deployment site",
    sentence:
      /proxy at \S+ may not reach port 8080: no rule of NetworkPolicy default\/deny allows it/,
  },
  "a crash": {
    edit: inContainer('command: [sh, -c, "exit 3"]'),
    link: "Deployment site to Pods",
    sentence: /Container site exited with code 3/,
  },
  "a missing image": {
    edit: ["image: site:dev", "image: site:old\n          imagePullPolicy: Never"],
    link: "Deployment site to Pods",
    sentence: /cannot start \(ErrImageNeverPull\).*site:old/,
  },
  "a request that no node can meet": {
    edit: inContainer("resources: {requests: {cpu: 1000}}"),
    link: "Deployment site to Pods",
    sentence: /Waits for a node.*Insufficient cpu/,
  },
  "a declared port on which nothing listens": {
    edit: [
      "8080 }]\n          readinessProbe: { httpGet: { port: http }",
      "9090 }]\n          readinessProbe: { httpGet: { port: 8080 }",
    ],
    status: 502,
    link: "Service site to Deployment site",
    sentence: /last request to \S+:9090 failed: connection refused/,
  },
};

describe.skipIf(lacks("chromium"))("the diagram of examples/site", () => {
  let cluster: TestCluster;
  let served: ConsoleCommand;
  let page: BrowserPage;
  let port: number;

  const kubectl = (line: string, yaml?: string) =>
    cluster.kubectl(line.split(" "), { stdin: yaml && `---\n${yaml}` });
  const apply = (yaml: string) => kubectl("apply --validate=false -f -", yaml);
  /** The body, followed by the status. That is 000 without a response. */
  const visit = async (): Promise<string> =>
    (
      await run([
        "curl",
        "-s",
        "--noproxy",
        "*",
        "-m2",
        "-w%{http_code}",
        "-HHost:site.localhost",
        `http://127.0.0.1:${port}/`,
      ])
    ).stdout;
  const responds = (status: number) =>
    eventually(async () => expect(Number((await visit()).slice(-3))).toBe(status));
  const marksAre = (...expected: unknown[]) =>
    eventually(async () => expect<unknown>(await marksOn(page)).toEqual(expected));
  const causesOn = (tab: BrowserPage): Promise<string[]> => tab.locator(".fact").allTextContents();
  const isSound = async (): Promise<void> => {
    await page.until(
      `document.querySelector('[aria-label="Pods"]').textContent === "Pods1 Running"`,
    );
    await responds(200);
    await marksAre();
  };
  const keepPicture = async (name: string): Promise<void> => {
    if (!process.env.KUBUN_PICTURES) return;
    await page.screenshot({
      path: join(process.env.KUBUN_PICTURES, `${name.replaceAll(" ", "-")}.png`),
    });
  };

  /** The example's own Dockerfile needs a registry and a builder. */
  async function buildSite(): Promise<void> {
    const dir = join(cluster.dir, "site");
    await buildBox(cluster);
    mkdirSync(dir);
    copyFileSync(Bun.which("busybox")!, join(dir, "httpd"));
    for (const file of ["serve.sh", "page.txt"])
      copyFileSync(join(root, "examples/site", file), join(dir, file));
    writeFileSync(
      join(dir, "Dockerfile"),
      `FROM ${BOX}\nCOPY httpd serve.sh /bin/\nCOPY page.txt /site/index.html\nCMD ["sh", "/bin/serve.sh"]`,
    );
    await ok([
      ...program,
      "image",
      "build",
      dir,
      "-t",
      "site:dev",
      `--data-dir=${cluster.dataDir}`,
    ]);
  }

  beforeAll(async () => {
    port = await freePort();
    cluster = await TestCluster.up(["--nodes=2", "--gateway-api", `--ingress-http-port=${port}`]);
    await buildSite();
    await kubectl("create secret generic db --from-literal=password=hunter2");
    await apply(example);
    await responds(200);
    served = await startConsoleCommand([...program, "console", `--data-dir=${cluster.dataDir}`]);
    page = await openPage(served.signInUrl);
    await userOf(page).waitForLoad();
    await userOf(page).navigate(VIEW);
  }, 400_000);
  afterAll(async () => {
    for (const one of [page, served, cluster]) await one?.[Symbol.asyncDispose]();
  });

  test("the sound example has no mark, and logs its start", async () => {
    await isSound();
    expect(await causesOn(page)).toEqual([]);
    expect(await kubectl("logs deployment/site")).toContain("serving on port 8080");
    await keepPicture("sound");
    await userOf(page).navigate("#/applications");
    await page.waitForText("Ingress in default");
    await marksAre();
    await userOf(page).navigate(VIEW);
  });

  test("reach takes a workload in place of a pod", async () => {
    const args = ["reach", "deployment/site", "deploy/site:http", `--data-dir=${cluster.dataDir}`];
    expect((await cluster.kubun(args)).stdout).toStartWith("deployment/site may reach");
  });

  test("the arrow keys follow the links, and Enter opens an object", async () => {
    await page.until(`document.querySelector('[aria-label="Ingress site"]') !== null`);
    await isSound();
    await page.evaluate("document.querySelector('input[type=search]').focus()");
    for (const [key, box] of [
      ["Tab", "Ingress site"],
      ["ArrowRight", "Service site"],
      ["ArrowRight", "Deployment site"],
      ["ArrowRight", "Pods"],
      ["ArrowDown", "PersistentVolumeClaim site"],
      ["ArrowLeft", "Deployment site"],
    ] as const) {
      await userOf(page).press(key);
      expect(await page.evaluate<string>("document.activeElement.parentElement.ariaLabel")).toBe(
        box,
      );
    }
    await userOf(page).press("Enter");
    await page.until("location.hash === '#/deployments.apps/default/site'");
    await userOf(page).navigate(VIEW);
  });

  for (const [name, { edit, extra, status, link, sentence }] of Object.entries(faults))
    test(`${name} is told at ${link} until it is repaired`, async () => {
      try {
        if (extra) await apply(extra);
        if (edit) await apply(example.replace(...edit));
        if (status !== undefined) await responds(status);
        // A rollout that is stuck fails no request, and has not missed its deadline yet.
        const verdict = status !== undefined || name === "a crash" ? "Failed" : "In progress";
        await eventually(async () => {
          await visit();
          expect(await marksOn(page)).toContainEqual(
            expect.stringMatching(new RegExp(`^${link} \\| ${verdict}: .*${sentence.source}`)),
          );
        });
        if (link.startsWith("Persistent")) await page.waitForText("no node yet");
        expect(await layoutFaultsOn(page)).toEqual([]);
        await keepPicture(name);
        await userOf(page).navigate("#/?namespace=default");
        await eventually(async () =>
          expect(await causesOn(page)).toContainEqual(expect.stringMatching(sentence)),
        );
        await userOf(page).click("Show");
        const focused = link.startsWith("Persistent") ? "Deployment site" : link;
        await page.until(
          `${JSON.stringify(focused)}.startsWith(document.activeElement.closest(".box").ariaLabel)`,
        );
      } finally {
        await apply(example);
        if (extra) await kubectl("delete -f -", extra);
      }
      await isSound();
    });

  test("a refused address is in the proxy's log and in one Event, and not in the response", async () => {
    await apply(example.replace("targetPort: http", "targetPort: 8082"));
    await responds(502);
    for (let i = 0; i < 5; i++) expect(await visit()).toBe("502 Bad Gateway\n502");
    await eventually(async () => {
      const events = await kubectl(
        "get events --field-selector=reason=BackendUnreachable -o custom-columns=:involvedObject.kind,:count,:message",
      );
      expect(events).toMatch(
        /Ingress +1 +Failed to reach Service default\/site at [\d.]+:8082: connection refused/,
      );
      const { stdout } = await cluster.kubun(["logs", "gateway", `--data-dir=${cluster.dataDir}`]);
      expect(stdout.match(/Failed to reach a backend.*:8082.*connection refused/g)).toHaveLength(1);
    });
    for (const value of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme: value });
      expect(await userOf(page).accessibilityProblems({})).toEqual([]);
      await keepPicture(value);
    }
    await apply(example);
    await isSound();
  });

  test("a Service without an Ingress is marked if its pod listens only on 127.0.0.1", async () => {
    await kubectl(
      "run local --image=site:dev --port=80 --expose --command -- httpd -f -p 127.0.0.1:80",
    );
    await marksAre(
      expect.stringMatching(/^Service local to .*In progress: .*only on 127\.0\.0\.1/),
    );
    await kubectl("delete pod,service local --now");
    await isSound();
  });

  test("CrashLoopBackOff stays one word within its badge", async () => {
    await kubectl("create deployment crash --image=site:dev -- httpd -p none");
    const badge = `[...document.querySelectorAll(".drawing .badge span")].find((each) => each.textContent.includes("CrashLoopBackOff"))`;
    await page.until(`(() => {
      const badge = ${badge};
      if (!badge) return false;
      const word = new Range();
      word.selectNodeContents(badge);
      word.setStart(badge.firstChild, badge.textContent.indexOf("Crash"));
      return word.getClientRects().length === 1 && badge.scrollWidth <= badge.clientWidth;
    })()`);
    await keepPicture("badge");
    await kubectl("delete deployment crash");
    await isSound();
  });

  test("an HTTPRoute is marked until its Gateway accepts it", async () => {
    const header = "apiVersion: gateway.networking.k8s.io/v1, metadata: {name: web}";
    const gateway = (listener: string): string =>
      `{${header}, kind: Gateway, spec: {gatewayClassName: kubun, listeners: [{name: ${listener}, port: 80, protocol: HTTP}]}}`;
    await apply(
      `{${header}, kind: HTTPRoute, spec: {parentRefs: [{name: web, sectionName: http}], rules: [{backendRefs: [{name: site, port: 80}]}]}}`,
    );
    await marksAre("HTTPRoute web | In progress: Gateway web does not exist");
    await apply(gateway("other"));
    await marksAre(
      expect.stringContaining("HTTPRoute web | Failed: Accepted is False (NoMatchingParent)"),
    );
    await keepPicture("route");
    await apply(gateway("http"));
    await isSound();
  });

  test("a Secret that the user may not read is unknown, and not missing", async () => {
    await apply(example.replace(...secretKey("password")));
    await kubectl("rollout status deployment/site");
    await kubectl("create rolebinding viewer --clusterrole=view --serviceaccount=default:default");
    await using viewer = await page.openWindow(`${cluster.state.server}/console/${VIEW}`);
    await userOf(viewer).signIn((await kubectl("create token default")).trim());
    await viewer.waitForText("Secret\ndb\nUnknown");
    await eventually(async () => expect(await marksOn(viewer)).toEqual([]));
  });
});
