// Named clusters, as a user with sudo meets them, and data directories that were moved or deleted.
//
// @slow-variants containerd
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { chmodSync, existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { applyDatabase, askDatabase } from "../support/stateful.ts";

const UID = 4321;
const OTHERS =
  "# mine\napiVersion: v1\nkind: Config\nclusters:\n- name: work\n  cluster:\n    server: https://192.0.2.1\n";

describe.skipIf(lacks(...containers, "setpriv"))("on a machine", () => {
  let network: TestNetwork;
  let host: TestHost;
  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("laptop");
    chmodSync(dirname(host.dir), 0o755);
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  const list = async (run: (script: string) => Promise<string>) =>
    (JSON.parse(await run("kubun list -o json")) as Record<string, unknown>[]).map(
      ({ name, status, current }) => [name, status, current],
    );

  test("a user starts named clusters with and without sudo, finds them from anywhere, and deletes only what is named", async () => {
    const home = join(host.dir, "jo");
    const config = join(home, ".kube/config");
    await host.sh(`mkdir -p ${home}/.kube; cat >${config}; chown -R ${UID}:${UID} ${home}`, {
      stdin: OTHERS,
    });
    await host.sh(
      `{ cat /etc/passwd; echo jo:x:${UID}:${UID}::${home}:/bin/sh; } >passwd; mount --bind passwd /etc/passwd`,
    );
    const asUser = [
      "setpriv",
      `--reuid=${UID}`,
      `--regid=${UID}`,
      "--clear-groups",
      "env",
      "-u",
      "XDG_DATA_HOME",
      `HOME=${home}`,
    ];
    const tryUser = (script: string) => host.run([...asUser, "sh", "-ec", `cd /; ${script}`]);
    const user = (script: string) => host.ok([...asUser, "sh", "-ec", `cd /; ${script}`]);
    const sudo = (script: string) =>
      host.sh(`export SUDO_UID=${UID} SUDO_GID=${UID}; unset XDG_DATA_HOME; ${script}`);

    expect(await sudo("kubun up --name dev --detach")).toContain(
      `kubectl's current context is now kubun-dev, in ${config}`,
    );
    expect([
      statSync(config).uid,
      existsSync(join(host.home, ".kube")),
      existsSync(join(host.home, ".kubun")),
    ]).toEqual([UID, false, false]);
    expect(await host.sh("ss -Hltn 'sport = 6443' | awk '{ print $4 }' | sort")).toBe(
      "10.244.0.1:6443\n127.0.0.1:6443\n",
    );
    expect(await user("kubectl get nodes -o name; kubun status")).toStartWith(
      "node/laptop\ncluster dev ",
    );

    await user("kubun up --name api --control-plane-only --detach");
    expect(existsSync(join(home, ".local/share/kubun/clusters/api/cluster.json"))).toBe(true);
    expect(await list(user)).toEqual([
      ["api", "running", true],
      ["dev", "running", false],
    ]);
    expect(
      await user(
        `KUBUN_CLUSTER=dev kubun kubeconfig >~/dev; kubectl --kubeconfig ~/dev get nodes -o name`,
      ),
    ).toBe("node/laptop\n");
    expect((await tryUser("KUBECONFIG=/dev/null kubun status")).stderr).toContain(
      "choose one with --name api or --name dev",
    );
    expect(await tryUser("kubun down --purge")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("add --name api"),
    });
    // The missing directory keeps it from creating that cluster.
    expect(
      (await tryUser("kubun up --name kubun-api --control-plane-only --manifests /missing")).stderr,
    ).toContain("that is the context of the cluster api, which --name api selects");
    expect((await tryUser("kubun down --name dev")).stderr).toContain("this cluster runs as root");

    await sudo("kubun down --name api");
    expect(await list(user)).toEqual([
      ["api", "stopped", true],
      ["dev", "running", false],
    ]);
    await user("kubun down --name api --purge");
    await sudo("kubun down --name dev --purge");
    expect(readFileSync(config, "utf8")).toBe(
      `${OTHERS}users: []\ncontexts: []\ncurrent-context: ""\n`,
    );
    expect(await host.sh(`ls -A /var/lib ${home}/.local/share`)).not.toContain("\nkubun");
  });

  test("a cluster on a disk that is not mounted is not replaced and can be forgotten, and a bare up names it", async () => {
    const up = "kubun up --name ssd --control-plane-only --detach";
    const run = (script: string) => host.sh(`export KUBECONFIG=$PWD/ssd.kubeconfig; ${script}`);
    await run(`mkdir disk mnt; mount --bind disk mnt; ${up} --data-dir mnt/k`);
    await run("kubectl create configmap kept; kubun down --name ssd; umount mnt");
    expect(await list(run)).toEqual([["ssd", "missing", true]]);
    expect(await run(`${up} 2>&1 || echo $?`)).toMatch(
      /mnt\/k of the cluster ssd is missing: mount its file system at \S+mnt; .* '\S*kubun down --purge --name ssd' forgets the cluster\n2\n$/,
    );
    await run(`mount --bind disk mnt; ${up}; kubectl get configmap kept`);
    const bare = "kubun down >/dev/null; kubun up --control-plane-only --detach 2>&1";
    expect(await run(bare)).toMatch(
      /^creating a new cluster in \S+\/\.kubun; kubectl points to the cluster ssd, which '\S*kubun up --detach --name ssd' starts\n/,
    );
    await run("kubun down --purge; umount mnt");
    expect(await run("kubun down --purge --name ssd")).toStartWith("forgot the cluster ssd; ");
    expect(await list(run)).toEqual([]);
    expect(await run("ls disk/k")).toContain("cluster.json");
  });

  test("a moved data directory keeps its volumes, and a deleted one can still be stopped", async () => {
    await host.sh("git init -q project; cd project; kubun up --detach --kubeconfig ~/.kube/config");
    await applyDatabase(host);
    const id = await askDatabase(host);
    expect(await host.sh("git -C project status --porcelain")).toBe("");
    await host.sh("kubun down --grace-period 0; mv project renamed; cd renamed; kubun up --detach");
    expect(await askDatabase(host)).toBe(id);

    // It fails on the mounts of the running pod.
    await host.run(["git", "-C", "renamed", "clean", "-fdxq"]);
    expect(await list((script) => host.sh(script))).toEqual([["", "orphaned", true]]);
    expect((await host.run(["sh", "-c", "cd renamed; kubun up --detach"])).stderr).toContain(
      "was deleted or moved while its cluster was running",
    );
    expect(await host.sh("cd renamed; kubun down")).toContain("had been deleted");
    const leftovers =
      "set +e; ls -A renamed; ls /run | grep kubun; ls /sys/class/net; nft list tables; grep -c renamed /proc/mounts; ps -eo stat,args | grep -E '^[^Z].*(conmon|[B]un.serve|src/mai[n])' | grep -v grep; true";
    expect(await host.sh(leftovers)).toBe(".git\neth0\nlo\n0\n");
  });
});
