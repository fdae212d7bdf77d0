// kubun's commands beside kubectl, on a machine with an unusual name.
//
// @peers kubectl-1.35
// @slow-variants containerd
import { expect, test } from "bun:test";
import { dirname } from "node:path";
import { program } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { kubectl135 } from "../support/tools.ts";

test("kubectl works whatever the hostname, and commands follow its context's namespace and user", async () => {
  await using machine = await OwnMachine.boot();
  const env = {
    HOME: "/run/home",
    KUBUN_HOME: "/run/state",
    KUBECONFIG: "",
    PATH: `${dirname(kubectl135())}:${process.env.PATH}`,
  };
  const kubun = (line: string) => machine.run([...program, ...line.split(" ")], { env });
  const kubectl = (line: string) => machine.ok(["kubectl", ...line.split(" ")], { env });
  // The only address is link-local, as after DHCP has failed.
  await machine.ok([
    "sh",
    "-ec",
    "mkdir /run/home; printf 'Jörgs Laptop.' >/proc/sys/kernel/hostname; ip addr flush eth0; ip addr add 169.254.7.7/16 dev eth0",
  ]);
  for (const name of ["dev", "other"])
    expect(
      await kubun(
        `up --name ${name} --detach --control-plane-only --simulated-nodes 1 --kubernetes-version 1.35`,
      ),
    ).toMatchObject({
      code: 0,
    });

  expect(await kubun("kubectl config use-context kubun-dev")).toMatchObject({ code: 0 });
  await kubectl("create namespace shop");
  await kubectl("config set-context --current --namespace shop");
  for (const namespace of ["default", "shop"]) await kubectl(`create configmap x -n ${namespace}`);
  expect(await kubun("kubectl delete configmap x")).toMatchObject({ code: 0 });
  expect(
    await kubectl("get configmaps -A --field-selector metadata.name=x -o jsonpath={..namespace}"),
  ).toBe("default");
  await kubectl("run web --image=any");
  expect((await kubun("explain-scheduling web")).stdout).toStartWith("shop/web: fits");
  expect((await kubun("explain-scheduling web --name other")).stderr).toContain(
    "not found in namespace default",
  );
  const profiles = [{ plugins: { score: { disabled: [{ name: "ImageLocality" }] } } }];
  const header = {
    apiVersion: "kubescheduler.config.k8s.io/v1",
    kind: "KubeSchedulerConfiguration",
  };
  await machine.ok(["sh", "-c", `echo '${JSON.stringify({ ...header, profiles })}' >/run/s.yaml`]);
  const scoresOf = async () => (await kubun("explain-scheduling web")).stdout.split("\n")[2];
  expect(await scoresOf()).toContain("ImageLocality");
  expect(await kubun("up --name dev --scheduler-arg config=/run/s.yaml")).toMatchObject({
    code: 0,
  });
  expect(await scoresOf()).not.toContain("ImageLocality");
  await machine.ok(["mv", "/run/s.yaml", "/run/moved.yaml"]);
  expect(await scoresOf()).not.toContain("ImageLocality");
  // Only root can read the cluster's copies.
  const copies = "/run/state/clusters/dev/spec-files";
  await machine.ok(["mv", copies, "/run/copies"]);
  expect(await kubun("explain-scheduling web")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("configuration is left out"),
  });
  await machine.ok(["mv", "/run/copies", copies]);
  expect((await kubun("reach web service/web:80")).stderr).toContain("the Service's cluster IP");

  await kubectl(
    `config set-credentials nobody --token ${(await kubectl("create token default")).trim()}`,
  );
  await kubectl("config set-context --current --user nobody");
  for (const line of ["kubectl get secrets", "history configmap/x", "reach web web:80"])
    expect((await kubun(line)).stderr, line).toContain("is forbidden");
  expect(await kubun("kubectl --name dev get secrets")).toMatchObject({ code: 0 });

  // A cluster that a variable names, and that is stopped or gone, does not give way to dev.
  expect(await kubun("down --name other")).toMatchObject({ code: 0 });
  const errorWith = async (variables: object, line: string): Promise<string> =>
    (await machine.run([...program, ...line.split(" ")], { env: { ...env, ...variables } })).stderr;
  const clients = [
    "console --browser=false",
    "history configmap/x",
    "reach web web:80",
    "calicoctl get ippools",
  ];
  for (const line of clients)
    expect(await errorWith({ KUBUN_CLUSTER: "other" }, line), line).toContain("is not running");
  const writers = [
    "down",
    "image rm web:1",
    "image sync",
    "token create",
    "rotate",
    "machines remove a",
    "hosts heal",
  ];
  for (const line of [...clients, ...writers, "kubectl delete configmap x"])
    expect(await errorWith({ KUBECONFIG: "/run/gone" }, line), line).toContain(
      "KUBECONFIG is set to /run/gone, which does not exist",
    );
  for (const line of ["kubeconfig", "token list"])
    expect(await errorWith({ KUBECONFIG: "/run/gone" }, line), line).not.toContain("KUBECONFIG");

  // A cluster whose kubeconfig was deleted with its data directory is still the one that is meant.
  await machine.ok(["mv", "/run/state/clusters/dev", "/run/moved"]);
  const KUBECONFIG = "/run/state/clusters/dev/admin.kubeconfig";
  expect(await machine.ok([...program, "down"], { env: { ...env, KUBECONFIG } })).toContain(
    "stopped",
  );
});
