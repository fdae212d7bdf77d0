// ingress-pod.test.ts on the other pod networks and kinds of cluster, and the life of the pod.
//
// @long
// @reads src/cluster/addons/gateway src/cluster/processes/addon-process.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { IngressLab, OLDER_VERSION } from "../support/ingress-pod.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";

const TIMEOUT = 600_000;
const TWO_NODES = `--detach --nodes 2 --kubernetes-version ${OLDER_VERSION}`;

const labOn = (host: TestHost, name = "dev", port = 80): IngressLab =>
  new IngressLab({
    sh: (script, stdin) => host.sh(script, { stdin, timeout: TIMEOUT }),
    dataDir: `/var/lib/kubun/clusters/${name}`,
    port,
  });

async function checkAll(lab: IngressLab): Promise<void> {
  await lab.deploy();
  await lab.checkPolicies();
  await lab.checkCutConnection();
  await lab.checkOutlastsControlPlane();
  await lab.kubun("down --grace-period 0");
}

describe.skipIf(lacks(...containers, "kubectl", "curl"))("the Ingress is like a pod", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test.each([
    ["flannel", "--network flannel"],
    ["calico", "--network calico"],
    ["containerd", "--runtime containerd"],
  ])(
    "with %s",
    async (name, flags) => {
      await using host = await network.host(name);
      await host.sh(`kubun up --name dev ${TWO_NODES} ${flags}`);
      await checkAll(labOn(host));
    },
    TIMEOUT,
  );

  test.skipIf(lacks("slirp4netns"))(
    "in a kind cluster",
    async () => {
      await using host = await network.host("kind");
      const config = {
        kind: "Cluster",
        apiVersion: "kind.x-k8s.io/v1alpha4",
        nodes: [
          { role: "control-plane", extraPortMappings: [{ containerPort: 80, hostPort: 8080 }] },
          { role: "worker" },
        ],
      };
      await host.sh(
        `kubun kind create cluster --config - --image kindest/node:v${OLDER_VERSION}.0`,
        { stdin: JSON.stringify(config) },
      );
      await host.sh("kubun up --name kind --detach --disable gateway-");
      await checkAll(labOn(host, "kind", 8080));
    },
    TIMEOUT,
  );

  test.skipIf(lacks("setpriv", "newuidmap", "slirp4netns", "/etc/subuid"))(
    "in a rootless cluster",
    async () => {
      await using host = await network.host("rootless");
      const home = await addUser(host);
      const sh = (script: string, stdin?: string): Promise<string> =>
        host.ok(userCommand(home, script), { stdin, timeout: TIMEOUT });
      await sh(`kubun up ${TWO_NODES}`);
      await checkAll(new IngressLab({ sh, dataDir: `${home}/.kubun`, port: 8880 }));
    },
    TIMEOUT,
  );

  test(
    "that responds with 503 while it is missing, follows the settings, and goes with the last Ingress",
    async () => {
      await using host = await network.host("life");
      const lab = labOn(host);
      await host.sh(`kubun up --name dev ${TWO_NODES}`);
      await lab.deploy();

      const { runDir } = JSON.parse(await host.sh("cat /var/lib/kubun/clusters/dev/cluster.json"));
      await host.sh(`mv ${runDir}/addon-pods/gateway.json .`);
      await eventually(async () =>
        expect(await lab.answers()).toEqual([
          "503 Service Unavailable: the gateway's pod is not running",
        ]),
      );
      expect(await host.sh("! kubun status --name dev")).toContain("its pod is not running");
      await host.sh(`mv gateway.json ${runDir}/addon-pods/`);
      await lab.expectBothPods();

      await lab.kubun("up --detach --ingress-http-port 8000");
      await lab.expectBothPods(8000);
      expect(await lab.answers(80)).toEqual([]);
      await lab.kubun("down --grace-period 0");
      await lab.kubun("up --detach");
      await lab.expectBothPods(8000);

      const isGone = async (): Promise<boolean> =>
        (await lab.gatewayPods()).length === 0 && (await lab.gatewayProcess()) === "";
      await lab.kubun("up --detach --disable gateway");
      await until("the disabled gateway to go", isGone);
      expect(await host.sh("kubectl get services -n kube-system")).not.toContain("kubun-ingress");
      await lab.kubun("up --detach --disable gateway-");
      await lab.expectBothPods(8000);

      await host.sh("kubectl delete ingress web");
      await until("the unused gateway to go", isGone, { productDelay: 30_000 });
      await host.sh("kubectl create ingress web --rule='/*=web:8080'");
      await lab.expectBothPods(8000);
      await lab.kubun("down --grace-period 0");
    },
    TIMEOUT,
  );
});
