// kind's commands as a CI runner calls them: through a link, as an ordinary user with passwordless
// sudo.
//
// @slow-peers upstream
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { kubeadmSettings, testKubeadmNode } from "../support/kubeadm-node.ts";
import { addUser, runAsUser } from "../support/sudo-user.ts";

const HEAD = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4";

const CONFIG = `${HEAD}
name: ci
nodes:
- extraMounts: [{ hostPath: policy.yaml, containerPath: /etc/policy.yaml }, { hostPath: audit, containerPath: /audit },
    { hostPath: settings, containerPath: /settings }]
  extraPortMappings: [{ containerPort: 6443, hostPort: 16443 }]
- role: worker
  labels: { tier: web }
  extraMounts: [{ hostPath: site, containerPath: /site }, { hostPath: logs, containerPath: /var/log }]
  extraPortMappings: [{ containerPort: 8080, hostPort: 80 }]
kubeadmConfigPatches:
${kubeadmSettings.patches.map((patch) => `- ${JSON.stringify(patch)}`).join("\n")}
- |
  kind: ClusterConfiguration
  apiServer:
    extraArgs: { audit-policy-file: /etc/policy.yaml, audit-log-path: /audit/log }
  ---
  kind: JoinConfiguration
  nodeRegistration:
    kubeletExtraArgs: { max-pods: "7" }`;

const POLICY =
  "{ apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{ level: Metadata, verbs: [create] }] }";

const POD = `apiVersion: v1
kind: Pod
metadata: { name: web }
spec:
  volumes: [{ name: site, hostPath: { path: /site } }]
  containers:
  - name: web
    image: box:1
    command: [/busybox, httpd, -fvv, -h, /site]
    ports: [{ containerPort: 80, hostPort: 8080 }]
    volumeMounts: [{ name: site, mountPath: /site }]`;

