// The built-in Ingress has a pod's identity, and outlasts the control plane.
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { TestNetwork } from "../support/hosts.ts";
import { IngressLab, OLDER_VERSION } from "../support/ingress-pod.ts";

test.skipIf(lacks(...containers, "kubectl", "curl"))(
  "NetworkPolicies select the Ingress on two nodes, and it serves through a change, an upgrade and a crash",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("laptop");
    const lab = new IngressLab({
      sh: (script, stdin) => host.sh(script, { stdin, timeout: 400_000 }),
      dataDir: "/var/lib/kubun/clusters/dev",
      port: 80,
    });
    await host.sh(`kubun up --name dev --detach --nodes 2 --kubernetes-version ${OLDER_VERSION}`);
    await lab.deploy();
    await lab.checkPolicies();
    await lab.checkCutConnection();
    await lab.checkWrongTargetPort();
    await lab.checkOutlastsControlPlane();
    for (const mode of ["--dry-run", "--detach"])
      expect(await host.sh(`kubun up --name dev ${mode} --ingress-http-port 8081 2>&1`)).toContain(
        "a change of --ingress-http-port restarts the gateway",
      );
    await lab.kubun("down --grace-period 0");
    expect(await lab.gatewayProcess()).toBe("");
  },
  600_000,
);
