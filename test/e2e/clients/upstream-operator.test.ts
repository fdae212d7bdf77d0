// The client and an earlier guide's operator on upstream's API server, with a credential plugin.
//
// @long
// @peers upstream
// @reads src/client/
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { applyManifests, Client, exec, portForward, waitFor } from "../../../src/client/mod.ts";
import { EARLIER_GUIDE } from "../../../src/testing/guide-files.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { ok, until } from "../support/cluster.ts";
import { ComponentCluster } from "../support/components.ts";
import { greet, saveGuideProject } from "../support/guide-operator.ts";
import { upstream, upstreamProgram } from "../support/upstream.ts";

async function pluginKubeconfig(cluster: ComponentCluster): Promise<object> {
  const { server, ca } = await loadKubeconfig(cluster.kubeconfig);
  const token = (await cluster.kubectl(["create", "token", "greeting-operator"])).trim();
  const apiVersion = "client.authentication.k8s.io/v1";
  const credential = JSON.stringify({ apiVersion, kind: "ExecCredential", status: { token } });
  const plugin = { apiVersion, command: "echo", args: [credential], interactiveMode: "Never" };
  return {
    clusters: [{ name: "a", cluster: { server, "certificate-authority-data": btoa(ca!) } }],
    users: [{ name: "a", user: { exec: plugin } }],
    contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
    "current-context": "a",
  };
}

test.skipIf(lacks(upstreamProgram("kube-apiserver")))(
  "an earlier guide's operator, exec and portForward work on upstream's API server",
  async () => {
    await using cluster = await ComponentCluster.start({
      store: "kubun",
      kubeletCertificate: false,
    });
    await cluster.replace("kube-apiserver", upstream("kube-apiserver"), {
      "kubelet-preferred-address-types": "InternalIP",
    });
    using admin = await Client.connect("test", { kubeconfig: cluster.kubeconfig });
    const cwd = saveGuideProject(dirname(cluster.kubeconfig), EARLIER_GUIDE);
    await applyManifests(admin, await ok([process.execPath, "crd.ts"], { cwd }));
    await applyManifests(admin, readFileSync(join(cwd, "rbac.yaml"), "utf8"));
    const env = { ...process.env, KUBECONFIG: join(cwd, "kubeconfig") };
    writeFileSync(env.KUBECONFIG, JSON.stringify(await pluginKubeconfig(cluster)), { mode: 0o600 });
    const main = join(cwd, "main.ts");
    writeFileSync(main, readFileSync(main, "utf8").replace(":8080", `127.0.0.1:${freePort()}`));
    await using _ = Bun.spawn([process.execPath, main], { cwd, env });
    await greet(admin);

    const args = ["-e", "Bun.serve({ port: 80, fetch: () => new Response('served') })"];
    await admin.apply("v1/Pod", {
      metadata: { name: "web" },
      spec: {
        containers: [{ name: "c", image: "kubun.dev/bun", imagePullPolicy: "IfNotPresent", args }],
      },
    });
    await waitFor(admin, "v1/Pod", "web", "Ready", { timeout: 100_000 });
    const echo = ["bun", "-e", "console.error(await Bun.stdin.text()); process.exit(3)"];
    expect(await exec(admin, "web", echo, { stdin: "in" })).toEqual({
      stdout: "",
      stderr: "in\n",
      exitCode: 3,
    });
    using forward = await portForward(admin, "web", 80);
    const response = await until("the server", () =>
      fetch(`http://127.0.0.1:${forward.localPort}`),
    );
    expect(await response.text()).toBe("served");
  },
  400_000,
);
