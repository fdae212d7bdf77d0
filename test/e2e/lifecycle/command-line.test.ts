// Daily work on the command line: versions, the names that commands print, and shell completion.
//
// @slow-variants containerd
// @long
// @reads src/cmd/ src/components/calico/ src/components/etcd/
// @reads src/components/serving/health-server.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";

const TIMEOUT = 600_000;

describe.skipIf(lacks(...containers))("with two named clusters", () => {
  let network: TestNetwork;
  let host: TestHost;
  let started: string;
  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("laptop");
    started = await host.sh(
      "KUBUN_KUBERNETES_VERSION=1.36 kubun up --name dev --detach --simulated-nodes 9 --registry --testing",
    );
    await host.sh("kubun up --name api --detach --control-plane-only");
  }, TIMEOUT);
  afterAll(() => network?.[Symbol.asyncDispose]());

  const check = (name: string, body: () => Promise<void>) => test(name, body, TIMEOUT);

  check("one variable chooses the version of new clusters, and upgrades none", async () => {
    expect(started).toMatch(/^The cluster dev runs Kubernetes v1\.36\.\d+\.$/m);
    expect(await host.sh("KUBUN_KUBERNETES_VERSION=1.38 kubun up --name api --detach")).toContain(
      "api runs Kubernetes v1.37.",
    );
    expect(await host.sh("kubun list")).toMatch(/^dev +\w+ +running +10 +\S+ +\S+ +1\.36\b/m);
    const withVersion = (script: string) =>
      host.run(["env", "KUBUN_KUBERNETES_VERSION=1.36", "sh", "-ec", script]);
    for (const script of [
      "kubun run -- kubectl get --raw /version",
      "$(kubun envtest)/kube-apiserver --version",
    ])
      expect(await withVersion(script)).toMatchObject({
        stdout: expect.stringContaining("v1.36."),
        stderr: expect.stringContaining("Kubernetes v1.36."),
      });
    expect(
      await host.run(["env", "KUBUN_KUBERNETES_VERSION=old", "kubun", "up", "--name=new"]),
    ).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("KUBUN_KUBERNETES_VERSION=old: must be one of 1.33"),
    });
  });

  check("what one command prints, the others accept", async () => {
    const status = await host.sh("kubun status --name kubun-dev");
    expect(status).toStartWith("cluster dev ");
    const rows = status.split("\n\n")[1]!.split("\n").slice(1);
    expect(rows.length).toBeGreaterThan(8);
    for (const row of rows) await host.sh(`kubun logs --name dev --tail 1 ${row.split("  ")[0]}`);
    expect(await host.sh("kubun clock now --name dev")).toMatch(/^\d{4}-/);
    expect((await host.run(["kubun", "clock", "now"])).stderr).toContain("not started for testing");
    await host.sh(
      `kubectl --context kubun-dev run web -n kube-public --image=none --overrides='{"spec":{"nodeName":"simulated-1"}}'`,
    );
    expect(await host.sh("kubun explain-scheduling --name dev kube-public/web")).toStartWith(
      "kube-public/web: ",
    );
    // A script may use "kubun-dev" as the name of a cluster of its own.
    expect(await host.run(["kubun", "down", "--name=kubun-dev", "--purge"])).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/kubun-dev is a context.*nothing was deleted.*use --name dev/),
    });
  });

  check("bash completes clusters, images, nodes and kubectl's arguments", async () => {
    await host.sh("mkdir app; echo text >app/file; kubun image build app -t shop:1 --name dev");
    const complete = async (line: string) => {
      const script = `source <(kubun completion bash); compopt() { :; }; COMP_WORDBREAKS=' =:' COMP_LINE=$1 COMP_POINT=\${#1}; _kubun; echo "\${COMPREPLY[@]}"`;
      return (await host.ok(["bash", "-c", script, "bash", line])).trim();
    };
    const rows = [
      ["kubun down --name ", "api dev"],
      ["kubun up --name=d", "dev"],
      ["kubun clone a", "api"],
      ["kubun run --from d", "dev"],
      ["kubun image rm --name dev sh", "shop:1"],
      ["kubun image rm --name dev shop:", "1"],
      ["kubun image rm --name api ", ""],
      ["kubun machines remove --name dev la", "laptop"],
      ["kubun kubectl lo", "logs"],
      ["kubun kubectl --name dev logs -n kube-public w", "web"],
      ["kubun kubectl get pods --namespace=kube-p", "kube-public"],
    ];
    for (const [line, proposed] of rows)
      expect([line, await complete(line!)]).toEqual([line, proposed]);
  });

  check("a cluster keeps its Ingress ports, whichever starts first", async () => {
    const up = async (name: string, flags = "") =>
      /http:\/\/\S*localhost\S*/.exec(
        await host.sh(`kubun up --name ${name} --detach ${flags}`),
      )?.[0];
    expect(started).toMatch(/http:\/\/\S*localhost /);
    await host.sh("kubun down --name dev --grace-period 0");
    expect(await up("second")).toEndWith("localhost:8880");
    expect(await up("dev")).toEndWith("localhost");
    await host.sh("kubun down --name second; kubun down --name dev --purge --grace-period 0");
    expect(await up("second")).toEndWith("localhost:8880");
    await host.sh("kubun down --name second");
    expect(await up("second", "--ingress-http-port 80")).toEndWith("localhost");
    await host.sh("kubun down --name second --purge");
  });

  check("messages call a stopped cluster by its name", async () => {
    await host.sh("kubun down --name api");
    for (const command of [
      "status",
      "history",
      "token list",
      "machines list",
      "calicoctl get ippools",
    ])
      expect(
        (await host.run(["sh", "-c", `kubun ${command} --name api`])).stderr,
        command,
      ).toContain("the cluster api is not running");
  });
});