describe.skipIf(
  lacks(...containers, "sudo", "setpriv", "slirp4netns", "kubectl", "curl", "etcdctl"),
)("kubun as kind", () => {
  let network: TestNetwork;
  let host: TestHost;

  const user = (script: string): Promise<string> => runAsUser(host, script);
  /** The output of a line that has to exit with 1. */
  const failure = (line: string): Promise<string> =>
    user(`if ${line}; then exit 1; else test $? = 1; fi`);

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("runner");
    await addUser(host);
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test("the link prints kind's versions, and replaces no other program", async () => {
    expect(await user("kubun kind link bin; kubun kind link bin")).toBe(
      "/var/lib/jo/bin\n".repeat(2),
    );
    expect(
      await user(
        "kind --version 2>/dev/null; ln -s bin/kind kind-v0.17.0; ./kind-v0.17.0 -q version",
      ),
    ).toMatch(/^kind version (\S+)\n\1\n$/);
    expect(await user("kind version")).toMatch(/^kind v\S+ \S+ linux\/\w+\nThis is kubun/);
    expect(await failure("touch kind; kubun kind link .")).toContain("exists and is no link");
  });

  test("create cluster uses sudo, and gives the user the cluster of the file", async () => {
    await user(kubeadmSettings.script("settings"));
    const create = `echo '${POLICY}' >policy.yaml; echo '${CONFIG}' | kind --config - create cluster --image kindest/node:v1.36.1 --wait 1m >out`;
    expect(await user(create)).toContain("Using sudo");
    expect(
      await user("cat out; stat -c %U .kube/config site; kubectl config current-context"),
    ).toBe("jo\njo\nkind-ci\n");
    expect(await user("kind get clusters; KIND_CLUSTER_NAME=ci kind get nodes")).toBe(
      "ci\nci-control-plane\nci-worker\n",
    );
    const fields =
      "{.metadata.name} {.metadata.labels.tier} {.status.capacity.pods} {.spec.taints[*].key};";
    // A node loses its not-ready taint after it has become Ready.
    await eventually(async () =>
      expect(await user(`kubectl get nodes -o jsonpath='{range .items[*]}${fields}{end}'`)).toBe(
        "ci-control-plane  110 node-role.kubernetes.io/control-plane;ci-worker web 7 ;",
      ),
    );
    expect(
      await user("kind get kubeconfig -n ci >own; kubectl --kubeconfig own get --raw /version"),
    ).toContain("v1.36.");
    expect(await user("kubectl --server https://127.0.0.1:16443 get --raw /readyz")).toBe("ok");
    await user("test -s audit/log");
    expect(await user("kubectl api-versions")).not.toContain("metrics.k8s.io");
  });

  test("a loaded image serves a mounted directory on a mapped port", async () => {
    await user(`mkdir box; cp $(command -v busybox) box; printf 'FROM scratch\\nCOPY busybox /' >box/Dockerfile
      kubun image build box -t box:1 --output box.tar`);
    expect(await failure("kind load image-archive box.tar -n ci --nodes other")).toBe(
      'ERROR: unknown node: "other"\n',
    );
    expect(await user("kind load image-archive box.tar -n ci --nodes ci-worker")).toBe(
      'Image: "docker.io/library/box:1" loaded\n',
    );
    await user(
      `echo hello >site/index.html; echo '${POD}' | kubectl create -f -; kubectl wait --for=condition=Ready --timeout=2m pod/web`,
    );
    expect(await user("curl -s --retry 5 --retry-all-errors http://127.0.0.1")).toBe("hello\n");
    await eventually(() => user("sudo sh -c 'test -s logs/pods/default_web_*/web/0.log'"));
  });

  test("export logs saves those of components and pods", async () => {
    expect(await user("kind export logs saved -n ci 2>/dev/null")).toBe("saved\n");
    const files = (await user("cd saved; find * -type f -size +0")).split("\n");
    expect(files).toEqual(
      expect.arrayContaining(["logs/kubun.log", "pods/default_web_web.log", "events.txt"]),
    );
    expect(files).not.toContain("errors.txt");
    expect(await user("find saved ! -user jo")).toBe("");
    expect(await user("find saved/* -prune -perm /077")).toBe("");
    // A cluster does not warn about its own defaults, or about the order of its own start.
    expect(await user("cat saved/logs/*")).not.toMatch(
      /--runtime-config|imported images|static pod path/,
    );
  });

  describe("kubeadm's files and objects:", () => {
    beforeAll(() => user("kind load image-archive box.tar -n ci"));

    const exec = (node: string): string =>
      `sudo "$(command -v kubun)" hosts exec --name ci ${node} --`;
    const load = (image: string, dir: string): Promise<string> =>
      user(`printf 'FROM scratch\\nCOPY . /' >${dir}/Dockerfile
        kubun image build ${dir} -t ${image} --output image.tar
        kind load image-archive image.tar -n ci --nodes ci-control-plane; rm image.tar`);
    testKubeadmNode({ sh: user, exec, load, name: "ci", busybox: "/busybox" });

    test("the audit log has the controllers' service accounts and the scheduler", async () => {
      const entries = (await user("sudo cat audit/log"))
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line));
      const creators = entries.filter(({ objectRef }) => objectRef?.resource === "pods");
      expect(creators.map((entry) => entry.user.username)).toEqual(
        expect.arrayContaining([
          "system:serviceaccount:kube-system:replicaset-controller",
          "system:kube-scheduler",
        ]),
      );
    });
  });

  test("a creation that fails leaves nothing, and spares an existing cluster", async () => {
    expect(await failure("kind create cluster -n ci")).toContain(
      'node(s) already exist for a cluster with the name "ci"',
    );
    expect(await failure(`echo '${CONFIG}' | kind create cluster -n second --config -`)).toMatch(
      /nodes\[1\]\.extraPortMappings: port 80 is not open on the machine: it is in use/,
    );
    expect(await failure("setpriv --no-new-privs kind create cluster")).toContain("no_new_privs");
    expect(await user("kind get clusters; kubectl config current-context")).toBe("ci\nkind-ci\n");
  });

  test("commands on a stopped cluster say how to start it, and its logs can be exported", async () => {
    await user('sudo "$(command -v kubun)" down --name ci --grace-period 0');
    const notice = /cluster "ci" is stopped: start it with 'sudo \S+ up --detach --name ci'/;
    expect(await failure("kind create cluster -n ci")).toMatch(notice);
    for (const command of ["get clusters", "get nodes -n ci", "export kubeconfig -n ci"])
      expect(await user(`kind ${command}`)).toMatch(notice);
    expect(await user("kind get clusters 2>/dev/null")).toBe("ci\n");
    expect(
      await user(
        "kind export logs stopped -n ci >/dev/null 2>&1; cat stopped/pods/default_web_web.log",
      ),
    ).toContain("url:/");
    await user(/'(sudo .*)'/.exec(await user("kind get clusters"))![1]!);
    expect(
      await user("curl -s --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1"),
    ).toBe("hello\n");
  });

  test("edited files outlast a restart of the cluster", async () => {
    expect(await user("kubectl get node ci-control-plane -o jsonpath='{..capacity.pods}'")).toBe(
      "50",
    );
    await user("kubectl create service nodeport low --tcp 80 --node-port 81");
  });

  test("delete removes the contexts, can be repeated, and spares kubun's own clusters", async () => {
    await user(
      "kubun up --detach --control-plane-only --name kind; kind export kubeconfig -n ci --kubeconfig exported",
    );
    await user(
      "kind delete clusters --all --kubeconfig exported; kind delete cluster -n ci; kind delete cluster; test ! -e exported",
    );
    expect(await user("kind get clusters; kubectl config get-contexts -o name; cat site/*")).toBe(
      "No kind clusters found.\nkubun-kind\nhello\n",
    );
    await user("kubun status --name kind; kubun down --purge --name kind");
  });

  test("a delete right after a killed create leaves nothing", async () => {
    const isCreating = "grep -qsa 'clusters/cut.--reques[t]=' /proc/[0-9]*/cmdline";
    await user(`kind create cluster -n cut & until ${isCreating}; do sleep 0.01; done
      kill -9 $!; kind delete cluster -n cut`);
    await failure(isCreating);
    expect(await user("kind get clusters")).toBe("No kind clusters found.\n");
  });
});
