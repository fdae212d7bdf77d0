// Temporary clusters with real nodes, of `kubun run` and of the library, beside a cluster that has the
// default ports. shop.test.ts has a whole application, on the other runtimes too.
//
// @not-on-deno the library runs the package's own launcher
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";
import { root } from "../support/tools.ts";

const BUN = process.execPath;

describe.skipIf(lacks(...containers, "newuidmap", "slirp4netns", "/etc/subuid"))(
  "beside dev",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let home: string;

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("laptop");
      home = await addUser(host);
      mkdirSync(join(host.dir, "node_modules"));
      symlinkSync(root, join(host.dir, "node_modules/kubun"));
      await host.sh("kubun up --name dev --detach --registry");
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    test("run says which ports it has taken, and gives them to its command, as status does", async () => {
      const script =
        "env | grep -E '^KUBUN_(INGRESS|REGISTRY)' | sort >variables; kubun status -o json";
      const flags = ["--nodes=1", "--registry"];
      const { stdout, stderr } = await host.run([
        "kubun",
        "run",
        ...flags,
        "--",
        "sh",
        "-c",
        script,
      ]);
      expect(stderr).toContain(`
kubun: its Ingresses serve HTTP on port 8880 ($KUBUN_INGRESS_PORT), not on 80
kubun: its Ingresses serve HTTPS on port 8843 ($KUBUN_INGRESS_HTTPS_PORT), not on 443
kubun: its registry is localhost:5001 ($KUBUN_REGISTRY), not localhost:5000
`);
      expect(await host.sh("cat variables")).toBe(`KUBUN_INGRESS_HTTPS_PORT=8843
KUBUN_INGRESS_PORT=8880
KUBUN_INGRESS_URL=http://127.0.0.1:8880
KUBUN_REGISTRY=localhost:5001
`);
      expect(JSON.parse(stdout)).toMatchObject({
        ingress: { url: "http://127.0.0.1:8880", httpPort: 8880, httpsPort: 8843 },
        registry: "localhost:5001",
      });
    });

    test("a command does not inherit the variables of another run", async () => {
      expect(
        await host.sh("KUBUN_INGRESS_PORT=80 kubun run -- sh -c 'echo $KUBUN_INGRESS_PORT'"),
      ).toBe("\n");
    });

    test("clusters that start at once, as root and rootless, get different ports", async () => {
      // Each command keeps its cluster until all have printed their ports.
      const script = `kubun run --nodes=1 --registry -- sh -c 'echo $KUBUN_INGRESS_PORT $KUBUN_REGISTRY >>${home}/ports; until [ $(wc -l <${home}/ports) -ge 3 ]; do sleep 0.1; done' || { echo failed >>${home}/ports; false; }`;
      await host.ok(userCommand(home, "touch ports"));
      const asRoot = Promise.all([host.sh(script), host.sh(script)]);
      // By then, a cluster of root has reserved a port on which it does not listen.
      await eventually(() => host.sh(`test -s ${home}/ports`));
      await Promise.all([asRoot, host.ok(userCommand(home, script))]);
      expect(new Set((await host.sh(`cat ${home}/ports`)).trim().split(/\s/)).size).toBe(6);
    });

    test("a program builds an image, and reaches its pods by an Ingress, a Service, logs and exec", async () => {
      cpSync(
        join(import.meta.dirname, "../testdata/real-pods.ts"),
        join(host.home, "real-pods.ts"),
      );
      await host.ok([BUN, "real-pods.ts"]);
    });

    test.each(["while its cluster starts", "afterwards"])(
      "a program that is killed with its descendants %s leaves nothing",
      async (when) => {
        const machine = () =>
          host.sh(
            "ls $TMPDIR /run/kubun | grep -v '^kubun-hosts'; ls /sys/class/net; nft list tables; wc -l </proc/mounts; ps -eo stat,comm | grep -c '^[^Z].* \\(kubun\\|cat\\)$'",
          );
        const before = await machine();
        const wait =
          when === "afterwards"
            ? "await starting"
            : "while ((await Bun.$`kubun list`.text()).split('\\n').length < 4);";
        writeFileSync(
          join(host.home, "killed.ts"),
          `import { Cluster } from "kubun";
      const starting = Cluster.start({ nodes: 1 });
      ${wait};
      const childrenOf = async (pid) => (await Bun.$\`pgrep -P \${pid}\`.nothrow().text()).split("\\n").filter(Boolean);
      const tree = [process.pid];
      for (const pid of tree) tree.push(...(await childrenOf(pid)));
      await Bun.$\`sh -c 'kill -KILL "$@"' sh \${tree.reverse()}\`;`,
        );
        expect(await host.sh(`${BUN} killed.ts || echo $?`)).toBe("137\n");
        await eventually(async () => expect(await machine()).toBe(before));
      },
    );

    test("a user without cgroups is told of sudo too, in the library without run's command line", async () => {
      const refusal = async (command: string) =>
        (await host.run(userCommand(home, `unset KUBUN_CGROUP; ${command}`))).stderr;
      expect(await refusal("kubun run --nodes 1 -- true")).toMatch(
        /--allow-unenforced-limits.*\n {2}sudo .*kubun run --as-user --nodes 1 -- true\n/s,
      );
      const program =
        'import { Cluster } from "kubun"; await Cluster.start({ nodes: 1 }).catch((error) => console.error(error.message))';
      const message = await refusal(`${BUN} -e '${program}'`);
      expect(message).toContain('sudo env "PATH=$PATH" YOUR_TEST_COMMAND');
      expect(message).not.toContain("printenv");
    });
  },
);
