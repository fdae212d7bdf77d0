// An ordinary user with real sudo and several clusters: the commands that kubun prints, and who
// owns what it writes.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, runAsUser } from "../support/sudo-user.ts";

const UP = "kubun up --detach --control-plane-only --port 0";

describe.skipIf(lacks(...containers, "sudo", "setpriv"))("a user with sudo", () => {
  let network: TestNetwork;
  let host: TestHost;

  const user = (script: string): Promise<string> => runAsUser(host, script);

  /** The command in the message of a line that fails: in quotes, or on a line of its own. */
  async function remedyOf(line: string): Promise<string> {
    const message = await user(`if ${line}; then exit 1; fi`);
    const [, alone, quoted] = /Run:\n {2}(.*)|'((?:sudo )?\S*kubun .*)'/.exec(message) ?? [];
    expect(alone ?? quoted, message).toBeDefined();
    return (alone ?? quoted)!;
  }

  async function clusters(): Promise<Record<string, string>> {
    const rows = JSON.parse(await user("kubun list -o json")) as {
      name?: string;
      status: string;
    }[];
    return Object.fromEntries(rows.map(({ name, status }) => [name || "unnamed", status]));
  }

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("laptop");
    await addUser(host);
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test("a start goes on when its reader has left, and down in another directory does not stop it", async () => {
    expect(await user(`${UP} | true`)).toBe("");
    expect(await user("cd /; kubun down")).toStartWith("no cluster in /.kubun");
    expect(await clusters()).toEqual({ unnamed: "running" });
  });

  test("a kubeconfig that is a mount point gets the context, and keeps its mode and owner", async () => {
    await user(
      "mkdir .kube; touch .kube/config outer; chmod 640 outer; chgrp users outer; sudo mount --bind outer .kube/config",
    );
    await user(`sudo ${UP} --name a`);
    expect(await user("stat -c '%U:%G %a' .kube/config; grep current-context outer")).toBe(
      "jo:users 640\ncurrent-context: kubun-a\n",
    );
  });

  test("files that are written under sudo belong to the user", async () => {
    await user(`mkdir app; echo text >app/file
      sudo kubun envtest; sudo -E kubun envtest --mode gc
      cd /var/lib/shared
      sudo kubun backup a.backup --name a; sudo kubun backup new/backups/ --name a
      sudo kubun image build ~/app -t app:1 -o app.tar
      sudo kubun envtest --dir tools/bin
      sudo kubun up --name a --kubeconfig configs/a`);
    expect(
      await user("find ~ /var/lib/shared/* ! -user jo; ls ~/.cache/kubun/envtest | wc -l"),
    ).toBe("2\n");
  });

  test("users' text cannot control the terminal, and a closed pipe ends a command quietly", async () => {
    await user(
      String.raw`kubectl create configmap c --from-literal "a=$(printf '\033[2J\302\233')"`,
    );
    const shown = await user(
      String.raw`kubun history configmaps --name a --diff; ! kubun token revoke --name a "$(printf '\302\233')"`,
    );
    expect(shown).toContain("\\u009b");
    expect(shown).not.toMatch(/(?!\n)\p{Cc}/u);
    expect(
      await user(
        "{ timeout -s KILL 60 kubun logs -f || echo failed >&2; } | true; timeout -v -s KILL 60 kubun backup - | true",
      ),
    ).toBe("");
  });

  test("printed commands act on the cluster of their message, and not on ./.kubun", async () => {
    expect(await user(await remedyOf("sudo kubun etcd repair --name a"))).toStartWith(
      "stopping the cluster a\n",
    );
    expect(await clusters()).toEqual({ a: "stopped", unnamed: "running" });
    await user(await remedyOf("kubun console --name a"));
    expect(await clusters()).toEqual({ a: "running", unnamed: "running" });
    // sudo drops the variable.
    await user(await remedyOf("KUBUN_CLUSTER=a kubun down"));
    expect(await clusters()).toEqual({ a: "stopped", unnamed: "running" });

    const copy = await user(await remedyOf("kubun run --from a -- id -un"));
    expect(copy).toMatch(/^kubun: the temporary cluster runs Kubernetes v1\.37\.\d+\njo\n$/);
    await user(
      "sudo kubun etcd snapshot save a.db --data-dir /var/lib/kubun/clusters/a/etcd; test -O a.db",
    );

    await user(await remedyOf("sudo kubun up --name a --service-cidr 10.77.0.0/16"));
    expect(await clusters()).toEqual({ unnamed: "running" });
    expect(await user("cat outer")).not.toContain("kubun-a");
  });

  test("they work from any directory, for a path that needs quotes", async () => {
    await user(`kubun clone --start=false ./.kubun "./jo's copy"`);
    await user(
      `cd /; ${await remedyOf(`kubun up --data-dir "jo's copy" --cluster-domain other.test`)}`,
    );
    await user(`test ! -e "jo's copy"`);
    expect(await clusters()).toEqual({ unnamed: "running" });
  });

  test("no sudo line is offered for a cluster that root would refuse, and root's repair leaves it the user's", async () => {
    await user("kubun clone --start=false ./.kubun api");
    expect(await user("! kubun up --name api --nodes 1 --runtime containerd")).toEndWith(
      "use sudo with another --name\n",
    );
    const damage =
      "for file in .local/share/kubun/clusters/api/etcd/wal/*; do echo damaged 1<>$file; done";
    expect(await user(`${damage}; sudo kubun etcd repair --name api`)).toContain("Repaired");
    expect(await user("find ~ ! -user jo")).toBe("");
  });

  test("the sudo line of kubun run runs the command as the user, with their PATH and variables, and gives them the artifacts", async () => {
    await user(
      `mkdir bin; printf '#!/bin/sh\\nid -Gn; echo $HOME $MARK "$1"; kubectl get nodes -o name; kubun image list >/dev/null && exit 7' >bin/suite; chmod +x bin/suite`,
    );
    const line = await remedyOf(
      "KUBUN_CGROUP=/other kubun run --nodes 1 --keep-on-failure keep/e2e -- suite 'a b'",
    );
    expect(await user(`export MARK=mine; ${line} || echo exit $?`)).toMatch(
      /^jo users\n\/var\/lib\/jo mine a b\nnode\/laptop\nkubun: the command failed.*\n.*\nexit 7\n$/m,
    );
    expect(await user("test -s keep/e2e/*/logs/kubun.log; find ~ ! -user jo")).toBe("");
    expect(await user("sudo kubun run -- id -un")).toMatch(
      /^kubun: the temporary cluster runs .*\nkubun: its nodes are simulated, so no container runs\nroot\n$/,
    );
    expect(await clusters()).toEqual({ api: "stopped", unnamed: "running" });
  });
});
